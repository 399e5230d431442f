import { AbortedError } from '../../base/model/errors.js'
import { ProcessFailure } from '../../platform/forked-program.js'
import type { CommandContext } from '../../terminal/context.js'
import { formatHistory } from '../core/history/history.js'
import { ChaosInputError } from '../input-error.js'
import { ProgressReport } from '../processes/progress.js'
import type { Scenario } from '../script.js'
import { moduleBeside } from './chaos-server.js'
import { collectHistory, converge, rest } from './finish.js'
import { MeshChaos } from './mesh-chaos.js'
import { clearOldRuns, RunDirectory } from './run-directory.js'
import { type Cast, Stage, type StageOptions } from './stage.js'

export interface ScenarioOptions extends StageOptions {
  readonly servers: number
  /** Replaces the scenario's own number. */
  readonly oldVaults?: number
}

/** Plays a scenario on real processes, and returns the text of its history. @throws ProcessFailure, or AbortedError on Ctrl-C */
export function runScenario(
  context: CommandContext,
  scenario: Scenario,
  options: ScenarioOptions,
): Promise<string> {
  const cast: Cast = {
    cluster: 'chaos',
    servers: Array.from({ length: options.servers }, (_, index) => `s${index + 1}`),
    module: moduleBeside(import.meta.url, '../servers/server-process'),
    counted: 'operations',
    // An older package may lack what the players use.
    hasPlayers: scenario.needs !== 'previous',
    callbackTimeoutMs: scenario.callbackTimeoutMs,
    assemblesByHand: scenario.assemblesByHand,
    takesBackups: scenario.takesBackups,
    oldVaults: options.oldVaults ?? scenario.oldVaults,
    copiesPacks: scenario.copiesPacks && options.oldVaults !== 0,
  }
  return onStage(context, cast, options, async (stage) => {
    const { progress } = stage
    if (scenario.needs === 'previous')
      for (const server of stage.servers.values()) server.previous = options.previous
    for (const server of stage.servers.values()) server.hasTiers = scenario.hasTiers === true
    await progress.step(`${options.servers} servers start`, () => stage.open())
    const chaos = new MeshChaos(stage)
    await stage.orEnd(playScript(scenario, chaos))
    await chaos.endActiveFaults()
    const ending = await progress.step(
      'all faults have ended; the servers compare what they have',
      async () => converge(stage, await rest(stage)),
    )
    return formatHistory(await collectHistory(stage, scenario, ending))
  })
}

/** Gives `play` a stage in a directory of its own, and ends all of its processes afterwards, whatever happens. */
export async function onStage<Result>(
  context: CommandContext,
  cast: Cast,
  options: StageOptions,
  play: (stage: Stage) => Promise<Result>,
): Promise<Result> {
  const { environment, stderr } = context
  const { signal, release } = context.interruption()
  const progress = await ProgressReport.create(context)
  const left = await clearOldRuns(environment.disk)
  if (left > 0) stderr.write(`ended ${left} processes that a killed run had left\n`)
  const directory = await RunDirectory.make(environment.disk)
  const stage = new Stage(environment, directory, cast, options, progress, signal)
  try {
    return await play(stage)
  } catch (error) {
    progress.failed()
    throw error
  } finally {
    await stage.tearDown()
    if (options.keep) {
      await directory.keep(environment.disk)
      stderr.write(`data and operation logs stay in ${directory.path}\n`)
    } else await directory.remove()
    release()
  }
}

/** @throws ChaosInputError if the script itself fails, as opposed to a server */
async function playScript({ name, run }: Scenario, chaos: MeshChaos): Promise<void> {
  try {
    await run(chaos)
  } catch (error) {
    if (error instanceof ProcessFailure || error instanceof AbortedError) throw error
    throw new ChaosInputError(`the script ${name} has failed: ${String(error)}`, { cause: error })
  }
}
