import { DiskError, NotRunningError } from '../../base/model/errors.js'
import type { NodeCore } from '../node-core.js'

/** With the ten seconds of the last saves, this fits into the 30 that Kubernetes allows a stop by default. */
const HUNG_AT_STOP_MS = 18_000

/** A write is still pending, so the process cannot exit in the ordinary way: Node.js waits for its threads. */
export class HungStopError extends DiskError {}

/**
 * Waits for the shutdown of a node, unless its disk hangs. The node then only leaves the network. The shutdown goes on behind that write, and
 * releases the data directory if the disk ever answers.
 * @throws DiskError
 */
export async function unlessDiskHangs<Result>(core: NodeCore, shutdown: Promise<Result>): Promise<Result> {
  const { config, disk } = core
  const obstacle = () =>
    disk.health.waitedMs < HUNG_AT_STOP_MS
      ? undefined
      : new HungStopError(
          `${disk.problem}, so the node stops as if it had crashed. Check the volume of ${config.dataDir}, and end this process before you start another there`,
        )
  try {
    return await disk.waitFor(shutdown, obstacle)
  } catch (error) {
    if (!(error instanceof HungStopError)) throw error
    config.logger.error({ error }, error.message)
    core.delayedStop = shutdown.catch((late: unknown) =>
      config.logger.warn({ error: late }, 'the delayed stop has failed'),
    )
    for (const part of [core.auditor, core.gossip, core.consistency]) part.stop()
    await core.links.stop()
    core.readiness.fail(new NotRunningError('the node stopped before it was ready'), true)
    core.announceStopped()
    throw error
  } finally {
    disk.stop()
  }
}
