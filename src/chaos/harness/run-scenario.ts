import { AbortedError } from '../../base/model/errors.js'
import type { CommandContext } from '../../terminal/context.js'
import { formatHistory } from '../core/history/history.js'
import { ChaosInputError } from '../input-error.js'
import { ProcessFailure } from '../processes/forked-program.js'
import { ProgressReport } from '../processes/progress.js'
import type { Scenario } from '../script.js'
import { collectLogs, finish } from './finish.js'
import { MeshChaos } from './mesh-chaos.js'
import { clearOldRuns, RunDirectory } from './run-directory.js'
import { Stage, type StageOptions } from './stage.js'

/** Plays a scenario on real processes. Gives the text of its history. @throws ProcessFailure, AbortedError on Ctrl-C */
export async function runScenario(
  context: CommandContext,
  { name, title, run, startsPrevious }: Scenario,
  options: StageOptions,
): Promise<string> {
  const { environment, stderr } = context
  const { signal, release } = context.interruption()
  const progress = await ProgressReport.create(context)
  const left = await clearOldRuns(environment.disk)
  if (left > 0) stderr.write(`ended ${left} processes that a killed run had left\n`)
  const directory = await RunDirectory.make(environment.disk)
  const stage = new Stage(environment, directory, options, progress, signal)
  try {
    progress.begin(`${options.servers} servers start`)
    if (startsPrevious) for (const server of stage.servers.values()) server.previous = options.previous ?? ''
    await stage.open()
    progress.done()
    const chaos = new MeshChaos(stage)
    await stage.orEnd(playScript(run, chaos, name))
    await chaos.mendAll()
    progress.begin('everything is mended; the servers compare what they have')
    const { reads, ...times } = await finish(stage)
    progress.done()
    const { seed, seconds } = options
    const facts = {
      type: 'run',
      scenario: name,
      title,
      seed,
      servers: chaos.servers,
      seconds,
      ...(options.backend && { backend: options.backend }),
      ...times,
    } as const
    return formatHistory([facts, ...stage.faults, ...(await collectLogs(stage)), ...reads])
  } catch (error) {
    progress.failed()
    throw error
  } finally {
    await stage.tearDown()
    await directory.remove()
    release()
  }
}

/** @throws ChaosInputError when the script itself is wrong, and not what it has played with */
async function playScript(run: Scenario['run'], chaos: MeshChaos, name: string): Promise<void> {
  try {
    await run(chaos)
  } catch (error) {
    if (error instanceof ProcessFailure || error instanceof AbortedError) throw error
    throw new ChaosInputError(`the script ${name} has failed: ${String(error)}`, { cause: error })
  }
}
