/**
 * Builds the tests and runs them. `test-plan.mjs` says which file belongs to which suite.
 *
 *   npm test                       the quick suite
 *   npm run test:slow              the slow suite (--slow)
 *   npm test -- test/a/b.test.ts   the named files, each in its own process and with source maps
 *   npm test -- --gate             the slow tests of the gate
 *   npm test -- --servers          the slow tests of the long run that start servers
 *   npm test -- --histories        its other slow tests
 *   npm test -- --properties       the files of the quick suite and the gate that have property tests
 *   npm test -- --core             the folders in CORE, from both suites
 *   npm test -- --platform         the folders in PLATFORM, from both suites
 *   npm test -- --seed 42          seeds the property tests; the default is 1
 *   npm test -- --times            ends with the CPU time of each file, the slowest first
 *   npm test -- --out DIR          keeps the whole output of each failed process there
 *   npm test -- --list             prints the selected files instead of running them
 *   npm test -- --no-build         runs what dist/ holds
 *   npm test -- --coverage         uses tap's own runner, which reports coverage and is twice as slow
 *
 * SILO_TEST_FAST_NODE may name a newer Node.js, which then runs the folders in COMPUTING for --slow and --histories.
 *
 * Each test file is a program that prints TAP. Loading tap costs more than most files do, so the files of one folder
 * share a process. The exit code is 0 if every assertion passed, and 1 otherwise.
 */
import { spawn, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { join, relative } from 'node:path'
import { parseArgs } from 'node:util'
import {
  COMPUTING,
  CORE,
  FIRST,
  OWN_PROCESS,
  PLATFORM,
  PROCESSES,
  SHARED_WITH,
  SUITES,
} from './test-plan.mjs'

/** Each selection is an option, and says whether it takes the file with this name, which belongs to that suite. */
const SELECTIONS = {
  quick: (_name, suite) => suite === 'quick',
  gate: (_name, suite) => suite === 'gate',
  servers: (_name, suite) => suite === 'servers',
  histories: (_name, suite) => suite === 'histories',
  slow: (_name, suite) => ['gate', 'servers', 'histories'].includes(suite),
  properties: (name, suite) => (suite === 'quick' || suite === 'gate') && hasProperties(name),
  core: (name) => isIn(CORE, name),
  platform: (name) => isIn(PLATFORM, name),
}
const FLAGS = [...Object.keys(SELECTIONS), 'list', 'no-build', 'coverage', 'times']
const OPTIONS = {
  ...Object.fromEntries(FLAGS.map((flag) => [flag, { type: 'boolean' }])),
  seed: { type: 'string', default: '1' },
  out: { type: 'string' },
}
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
const PRELOAD_FLAGS = ['exact-match', 'property-seed'].map(
  (name) => `--import=${new URL(`../dist/test/${name}.js`, import.meta.url)}`,
)

const { positionals: asked, values: options } = parse()
if (!/^\d{1,10}$/.test(options.seed))
  refuse(`--seed takes a whole number of up to ten digits, got ${options.seed}`)
process.env.SILO_TEST_SEED = options.seed
const [selection = 'quick', other] = Object.keys(SELECTIONS).filter((name) => options[name])
if (other !== undefined) refuse(`--${selection} and --${other} select different files; give one of them`)
/** Each selection has its own directory, so that two of them can run at the same time. */
const GROUPS = `dist/test-groups/${selection}`

if (options.list) {
  console.log((asked.length > 0 ? asked : selectedNames().map(sourceOf)).join('\n'))
} else {
  if (!options['no-build'] && !(await build())) process.exit(1)
  const programs = asked.length > 0 ? asked.map(nameOf).map(ownProgramOf) : programsOf(selectedNames())
  process.exitCode = options.coverage ? underTap(programs) : await runAll(programs)
}

function parse() {
  try {
    return parseArgs({ options: OPTIONS, allowPositionals: true })
  } catch (error) {
    return refuse(`${error.message}\nThe options are --${Object.keys(OPTIONS).join(', --')}.`)
  }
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

function sourceOf(name) {
  return `test/${name}.test.ts`
}

/** Takes the path of a test's source or of its compiled file. */
function nameOf(path) {
  const name = /(?:^|\/)test\/(.+)\.test\.[jt]s$/.exec(relative('.', path).replaceAll('\\', '/'))?.[1]
  if (name === undefined || !existsSync(sourceOf(name)))
    refuse(`${path} is not a test file; --list prints the files of a suite`)
  return name
}

function hasProperties(name) {
  return /from 'fast-check'|\bRUN_SEED\b/.test(readFileSync(sourceOf(name), 'utf8'))
}

/** An entry for the file comes before one for its folder. A file that no list names is quick, so none is left out. */
function suiteOf(name) {
  const suites = Object.keys(SUITES)
  return (
    suites.find((suite) => SUITES[suite].includes(name)) ??
    suites.find((suite) => isIn(SUITES[suite], name)) ??
    'quick'
  )
}

function selectedNames() {
  const names = readdirSync('test', { recursive: true })
    .filter((path) => path.endsWith('.test.ts'))
    .map((path) => nameOf(join('test', path)))
    .sort()
  const listed = Object.values(SUITES).flat()
  // A slow file that has been renamed would otherwise join the quick suite unnoticed.
  const stale = [...listed, ...OWN_PROCESS].filter((entry) => !names.some((name) => isIn([entry], name)))
  if (stale.length > 0) refuse(`scripts/test-plan.mjs lists tests that do not exist: ${stale.join(', ')}`)
  const repeated = listed.filter((entry, index) => listed.indexOf(entry) !== index)
  if (repeated.length > 0) refuse(`scripts/test-plan.mjs lists tests twice: ${repeated.join(', ')}`)
  return names.filter((name) => SELECTIONS[selection](name, suiteOf(name)))
}

/** A program is a file that runs as one process, with the names of the test files in it. */
function ownProgramOf(name) {
  return { file: `${TESTS}/${name}.test.js`, names: [name] }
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
    const processes = selection === 'quick' ? 1 : (PROCESSES[folder] ?? 1)
    const group = processes > 1 ? `${folder}-${(count % processes) + 1}` : folder
    groups.set(group, [...(groups.get(group) ?? []), name])
  }
  const rank = (group) => FIRST.indexOf(group.replace(/-\d+$/, '')) + 1 || FIRST.length + 1
  const written = [...groups]
    .sort(([one], [other]) => rank(one) - rank(other))
    .map(([group, members]) => {
      const file = `${GROUPS}/${group}.test.js`
      writeFileSync(
        file,
        `import { runTogether } from '../../../scripts/test-group.mjs'\nrunTogether(${JSON.stringify(members)})\n`,
      )
      return { file, names: members }
    })
  return [...alone.map(ownProgramOf), ...written]
}

function underTap(programs) {
  const words = [
    'node_modules/tap/dist/esm/run.mjs',
    '--node-arg=--enable-source-maps',
    ...PRELOAD_FLAGS.map((flag) => `--node-arg=${flag}`),
    ...programs.map(({ file }) => file),
  ]
  return spawnSync(process.execPath, words, { stdio: 'inherit' }).status ?? 1
}

function findFastNode() {
  const program = process.env.SILO_TEST_FAST_NODE
  if (!program || !['histories', 'slow'].includes(selection)) return undefined
  const { status, stdout } = spawnSync(program, ['-p', 'process.versions.v8'], { encoding: 'utf8' })
  if (status !== 0) refuse(`SILO_TEST_FAST_NODE must name a Node.js, but ${program} does not run`)
  return { program, v8: stdout.trim() }
}

function isComputing(file) {
  const group = file.replace(/(-\d+)?\.test\.js$/, '')
  return COMPUTING.some((folder) => group === `${GROUPS}/${folder}`)
}

async function runAll(programs) {
  // This module is compiled with the tests, so it exists only after the build.
  const { shortRunFlags } = await import('../dist/scripts/short-run-flags.js')
  const ownNode = { program: process.execPath, v8: process.versions.v8 }
  const fastNode = findFastNode() ?? ownNode
  const commandOf = ({ program, v8 }, file) => [
    program,
    ...(asked.length > 0 ? ['--enable-source-maps'] : []),
    // The suites that run apart take minutes, and test the package as its users run it.
    ...(isIn(SUITES.apart, file.slice(TESTS.length + 1)) ? [] : shortRunFlags(v8)),
    CPU_TIME_FLAG,
    ...PRELOAD_FLAGS,
    file,
  ]
  const sum = { pass: 0, fail: 0, skip: 0, todo: 0 }
  const failed = []
  const secondsByName = new Map()
  const waiting = [...programs]
  const running = new Set()
  const startedMs = performance.now()
  let allCpuSeconds = 0
  let testsEnded = 0
  const stopProgress = showProgress(() => {
    const done = programs.length - waiting.length - running.size
    const names = [...running].map((file) => file.replace(/^dist\/test(-groups\/\w+)?\/|\.test\.js$/g, ''))
    return `${testsEnded} tests and ${done} of ${programs.length} processes done; running ${names.join(', ')}`
  })
  const onOutput = (text) => {
    testsEnded += text.match(/^(?:not )?ok \d+/gm)?.length ?? 0
  }
  const lane = async () => {
    for (let program = waiting.shift(); program !== undefined; program = waiting.shift()) {
      const { file, names } = program
      running.add(file)
      const command = commandOf(isComputing(file) ? fastNode : ownNode, file)
      const { counts, isGood, output, seconds, reports } = await runOne(command, onOutput)
      const cpuSeconds = reports.find(({ name }) => name === undefined)?.cpuSeconds
      running.delete(file)
      for (const [kind, count] of Object.entries(counts)) sum[kind] += count
      allCpuSeconds += cpuSeconds ?? 0
      for (const name of names)
        secondsByName.set(name, names.length === 1 ? (cpuSeconds ?? 0) : secondsOf(name, reports))
      if (!isGood) {
        failed.push(...suspectsOf(names, reports))
        keepOutput(file, output)
      }
      const cost = describeCost(seconds, cpuSeconds)
      console.log(`${isGood ? 'ok    ' : 'FAILED'} ${file} (${counts.pass} assertions, ${cost})`)
      if (!isGood) console.log(failuresOf(output))
      else if (counts.skip > 0) console.log(skipsOf(output))
    }
  }
  await Promise.all(Array.from({ length: JOBS }, lane))
  stopProgress()
  if (options.times)
    for (const [name, seconds] of [...secondsByName].sort(([, one], [, other]) => other - one))
      console.log(`${seconds.toFixed(1).padStart(7)} s  ${sourceOf(name)}`)
  if (failed.length > 0)
    console.log(`\nrepeat: npm test -- --seed ${options.seed} ${failed.map(sourceOf).join(' ')}`)
  console.log(`took ${describeCost((performance.now() - startedMs) / 1000, allCpuSeconds)}`)
  const total = sum.pass + sum.fail + sum.skip + sum.todo
  const others = ['fail', 'skip', 'todo']
    .filter((kind) => sum[kind] > 0)
    .map((kind) => `, ${kind}: ${sum[kind]}`)
  console.log(`# { total: ${total}, pass: ${sum.pass}${others.join('')} }`)
  return failed.length > 0 || total === 0 ? 1 : 0
}

function secondsOf(name, reports) {
  return reports.filter((report) => report.name === name).reduce((sum, report) => sum + report.cpuSeconds, 0)
}

/** Returns the files with a failed test. If the process has crashed or hung instead, any of its files may be the cause. */
function suspectsOf(names, reports) {
  const failed = names.filter((name) => reports.some((report) => report.name === name && report.hasFailed))
  return failed.length > 0 ? failed : names
}

function keepOutput(file, output) {
  if (options.out === undefined) return
  mkdirSync(options.out, { recursive: true })
  writeFileSync(join(options.out, `${file.replaceAll('/', '-')}.tap`), output)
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
  let reported = ''
  child.stdio[3].on('data', (chunk) => {
    reported += chunk
  })
  const code = await exitCodeOf(child)
  clearTimeout(watchdog)
  const output = Buffer.concat(chunks).toString()
  const summary = output.match(/^# \{ total: .*$/gm)?.at(-1) ?? ''
  const count = (kind) => Number(summary.match(new RegExp(`\\b${kind}: (\\d+)`))?.[1] ?? 0)
  const counts = { pass: count('pass'), fail: count('fail'), skip: count('skip'), todo: count('todo') }
  const isGood = code === 0 && counts.fail === 0 && counts.pass + counts.skip > 0
  const reports = reported
    .split('\n')
    .slice(0, -1)
    .map((line) => JSON.parse(line))
  return { counts, isGood, output, seconds: (performance.now() - startedMs) / 1000, reports }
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
