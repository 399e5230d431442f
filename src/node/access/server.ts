import { AbortedError, NotRunningError } from '../../base/model/errors.js'
import { Deadline, type Limit, pause } from '../../base/util/deadline.js'
import { withTimeLimit } from '../../base/util/time-limit.js'
import { REMEDY_OF_UNREACHED_DATABASE } from '../../saves/core/store-refusals.js'
import type { ProbedStore, SaveKind } from '../../saves/core/store-uses.js'
import type { OpenOffline } from '../../saves/offline/offline-reconciler.js'
import { alertOf } from '../alert.js'
import { coreOf } from '../internals.js'
import type { MeshNode } from '../mesh-node.js'
import type { NodeCore } from '../node-core.js'
import { isLogConfirmed, lendSaves } from './lend-saves.js'

const LOOK_EVERY_MS = 1_000
const PING_EVERY_MS = 5_000
/** A hosted database may need several seconds to wake up. */
const PING_LIMIT_MS = 10_000

/** What `silo-mesh/server` needs of a node beyond its public API. */
export interface ServerAccess extends Pick<NodeCore, 'config' | 'environment'> {
  readonly alert: ReturnType<typeof alertOf>
  /** Fires when the server learns that it was retired, or that its own departure is recorded. */
  readonly retired: AbortSignal
  isStopping(): boolean
  isVoter(): boolean
  /** Resolves at once unless the data directory has never loaded its mesh. @throws NotRunningError, AbortedError, as `ready` */
  awaitFirstLink(limit: Limit): Promise<void>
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
    isStopping: () => core.stopping !== undefined,
    isVoter: () =>
      core.durableState.raftDisk.configuration.voters.includes(core.durableState.incarnation.replica),
    awaitFirstLink: (limit) => awaitFirstLink(core, limit),
    awaitDatabase: (ping) => void awaitDatabase(core, ping),
    guardStore: (holds, store) => core.saves.admission.comparison.guard(holds, store),
    lend(open, described) {
      core.saves.status.described = described
      lendSaves(core, open)
      void reconcileOnceConfirmed(core)
    },
  }
}

/** Until its first link, the others take a new server for the former one of its name, and never have its unsaved moves undone. */
async function awaitFirstLink(core: NodeCore, limit: Limit): Promise<void> {
  if (!core.start.hasNeverLoaded || core.readiness.reached) return
  if (limit.signal?.aborted) throw new AbortedError('the load was aborted')
  const expired = () =>
    new NotRunningError(
      'this server has a new data directory, and admits nobody until it has met its mesh; check its peers and the secret, and try again',
    )
  const deadline = new Deadline({ ...limit, environment: core.environment, expired })
  await deadline.wait(core.ready).finally(() => deadline.dispose())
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

async function reconcileOnceConfirmed(core: NodeCore): Promise<void> {
  if (core.saves.unreconciled().length === 0) return
  while (!core.stopping && !(await isLogConfirmed(core)))
    await pause(core.environment.scheduler, LOOK_EVERY_MS)
  await core.saves.reconciler.reconcileInBackground()
}
