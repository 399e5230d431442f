import { basename, dirname, join } from 'node:path'
import { AbortedError } from '../base/model/errors.js'
import { readTextFile, writeTextFile } from '../base/util/text-file.js'
import { ProcessFailure } from '../platform/forked-program.js'
import type { CommandContext } from '../terminal/context.js'
import { type Figures, figuresOf } from './core/figures.js'
import { type History, HistoryError, parseHistory } from './core/history/history.js'
import { judge, type Verdict } from './core/judge/judge.js'
import { type PlayerFigures, playerFiguresOf } from './core/player-figures.js'
import { runScenario, type ScenarioOptions } from './harness/run-scenario.js'
import { ChaosInputError } from './input-error.js'
import { printVerdict } from './report/print-verdict.js'
import { writeReport } from './report/write-report.js'
import { SCENARIOS } from './scenarios/all.js'
import { describeUnknownKeys, findScenario } from './scenarios/find-scenario.js'
import type { Scenario } from './script.js'

const MAX_HISTORY_BYTES = 512 * 1024 * 1024

/** The result of one run, as `--json` prints it. A scenario that could not be played has no figures of players. */
export type RunSummary = Partial<PlayerFigures> & {
  readonly scenario: string
  readonly verdict: 'pass' | 'fail' | 'unknown'
  /** The numbers of items lost and duplicated, or null if the scenario could not be played. */
  readonly lost: number | null
  readonly duplicated: number | null
  readonly operations: number
  readonly acknowledged: number
  readonly faults: number
  /** From the end of the clients' work until all servers were equal; null when they did not become equal. */
  readonly convergence_ms: number | null
  /** The reasons for a verdict of 'fail' or 'unknown'. */
  readonly findings: readonly string[]
  /** The paths of the history and the HTML report, or null for a file that was not written. */
  readonly history: string | null
  readonly report: string | null
}

export interface Summary {
  /** The worst verdict of all runs. */
  readonly verdict: RunSummary['verdict']
  readonly runs: readonly RunSummary[]
  /** The scenarios that `--all` skipped because they do not fit the options, each with the reason. */
  readonly skipped?: readonly string[]
}

export interface RunAllOptions extends ScenarioOptions {
  /** The scenarios to play, or undefined for all built-in ones. */
  readonly names: readonly string[] | undefined
  /** Whether this process has a network namespace of its own. */
  readonly namespace?: boolean
  readonly out: string
}

/** Plays scenarios one after the other. @throws ChaosInputError before anything is started; AbortedError on Ctrl-C */
export async function runAll(context: CommandContext, options: RunAllOptions): Promise<Summary> {
  const { names, out, seed } = options
  const { disk } = context.environment
  const scenarios = names ? await Promise.all(names.map(findScenario)) : SCENARIOS
  for (const warning of scenarios.flatMap((scenario) => describeUnknownKeys(scenario) ?? []))
    context.stderr.write(`warning: ${warning}\n`)
  const skipped = scenarios.flatMap((scenario) => whyUnfit(scenario, options) ?? [])
  if (names && skipped.length > 0) throw new ChaosInputError(skipped.join('; '))
  for (const reason of skipped) context.stderr.write(`skipped: ${reason}\n`)
  await disk.makeDirectory(out)
  const runs: RunSummary[] = []
  for (const scenario of scenarios.filter((each) => !whyUnfit(each, options))) {
    context.stderr.write(`${scenario.name}: ${scenario.title}\n`)
    try {
      const text = await runScenario(context, scenario, options)
      const saves = options.saves && `saves-${options.saves}`
      const name = `${[scenario.name, options.backend, saves, String(seed)].filter(Boolean).join('-')}.jsonl`
      await writeTextFile(disk, { directory: out, name }, text)
      runs.push(await summarize(context, parseHistory(text), `${out}/${name}`))
    } catch (error) {
      if (error instanceof AbortedError || !(error instanceof ProcessFailure)) throw error
      context.stderr.write(`  could not be played: ${error.message}\n`)
      runs.push(notPlayed(scenario.name, error))
    }
  }
  return { verdict: worst(runs), runs, skipped }
}

/** Judges a history that was written before. @throws ChaosInputError */
export async function reportOn(context: CommandContext, path: string): Promise<Summary> {
  const runs = [await summarize(context, await readHistory(context, path), path)]
  return { verdict: worst(runs), runs }
}

/** @throws ChaosInputError */
export async function readFigures(context: CommandContext, path: string): Promise<Figures> {
  return figuresOf(await readHistory(context, path))
}

async function readHistory({ environment }: CommandContext, path: string): Promise<History> {
  const text = await readTextFile(environment.disk, path, MAX_HISTORY_BYTES)
  if (text === undefined) throw new ChaosInputError(`there is no file ${path}`)
  try {
    return parseHistory(text)
  } catch (error) {
    if (!(error instanceof HistoryError)) throw error
    throw new ChaosInputError(`${path}: ${error.message}`, { cause: error })
  }
}

/** Returns why the scenario cannot be played with these options, or undefined if it can. */
function whyUnfit({ name, needs }: Scenario, options: RunAllOptions): string | undefined {
  if (needs === 'links') return options.backend ? `${name} needs links, and no --backend` : undefined
  return needs && !options[needs] ? `${name} needs --${needs}` : undefined
}

async function summarize(context: CommandContext, history: History, path: string): Promise<RunSummary> {
  const judged = judge(history)
  const { verdict, checks, tally } = judged
  const report = await tryToReport(context, history, judged, path)
  printVerdict(context, history, judged, report ?? path)
  const { run, operations, faults } = history
  const { rested, converged } = run
  return {
    scenario: run.scenario,
    verdict,
    lost: tally.lost,
    duplicated: tally.duplicated,
    operations: operations.length,
    acknowledged: operations.filter(({ outcome }) => outcome === 'ok').length,
    faults: faults.length,
    ...playerFiguresOf(history),
    convergence_ms: rested === undefined || converged === undefined ? null : Math.round(converged - rested),
    findings: checks.flatMap(({ findings }) => findings.map((finding) => finding.text)),
    history: path,
    report,
  }
}

/** Returns the path of the report, or null if it cannot be written. That must not cost the verdict of a long run. */
async function tryToReport(
  context: CommandContext,
  history: History,
  verdict: Verdict,
  path: string,
): Promise<string | null> {
  const directory = dirname(path)
  const name = `${basename(path, '.jsonl')}.html`
  try {
    await writeReport(context.environment.disk, { directory, name }, history, verdict)
    return join(directory, name)
  } catch (error) {
    context.stderr.write(`  the report could not be written: ${String(error)}\n`)
    return null
  }
}

function notPlayed(scenario: string, { message }: Error): RunSummary {
  const nothing = {
    lost: null,
    duplicated: null,
    operations: 0,
    acknowledged: 0,
    faults: 0,
    convergence_ms: null,
    history: null,
    report: null,
  }
  return { scenario, verdict: 'unknown', ...nothing, findings: [message] }
}

function worst(runs: readonly RunSummary[]): Summary['verdict'] {
  const has = (verdict: Summary['verdict']) => runs.some((run) => run.verdict === verdict)
  return has('fail') ? 'fail' : has('unknown') ? 'unknown' : 'pass'
}
