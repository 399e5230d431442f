import { MeshAuditor } from '../audit/mesh-auditor.js'
import type { BackendDriver } from '../backends/driver/backend-driver.js'
import type { JournalPosition } from '../base/model/brand.js'
import type { ConsistencyLevel } from '../base/model/consistency.js'
import { NotRunningError, ObserverError, type SiloMeshError } from '../base/model/errors.js'
import { type ReplicaId, serverOfReplica } from '../base/model/identity.js'
import { RenamedIds } from '../base/model/items/item-names.js'
import type { ItemVocabulary } from '../base/model/items/item-search.js'
import { lostWritesPatienceMs, nameFreedMs } from '../base/model/timings.js'
import type { Environment } from '../base/ports/environment.js'
import { Coalesced } from '../base/util/coalesced.js'
import { nextTurn } from '../base/util/next-turn.js'
import { withSharedPolls } from '../base/util/polls.js'
import { uuidV7 } from '../base/util/uuid.js'
import type { GroupGuard } from '../consensus/group/group-guard.js'
import type { StrongGroup } from '../consensus/group/strong-group.js'
import { HOME_CELL, type StoreMigrator } from '../consensus/home/store-migrator.js'
import type { Registry } from '../consensus/registry/registry.js'
import type { EncodedDelta } from '../durable/commit/committer.js'
import type { DurableState, DurableStateOwner } from '../durable/commit/durable-state.js'
import type { Incarnation } from '../durable/commit/journal-records.js'
import { worldOfPartition } from '../durable/commit/partitions.js'
import type { WriteGroup } from '../durable/commit/write-group.js'
import type { DiskWatch } from '../durable/health/disk-watch.js'
import type { JournalStatus } from '../durable/journal/journal.js'
import type { LineSender } from '../history/line-sender.js'
import type { Checkpoints } from '../items/checkpoints/checkpoints.js'
import { MoveGate } from '../items/gate/move-gate.js'
import type { Keepers } from '../items/keepers/keepers.js'
import { Consistency } from '../items/levels/consistency.js'
import type { ReadOptions } from '../items/levels/fresh-reads.js'
import type { ReachOptions } from '../items/levels/levels.js'
import { ReceivedWrite } from '../items/levels/received-writes.js'
import type { DuplicateWatch } from '../items/retries/duplicate-watch.js'
import { SharedState } from '../items/shared/shared-state.js'
import { type ItemSettings, itemSettings } from '../items/storage/amounts.js'
import type { CapacityAlarm } from '../items/storage/capacity-alarm.js'
import { IdempotencyStore } from '../items/storage/idempotency-store.js'
import { LedgerRecorder } from '../items/storage/ledger-recorder.js'
import { PlayerCounts } from '../items/storage/player-counts.js'
import type { StorageHost } from '../items/storage/storage-host.js'
import type { TransferRunner } from '../items/transfers/transfer-runner.js'
import type { WithdrawalDrivers } from '../items/withdrawals/withdrawal-drivers.js'
import type { GossipDriver } from '../mesh/gossip/gossip-driver.js'
import { ROUTING_PROTOCOL_VERSION } from '../mesh/link/hello.js'
import type { LinkManager } from '../mesh/link/link-manager.js'
import { numberIn } from '../mesh/membership/core/retiring.js'
import { kindOfStart, STRANDED, type StartKind } from '../mesh/membership/core/start-kind.js'
import type { DepartedNames } from '../mesh/membership/departed-names.js'
import type { DisposableServers } from '../mesh/membership/disposable-servers.js'
import { Joining, skipsAdmission } from '../mesh/membership/joining.js'
import { MemberDirectory } from '../mesh/membership/members.js'
import { MeshView, releasedNameKey } from '../mesh/membership/mesh-view.js'
import { Presence } from '../mesh/membership/presence.js'
import type { Retirements } from '../mesh/membership/retirements.js'
import { StartupCheck } from '../mesh/membership/startup-check.js'
import type { StoppedMembers } from '../mesh/membership/stopped-members.js'
import { WriterIdentity } from '../mesh/membership/writer-identity.js'
import { Overlay } from '../mesh/overlay/overlay.js'
import type { MeshHold } from '../saves/hold/mesh-hold.js'
import type { ServerHold } from '../saves/hold/server-hold.js'
import type { Saves } from '../saves/saves.js'
import { CellKind } from '../state/model/cell.js'
import type { EntryRow } from '../state/model/rows.js'
import type { Generation } from '../state/partition/own-writes.js'
import type { Partition, ReplicaState } from '../state/partition/partition.js'
import { alertOf } from './alert.js'
import { createBackends, firstPeers } from './assembly/create-backend.js'
import { createCapacityAlarm } from './assembly/create-capacity-alarm.js'
import { createCheckpoints } from './assembly/create-checkpoints.js'
import { createDiskWatch } from './assembly/create-disk-watch.js'
import { createDuplicateWatch } from './assembly/create-duplicate-watch.js'
import { createEvents, type EventParts } from './assembly/create-events.js'
import { createGarbageCollector, type GarbageCollector } from './assembly/create-garbage-collector.js'
import { createGossip } from './assembly/create-gossip.js'
import { createHold } from './assembly/create-hold.js'
import { createLineSender } from './assembly/create-line-sender.js'
import { createDuplicateServerCheck, createLinks } from './assembly/create-links.js'
import { createStructure, type Structure } from './assembly/create-structure.js'
import { NodeSwarm } from './assembly/create-swarm.js'
import { createKeepers, createWithdrawalDrivers } from './assembly/create-withdrawal-drivers.js'
import type { NodeParts } from './assembly/node-parts.js'
import { NodeTrust } from './assembly/node-trust.js'
import { type OpenParts, openParts } from './assembly/open-parts.js'
import type { NodeConfig } from './config/config.js'
import { describeSkew, findSettingSkews, summarizeSettings } from './config/mesh-settings.js'
import { answerDoctor } from './health/mesh-health.js'
import { DisposableRules, requireStillDisposable } from './lifecycle/disposable.js'
import { unlessDiskHangs } from './lifecycle/hung-stop.js'
import { InterruptedLeave } from './lifecycle/interrupted-leave.js'
import { Readiness } from './lifecycle/readiness.js'
import { ReturnedServer } from './lifecycle/returned-server.js'
import { type ShutDownOptions, shutDown } from './lifecycle/shut-down.js'
import { StandingReport } from './lifecycle/standing-report.js'
import { reportUnsentItems } from './lifecycle/unsent-items.js'
import { NodeEmitter, type NodeEvents } from './node-events.js'
import { cutLedger } from './rollback/cut-ledger.js'
import { hasPlanByScope } from './rollback/plan-index.js'
import type { Monitor } from './status/monitor.js'
import { StorageHandles } from './storage-handles.js'
import { HostedWorlds } from './worlds/hosted-worlds.js'

/**
 * Wires the parts of a node together, from durable state up to gossip and links. `MeshNode` is its public facade.
 */
export class NodeCore implements StorageHost, DurableStateOwner {
  readonly settings: ItemSettings
  readonly disk: DiskWatch
  readonly playerCounts = new PlayerCounts()
  readonly storages: StorageHandles
  readonly worlds: HostedWorlds
  readonly checkpoints: Checkpoints
  readonly saves: Saves
  readonly moveGate: MoveGate
  readonly serverHold: ServerHold
  readonly meshHold: MeshHold
  private readonly capacityAlarm: CapacityAlarm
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
  private readonly startStrong: () => void
  readonly backends: readonly BackendDriver[]
  readonly overlay: Overlay
  /** Wakes what waits for other servers, after the members or the ways to them have changed. */
  readonly reachable: Coalesced
  /** It exists while the node is served to operators. */
  monitor: Monitor | undefined
  stopping: ReturnType<typeof shutDown> | undefined
  /** Set by `silo-mesh stop --keep-rights`, which leaves the call of `stop` to the program that owns the node. */
  keepsRightsAtStop = false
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
    this.startedMs = environment.clock.monotonicMs()
    this.emitter = new NodeEmitter(config.logger)
    this.disk = createDiskWatch(this)
    this.moveGate = new MoveGate(environment.clock, config.holdAllWrites)
    this.readiness = new Readiness(this.emitter, {
      serverId: config.serverId,
      hasDisk: config.dataDir !== undefined,
      clock: environment.clock,
      nameFreedMs: nameFreedMs(config),
      isDisposable: config.disposable,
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
        this.backends.some(({ isGuest }) => isGuest) ||
        (config.namesakeStaysOut && (this.start.hasNeverLoaded || durableState.isCopy)),
      stayOut: config.namesakeStaysOut ? () => this.links.stayOut() : undefined,
      onRefused: (refuser) =>
        reportUnsentItems(config.serverId, refuser, this.partitions(), alertOf(config.logger, environment)),
    })
    this.directory = new MemberDirectory(shared, config.logger)
    this.start = kindOfStart(
      durableState.incarnation.starts,
      this.directory,
      durableState.partitions.byName.values(),
    )
    requireStillDisposable(config, this.directory)
    this.standingReport = new StandingReport(this, (hasCellChanged) => this.mayMerge(hasCellChanged))
    this.events = createEvents(
      {
        hasDeparted: (server) => this.view.hasDeparted(server),
        config,
        environment,
        durableState,
        directory: this.directory,
        emitter: this.emitter,
        names,
      },
      this,
      this.standingReport.mayStand,
      () => this.gossip.membership,
    )

    // Replication and membership.
    this.gossip = this.buildGossip(opened)
    this.view = this.buildView()
    this.disposable = config.disposable ? new DisposableRules(this) : undefined
    this.trust = new NodeTrust(this, opened)
    this.swarm = this.buildSwarm(opened)
    this.consistency = this.buildConsistency()
    this.writerIdentity = this.buildWriterIdentity()
    this.startupCheck = this.buildStartupCheck()

    // Connections to other servers.
    this.reachable = new Coalesced(environment.scheduler, () => this.updateReachable())
    const base = this.baseParts()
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
    this.links = this.buildLinks(opened)
    this.overlay = this.buildOverlay()
    this.presence = this.buildPresence(opened)
    this.joining = this.buildJoining()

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
    const parts = this.nodeParts(names)
    this.settlements = createWithdrawalDrivers(parts, this.presence)
    this.keepers = createKeepers(parts, this.settlements, this.presence)
    this.duplicates = createDuplicateWatch(parts, this, this.settlements)
    this.garbageCollector = createGarbageCollector(parts, this.duplicates)
    this.state = new SharedState(shared, this.gossip.time, this)

    // The strong group and everything built on it.
    const structure = this.buildStructure(parts)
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
    this.startStrong = structure.start

    this.auditor = this.buildAuditor()
    this.lineSender = createLineSender(parts, this.directory, this.auditor.reportRequests)
    durableState.serve(this)

    // What a game holds: storages and save sessions.
    this.settings = itemSettings(config.itemNamespace, config.itemScales)
    this.storages = new StorageHandles(this, this.settings, config.durability === 'sync')
    const { checkpoints, saves } = createCheckpoints(this)
    this.checkpoints = checkpoints
    this.saves = saves
    const { meshHold, serverHold } = createHold(this)
    this.serverHold = serverHold
    this.meshHold = meshHold
    this.capacityAlarm = createCapacityAlarm(this)
    durableState.partitions.isFollowed = (partition, storage) =>
      this.storages.watched(partition, storage) !== undefined || this.hasCapacity(partition, storage)
    this.worlds = new HostedWorlds(this, config, (partition) => this.storages.dropped(partition))
  }

  private buildGossip(opened: OpenParts): GossipDriver {
    const { config, durableState, environment } = this
    return createGossip({
      config,
      environment,
      durableState,
      keyPair: opened.keyPair,
      keyOf: (server) => this.view.nameOwner(server),
      serverEvents: this.events.server,
      isMember: (server) => this.directory.isMember(server),
      ownWritesLost: (replica, number, name) => this.writerIdentity.writesLost(replica, number, name),
      digestHeard: (server, digest, isReport) => {
        if (this.presence.admission === 'loading' && skipsAdmission(digest)) this.presence.skipAdmission()
        this.readiness.digestHeard()
        this.startupCheck.heardFrom(server, digest, isReport)
        this.writerIdentity.progressed()
      },
      loadStage: () => this.startupCheck.stage,
      isClosed: () => this.standingReport.mayStand,
      holdsNothing: (server, partition, replica) => {
        const report = this.view.confirmedReportOf(server)
        return report !== undefined && numberIn(report.shares, partition, replica) === 0
      },
      linkDown: (server) => this.startupCheck.linkDown(server),
      merged: (replica) => this.merged(replica),
      acknowledged: () => {
        this.consistency.acknowledged()
        this.joining.advance()
      },
      groups: () => this.groups,
      onBorrowMessage: (server, type, tuple) => this.settlements.receive(server, type, tuple),
      onAuditMessage: (server, type, tuple) => this.auditor.receive(server, type, tuple),
      onSaveMessage: (server, type, tuple) => this.saves.receive(server, type, tuple),
      onStoreMessage: (server, type, tuple) => this.saves.admission.tokenService.receive(server, type, tuple),
      onHoldMessage: (server, type, tuple) => this.meshHold.receive(server, type, tuple),
      knownServers: (partition) => this.view.knownServers(partition),
      admissionOf: (server) => this.view.admissionOf(server),
      lasting: () => this.view,
      isReady: () => this.readiness.reached,
      isObserver: (server) => this.view.isObserver(server),
      isFormer: (replica) => this.view.isFormer(replica),
      holders: (partition) => this.view.holders(partition),
      awaitedReports: (partition) => [
        ...this.view.formerWrites.takeAwaited(partition),
        ...this.unheardFirstPeers(),
      ],
      takesRouted: (server) => (this.directory.get(server)?.protocolVersion ?? 0) >= ROUTING_PROTOCOL_VERSION,
      members: {
        memberCount: () => this.directory.members().size,
        isLasting: (server) => this.view.isLasting(server),
      },
      onStance: () => this.overlay.linksChanged(),
      onStatusChange: () => this.reachable.ask(),
    })
  }

  /**
   * A member whose report may stand sends no digest until the Raft group has answered it, and a voter that has heard no peer
   * does not vote. A server therefore asks for the version vectors of linked peers until it has heard one.
   */
  private unheardFirstPeers(): string[] {
    if (!this.startupCheck.awaitsFirstPeer) return []
    return [...this.links.links.keys()].filter((server) => !this.view.isObserver(server))
  }

  private buildView(): MeshView {
    const { config, durableState } = this
    return new MeshView(
      config.serverId,
      this.directory,
      this.gossip.membership,
      (server) => this.state.get(releasedNameKey(server)),
      durableState.partitions.gone,
      () => this.groups.knowsRetirements,
      () => this.trust.parts.entries,
      () => this.stoppedMembers,
      () => Math.max(0, this.gossip.time.nowMs()),
    )
  }

  private buildSwarm(opened: OpenParts): NodeSwarm {
    const { config, directory, environment, view } = this
    return new NodeSwarm({ ...opened, config, environment, directory, view }, () =>
      this.overlay.membersChanged(),
    )
  }

  private buildConsistency(): Consistency {
    const { config, environment } = this
    return new Consistency({
      serverId: config.serverId,
      gossip: this.gossip,
      view: this.view,
      scheduler: environment.scheduler,
      readiness: this.readiness,
    })
  }

  private buildWriterIdentity(): WriterIdentity {
    const { config, durableState, environment } = this
    return new WriterIdentity({
      durableState,
      formerWrites: this.view.formerWrites,
      logger: config.logger,
      scheduler: environment.scheduler,
      isNewReplica: this.start.isNewReplica,
      patienceMs: lostWritesPatienceMs(config.rejoinGraceMs),
      duplicateCheck: createDuplicateServerCheck({ config, durableState, view: this.view }, () => this.links),
      onMayVote: () => {
        this.startStrong()
        void this.standingReport.withdraw()
      },
      onIncarnation: (incarnation, before) => this.incarnationChanged(incarnation, before),
    })
  }

  private buildStartupCheck(): StartupCheck {
    const { config, durableState, environment } = this
    const others = () => this.view.others([...firstPeers(config), ...this.swarm.firstPeers()])
    return new StartupCheck({
      partitions: durableState.partitions.byName,
      scheduler: environment.scheduler,
      nowMs: () => environment.clock.monotonicMs(),
      probe: environment.probe,
      graceMs: config.rejoinGraceMs,
      formerWrites: this.view.formerWrites,
      isNew: this.start.isNewReplica,
      isClockSet: this.gossip.time.isSet(),
      hasDisk: config.dataDir !== undefined,
      others,
      expected: () => {
        const linked = [...this.links.links.keys()].filter((server) => !this.view.isObserver(server))
        return [...linked, ...this.links.unlinked(others())]
      },
      hasNeverLoaded: this.start.hasNeverLoaded,
      isStranded: this.start.isStranded && config.recoverRaft === undefined,
      isNonVoter: config.role === 'member',
      isRefused: () => this.readiness.standing === 'refused',
      mayBeReady: () => this.readiness.crowdedOut === undefined && !this.standingReport.mayStand,
      onVerified: () => {
        this.writerIdentity.verified()
        this.presence.verified()
      },
      onStage: (stage) => {
        this.gossip.replicator.stageChanged()
        if (stage === 'loaded') this.joining.loaded()
      },
    })
  }

  private buildJoining(): Joining {
    const { config, consistency, durableState, environment, gossip, presence, view } = this
    return new Joining({
      serverId: config.serverId,
      partitions: durableState.partitions.byName,
      scheduler: environment.scheduler,
      gossip,
      view,
      presence,
      isFirstRun: this.start.isFirstRun,
      onReady: () => {
        for (const skew of findSettingSkews(this.directory.members()))
          config.logger.warn({}, describeSkew(skew))
        if (view.formerWrites.refreshStranded()) config.logger.warn({}, STRANDED)
        this.readiness.reach(undefined)
        this.updateReachable()
      },
      onAdmitted: () => consistency.membersMayDiffer(),
    })
  }

  private buildLinks(opened: OpenParts): LinkManager {
    // A server that has just started without a group has only the member cells of its last run.
    const mayYetJoinGroup = () =>
      !this.groups.hasHeardOfGroup &&
      !this.readiness.reached &&
      this.environment.clock.monotonicMs() - this.startedMs < this.config.rejoinGraceMs
    return createLinks({
      ...this.baseParts(),
      ...opened,
      view: this.view,
      trust: this.trust,
      crowdedOut: () => this.readiness.crowdedOut,
      retirements: () => this.retirements,
      // A server that stops no longer follows the retirements.
      areNamesStale: () => Boolean(this.stopping) || !this.groups.knowsRetirements || mayYetJoinGroup(),
      refusedBy: () => this.readiness.refusedBy,
      holdsName: () => this.readiness.standing === 'ready',
      isGuest: () => this.backends.some(({ isGuest }) => isGuest),
      isInFirstLoad: () => this.start.hasNeverLoaded && this.startupCheck.stage !== 'loaded',
      hasReplacedStores: () => this.saves.stores.restored.length > 0,
      knowsOfGroup: () => this.groups.hasHeardOfGroup,
      isReady: () => this.readiness.reached,
      barrier: (options) => this.home.store.barrier(options),
      relays: [this.swarm.relay, ...this.backends].filter((relay) => relay !== undefined),
      onLinksChanged: () => {
        this.reachable.ask()
        this.overlay.linksChanged()
      },
      onLinkLost: (server) => this.groups.linkLost(server),
    })
  }

  private buildOverlay(): Overlay {
    const { config, directory, environment, gossip, links, view } = this
    return new Overlay({
      ...config,
      environment,
      directory,
      gossip,
      links,
      maxVoters: config.raft.maxVoters,
      allAddresses: () => [
        ...view.addresses(
          config.peers,
          this.backends.filter(({ isGuest }) => !isGuest),
        ),
        ...this.swarm.addresses(),
      ],
      isObserver: (server) => view.isObserver(server),
      mayVote: (server) => view.roleOf(server) === 'voter',
      voters: () => this.strong.voters.map(serverOfReplica),
      needsLogToStart: () => this.standingReport.mayStand || this.writerIdentity.awaitsReports,
    })
  }

  private buildPresence(opened: OpenParts): Presence {
    const { config, durableState, environment } = this
    const isPlain = this.backends.length === 0 && this.swarm.relay === undefined
    return new Presence({
      ...config,
      environment,
      durableState,
      directory: this.directory,
      publicKey: opened.keyPair.publicKey,
      address: () => this.links.listenAddress,
      // A backend and the swarm offer a link to every server, and have no addresses by which to choose among them.
      hub: isPlain && config.protocolVersion >= ROUTING_PROTOCOL_VERSION ? config.hub : undefined,
      secretGeneration: () => opened.ring.generation,
      settings: summarizeSettings(config),
      isNewReplica: this.start.isNewReplica,
      admission: config.observer ? 'admitted' : this.start.admission,
      decidesAlone: () => this.strong.decidesAlone,
      usesStandingReports: () => this.standingReport.isAnnounced,
    })
  }

  private buildStructure(parts: NodeParts): Structure {
    const { backends, directory } = this
    return createStructure({
      ...parts,
      isFirstRun: this.start.isFirstRun,
      isHeld: () => this.moveGate.isClosed,
      isOnFirstLoad: () => this.start.hasNeverLoaded && !this.readiness.reached,
      onWritten: () => this.presence.strongWritten(),
      links: this.links,
      overlay: this.overlay,
      directory,
      awaitedPeers: () => this.swarm.awaited(),
      backends,
      state: this.state,
      consistency: this.consistency,
      advertisementChanged: () => this.gossip.sendHeartbeats(),
      renamed: () => {
        this.storages.renamed()
        this.reachable.ask()
      },
      withdrawals: this.settlements,
      changed: (partition, entry) => this.changedHere(partition, entry),
      membersChanged: () => this.membersChanged(),
      onTaken: (entry) => this.returned.taken(entry),
    })
  }

  get vocabulary(): ItemVocabulary {
    const { definitions } = this.durableState.partitions
    return { namespace: this.config.itemNamespace, names: this.itemNames, definitionOf: definitions.textOf }
  }

  private buildAuditor(): MeshAuditor {
    const { config, duplicates, durableState, environment, gossip, groups, settlements, view } = this
    return new MeshAuditor({
      ...config,
      vocabulary: this.vocabulary,
      duplicates,
      environment,
      durableState,
      gossip,
      groups,
      settlements,
      view,
      writeSums: () => this.recorder?.writeSums(),
      isSaveBusy: (scope) => this.saves.isBusy(scope),
      findings: (isRoutine) => answerDoctor(this, isRoutine),
      cutLedger: async (filter, knowsScopes) =>
        knowsScopes || !hasPlanByScope(this.registry.parts.store) ? cutLedger(this, filter) : undefined,
    })
  }

  private baseParts() {
    const { config, durableState, emitter, environment, gossip } = this
    return { config, environment, durableState, emitter, gossip }
  }

  private nodeParts(names: RenamedIds): NodeParts {
    return {
      ...this.baseParts(),
      view: this.view,
      names,
      capacityOf: (place) => this.registry.storages.capacityOf(place),
      knowsRenames: () => this.groups.knowsRenames && !names.areInDoubt,
      recorder: this.recorder,
      disk: this.disk,
      canWrite: () => this.isWritable,
      isLoading: () =>
        this.readiness.standing === 'loading' || (names.areInDoubt && this.freshness.isAwaited),
      // A founder's empty storages are the mesh's.
      hasNotLoaded: () =>
        this.start.hasNeverLoaded && !this.config.found && this.readiness.standing === 'alone',
      succession: {
        restores: () => this.retirements.restores(),
        due: (partition: Partition) => this.retirements.due(partition),
        mayEnd: (...fold) => this.retirements.mayEnd(...fold),
        reopenings: () => this.retirements.reopenings(),
        ended: (...fold) => this.retirements.ended(...fold),
        settled: (...fold) => this.retirements.settled(...fold),
        namedBy: (...fold) => this.retirements.namedBy(...fold),
      },
    }
  }

  /** No standing report of this server is left. */
  private mayMerge(hasCellChanged: boolean): void {
    if (hasCellChanged) this.presence.changed()
    this.gossip.opened()
    this.startupCheck.progressed()
  }

  private updateReachable(): void {
    const { gossip, view } = this
    const has = (replica: ReplicaId) =>
      view.isCurrent(replica) && gossip.linkTo(serverOfReplica(replica)) !== undefined
    this.settlements.setReachable({ has })
    this.keepers.membersChanged()
    this.lineSender?.membersChanged()
    this.joining.advance()
    this.consistency.membersMayDiffer()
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
    return this.leave ? this.readiness.wait().then(() => this.leave?.stays.wait()) : this.readiness.wait()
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

  entryChanged(partition: Partition, entry: EntryRow, writer?: ReplicaState): void {
    switch (partition.table.namespaceOf(entry).kind) {
      case CellKind.counter:
        this.settlements.changed(partition, entry)
        this.transfers.changed(partition, entry)
        this.changedHere(partition, entry)
        return
      case CellKind.provisional:
        this.settlements.changed(partition, entry)
        return
      case CellKind.duplicate:
        this.operationContested(
          partition,
          partition.table.namespaceOf(entry).name,
          partition.table.keyOf(entry),
        )
        return
      case CellKind.member:
        this.directory.changed(entry, writer)
        this.membersChanged()
        return
      case CellKind.register:
        if (partition.table.keyOf(entry) === HOME_CELL) this.home.changed()
        return
      case CellKind.event:
      case CellKind.foldedEvent:
        this.events.publications.arrived(partition, entry)
        return
    }
  }

  /** Tells the watchers of a storage that the quantity of an item has changed. */
  changedHere(partition: Partition, entry: EntryRow): void {
    const { name: storage } = partition.table.namespaceOf(entry)
    this.storages.watched(partition, storage)?.changed(entry)
    if (this.hasCapacity(partition, storage))
      this.capacityAlarm.itemChanged(
        { storage, world: worldOfPartition(partition.name) },
        partition.table.keyOf(entry),
      )
  }

  private hasCapacity({ name }: Partition, storage: string): boolean {
    const { storages } = this.registry
    return (
      storages.hasCapacities && storages.capacityOf({ storage, world: worldOfPartition(name) }) !== undefined
    )
  }

  operationContested(partition: Partition, storage: string, operationId: string): void {
    this.duplicates.changed({ partition, storage, operationId })
  }

  membersChanged(): void {
    this.reachable.ask()
    this.overlay.membersChanged()
    this.gossip.peerQueries.membersChanged()
    this.startupCheck.membersChanged()
    this.events.membersChanged()
  }

  committed(partition: Partition, deltas: readonly EncodedDelta[], generation: Generation): void {
    this.gossip.replicator.ownAdvanced(partition, deltas, generation)
    this.transfers.committed(partition, deltas)
  }

  durable(position: JournalPosition): void {
    this.gossip.replicator.durable(position)
    this.strong.durable(position)
  }

  beatBegan(position: JournalPosition): void {
    this.gossip.replicator.beatBegan(position)
  }

  journalStatus(status: JournalStatus, error: SiloMeshError | undefined): void {
    if (status === 'ok') this.writerIdentity.journalRecovered()
    this.emitter.emit('journal', { status, error })
  }

  private merged(replica: ReplicaId): void {
    this.view.formerWrites.heardOf(replica)
    for (const part of [this.startupCheck, this.writerIdentity]) part.progressed()
    this.consistency.merged()
  }

  private incarnationChanged({ replica, starts }: Incarnation, before: string): void {
    this.gossip.membership.changeIncarnation(replica, starts)
    this.presence.announce()
    this.joining.incarnationChanged()
    this.startupCheck.verify()
    this.strong.changeIncarnation(replica)
    this.settlements.changeIncarnation()
    this.emitter.emit('incarnation', { replica, before })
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
