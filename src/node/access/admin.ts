import { ServerRetiredError } from '../../base/model/errors.js'
import type { StrongOptions } from '../../consensus/group/strong-keys.js'
import { type CheckpointScope, scopeKey } from '../../durable/checkpoints/scope.js'
import { partitionOfWorld } from '../../durable/commit/partitions.js'
import type { Ledger } from '../../durable/ledger/ledger.js'
import type { OpenOffline } from '../../saves/offline/offline-reconciler.js'
import { formerReplicas } from '../../state/gc/rights-reclaimer.js'
import type { Dismissed } from '../health/loss-reports.js'
import { judgeMesh } from '../health/mesh-health.js'
import { MeshWatch } from '../health/mesh-watch.js'
import { coreOf } from '../internals.js'
import type { MeshNode } from '../mesh-node.js'
import type { NodeCore } from '../node-core.js'
import { hubsWithEdges } from '../status/hubs.js'
import { Monitor } from '../status/monitor.js'
import type { ScannedNode } from '../status/storage-scan.js'
import { askForRuns, type Runs } from '../status/transfer-runs.js'

/** What the control API needs of a node beyond its public API. */
export interface AdminAccess
  extends Pick<NodeCore, 'config' | 'environment' | 'itemNames' | 'meshHold' | 'playerCounts'> {
  /** The argument of the read-only scans and searches in `node/status`. */
  readonly storages: ScannedNode
  readonly ledger: Pick<Ledger, 'counts' | 'reach'> | undefined
  isWritable(): boolean
  /** @throws NotLoadedError */
  requireLoaded(): void
  /** @throws NotLoadedError also for a hosted world that is not loaded, or just for the given one */
  requireWorldsLoaded(only?: string): void
  /** The rest of a stop that a hung disk has cut short. */
  delayedStop(): Promise<unknown> | undefined
  /** The former replicas whose rights are out of reach because this server's first load was interrupted. */
  strandedReplicas(): string[]
  /** Whether the server has left for good or is retired. `members` gives the same status to one that has only stopped. */
  hasDeparted(server: string): boolean
  /** Whether a silent server may still be spending its rights, or saving moves that no other server has. */
  mayPlayOn(server: string, silentMs: number): Promise<boolean>
  /** The lasting servers among `Replacements.missingDisks`. */
  missingDisks(): string[]
  /** Whether the server can keep a world: it has a disk, and is neither disposable nor an observer. */
  isLastingHost(server: string): boolean
  hasLiveHost(world: string): boolean
  /** Whether logins wait, because this server was restored alone and has not found its mesh. */
  isRejoining(): boolean
  /** See `LossReports.dismiss`. */
  dismissLosses(): Promise<Dismissed>
  /** Whether a host may lack a world's latest writes: it is away, or it is this server and holds none. */
  mayLackWrites(server: string, world: string): boolean
  /** Whether the stored save may lack moves that only this server can undo. */
  hasOpenMoves(scope: CheckpointScope): boolean
  /** Gives backups and departures the game's way of opening a save, or takes it back. */
  lendSaves(open: OpenOffline | undefined): void
  /** Whether this server is disposable and has been retired, so that it can only begin anew. */
  isDisposed(): boolean
  /** Resolves to false if a pack was due but could not be written. */
  packImport(): Promise<boolean>
  /** Undefined while the node runs. The promise gives the reason if a departure has remained incomplete. */
  stopping(): Promise<string | undefined> | undefined
  /** Whether the stop ran out of time, or of keepers, while it handed rights over. */
  isHandOverUnfinished(): boolean
  /** Whether the stop has kept rights because no keeper could take them. */
  hasKeptRights(): boolean
  /** Decides for a stop that the program which owns the node will make. */
  keepRightsAtStop(keepsRights: boolean): void
  /** Resolves once this server has every strong write that was made before the call. @throws NoQuorumError */
  catchUpWithStrongWrites(options: StrongOptions): Promise<unknown>
  /** Starts the monitor, which also answers the `doctor` of other servers until it is stopped. */
  startMonitor(): Monitor
  judgeMesh(monitor: Monitor): ReturnType<typeof judgeMesh>
  watchMesh(monitor: Monitor): MeshWatch
  askForRuns(ids: readonly string[], servers?: ReadonlySet<string>): Promise<Runs>
  hubsWithEdges(facts: ReturnType<Monitor['facts']>): ReturnType<typeof hubsWithEdges>
}

export function adminAccess(node: MeshNode): AdminAccess {
  const core = coreOf(node)
  const { config, environment, itemNames } = core
  return {
    config,
    environment,
    itemNames,
    meshHold: core.meshHold,
    playerCounts: core.playerCounts,
    storages: core,
    ledger: core.durableState.ledger,
    isWritable: () => core.isWritable,
    requireLoaded: () => core.requireLoaded(),
    requireWorldsLoaded: (only) => core.requireWorldsLoaded(only),
    delayedStop: () => core.delayedStop,
    strandedReplicas: () =>
      core.view.formerWrites.refreshStranded()
        ? [
            ...new Set(
              [...core.partitions()].flatMap((partition) =>
                formerReplicas(partition).map(({ replica }) => replica),
              ),
            ),
          ]
        : [],
    hasDeparted: (server) => core.view.hasDeparted(server),
    isLastingHost: (server) => core.view.isLasting(server) && !core.view.isObserver(server),
    mayLackWrites: (server, world) => {
      if (server !== core.config.serverId) return !core.view.hostsOf(world).includes(server)
      const writers = core.partition(partitionOfWorld(world))?.replicas() ?? []
      return writers.every(({ known }) => known === 0)
    },
    // A disposable server stores no move that a lasting one lacks.
    mayPlayOn: async (server, silentMs) =>
      !core.view.isDisposable(server) && !(await core.links.processes.isDown(server, silentMs)),
    missingDisks: () => core.replacements.missingDisks().filter((server) => core.view.isLasting(server)),
    hasLiveHost: (world) => core.view.hostsOf(world).length > 0,
    isRejoining: () => core.saves.isRejoining,
    dismissLosses: () => core.losses.dismiss(),
    hasOpenMoves: (scope) => core.durableState.checkpoints.hasOpenMoves(scopeKey(scope)),
    lendSaves: (open) => core.saves.reconciler.lend(open),
    isDisposed: () => core.config.disposable && core.membershipError instanceof ServerRetiredError,
    packImport: () => core.durableState.packImport(),
    stopping: () => core.stopping,
    isHandOverUnfinished: () => core.keepers.wasCutShort,
    hasKeptRights: () => core.keepers.hasKeptRights,
    keepRightsAtStop: (keepsRights) => {
      core.keepsRightsAtStop = keepsRights
    },
    catchUpWithStrongWrites: (options) => core.registry.parts.store.barrier(options),
    startMonitor: () => {
      core.monitor = new Monitor(core)
      return core.monitor
    },
    askForRuns: (ids, servers) => askForRuns(core, ids, servers),
    judgeMesh: (monitor) => judgeMesh(core, monitor),
    watchMesh: (monitor) => new MeshWatch(core, monitor),
    hubsWithEdges: (facts) => hubsWithEdges(core, facts),
  }
}
