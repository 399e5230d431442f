/**
 * Builds the tests and runs them.
 *
 *   npm test                                all of them but `test/package`, which `npm run package-checks` runs
 *   npm test -- test/state/partition/partition.test.ts   with source maps, which cost a tenth of the time
 *   npm test -- --core                      only the folders in CORE: what depends on the version of Node
 *   npm test -- --platform                  only the folders in PLATFORM: what calls Node itself
 *   npm test -- --no-build                  runs what dist/ holds
 *   npm test -- --coverage                  under tap's own runner, which reports coverage and is twice as slow
 *
 * Each test file is a program that prints TAP. Loading tap costs more than most files do, so the files of one folder
 * share a process. Files in OWN_PROCESS do not: they wait for long, or replace modules.
 * Exit code 0 when every assertion passed, 1 otherwise.
 */
import { spawn, spawnSync } from 'node:child_process'
import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'

const OWN_PROCESS = [
  'cli/swarm',
  'backends/nats/cluster',
  'backends/sql/sqlite',
  'backends/sql/edits',
  'backends/redis/missing-package',
  'platform/odd-file-systems',
  'backends/driver/message-network',
]
/** Folders whose files take long together: they share so many processes. */
const PROCESSES = { node: 2, cli: 2, backends: 4 }
/** Folders whose files take less time than the start of a process: they share that of another folder. */
const SHARED_WITH = {
  admin: 'docs',
  scripts: 'chaos',
  terminal: 'base',
  audit: 'items',
  virtual: 'base',
  testing: 'persistence',
}
/** These tests pack the project and install it from a registry. */
const PACKAGE = 'package'
const CORE = ['base', 'state', 'structure', 'durable', 'mesh', 'items', 'platform', 'virtual', 'node']
const PLATFORM = ['base', 'platform']
/** What takes longest starts first, so that no core waits for it at the end. */
const FIRST = [
  ...OWN_PROCESS,
  'test-groups/backends',
  'test-groups/cli',
  'test-groups/simulation',
  'test-groups/process',
  'test-groups/node',
  'test-groups/mesh',
  'test-groups/state',
  'test-groups/structure',
  'test-groups/items',
  'test-groups/docs',
  'test-groups/durable',
]
const TESTS = 'dist/test'
const GROUPS = 'dist/test-groups'
const FILE_TIMEOUT_S = 3600
/** A file that prints nothing for so long hangs. The runner ends it, and shows where it was. */
const SILENCE_S = 480
/** The same after its last line: a test has left something running. */
const EXIT_S = 60
/** Many tests wait for real processes and timers, so four more run than there are cores. */
const JOBS = availableParallelism() + 4

const given = process.argv.slice(2)
const flags = given.filter((word) => word.startsWith('--'))
const asked = given.filter((word) => !word.startsWith('--'))
const unknown = flags.filter((flag) => !['--core', '--platform', '--no-build', '--coverage'].includes(flag))
if (unknown.length > 0) {
  console.error(
    `unknown option ${unknown.join(', ')}; known are --core, --platform, --no-build and --coverage`,
  )
  process.exit(64)
}
if (!flags.includes('--no-build')) {
  const { status } = spawnSync('npm', ['run', 'build', '--silent'], { stdio: 'inherit', shell: true })
  if (status !== 0) process.exit(1)
}
// Compiled with the tests.
const { SHORT_RUN_FLAGS } = await import('../dist/scripts/short-run-flags.js')
const SOURCE_MAP_FLAGS = asked.length > 0 ? ['--enable-source-maps'] : []
const files =
  asked.length > 0 ? asked.map((file) => file.replace(/^(?:dist\/)?(.*)\.ts$/, 'dist/$1.js')) : allFiles()
process.exitCode = flags.includes('--coverage') ? underTap(files) : await runAll(files)

function allFiles() {
  const found = readdirSync(TESTS, { recursive: true })
    .map((name) => name.replaceAll('\\', '/'))
    .filter((name) => name.endsWith('.test.js') && !name.startsWith(`${PACKAGE}/`))
    .filter((name) => !flags.includes('--core') || CORE.includes(name.split('/')[0]))
    .filter((name) => !flags.includes('--platform') || PLATFORM.includes(name.split('/')[0]))
    .sort()
  const rank = (file) => FIRST.findIndex((start) => file.includes(start)) + 1 || FIRST.length + 1
  return grouped(found).sort((one, other) => rank(one) - rank(other))
}

/** Writes one file for each folder that shares a process, which imports its tests; returns the files to run. */
function grouped(names) {
  rmSync(GROUPS, { recursive: true, force: true })
  mkdirSync(GROUPS, { recursive: true })
  const alone = []
  const groups = new Map()
  const counts = new Map()
  for (const name of names) {
    const [own] = name.split('/')
    const folder = SHARED_WITH[own] ?? own
    if (OWN_PROCESS.includes(name.replace('.test.js', ''))) {
      alone.push(`${TESTS}/${name}`)
      continue
    }
    const count = (counts.get(folder) ?? 0) + 1
    counts.set(folder, count)
    const processes = PROCESSES[folder] ?? 1
    const group = processes > 1 ? `${folder}-${(count % processes) + 1}` : folder
    groups.set(group, [...(groups.get(group) ?? []), name])
  }
  const written = [...groups].map(([folder, members]) => {
    const group = `${GROUPS}/${folder}.test.js`
    writeFileSync(group, programOf(members))
    return group
  })
  return [...written, ...alone]
}

/** The imports are a test, so that tap does not end while a file still looks for its server. */
function programOf(names) {
  return [
    "import '../test/without-async-hooks.js'",
    "import t from 'tap'",
    "t.test('the files load', async () => {",
    ...names.map((name) => `  await import('../test/${name}')`),
    '})',
  ].join('\n')
}

function underTap(files) {
  const words = ['node_modules/tap/dist/esm/run.mjs', '--node-arg=--enable-source-maps', ...files]
  return spawnSync(process.execPath, words, { stdio: 'inherit' }).status ?? 1
}

async function runAll(files) {
  const sum = { pass: 0, fail: 0, skip: 0, todo: 0 }
  const failed = []
  const waiting = [...files]
  const lane = async () => {
    for (let file = waiting.shift(); file !== undefined; file = waiting.shift()) {
      const { counts, isGood, output, seconds } = await runOne(file)
      for (const [kind, count] of Object.entries(counts)) sum[kind] += count
      if (!isGood) failed.push(file)
      console.log(`${isGood ? 'ok    ' : 'FAILED'} ${file} (${counts.pass} assertions, ${seconds} s)`)
      if (!isGood || files.length === 1) console.log(isGood ? skipsOf(output) : failuresOf(output))
      else if (counts.skip > 0) console.log(skipsOf(output))
    }
  }
  await Promise.all(Array.from({ length: JOBS }, lane))
  if (failed.length > 0) console.log(`\nfailed:\n  ${failed.join('\n  ')}`)
  const total = sum.pass + sum.fail + sum.skip + sum.todo
  const others = ['fail', 'skip', 'todo']
    .filter((kind) => sum[kind] > 0)
    .map((kind) => `, ${kind}: ${sum[kind]}`)
  console.log(`# { total: ${total}, pass: ${sum.pass}${others.join('')} }`)
  return failed.length > 0 || total === 0 ? 1 : 0
}

/** A file is good when it exits with 0 and its last line of counts has assertions and no failure. */
async function runOne(file) {
  const startedMs = performance.now()
  const env = { ...process.env, TAP_TIMEOUT: String(FILE_TIMEOUT_S) }
  const child = spawn(process.execPath, [...SOURCE_MAP_FLAGS, ...SHORT_RUN_FLAGS, file], {
    env,
    stdio: ['ignore', 'pipe', 'pipe'],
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
    clearTimeout(watchdog)
    watchdog = setTimeout(end, (/^# time=/m.test(chunk) ? EXIT_S : SILENCE_S) * 1000)
  })
  child.stderr.on('data', (chunk) => chunks.push(chunk))
  const code = await new Promise((resolve) => {
    child.once('error', () => resolve(1))
    child.once('close', resolve)
  })
  clearTimeout(watchdog)
  const output = Buffer.concat(chunks).toString()
  const summary = output.match(/^# \{ total: .*$/gm)?.at(-1) ?? ''
  const count = (kind) => Number(summary.match(new RegExp(`\\b${kind}: (\\d+)`))?.[1] ?? 0)
  const counts = { pass: count('pass'), fail: count('fail'), skip: count('skip'), todo: count('todo') }
  const isGood = code === 0 && counts.fail === 0 && counts.pass + counts.skip > 0
  return { counts, isGood, output, seconds: Math.round((performance.now() - startedMs) / 100) / 10 }
}

function skipsOf(output) {
  return (output.match(/^ *ok .*# SKIP.*$/gm) ?? [])
    .map((line) => `       skipped: ${line.trim()}`)
    .join('\n')
}

/** The failed assertions with their details, and what is not TAP; without any, the end of the output. */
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
