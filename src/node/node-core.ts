import type { MeshAuditor } from '../audit/mesh-auditor.js'
import type { BackendDriver } from '../backends/driver/backend-driver.js'
import type { ConsistencyLevel } from '../base/model/consistency.js'
import { NotLoadedError, NotRunningError, ObserverError, type SiloMeshError } from '../base/model/errors.js'
import type { ItemHistory } from '../base/model/items/item-history.js'
import { RenamedIds } from '../base/model/items/item-names.js'
import type { ItemVocabulary } from '../base/model/items/item-search.js'
import { nameFreedMs } from '../base/model/timings.js'
import type { Environment } from '../base/ports/environment.js'
import { Coalesced } from '../base/util/coalesced.js'
import { nextTurn } from '../base/util/next-turn.js'
import { withSharedPolls } from '../base/util/polls.js'
import { uuidV7 } from '../base/util/uuid.js'
import type { GroupGuard } from '../consensus/group/group-guard.js'
import type { StrongGroup } from '../consensus/group/strong-group.js'
import type { StoreMigrator } from '../consensus/home/store-migrator.js'
import type { Registry } from '../consensus/registry/registry.js'
import type { DeskHost, Holding } from '../desk/desk-host.js'
import type { DurableState } from '../durable/commit/durable-state.js'
import { worldOfPartition } from '../durable/commit/partitions.js'
import type { WriteGroup } from '../durable/commit/write-group.js'
import type { DiskWatch } from '../durable/health/disk-watch.js'
import type { LineSender } from '../history/line-sender.js'
import type { Checkpoints } from '../items/checkpoints/checkpoints.js'
import { MoveGate } from '../items/gate/move-gate.js'
import type { Keepers } from '../items/keepers/keepers.js'
import type { Consistency } from '../items/levels/consistency.js'
import type { ReadOptions } from '../items/levels/fresh-reads.js'
import type { ReachOptions } from '../items/levels/levels.js'
import { ReceivedWrite } from '../items/levels/received-writes.js'
import type { DuplicateWatch } from '../items/retries/duplicate-watch.js'
import { SharedState } from '../items/shared/shared-state.js'
import { type ItemSettings, itemSettings } from '../items/storage/amounts.js'
import { IdempotencyStore } from '../items/storage/idempotency-store.js'
import { LedgerRecorder } from '../items/storage/ledger-recorder.js'
import { PlayerCounts } from '../items/storage/player-counts.js'
import type { StorageHost } from '../items/storage/storage-host.js'
import type { TransferRunner } from '../items/transfers/transfer-runner.js'
import type { WithdrawalDrivers } from '../items/withdrawals/withdrawal-drivers.js'
import type { GossipDriver } from '../mesh/gossip/gossip-driver.js'
import type { LinkManager } from '../mesh/link/link-manager.js'
import { kindOfStart, type StartKind } from '../mesh/membership/core/start-kind.js'
import type { DepartedNames } from '../mesh/membership/departed-names.js'
import type { DisposableServers } from '../mesh/membership/disposable-servers.js'
import type { Joining } from '../mesh/membership/joining.js'
import { MemberDirectory } from '../mesh/membership/members.js'
import type { MeshView } from '../mesh/membership/mesh-view.js'
import type { Presence } from '../mesh/membership/presence.js'
import type { Replacements } from '../mesh/membership/replacements.js'
import type { Retirements } from '../mesh/membership/retirements.js'
import type { StartupCheck } from '../mesh/membership/startup-check.js'
import type { StoppedMembers } from '../mesh/membership/stopped-members.js'
import type { WriterIdentity } from '../mesh/membership/writer-identity.js'
import type { Overlay } from '../mesh/overlay/overlay.js'
import type { MeshHold } from '../saves/hold/mesh-hold.js'
import type { ServerHold } from '../saves/hold/server-hold.js'
import type { Saves } from '../saves/saves.js'
import type { EntryRow } from '../state/model/rows.js'
import type { Partition } from '../state/partition/partition.js'
import { alertOf } from './alert.js'
import { createBackends } from './assembly/create-backend.js'
import { createCheckpoints } from './assembly/create-checkpoints.js'
import { createDiskWatch } from './assembly/create-disk-watch.js'
import { createDuplicateWatch } from './assembly/create-duplicate-watch.js'
import { createEvents, type EventParts } from './assembly/create-events.js'
import { createGarbageCollector, type GarbageCollector } from './assembly/create-garbage-collector.js'
import { createHold } from './assembly/create-hold.js'
import { createLineSender } from './assembly/create-line-sender.js'
import type { Structure } from './assembly/create-structure.js'
import type { NodeSwarm } from './assembly/create-swarm.js'
import { createKeepers, createWithdrawalDrivers } from './assembly/create-withdrawal-drivers.js'
import { NodeTrust } from './assembly/node-trust.js'
import { type OpenParts, openParts } from './assembly/open-parts.js'
import {
  buildJoining,
  buildLinks,
  buildOverlay,
  buildPresence,
  buildSwarm,
  updateReachable,
} from './assembly/wire-connections.js'
import { baseParts, buildAuditor, buildStructure, nodeParts } from './assembly/wire-items.js'
import {
  buildConsistency,
  buildGossip,
  buildStandingReport,
  buildStartupCheck,
  buildView,
  buildWriterIdentity,
} from './assembly/wire-replication.js'
import type { NodeConfig } from './config/config.js'
import { DisposableRules, requireStillDisposable } from './lifecycle/disposable.js'
import { unlessDiskHangs } from './lifecycle/hung-stop.js'
import { InterruptedLeave } from './lifecycle/interrupted-leave.js'
import { Readiness } from './lifecycle/readiness.js'
import { ReturnedServer } from './lifecycle/returned-server.js'
import { type ShutDownOptions, shutDown } from './lifecycle/shut-down.js'
import type { StandingReport } from './lifecycle/standing-report.js'
import { reportUnsentItems } from './lifecycle/unsent-items.js'
import { NodeEmitter, type NodeEvents } from './node-events.js'
import { itemHistoryOf } from './rollback/item-history-of.js'
import { StateChanges } from './state-changes.js'
import type { Monitor } from './status/monitor.js'
import { scanHoldings } from './status/storage-scan.js'
import type { ContainerRunner } from './status/transfer-runs.js'
import { StorageHandles } from './storage-handles.js'
import { HostedWorlds } from './worlds/hosted-worlds.js'
import { InheritedWorlds } from './worlds/inherited-worlds.js'
import { WorldLoads } from './worlds/world-loads.js'

/**
 * Holds the parts of a node, creates them in their order, and starts and stops them. The functions in `assembly` connect
 * them with each other. `MeshNode` is its public facade.
 */
export class NodeCore implements DeskHost, StorageHost {
  readonly settings: ItemSettings
  readonly disk: DiskWatch
  readonly playerCounts = new PlayerCounts()
  readonly storages: StorageHandles
  readonly worlds: HostedWorlds
  readonly worldLoads: WorldLoads
  readonly checkpoints: Checkpoints
  readonly saves: Saves
  readonly moveGate: MoveGate
  readonly serverHold: ServerHold
  readonly meshHold: MeshHold
  readonly changes: StateChanges
  readonly state: SharedState
  readonly events: EventParts
  readonly home: StoreMigrator
  readonly strong: StrongGroup
  readonly freshness: Structure['freshness']
  readonly storePast: Structure['storePast']
  readonly groups: GroupGuard
  readonly registry: Registry
  readonly transfers: TransferRunner
  readonly retirements: Retirements
  readonly stoppedMembers: StoppedMembers
  readonly standingReport: StandingReport
  readonly departedNames: DepartedNames
  readonly disposableServers: DisposableServers
  readonly replacements: Replacements
  readonly losses: OpenParts['losses']
  readonly inheritedWorlds: InheritedWorlds
  /** Undefined unless this server is disposable. */
  readonly disposable: DisposableRules | undefined
  readonly itemNames = new RenamedIds()
  readonly settlements: WithdrawalDrivers
  readonly keepers: Keepers
  readonly duplicates: DuplicateWatch
  readonly auditor: MeshAuditor
  /** Undefined if the node keeps no ledger. */
  readonly recorder: LedgerRecorder | undefined
  readonly lineSender: LineSender | undefined
  readonly emitter: NodeEmitter
  readonly gossip: GossipDriver
  readonly directory: MemberDirectory
  readonly view: MeshView
  readonly writerIdentity: WriterIdentity
  readonly presence: Presence
  readonly consistency: Consistency
  readonly startupCheck: StartupCheck
  readonly joining: Joining
  readonly garbageCollector: GarbageCollector
  readonly links: LinkManager
  readonly trust: NodeTrust
  readonly swarm: NodeSwarm
  readonly readiness: Readiness
  readonly returned: ReturnedServer
  private readonly leave: InterruptedLeave | undefined
  readonly start: StartKind
  readonly startedMs: number
  readonly startStrong: () => void
  readonly backends: readonly BackendDriver[]
  readonly overlay: Overlay
  /** Wakes what waits for other servers, after the members or the ways to them have changed. */
  readonly reachable: Coalesced
  /** It exists while the node is served to operators. */
  monitor: Monitor | undefined
  /** What runs container transfers here: `node.containers`, and each game API while it is served. */
  readonly containerRunners = new Set<ContainerRunner>()
  stopping: ReturnType<typeof shutDown> | undefined
  /** The shutdown that goes on behind a hung write, after the node has announced its stop. It never rejects. */
  delayedStop: Promise<unknown> | undefined
  /** Set by `silo-mesh stop --keep-rights`, which leaves the call of `stop` to the program that owns the node. */
  keepsRightsAtStop = false
  /** The changed entries that this server has lost by stopping, because it has no disk and nobody else holds them. */
  droppedWrites = 0
  private hasStopped = false

  private constructor(
    readonly config: NodeConfig,
    readonly environment: Environment,
    readonly durableState: DurableState,
    opened: OpenParts,
  ) {
    // The order matters: a step may read the parts built before it, and reaches later parts only through callbacks.
    const { shared } = durableState.partitions
    const names = this.itemNames
    this.losses = opened.losses
    this.startedMs = environment.clock.monotonicMs()
    this.emitter = new NodeEmitter(config.logger)
    this.changes = new StateChanges(this)
    this.disk = createDiskWatch(this)
    this.moveGate = new MoveGate(environment.clock, config.holdAllWrites)
    this.readiness = new Readiness(this.emitter, {
      serverId: config.serverId,
      hasDisk: config.dataDir !== undefined,
      clock: environment.clock,
      nameFreedMs: nameFreedMs(config),
      isDisposable: config.disposable,
      hasLoaded: () => this.hasLoaded,
      isHeard: (server) => this.view.isHeard(server),
      isLinked: () => this.links.links.size > 0,
      isLeaving: () => this.stopping !== undefined || this.membershipError !== undefined,
      isAcceptedDespite: (refuser) => {
        const peers = [...this.gossip.replicator.peers.values()]
        const isBound = this.trust.parts.entries.binding(config.serverId) !== undefined
        return peers.some((peer) => isBound || peer.knows(refuser))
      },
      hasGivenWay: () => this.links.hasGivenWay,
      yieldsToNamesake: () =>
        this.backends.some(({ isGuest }) => isGuest) || this.start.hasNeverLoaded || durableState.isCopy,
      stayOut: () => this.links.stayOut(),
      onAdmitted: () => config.logger.info({}, 'the mesh no longer refuses the name of this server'),
      onRefused: (refuser) => {
        this.links.review()
        reportUnsentItems(refuser, this.partitions(), alertOf(config.logger, environment))
      },
    })
    this.directory = new MemberDirectory(shared, config.logger)
    this.start = kindOfStart(
      durableState.incarnation.starts,
      this.directory,
      durableState.partitions.byName.values(),
    )
    requireStillDisposable(config, this.directory)
    this.standingReport = buildStandingReport(this)
    this.events = createEvents(
      {
        hasDeparted: (server) => this.view.hasDeparted(server),
        // Subscribers are revived before the start-up check exists, and before anything can have been loaded.
        hasLoaded: () => !this.start.hasNeverLoaded || this.readiness.reached,
        isReady: () => this.readiness.reached,
        config,
        environment,
        durableState,
        directory: this.directory,
        emitter: this.emitter,
        names,
      },
      this,
      this.standingReport.holdsLogins,
      () => this.gossip,
    )

    // Replication and membership.
    this.gossip = buildGossip(this, opened)
    this.view = buildView(this)
    this.disposable = config.disposable ? new DisposableRules(this) : undefined
    this.trust = new NodeTrust(this, opened)
    this.swarm = buildSwarm(this, opened)
    this.consistency = buildConsistency(this)
    this.writerIdentity = buildWriterIdentity(this)
    this.startupCheck = buildStartupCheck(this)

    // Connections to other servers.
    this.reachable = new Coalesced(environment.scheduler, () => updateReachable(this))
    const base = baseParts(this)
    this.returned = new ReturnedServer({
      ...base,
      readiness: this.readiness,
      isNewReplica: this.start.isNewReplica,
      view: this.view,
      read: (partition, options, take) => this.read(partition, options, take),
      isStopping: () => this.stopping !== undefined,
      onRetired: (error) => {
        this.writerIdentity.retired()
        if (config.disposable) this.saves.endAll(error)
      },
    })
    this.leave = opened.isLeaving ? new InterruptedLeave(this) : undefined
    this.backends = createBackends({
      ...base,
      ...opened,
      directory: this.directory,
      readiness: this.readiness,
      links: () => this.links,
      onAdmitted: () => this.overlay.membersChanged(),
      onKeysReplaced: () => this.registry.groupEnded(),
    })
    this.links = buildLinks(this, opened)
    this.overlay = buildOverlay(this)
    this.presence = buildPresence(this, opened)
    this.joining = buildJoining(this)

    // Items and shared values.
    this.recorder =
      durableState.ledger &&
      new LedgerRecorder(
        durableState.ledger,
        durableState.checkpoints,
        durableState.partitions.definitions,
        environment,
        { batchContainers: config.batchContainers, names },
      )
    const parts = nodeParts(this, names)
    this.settlements = createWithdrawalDrivers(parts, this.presence)
    this.keepers = createKeepers(parts, this.settlements, this.presence)
    this.duplicates = createDuplicateWatch(
      parts,
      this,
      this.settlements,
      (server) => this.directory.get(server)?.version,
    )
    this.garbageCollector = createGarbageCollector(parts, this.duplicates)
    this.state = new SharedState(shared, this.gossip.time, this)
    this.worldLoads = new WorldLoads(this)
    this.inheritedWorlds = new InheritedWorlds(this, opened.wasRetired)

    // The strong group and everything built on it.
    const structure = buildStructure(this, parts)
    this.home = structure.home
    this.strong = structure.strong
    this.freshness = structure.freshness
    this.storePast = structure.storePast
    this.groups = structure.groups
    this.registry = structure.registry
    this.transfers = structure.transfers
    this.retirements = structure.retirements
    this.stoppedMembers = structure.stoppedMembers
    this.departedNames = structure.departedNames
    this.disposableServers = structure.disposableServers
    this.replacements = structure.replacements
    this.startStrong = structure.start

    this.auditor = buildAuditor(this)
    this.lineSender = createLineSender(parts, this.auditor.reportRequests)
    durableState.serve(this.changes)

    // What a game holds: storages and save sessions.
    this.settings = itemSettings(config.itemNamespace, config.itemScales)
    this.storages = new StorageHandles(this, this.settings, config.durability === 'sync')
    const { checkpoints, saves } = createCheckpoints(this)
    this.checkpoints = checkpoints
    this.saves = saves
    const { meshHold, serverHold } = createHold(this)
    this.serverHold = serverHold
    this.meshHold = meshHold
    durableState.partitions.isFollowed = (partition, storage) => this.changes.isFollowed(partition, storage)
    this.worlds = new HostedWorlds(this, config, (partition) => {
      this.storages.dropped(partition)
      this.changes.talliedTexts.dropped(partition)
    })
  }

  get vocabulary(): ItemVocabulary {
    const { definitions } = this.durableState.partitions
    return { namespace: this.config.itemNamespace, names: this.itemNames, definitionOf: definitions.textOf }
  }

  /** @throws ConfigError, DirectoryInUseError, JournalDamagedError, DiskError, AddressInUseError */
  static async open(config: NodeConfig, given: Environment): Promise<NodeCore> {
    const environment = config.beats ? withSharedPolls(given) : given
    const parts = await openParts(config, environment)
    try {
      return new NodeCore(config, environment, parts.durableState, parts)
    } catch (error) {
      await Promise.all([parts.swarm?.close(), parts.durableState.close()])
      throw error
    }
  }

  /** @throws AddressInUseError */
  async connect(): Promise<void> {
    const { scheduler } = this.environment
    // Spread start-up over several turns, because this code is still cold and a game may already be running in the
    // process.
    await nextTurn(scheduler)
    this.startupCheck.start()
    this.writerIdentity.start(this.config.recoverRaft !== undefined)
    await nextTurn(scheduler)
    await this.links.start()
    this.presence.start()
    await nextTurn(scheduler)
    this.overlay.start()
    for (const part of [this.gossip, this.settlements, this.garbageCollector, this.trust.upkeep, this.leave])
      part?.start()
    this.duplicates.start()
    this.disk.start()
  }

  get ready(): Promise<void> {
    const ready = this.readiness.waitThroughReplacement()
    return this.leave ? ready.then(() => this.leave?.stays.wait()) : ready
  }

  on<Name extends keyof NodeEvents>(name: Name, listener: (...args: NodeEvents[Name]) => void): void {
    this.emitter.on(name, listener)
  }

  off<Name extends keyof NodeEvents>(name: Name, listener: (...args: NodeEvents[Name]) => void): void {
    this.emitter.off(name, listener)
  }

  partition(name: string): Partition | undefined {
    return this.durableState.partitions.byName.get(name)
  }

  partitions(): IterableIterator<Partition> {
    return this.durableState.partitions.byName.values()
  }

  get isWritable(): boolean {
    return !this.stopping && !this.returned.error && !this.config.observer && this.durableState.takesWrites
  }

  /** Why this server refuses writes although its disk works: it was retired, or has not finished leaving. */
  get membershipError(): SiloMeshError | undefined {
    return this.returned.error ?? this.leave?.error
  }

  requireWritable(): void {
    if (this.stopping) throw new NotRunningError('the node is stopping')
    if (this.membershipError) throw this.membershipError
    if (this.config.observer) throw new ObserverError()
    this.durableState.requireWritable()
  }

  /** Whether this server has a copy of its mesh, from this run or an earlier one. */
  get hasLoaded(): boolean {
    return !this.start.hasNeverLoaded || this.startupCheck.stage === 'loaded'
  }

  /** Whether it also has a copy of the partition, which for a world comes only from that world's hosts. */
  hasCopyOf(partition: Partition): boolean {
    return this.hasLoaded && !this.worldLoads.lacks(partition)
  }

  requireLoaded(partition?: Partition): void {
    if (!this.hasLoaded) throw new NotLoadedError()
    if (partition && this.worldLoads.lacks(partition))
      throw new NotLoadedError(worldOfPartition(partition.name))
  }

  holdings(onDamaged: () => void): Iterable<Holding> {
    return scanHoldings(this, onDamaged)
  }

  itemHistory(): ItemHistory {
    return itemHistoryOf(this)
  }

  /** For a read across storages, which must not take a world that is not loaded for an empty one. */
  requireWorldsLoaded(only?: string): void {
    this.requireLoaded()
    for (const partition of this.worldLoads.lacking())
      if (only === undefined || only === worldOfPartition(partition.name)) this.requireLoaded(partition)
  }

  groupOf(partition: Partition): WriteGroup {
    return this.durableState.groupOf(partition)
  }

  reached(group: WriteGroup, level: ConsistencyLevel, options: ReachOptions): Promise<void> {
    if (group instanceof ReceivedWrite) this.durableState.flushJournal()
    return this.consistency.reached(group, level, options)
  }

  read<Value>(partition: Partition, options: ReadOptions, take: () => Value): Promise<Value> {
    return this.consistency.read(partition, options, take)
  }

  async flush(
    level: ConsistencyLevel,
    options: ReachOptions,
    partitions: Iterable<Partition> = this.durableState.partitions.byName.values(),
  ): Promise<void> {
    this.requireWritable()
    const { committer } = this.durableState
    // Writes reach a level in their order, so the newest group of a partition stands for all before it.
    const newest = [...partitions]
      .filter((partition) => partition.ownReplica.known > 0 || committer.unnumberedEntries(partition) > 0)
      .map((partition) => this.groupOf(partition))
    // The commit under way may hold writes for which nobody has asked for a group.
    await Promise.all([committer.whenLanded(), ...newest.map((group) => this.reached(group, level, options))])
  }

  stop(options: ShutDownOptions = {}): ReturnType<typeof shutDown> {
    this.joining.stop()
    this.serverHold.stop()
    this.disk.isStopping = true
    this.stopping ??= unlessDiskHangs(this, shutDown(this, options))
    return this.stopping
  }

  /** A stop that a hung disk has cut short gets here again if the disk answers. */
  announceStopped(): void {
    if (this.hasStopped) return
    this.hasStopped = true
    this.emitter.emit('stopped')
  }

  changedHere(partition: Partition, entry: EntryRow): void {
    this.changes.changedHere(partition, entry)
  }

  withdrawalId(): string {
    return uuidV7(this.environment)
  }

  operations(partition: Partition): IdempotencyStore {
    const { config, durableState, environment } = this
    return new IdempotencyStore(
      partition,
      durableState.runningTime,
      config.operationRetentionMs,
      environment.clock,
    )
  }
}
