import { BackendUnreachableError, NotRunningError } from '../../base/model/errors.js'
import { pause } from '../../base/util/deadline.js'
import { worldOfPartition } from '../../durable/commit/partitions.js'
import type { NodeCore } from '../node-core.js'

/** How long a start waits for its mesh. */
export const START_WAIT_MS = 10_000
/** A server without a copy is of no use before its load ends, so it waits this long while it reaches a peer or a backend. */
const FIRST_LOAD_WAIT_MS = 60_000
const LOOK_EVERY_MS = 20

/** Whether a game should still wait before it uses this node. That ends once the node has caught up, or its time is over. */
export function isStarting(core: NodeCore): boolean {
  const { standing } = core.readiness
  const waitedMs = core.environment.clock.monotonicMs() - core.startedMs
  if (standing === 'left' || waitedMs >= FIRST_LOAD_WAIT_MS) return false
  if (standing === 'refused') return core.readiness.awaitsReplacement
  const { worldLoads } = core
  if (worldLoads.lacking().length > 0 && (waitedMs < START_WAIT_MS || worldLoads.hasSource())) return true
  // A new server gets anchors and capacities only after its load.
  if (standing === 'ready') return core.start.hasNeverLoaded && core.freshness.isAwaited
  const hasSource = standing === 'loading' || core.backends.some(({ status }) => status.connected)
  return waitedMs < START_WAIT_MS || (hasSource && !core.hasLoaded)
}

/**
 * Waits while a server is starting. If it has not caught up by then, it goes on with its own copy, or refuses reads if it has none.
 * @throws NotRunningError if the node stops; BackendUnreachableError if the server could neither read nor keep anything
 */
export async function awaitFirstLoad(core: NodeCore): Promise<void> {
  const { config, environment, readiness } = core
  // A node that lets its process end would otherwise leave the caller's `await` unsettled.
  const letProcessEnd = environment.keepProcessAlive()
  while (isStarting(core)) await pause(environment.scheduler, LOOK_EVERY_MS)
  letProcessEnd()
  if (core.stopping) throw new NotRunningError('the node stopped before it was ready')
  if (core.hasLoaded) {
    const worlds = core.worldLoads.lacking().map(({ name }) => worldOfPartition(name))
    if (worlds.length > 0)
      config.logger.warn(
        { worlds },
        'this server refuses reads in these worlds until it has loaded them. Start their other hosts',
      )
    return
  }
  const away = core.backends.map(({ status }) => status).find(({ connected }) => !connected)
  if (away && config.dataDir === undefined)
    throw new BackendUnreachableError(
      `${away.name} cannot be reached (${away.problem ?? 'it does not answer'}), and this server has no dataDir to keep its writes in. Check the backend and its address`,
    )
  config.logger.warn(
    { standing: readiness.standing },
    'this server has not loaded its mesh yet, and refuses reads and logins until it has. Check its peers and the secret',
  )
}
