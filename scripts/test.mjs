/**
 * Builds the tests and runs them. `test-plan.mjs` says which file belongs to which suite.
 *
 *   npm test                       the quick suite
 *   npm run test:slow              the slow suite (--slow)
 *   npm test -- test/a/b.test.ts   the named files, each in its own process and with source maps
 *   npm test -- --core             the folders in CORE, from both suites
 *   npm test -- --platform         the folders in PLATFORM, from both suites
 *   npm test -- --list             prints the selected files instead of running them
 *   npm test -- --no-build         runs what dist/ holds
 *   npm test -- --coverage         uses tap's own runner, which reports coverage and is twice as slow
 *
 * SILO_TEST_FAST_NODE may name a newer Node.js, which then runs the slow tests of the folders in COMPUTING.
 *
 * Each test file is a program that prints TAP. Loading tap costs more than most files do, so the files of one folder
 * share a process. The exit code is 0 if every assertion passed, and 1 otherwise.
 */
import { spawn, spawnSync } from 'node:child_process'
import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import {
  COMPUTING,
  CORE,
  FIRST,
  OWN_PROCESS,
  PACKAGE,
  PLATFORM,
  PROCESSES,
  QUICK,
  SHARED_WITH,
  SLOW,
} from './test-plan.mjs'

const FLAGS = ['--slow', '--core', '--platform', '--list', '--no-build', '--coverage']
const TESTS = 'dist/test'
const FILE_TIMEOUT_S = 3600
/** A process that prints nothing for this long hangs. The runner kills it and shows its last lines. */
const SILENCE_S = 480
/** A process that has not exited this long after its last line has left something running. */
const EXIT_S = 60
const PROGRESS_S = 3
/** Many tests wait for real processes and timers, so four more run than there are cores. */
const JOBS = availableParallelism() + 4
const CPU_TIME_FLAG = `--import=${new URL('./test-cpu-time.mjs', import.meta.url)}`
const EXACT_MATCH_FLAG = `--import=${new URL('../dist/test/exact-match.js', import.meta.url)}`

const given = process.argv.slice(2)
const flags = given.filter((word) => word.startsWith('--'))
const asked = given.filter((word) => !word.startsWith('--'))
const unknown = flags.filter((flag) => !FLAGS.includes(flag))
if (unknown.length > 0) refuse(`unknown option ${unknown.join(', ')}; the options are ${FLAGS.join(', ')}`)
const suite = ['core', 'platform', 'slow'].find((name) => flags.includes(`--${name}`)) ?? 'quick'
/** Each suite has its own directory, so that two suites can run at the same time. */
const GROUPS = `dist/test-groups/${suite}`

if (flags.includes('--list')) {
  console.log((asked.length > 0 ? asked : selectedNames().map((name) => `test/${name}.test.ts`)).join('\n'))
} else {
  if (!flags.includes('--no-build') && !(await build())) process.exit(1)
  const files =
    asked.length > 0
      ? asked.map((file) => file.replace(/^(?:dist\/)?(.*)\.ts$/, 'dist/$1.js'))
      : programsOf(selectedNames())
  process.exitCode = flags.includes('--coverage') ? underTap(files) : await runAll(files)
}

function refuse(message) {
  console.error(message)
  process.exit(64)
}

/** Prints a line every few seconds until the returned function is called. Plain lines also work without a terminal. */
function showProgress(describe) {
  const timer = setInterval(
    () => console.log(`...    ${Math.round(performance.now() / 1000)} s: ${describe()}`),
    PROGRESS_S * 1000,
  )
  return () => clearInterval(timer)
}

async function build() {
  const stopProgress = showProgress(() => 'building')
  const code = await exitCodeOf(spawn('npm run build --silent', { stdio: 'inherit', shell: true }))
  stopProgress()
  return code === 0
}

function exitCodeOf(child) {
  return new Promise((resolve) => {
    child.once('error', () => resolve(1))
    child.once('close', resolve)
  })
}

function isIn(list, name) {
  return list.some((entry) => (entry.endsWith('/') ? name.startsWith(entry) : name === entry))
}

/** Returns the test files of the chosen suite. The quick suite is the complement of the others, so no file is left out. */
function selectedNames() {
  const names = readdirSync('test', { recursive: true })
    .filter((name) => name.endsWith('.test.ts'))
    .map((name) => name.replaceAll('\\', '/').slice(0, -'.test.ts'.length))
    .sort()
  // A slow file that has been renamed would otherwise join the quick suite unnoticed.
  const stale = [...SLOW, ...QUICK, ...OWN_PROCESS].filter(
    (entry) => !names.some((name) => isIn([entry], name)),
  )
  if (stale.length > 0) refuse(`scripts/test-plan.mjs lists tests that do not exist: ${stale.join(', ')}`)
  const isSlow = (name) => isIn(SLOW, name) && !isIn(QUICK, name)
  const listed = { core: CORE, platform: PLATFORM }[suite]
  return names.filter(
    (name) => !isIn(PACKAGE, name) && (listed ? isIn(listed, name) : isSlow(name) === (suite === 'slow')),
  )
}

/** Writes a program for each group of files that share a process. Returns all programs to run, the longest first. */
function programsOf(names) {
  rmSync(GROUPS, { recursive: true, force: true })
  mkdirSync(GROUPS, { recursive: true })
  const alone = OWN_PROCESS.filter((name) => names.includes(name))
  const groups = new Map()
  const counts = new Map()
  for (const name of names.filter((each) => !alone.includes(each))) {
    const [own] = name.split('/')
    const folder = SHARED_WITH[own] ?? own
    const count = (counts.get(folder) ?? 0) + 1
    counts.set(folder, count)
    const processes = suite === 'quick' ? 1 : (PROCESSES[folder] ?? 1)
    const group = processes > 1 ? `${folder}-${(count % processes) + 1}` : folder
    groups.set(group, [...(groups.get(group) ?? []), name])
  }
  const rank = (group) => FIRST.indexOf(group.replace(/-\d+$/, '')) + 1 || FIRST.length + 1
  const written = [...groups]
    .sort(([one], [other]) => rank(one) - rank(other))
    .map(([group, members]) => {
      const path = `${GROUPS}/${group}.test.js`
      writeFileSync(path, programOf(members))
      return path
    })
  return [...alone.map((name) => `${TESTS}/${name}.test.js`), ...written]
}

/** The imports are wrapped in a test, so that tap does not end while a file is still looking for its server. */
function programOf(names) {
  return [
    "import '../../test/without-async-hooks.js'",
    "import t from 'tap'",
    "t.test('the files load', async () => {",
    ...names.map((name) => `  await import('../../test/${name}.test.js')`),
    '})',
  ].join('\n')
}

function underTap(files) {
  const words = [
    'node_modules/tap/dist/esm/run.mjs',
    '--node-arg=--enable-source-maps',
    `--node-arg=${EXACT_MATCH_FLAG}`,
    ...files,
  ]
  return spawnSync(process.execPath, words, { stdio: 'inherit' }).status ?? 1
}

function findFastNode() {
  const program = process.env.SILO_TEST_FAST_NODE
  if (!program || suite !== 'slow') return undefined
  const { status, stdout } = spawnSync(program, ['-p', 'process.versions.v8'], { encoding: 'utf8' })
  if (status !== 0) refuse(`SILO_TEST_FAST_NODE must name a Node.js, but ${program} does not run`)
  return { program, v8: stdout.trim() }
}

function isComputing(file) {
  const group = file.replace(/(-\d+)?\.test\.js$/, '')
  return COMPUTING.some((folder) => group === `${GROUPS}/${folder}`)
}

async function runAll(files) {
  // This module is compiled with the tests, so it exists only after the build.
  const { shortRunFlags } = await import('../dist/scripts/short-run-flags.js')
  const ownNode = { program: process.execPath, v8: process.versions.v8 }
  const fastNode = findFastNode() ?? ownNode
  const commandOf = ({ program, v8 }, file) => [
    program,
    ...(asked.length > 0 ? ['--enable-source-maps'] : []),
    ...shortRunFlags(v8),
    CPU_TIME_FLAG,
    EXACT_MATCH_FLAG,
    file,
  ]
  const sum = { pass: 0, fail: 0, skip: 0, todo: 0 }
  const failed = []
  const waiting = [...files]
  const running = new Set()
  const startedMs = performance.now()
  let allCpuSeconds = 0
  let testsEnded = 0
  const stopProgress = showProgress(() => {
    const done = files.length - waiting.length - running.size
    const names = [...running].map((file) => file.replace(/^dist\/test(-groups\/\w+)?\/|\.test\.js$/g, ''))
    return `${testsEnded} tests and ${done} of ${files.length} processes done; running ${names.join(', ')}`
  })
  const onOutput = (text) => {
    testsEnded += text.match(/^(?:not )?ok \d+/gm)?.length ?? 0
  }
  const lane = async () => {
    for (let file = waiting.shift(); file !== undefined; file = waiting.shift()) {
      running.add(file)
      const command = commandOf(isComputing(file) ? fastNode : ownNode, file)
      const { counts, isGood, output, seconds, cpuSeconds } = await runOne(command, onOutput)
      running.delete(file)
      for (const [kind, count] of Object.entries(counts)) sum[kind] += count
      allCpuSeconds += cpuSeconds ?? 0
      if (!isGood) failed.push(file)
      const cost = describeCost(seconds, cpuSeconds)
      console.log(`${isGood ? 'ok    ' : 'FAILED'} ${file} (${counts.pass} assertions, ${cost})`)
      if (!isGood) console.log(failuresOf(output))
      else if (counts.skip > 0) console.log(skipsOf(output))
    }
  }
  await Promise.all(Array.from({ length: JOBS }, lane))
  stopProgress()
  if (failed.length > 0) console.log(`\nfailed:\n  ${failed.join('\n  ')}`)
  console.log(`took ${describeCost((performance.now() - startedMs) / 1000, allCpuSeconds)}`)
  const total = sum.pass + sum.fail + sum.skip + sum.todo
  const others = ['fail', 'skip', 'todo']
    .filter((kind) => sum[kind] > 0)
    .map((kind) => `, ${kind}: ${sum[kind]}`)
  console.log(`# { total: ${total}, pass: ${sum.pass}${others.join('')} }`)
  return failed.length > 0 || total === 0 ? 1 : 0
}

/** A process that was killed has not reported its CPU time. */
function describeCost(seconds, cpuSeconds) {
  return `${seconds.toFixed(1)} s${cpuSeconds === undefined ? '' : `, ${cpuSeconds.toFixed(1)} s of CPU`}`
}

/** A process is good if it exits with 0 and its last line of counts has assertions and no failure. */
async function runOne([program, ...words], onOutput) {
  const startedMs = performance.now()
  const env = { ...process.env, TAP_TIMEOUT: String(FILE_TIMEOUT_S) }
  const child = spawn(program, words, {
    env,
    stdio: ['ignore', 'pipe', 'pipe', 'pipe'],
    timeout: (FILE_TIMEOUT_S + 30) * 1000,
    killSignal: 'SIGKILL',
  })
  const chunks = []
  const end = () => {
    const last = Buffer.concat(chunks).toString().split('\n').slice(-12).join('\n| ')
    chunks.push(Buffer.from(`\nTIMEOUT: it hangs after\n| ${last}\n`))
    child.kill('SIGKILL')
  }
  let watchdog = setTimeout(end, SILENCE_S * 1000)
  child.stdout.on('data', (chunk) => {
    chunks.push(chunk)
    onOutput(String(chunk))
    clearTimeout(watchdog)
    watchdog = setTimeout(end, (/^# time=/m.test(chunk) ? EXIT_S : SILENCE_S) * 1000)
  })
  child.stderr.on('data', (chunk) => chunks.push(chunk))
  let cpuSeconds
  child.stdio[3].on('data', (chunk) => {
    cpuSeconds = Number(String(chunk))
  })
  const code = await exitCodeOf(child)
  clearTimeout(watchdog)
  const output = Buffer.concat(chunks).toString()
  const summary = output.match(/^# \{ total: .*$/gm)?.at(-1) ?? ''
  const count = (kind) => Number(summary.match(new RegExp(`\\b${kind}: (\\d+)`))?.[1] ?? 0)
  const counts = { pass: count('pass'), fail: count('fail'), skip: count('skip'), todo: count('todo') }
  const isGood = code === 0 && counts.fail === 0 && counts.pass + counts.skip > 0
  return { counts, isGood, output, seconds: (performance.now() - startedMs) / 1000, cpuSeconds }
}

function skipsOf(output) {
  return (output.match(/^ *ok .*# SKIP.*$/gm) ?? [])
    .map((line) => `       skipped: ${line.trim()}`)
    .join('\n')
}

/** Returns the failed assertions with their details and all lines that are not TAP, or else the end of the output. */
function failuresOf(output) {
  const shown = []
  let detailOf
  for (const line of output.split('\n')) {
    const indent = line.length - line.trimStart().length
    if (/^ *not ok /.test(line)) {
      shown.push(line)
      detailOf = indent
    } else if (detailOf !== undefined && indent > detailOf) shown.push(line)
    else {
      detailOf = undefined
      if (!/^ *(?:ok |# |\d+\.\.\d+|TAP version|\}|$)/.test(line)) shown.push(line)
    }
  }
  return (shown.length > 0 ? shown : output.split('\n').slice(-40)).join('\n')
}
