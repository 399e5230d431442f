import { pause } from '../../base/util/deadline.js'
import { withTimeLimit } from '../../base/util/time-limit.js'
import { REMEDY_OF_UNREACHED_DATABASE } from '../../saves/core/store-refusals.js'
import type { ProbedStore, SaveKind } from '../../saves/core/store-uses.js'
import type { OpenOffline } from '../../saves/offline/offline-reconciler.js'
import { alertOf } from '../alert.js'
import { coreOf } from '../internals.js'
import { awaitFirstLoad } from '../lifecycle/first-load.js'
import type { MeshNode } from '../mesh-node.js'
import type { NodeCore } from '../node-core.js'

const PING_EVERY_MS = 5_000
/** A hosted database may need several seconds to wake up. */
const PING_LIMIT_MS = 10_000

/** What `silo-mesh/server` needs of a node beyond its public API. */
export interface ServerAccess extends Pick<NodeCore, 'config' | 'environment'> {
  readonly alert: ReturnType<typeof alertOf>
  /** Fires when the server learns that it was retired, or that its own departure is recorded. */
  readonly retired: AbortSignal
  /** Waits for a bounded time until the server is ready. @throws NotRunningError, BackendUnreachableError */
  awaitFirstLoad(): Promise<void>
  isStopping(): boolean
  /** Whether this server votes, and will cease to because it has no kind and the mesh has a named keeper. */
  losesVote(): boolean
  /** Probes the database of the saves in the background until it first answers. Meanwhile the server is not ready, and the log and `doctor` say why it does not. */
  awaitDatabase(ping: (signal: AbortSignal) => Promise<unknown>): void
  /** Has a store compared with those of the other servers, even before its first login. */
  guardStore(holds: SaveKind, store: ProbedStore): void
  /** Lends the game's saves, and has the stranded ones reconciled in the background. */
  lend(open: OpenOffline, described: NonNullable<NodeCore['saves']['status']['described']>): void
}

export function serverAccess(node: MeshNode): ServerAccess {
  const core = coreOf(node)
  const { config, environment } = core
  return {
    config,
    environment,
    alert: alertOf(config.logger, environment),
    retired: core.returned.signal,
    awaitFirstLoad: () => awaitFirstLoad(core),
    isStopping: () => core.stopping !== undefined,
    losesVote: () =>
      core.config.isUnplanned &&
      core.directory.get(core.config.serverId)?.declinesVote === true &&
      core.durableState.raftDisk.configuration.voters.includes(core.durableState.incarnation.replica),
    awaitDatabase: (ping) => void awaitDatabase(core, ping),
    guardStore: (holds, store) => core.saves.admission.comparison.guard(holds, store),
    lend(open, described) {
      core.saves.status.described = described
      core.saves.reconciler.lend(open)
    },
  }
}

async function awaitDatabase(core: NodeCore, ping: (signal: AbortSignal) => Promise<unknown>): Promise<void> {
  const { config, environment, saves } = core
  saves.status.unreachedDatabase = {}
  while (!core.stopping) {
    try {
      await withTimeLimit(environment.scheduler, PING_LIMIT_MS, ping)
      if (saves.status.unreachedDatabase?.problem) config.logger.info({}, 'the database of saves answers now')
      saves.status.unreachedDatabase = undefined
      return
    } catch (error) {
      // Only the text is kept, since a driver's error may hold the URL. That of a host with several addresses has only a code.
      const { code, message } = error as NodeJS.ErrnoException
      const problem = `this server has not reached its database of saves since it started, so logins fail: ${message || code}`
      if (problem !== saves.status.unreachedDatabase?.problem && !core.stopping)
        config.logger.warn({}, `${problem}. ${REMEDY_OF_UNREACHED_DATABASE}`)
      saves.status.unreachedDatabase = { problem }
    }
    await pause(environment.scheduler, PING_EVERY_MS)
  }
}
