/**
 * The simulator's command line.
 *
 *   npm run sim -- --seeds 300 --json          seeds 1 to 300 of the workload everything
 *   npm run sim -- --seed 42 --html run.html   one seed, with its space-time diagram
 *   npm run sim -- --random --seconds 60       fresh seeds for a minute
 *   npm run sim -- mixed:60 --drawn-from abc   sixty seeds that this text gives: others for each text
 *   npm run sim -- mixed:60 strong:10          several workloads, from seed 1 on, in one process
 *   npm run sim -- mixed:60 others:2           two seeds also of each workload that is not named
 *   npm run sim -- --past                      the seeds that once failed
 *   npm run sim -- --coverage                  with a table of what occurred; --require-coverage fails for what did not
 *   npm run sim -- --require-calls             fails for a public method that is neither called nor listed as uncalled
 *   npm run sim -- --mutants [NAME ...]        the deliberately broken variants, by name or invariant: each must be caught
 *
 * Several processes share the seeds: `--jobs N`, by default one for each core. The diagrams of failing seeds go to
 * `--out DIR`, by default the current directory.
 * Exit code 0 when nothing failed and no mutant survived, 1 otherwise, 64 for wrong usage.
 */
import { mkdirSync, writeFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { Coverage } from '../simulation/coverage/coverage.js'
import { describeFault, faultToJson } from '../simulation/faults/fault.js'
import { knownReason } from '../simulation/known-seeds.js'
import { MUTANTS } from '../simulation/mutants/all.js'
import { PAST_SEEDS } from '../simulation/past-seeds.js'
import type { Seed, SeedOutcome } from '../simulation/run/campaign.js'
import { investigate, pageOf } from '../simulation/run/investigate.js'
import { drawRunOptions } from '../simulation/run/options.js'
import { type RunResult, simulate } from '../simulation/run/simulate.js'
import type { Violation } from '../simulation/run/violation.js'
import { withoutBeats } from '../simulation/run/with-beats.js'
import { KEEPER_VARIANTS } from '../simulation/run/with-keepers.js'
import { withoutLostDisk } from '../simulation/run/with-lost-disk.js'
import { PACK_VARIANTS } from '../simulation/run/with-packs.js'
import { withoutRationing } from '../simulation/run/with-rationing.js'
import { withoutRounds } from '../simulation/run/with-rounds.js'
import { withoutSickDisks } from '../simulation/run/with-sick-disks.js'
import { noWithdrawals } from '../simulation/run/withdrawal-book.js'
import { WORKLOADS } from '../simulation/workloads/all.js'
import { SeededRandom } from '../src/base/util/seeded-random.js'
import { shellWord } from '../src/base/util/shell-word.js'
import type { CostedOutcome, MutantOutcome } from './sim/worker.js'
import { distribute } from './sim/workers.js'

/** Seeds of one workload; undefined: as many as there is time for. */
interface Part {
  readonly workload: string
  readonly count: number | undefined
  /** Default: the options say which. */
  readonly seeds?: readonly number[]
}

const DEFAULT_SEEDS = 50
/** Failures explained in full; later ones are only counted. */
const MAX_EXPLAINED = 3
/** Time for finding the fewest faults of one failure. */
const EXPLAIN_MS = 20_000

const { positionals, values } = parse()
const json = values.json ?? false
const known = [...WORKLOADS.keys(), ...KEEPER_VARIANTS.keys(), ...PACK_VARIANTS.keys()]
const workload = values.workload ?? 'everything'
requireKnown(workload)
if (values.out !== undefined) mkdirSync(values.out, { recursive: true })

if (values.mutants) await runMutants()
else if (values.past) await runMany(pastParts())
else if (values.seed !== undefined) await runOne(wholeNumber('seed', values.seed))
else await runMany(positionals.length > 0 ? planOf(positionals) : [{ workload, count: seedCount() }])

/** Reads `workload:count` arguments, in which `others` stands for each workload that none of them names. */
function planOf(words: readonly string[]): Part[] {
  const others = [...WORKLOADS.keys()].filter((name) => !words.some((word) => word.split(':')[0] === name))
  const expand = (word: string) =>
    /^others(:|$)/.test(word) ? others.map((name) => word.replace('others', name)) : word
  return words.flatMap(expand).map(partOf)
}

/** Many seeds, in as many processes as there are jobs. What occurred is counted over all of them. */
async function runMany(plan: readonly Part[]): Promise<void> {
  const startedMs = performance.now()
  const limitMs = values.seconds === undefined ? Infinity : wholeNumber('seconds', values.seconds) * 1000
  const outcomes: CostedOutcome[] = []
  // The census loads the compiler, which other runs should not wait for.
  const census = values['require-calls'] ? new (await import('./sim/call-census.js')).CallCensus() : undefined
  await distribute(seedsOf(plan, startedMs + limitMs), jobCount(), async (simulator, seed) => {
    await census?.beforeRun(simulator)
    const outcome = await simulator.ask('seed', seed).catch((error) => {
      console.error(repeatOf(seed))
      throw error
    })
    outcomes.push(outcome)
    await census?.afterRun(simulator)
    // At once, and to stderr: the explanation takes its time.
    if (outcome.violation !== undefined)
      console.error(
        `${seed.workload}, seed ${seed.seed} breaks ${describe(outcome.violation)}` +
          (hasFailed(outcome) ? '' : ' (known, see known-seeds.ts)'),
      )
    if (hasFailed(outcome)) console.error(repeatOf(seed))
  })
  const coverage = new Coverage()
  for (const outcome of outcomes) coverage.add(outcome.coverage)
  const summaries = plan.map(({ workload }) =>
    summaryOf(
      workload,
      outcomes.filter((outcome) => outcome.workload === workload),
    ),
  )
  for (const summary of summaries) {
    const { workload, events, events_per_second, failed, cpu_seconds, seeds, virtual_seconds } = summary
    say(
      `${workload}: ${seeds} seeds, ${failed.length} failed; ${virtual_seconds} s of virtual time, ` +
        `${events} events in ${cpu_seconds} s of CPU (${events_per_second} a second per core)`,
    )
  }
  for (const { seed, workload } of outcomes.filter(hasFailed).slice(0, MAX_EXPLAINED))
    await explain(await simulate(drawRunOptions(seed, workload)), diagramPathOf({ seed, workload }))
  if (values.coverage) for (const line of coverage.table()) say(line)
  const missing = values['require-coverage'] ? coverage.missing() : []
  for (const name of missing) console.error(`never occurred: ${name}`)
  const lacksCalls = census?.judge() === false
  const [only, ...others] = summaries
  const runs = others.length === 0 ? only : { runs: summaries }
  const seconds = Math.round((performance.now() - startedMs) / 100) / 10
  if (json) console.log(JSON.stringify({ ...runs, seconds, coverage, missing }))
  process.exitCode = missing.length > 0 || lacksCalls || outcomes.some(hasFailed) ? 1 : 0
}

function repeatOf({ seed, workload }: Seed): string {
  return `repeat: npm run sim -- --workload ${workload} --seed ${seed}`
}

function diagramPathOf({ seed, workload }: Seed): string {
  return join(values.out ?? '.', `sim-failure-${workload}-${seed}.html`)
}

/** Whether it broke an invariant, for a reason that is not in known-seeds.ts. */
function hasFailed(outcome: SeedOutcome): boolean {
  const { violation } = outcome
  return violation !== undefined && knownReason(outcome, violation.invariant) === undefined
}

/** Events are counted per second of CPU, so that the figure holds for any number of jobs and on a busy machine. */
function summaryOf(workload: string, outcomes: readonly CostedOutcome[]) {
  const sum = (of: (outcome: CostedOutcome) => number) =>
    outcomes.reduce((total, outcome) => total + of(outcome), 0)
  const [events, cpuMs] = [sum((outcome) => outcome.events), sum((outcome) => outcome.cpuMs)]
  const ways = Object.keys(noWithdrawals()) as (keyof SeedOutcome['withdrawals'])[]
  return {
    workload,
    seeds: outcomes.length,
    failed: outcomes
      .filter(hasFailed)
      .map(({ seed }) => seed)
      .sort((one, other) => one - other),
    excused: outcomes.filter(({ excused }) => excused).length,
    ...Object.fromEntries(ways.map((way) => [way, sum(({ withdrawals }) => withdrawals[way])])),
    virtual_seconds: Math.round(sum(({ virtualMs }) => virtualMs) / 1000),
    events,
    events_per_second: Math.round((events * 1000) / Math.max(1, cpuMs)),
    cpu_seconds: Math.round(cpuMs / 100) / 10,
  }
}

async function runOne(seed: number): Promise<void> {
  const startedMs = performance.now()
  const result = await simulate(drawRunOptions(seed, workload), { record: values.html !== undefined })
  const seconds = (performance.now() - startedMs) / 1000
  const { violation, options } = result
  if (violation !== undefined) await explain(result, values.html ?? diagramPathOf({ seed, workload }))
  else if (values.html !== undefined) {
    writeFileSync(values.html, pageOf(result))
    say(`wrote ${values.html}`)
  }
  const summary = {
    seed,
    workload,
    trace_hash: result.traceHash,
    violation: violation === undefined ? null : { invariant: violation.invariant, detail: violation.detail },
    servers: options.names.length,
    faults: options.faults.length,
    operations: result.operations,
    ...result.withdrawals,
    virtual_seconds: Math.round(result.virtualMs) / 1000,
    events: result.events,
    events_per_second: Math.round(result.events / seconds),
    seconds: Math.round(seconds * 10) / 10,
    coverage: result.coverage,
  }
  say(json ? JSON.stringify(summary) : JSON.stringify(summary, undefined, 2), true)
  process.exitCode = violation === undefined ? 0 : 1
}

/** Shows why a seed fails: the promise, the fewest faults, and a page with the picture. */
async function explain(failed: RunResult, file: string): Promise<void> {
  const untilMs = performance.now() + EXPLAIN_MS
  const { faults, tries, result } = await investigate(failed, { goOn: () => performance.now() < untilMs })
  const shown = result.violation ?? failed.violation
  writeFileSync(file, pageOf(result))
  if (json) {
    const { seed } = failed.options
    const told = {
      seed,
      invariant: shown?.invariant,
      detail: shown?.detail,
      faults: faults.map(faultToJson),
      html: file,
    }
    console.log(JSON.stringify(told))
    return
  }
  say(`\nseed ${failed.options.seed} breaks ${shown && describe(shown)}`)
  say(
    `fewest faults found that still break it (${faults.length} of ${failed.options.faults.length}, ${tries} tries):`,
  )
  for (const fault of faults) say(`  ${describeFault(fault)}`)
  say(`space-time diagram: ${file}`)
}

function describe({ invariant, detail }: Violation): string {
  return `${invariant}: ${detail}`
}

async function runMutants(): Promise<void> {
  const outcomes: MutantOutcome[] = []
  const named = (word: string) => MUTANTS.filter(({ invariant, name }) => word === name || word === invariant)
  const unknown = positionals.filter((word) => named(word).length === 0)
  if (unknown.length > 0) usage(`no mutant ${unknown.join(', ')}`)
  const wanted = positionals.length === 0 ? MUTANTS : [...new Set(positionals.flatMap(named))]
  await distribute(wanted, jobCount(), async (simulator, { name, withinSeeds }) => {
    const outcome = await simulator.ask('mutant', name)
    outcomes.push(outcome)
    const { seeds, invariant, cpuMs } = outcome
    const found =
      seeds === undefined ? `SURVIVED ${withinSeeds} seeds` : `caught by ${invariant} within ${seeds} seeds`
    // To stderr, so that a run that is cut short has shown how far it came.
    console.error(`${name}: ${found} (${Math.round(cpuMs / 100) / 10} s of CPU)`)
  })
  const survived = outcomes.filter(({ seeds }) => seeds === undefined).map(({ name }) => name)
  for (const name of survived) console.error(`repeat: npm run sim -- --mutants ${shellWord(name)}`)
  if (json) {
    const caught = outcomes
      .filter(({ seeds }) => seeds !== undefined)
      .map(({ name, invariant, seeds, cpuMs }) => ({ name, invariant, seeds, cpu_ms: cpuMs }))
    console.log(JSON.stringify({ mutants: caught, survived }))
  }
  process.exitCode = survived.length === 0 ? 0 : 1
}

/** `strong:10` */
function partOf(text: string): Part {
  const [workload = '', count = ''] = text.split(':')
  requireKnown(workload)
  return { workload, count: wholeNumber(text, count) }
}

function pastParts(): Part[] {
  return [...new Set(PAST_SEEDS.map(([, workload]) => workload))].map((workload) => {
    const seeds = PAST_SEEDS.filter((past) => past[1] === workload).map(([seed]) => seed)
    return { workload, count: seeds.length, seeds }
  })
}

function seedCount(): number | undefined {
  return values.seeds === undefined ? undefined : wholeNumber('seeds', values.seeds)
}

function requireKnown(workload: string): void {
  if (
    !known.includes(
      withoutBeats(withoutRationing(withoutRounds(withoutSickDisks(withoutLostDisk(workload))))),
    )
  )
    usage(
      `unknown workload ${workload}; known: ${known.join(', ')}, each also with any of +beats, +rationing, +rounds, +sick and +lost, in that order`,
    )
}

/** Until the time is up; a part without a count goes on until then. */
function* seedsOf(plan: readonly Part[], untilMs: number): Generator<Seed> {
  for (const { workload, seeds, count = untilMs === Infinity ? DEFAULT_SEEDS : Infinity } of plan) {
    for (let number = 1; number <= count && performance.now() < untilMs; number++)
      yield { workload, seed: seeds?.[number - 1] ?? seedOf(workload, number) }
  }
}

function seedOf(workload: string, number: number): number {
  if (values.random) return Math.floor(Math.random() * 2 ** 47)
  const text = values['drawn-from']
  if (text === undefined) return number
  return new SeededRandom(text)
    .fork(workload)
    .fork(number)
    .integer(0, 2 ** 47)
}

function jobCount(): number {
  return Math.max(1, values.jobs === undefined ? availableParallelism() : wholeNumber('jobs', values.jobs))
}

function say(line: string, always = false): void {
  if (always || !json) console.log(line)
}

function wholeNumber(name: string, text: string): number {
  const value = Number(text)
  if (!Number.isSafeInteger(value) || value < 0) usage(`--${name} takes a whole number, got ${text}`)
  return value
}

function usage(problem: string): never {
  console.error(
    `${problem}\nusage: sim [--seeds N] [--random | --drawn-from TEXT] [--seconds N] [--seed S [--html FILE]] [--past] [--mutants [NAME ...]] [--workload NAME] [--coverage] [--require-coverage] [--require-calls] [--jobs N] [--out DIR] [--json] [WORKLOAD:SEEDS ...]`,
  )
  process.exit(64)
}

function parse() {
  try {
    return parseArgs({
      options: {
        seeds: { type: 'string' },
        jobs: { type: 'string' },
        seed: { type: 'string' },
        seconds: { type: 'string' },
        random: { type: 'boolean' },
        'drawn-from': { type: 'string' },
        past: { type: 'boolean' },
        json: { type: 'boolean' },
        out: { type: 'string' },
        html: { type: 'string' },
        mutants: { type: 'boolean' },
        workload: { type: 'string' },
        coverage: { type: 'boolean' },
        'require-calls': { type: 'boolean' },
        'require-coverage': { type: 'boolean' },
      },
      allowPositionals: true,
    })
  } catch (error) {
    return usage((error as Error).message)
  }
}
