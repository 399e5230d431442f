import { execFileSync } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import fc from 'fast-check'
import t from 'tap'
import { GATE, objectionToDemo } from '../../scripts/ci/gate.js'
import { longRun, objectionToTraces } from '../../scripts/ci/long.js'
import { readRequest } from '../../scripts/ci/request.js'
import type { Part } from '../../scripts/ci/steps.js'
import { KEEPER_VARIANTS } from '../../simulation/run/with-keepers.js'
import { PACK_VARIANTS } from '../../simulation/run/with-packs.js'
import { ROOT } from '../project.js'

const commandsOf = (parts: readonly Part[]) =>
  parts.flatMap(({ steps }) => steps.flat().map(({ command }) => command))

/** Asks the test runner which files the command would run. */
function filesOf(command: string): string[] {
  const words = /npm test --silent -- (.*)/.exec(command)?.[1]?.split(' ')
  if (words === undefined) return []
  return execFileSync(process.execPath, ['scripts/test.mjs', ...words, '--list'], {
    cwd: ROOT,
    encoding: 'utf8',
  })
    .trim()
    .split('\n')
}

const ALL_FILES = readdirSync(join(ROOT, 'test'), { recursive: true, encoding: 'utf8' })
  .filter((path) => path.endsWith('.test.ts'))
  .map((path) => `test/${path.replaceAll('\\', '/')}`)

t.test('every test file belongs either to the gate or to the long run', async (t) => {
  const isRepetition = (command: string) => / --(properties|platform) /.test(command)
  const commands = commandsOf([...GATE, ...longRun(5)]).filter((command) => !isRepetition(command))
  t.strictSame(commands.flatMap(filesOf).sort(), ALL_FILES.toSorted())
})

t.test('every property test gets a fresh seed in the long run', async (t) => {
  const seeded = commandsOf(longRun(5))
    .filter((command) => /^npm test .* --seed 5$/.test(command))
    .flatMap(filesOf)
  const properties = ALL_FILES.filter((file) =>
    /\bfc\.(assert|check|sample)\(/.test(readFileSync(join(ROOT, file), 'utf8')),
  )
  t.ok(properties.length > 50)
  t.strictSame(
    properties.filter((file) => !seeded.includes(file)),
    [],
  )
})

t.test("property tests draw from the runner's seed", async (t) => {
  const seed = Number(process.env.SILO_TEST_SEED)
  t.strictSame(fc.sample(fc.integer(), 20), fc.sample(fc.integer(), { seed, numRuns: 20 }))
})

t.test('the gate has fixed seeds, and simulates every variant', async (t) => {
  const commands = commandsOf(GATE).join('\n')
  t.notMatch(commands, /--random|--drawn-from|--seed (?!1 )/)
  const names = ['others', ...KEEPER_VARIANTS.keys(), ...PACK_VARIANTS.keys()]
  t.strictSame(
    names.filter((name) => !commands.includes(` ${name}:1`)),
    [],
  )
})

t.test('a long run draws a seed, with which it can be repeated', async (t) => {
  const first = await readRequest(['--long'])
  const again = await readRequest(['--long', '--seed', String(first.seed)])
  t.strictSame(commandsOf(again.parts), commandsOf(first.parts))
  t.notSame(commandsOf((await readRequest(['--long'])).parts), commandsOf(first.parts))
})

t.test('parts are chosen by name, and a mistake runs nothing', async (t) => {
  const { parts } = await readRequest(['--long', 'plays', 'mutants'])
  t.strictSame(
    parts.map(({ name }) => name),
    ['mutants', 'plays'],
  )
  await t.rejects(readRequest(['mutants']), /the gate has no part mutants/)
  await t.rejects(readRequest(['--seed', '3']), /--seed needs --long/)
  await t.rejects(readRequest(['--long', '--seed', '1e3']), /whole number/)
  await t.rejects(readRequest(['--long', '--change']), /only one of/)
})

t.test('the workflow runs every long part each night', async (t) => {
  const workflow = readFileSync(join(ROOT, '.github/workflows/nightly.yml'), 'utf8')
  t.match(workflow, /schedule:\s+- cron:/)
  t.strictSame(
    /part: \[(.*)\]/.exec(workflow)?.[1]?.split(', '),
    longRun(5).map(({ name }) => name),
  )
})

t.test('figures that do not justify an exit code of 0 are objected to', async (t) => {
  const good = { converged: true, lost: 0, duplicated: 0, acknowledged: 9, take_overs: 1, switches: 10 }
  const output = (change: object) => `story\n${JSON.stringify({ ...good, ...change })}\n`
  t.equal(objectionToDemo(output({})), undefined)
  for (const change of [
    { converged: false },
    { lost: 1 },
    { duplicated: 1 },
    { acknowledged: 0 },
    { take_overs: 0 },
    { switches: 9 },
  ])
    t.ok(objectionToDemo(output(change)), JSON.stringify(change))
  t.ok(objectionToDemo(''))
  t.equal(objectionToTraces('{"trace_hash":"ab"}\n{"trace_hash":"ab"}'), undefined)
  t.ok(objectionToTraces('{"trace_hash":"ab"}\n{"trace_hash":"ac"}'))
  t.ok(objectionToTraces(''))
})
