import type { BackendDriver } from '../../backends/driver/backend-driver.js'
import { STORE_KEY } from '../../backends/driver/core/epoch-record.js'
import { ConfigError } from '../../base/model/errors.js'
import { type ReplicaId, serverOfReplica } from '../../base/model/identity.js'
import { unsteadyAfterMs } from '../../base/model/timings.js'
import { committedState } from '../../consensus/group/committed-state.js'
import { EndedGroups } from '../../consensus/group/ended-groups.js'
import { GroupGuard } from '../../consensus/group/group-guard.js'
import { StoreFreshness } from '../../consensus/group/store-freshness.js'
import { type GroupEntry, StrongGroup } from '../../consensus/group/strong-group.js'
import { FIRST_HOME, homeOfGroup, MESH_PLACE } from '../../consensus/home/core/home.js'
import { BACKEND_GROUP } from '../../consensus/home/core/other-homes.js'
import { MeshStoreHost } from '../../consensus/home/mesh-store-host.js'
import type { StoreHost } from '../../consensus/home/store-host.js'
import { HOME_CELL, StoreMigrator } from '../../consensus/home/store-migrator.js'
import { GROUP_ENDED_KEY } from '../../consensus/kv/group-keys.js'
import { EPOCH_REVISIONS } from '../../consensus/kv/limits.js'
import { describeEntry } from '../../consensus/registry/describe-entry.js'
import { createRegistry, type Registry } from '../../consensus/registry/registry.js'
import { type StoreHistory, StorePast } from '../../consensus/registry/store-past.js'
import type { DurableState } from '../../durable/commit/durable-state.js'
import { partitionOfWorld } from '../../durable/commit/partitions.js'
import type { Consistency } from '../../items/levels/consistency.js'
import { WritesUnderLocks } from '../../items/levels/writes-under-locks.js'
import type { SharedState } from '../../items/shared/shared-state.js'
import { Crossings } from '../../items/transfers/crossings.js'
import { TransferRunner } from '../../items/transfers/transfer-runner.js'
import type { WithdrawalDrivers } from '../../items/withdrawals/withdrawal-drivers.js'
import type { LinkManager } from '../../mesh/link/link-manager.js'
import type { Retirement } from '../../mesh/membership/core/retirement.js'
import { DepartedNames } from '../../mesh/membership/departed-names.js'
import { DisposableServers } from '../../mesh/membership/disposable-servers.js'
import type { MemberDirectory } from '../../mesh/membership/members.js'
import { raftLinks } from '../../mesh/membership/mesh-view.js'
import { Replacements } from '../../mesh/membership/replacements.js'
import { RetirementRecords } from '../../mesh/membership/retirement-records.js'
import { Retirements, type RetirementsOptions } from '../../mesh/membership/retirements.js'
import { StoppedMembers } from '../../mesh/membership/stopped-members.js'
import type { Overlay } from '../../mesh/overlay/overlay.js'
import type { EntryRow } from '../../state/model/rows.js'
import type { Partition } from '../../state/partition/partition.js'
import type { NodeConfig } from '../config/config.js'
import { advertiseBackends } from './create-backend.js'
import { createFounderChoice } from './create-founder-choice.js'
import type { NodeParts } from './node-parts.js'

export interface StructureOptions extends NodeParts {
  readonly isFirstRun: boolean
  /** Whether a backup holds all moves. */
  readonly isHeld: () => boolean
  /** Whether this server has yet to load the mesh for the first time. */
  readonly isOnFirstLoad: () => boolean
  /** @throws NotLoadedError */
  readonly requireLoaded: () => void
  /** The strong group has written to the journal. */
  readonly onWritten: () => void
  readonly links: LinkManager
  readonly overlay: Overlay
  readonly directory: MemberDirectory
  /** Servers besides the configured peers that may exist but have not answered yet. */
  readonly awaitedPeers: () => readonly string[]
  /** Tells the others whom this server accepts as the founder of the strong group. */
  readonly nominate: (nominee: ReplicaId) => void
  readonly backends: readonly BackendDriver[]
  readonly state: SharedState
  readonly consistency: Consistency
  /** Called when this server's advertisement of its strong group has changed. */
  readonly advertisementChanged: () => void
  /** Called when the names of items have changed. */
  readonly renamed: () => void
  readonly withdrawals: WithdrawalDrivers
  /** An own write has changed an entry. */
  readonly changed: (partition: Partition, entry: EntryRow) => void
  /** Called when the set of members has changed. */
  readonly membersChanged: () => void
  /** See `ReplacementsOptions`. */
  readonly keepsWorld: (world: string) => boolean
  /** See `RetirementsOptions`. */
  readonly onTaken: (entry: Retirement) => void
  readonly onDoubleFold: RetirementsOptions['onDoubleFold']
}

export interface Structure {
  readonly home: StoreMigrator
  readonly strong: StrongGroup
  readonly freshness: StoreFreshness
  readonly storePast: StorePast
  readonly groups: GroupGuard
  readonly registry: Registry
  readonly transfers: TransferRunner
  readonly retirements: Retirements
  readonly stoppedMembers: StoppedMembers
  readonly departedNames: DepartedNames
  readonly disposableServers: DisposableServers
  readonly replacements: Replacements
  /** Joins the strong group. It must wait until this server's replica identity is settled. */
  readonly start: () => void
}

/** A link that has missed this many heartbeats may be dead even though its socket is open. */
const QUIET_HEARTBEATS = 2.5

/** Creates a node's strong group and everything built on it: anchors, locks, transfers and retirements. */
export function createStructure(options: StructureOptions): Structure {
  const { backends, config, durableState, emitter, environment, gossip, links, overlay, view } = options
  const { logger, serverId } = config
  const strong: StrongGroup = new StrongGroup({
    environment,
    logger,
    serverId,
    disk: durableState.raftDisk,
    ...config.raft,
    keepsNothing: config.dataDir === undefined,
    links: raftLinks(gossip, (server) => {
      const quietMs = environment.clock.monotonicMs() - (links.links.get(server)?.lastHeardMs ?? 0)
      return quietMs > QUIET_HEARTBEATS * config.heartbeatIntervalMs
    }),
    append: (records) => {
      options.onWritten()
      return durableState.append(records)
    },
    whenDurable: (position) => durableState.whenDurable(position),
    hasRunBefore: () => durableState.incarnation.starts > 1,
    servers: () => view.serverViews(strong.members, overlay.seats()),
    feeders: () => overlay.feeders(),
    whyNoGroup: (): string | undefined => groups.adviceWithoutGroup,
    onLeaderChange: (leader) =>
      emitter.emit('leader', { serverId: leader === undefined ? undefined : serverOfReplica(leader) }),
  })
  const mesh = new MeshStoreHost(strong, () => durableState.incarnation.replica)
  const home = createHome(options, mesh)
  const { store } = home
  store.observes = config.observer
  const freshness = createFreshness(options, home, (): boolean => {
    if (home.place !== MESH_PLACE) return store.revision > 0 || view.otherServers().length > 0
    // A founder that is alone has nothing to learn.
    return links.links.size > 0 && (groups.hasHeardOfGroup || !groups.hasAllAdvertisements)
  })
  const registry = createRegistry({
    store,
    environment,
    serverId,
    itemNamespace: config.itemNamespace,
    names: options.names,
    requireLoaded: options.requireLoaded,
    // Advertise the rename before any items move to the new name, so that servers that lack it know to wait.
    onRenamed: () => {
      options.advertisementChanged()
      options.renamed()
    },
    liveServers: () => view.liveServers(),
    hostsOf: (world) => view.hostsOf(world),
    writes: new WritesUnderLocks({
      durableState,
      consistency: options.consistency,
      view,
      scheduler: environment.scheduler,
    }),
    onEvent: (event) => emitter.emit('event', event),
    logger,
  })
  const transfers = createTransfers(options, registry, freshness)
  const exports = new EndedGroups({
    disk: environment.disk,
    scheduler: environment.scheduler,
    dataDir: config.dataDir,
    describe: describeEntry,
  })
  const groups: GroupGuard = new GroupGuard({
    environment,
    logger,
    serverId,
    disk: durableState.raftDisk,
    strong,
    store,
    ...(backends.length > 0 && { backends: () => advertiseBackends(backends) }),
    isFounder: Boolean(config.found),
    choice: createFounderChoice(options),
    observes: config.observer,
    graceMs: config.rejoinGraceMs,
    linkedServers: () => [...links.links.keys()].filter((server) => !view.isObserver(server)),
    unlinkedPeers: () => links.unlinked([...overlay.unheardPeers(), ...options.awaitedPeers()]),
    servers: () => view.serverViews(strong.members, overlay.seats()),
    otherServers: () => view.otherServers(),
    isHeard: (server) => view.isHeard(server),
    isMemoryOnly: (server) => options.directory.get(server)?.memoryOnly === true,
    advertisementChanged: options.advertisementChanged,
    exports,
    electionMs: config.raft.electionMs,
    onEnded: () => registry.groupEnded(),
  })
  const records = new RetirementRecords(store, logger)
  const { partitions } = durableState
  const stoppedMembers = new StoppedMembers({
    ...{ logger, partitions, records, store },
    intactSince: () =>
      freshness.isCurrent ? historyOf(home, durableState).firstRevision : Number.POSITIVE_INFINITY,
    directory: options.directory,
    durable: (partition, replica) =>
      replica === durableState.incarnation.replica
        ? partitions.byName.get(partition)!.known(replica)
        : gossip.replicator.acknowledgements.get(serverId, partition, replica),
  })
  const retirements = new Retirements({
    store,
    records,
    environment,
    logger,
    serverId,
    partitions: durableState.partitions,
    durable: (partition, replica) => gossip.replicator.acknowledgements.get(serverId, partition, replica),
    mesh: () =>
      view.seen(durableState.incarnation.replica, {
        isLoading: options.isOnFirstLoad(),
        voters: strong.status()?.raft.configuration.voters.map(serverOfReplica) ?? [],
      }),
    view,
    isHostedElsewhere: (partition) => view.hasOtherHost(partition),
    isFirstRun: options.isFirstRun,
    onGone: () => {
      view.refresh()
      for (const link of links.links.values()) {
        const { replicaId } = link.remote
        // A server that left may have been started again before its fence committed. Only a refused link stops its writes.
        if (retirements.isGivenUp(replicaId) || durableState.partitions.gone.isRetired(replicaId))
          link.close('the server was retired')
      }
      links.processes.forgetRetired((replica) => durableState.partitions.gone.isRetired(replica))
      options.membersChanged()
    },
    onDropped: (partition, replica) => gossip.replicator.acknowledgements.forget(partition, replica),
    onTaken: options.onTaken,
    onDoubleFold: options.onDoubleFold,
  })
  const departedNames = new DepartedNames({
    ...{ environment, logger, serverId, store, view },
    directory: options.directory,
    gone: durableState.partitions.gone,
    canWrite: () => options.canWrite() && durableState.raftDisk.belongsTo !== '',
    isRetiring: () => retirements.status().length > 0,
  })
  const disposableServers = new DisposableServers({
    ...{ environment, logger, serverId, store, view },
    directory: options.directory,
    gone: durableState.partitions.gone,
    group: () => strong.status(),
  })
  const replacements = new Replacements({
    ...{ environment, logger, retirements, serverId, store, view },
    directory: options.directory,
    processes: links.processes,
    successors: links.successors,
    silentMs: (server) => gossip.membership.detail(server, environment.clock.monotonicMs())?.silentMs,
    canWrite: () => options.canWrite() && !options.isOnFirstLoad(),
    keepsWorld: options.keepsWorld,
    leastSteadyMs: config.rejoinGraceMs + unsteadyAfterMs(config),
  })
  // A game can read the journal's copy at once, so the feeds must report every change from that copy on.
  for (const feed of [registry.feed, registry.containerFeed]) {
    feed.start()
    freshness.listen(() => {
      if (freshness.isCurrent) feed.caughtUp()
    })
  }
  // A backend can be asked immediately, and the Raft group only once this server has joined.
  if (backends.length > 0) freshness.start()
  retirements.follow()
  const start = () => {
    mesh.start(groups, groupStart(config, durableState))
    home.start()
    freshness.joining()
    freshness.start()
    // An observer runs no transfer.
    if (!config.observer) registry.start()
    retirements.start()
    departedNames.start()
    disposableServers.start()
    transfers.start()
  }
  return {
    home,
    strong,
    freshness,
    storePast: new StorePast(
      () => store.machine,
      () => historyOf(home, durableState),
    ),
    groups,
    registry,
    transfers,
    retirements,
    stoppedMembers,
    departedNames,
    disposableServers,
    replacements,
    start,
  }
}

function createHome(
  { backends, config, durableState, environment, state }: StructureOptions,
  mesh: MeshStoreHost,
): StoreMigrator {
  const sites = new Map<string, StoreHost>(backends.map((backend) => [backend.status.name, backend]))
  return new StoreMigrator({
    environment,
    logger: config.logger,
    disk: durableState.raftDisk,
    sites: sites.set(MESH_PLACE, mesh),
    firstPlace: config.strongKeys === 'mesh' ? MESH_PLACE : config.backend!.name,
    replica: () => durableState.incarnation.replica,
    readCell: () => state.get(HOME_CELL),
    writeCell: (value) => void state.set(HOME_CELL, value, undefined),
    append: (records) => durableState.append(records),
  })
}

function createFreshness(
  { config, durableState, environment, names, renamed }: StructureOptions,
  { store }: StoreMigrator,
  expectsData: () => boolean,
): StoreFreshness {
  const freshness = new StoreFreshness({
    store,
    environment,
    logger: config.logger,
    // A restarted member joins after the grace time. An election takes up to two timeouts, and one more is the margin.
    patienceMs: config.rejoinGraceMs + 3 * config.raft.electionMs,
    disk: durableState.raftDisk,
    journal: (record) => durableState.whenDurable(durableState.append([record])),
    expectsData,
  })
  names.setCurrent(false)
  freshness.listen(() => {
    names.setCurrent(freshness.isCurrent)
    if (!names.isEmpty) renamed()
  })
  return freshness
}

/** A Raft group begins each history in a new epoch of revisions. Those of a backend follow the clock, so it has a record instead. */
function historyOf({ place, store }: StoreMigrator, { raftDisk }: DurableState): StoreHistory {
  const firstRevision =
    place === MESH_PLACE
      ? store.revision - (store.revision % EPOCH_REVISIONS)
      : (store.get(STORE_KEY)?.modRevision ?? 0)
  return { id: `${raftDisk.group.groupId}/${firstRevision}`, firstRevision }
}

/** Creates the runner that moves items along transfers, including between worlds. */
function createTransfers(
  options: StructureOptions,
  registry: Registry,
  freshness: StoreFreshness,
): TransferRunner {
  const { changed, config, durableState, environment, gossip, recorder, view } = options
  const { byName: partitions, shared } = durableState.partitions
  const groupOf = (partition: Partition) => durableState.groupOf(partition)
  const { joined } = durableState.committer
  return new TransferRunner({
    partitions,
    shared,
    environment,
    logger: config.logger,
    registry,
    crossings: new Crossings({
      shared,
      joined,
      groupOf,
      changed,
      produced: (partition, entry, amount) => options.withdrawals.of(partition).produced(entry, amount),
      probe: environment.probe,
    }),
    // A transfer between worlds is atomic only in the journal of the server that runs it.
    run: config.runTransfers && !config.disposable,
    withdrawals: (partition) => options.withdrawals.of(partition),
    canWrite: () => options.canWrite() && !options.isHeld() && !freshness.isAwaited,
    canHandOver: () => durableState.journalStatus === 'ok' && !durableState.committer.numberingHeld,
    receiver: (world) => {
      const servers = new Set([...gossip.replicator.peers.keys(), ...view.liveServers()])
      // A disposable server could be retired with only one half of the delivery replicated.
      const staying = [...servers].filter((server) => view.mayInherit(server))
      return view.heirs(staying, partitionOfWorld(world)).find((replica) => shared.own.canGrant(replica))
    },
    moved: (partition, move) => {
      const group = groupOf(partition)
      recorder?.moved(move, group)
    },
    changed,
  })
}

/**
 * Checks the options against the stored Raft state, before the strong group starts. `isFirstStart` means that the
 * server had no key before.
 * @throws ConfigError if the options contradict the stored state
 */
export function checkGroupEntry(
  { recoverRaft, strongKeys }: NodeConfig,
  { raftDisk }: DurableState,
  isFirstStart: boolean,
): void {
  if (recoverRaft) raftDisk.resumeFormer()
  const { belongsTo } = raftDisk
  const isInFirstHome = belongsTo !== '' && homeOfGroup(belongsTo) === FIRST_HOME
  if (isInFirstHome && (belongsTo === BACKEND_GROUP) !== (strongKeys === 'backend')) {
    const present = belongsTo === BACKEND_GROUP ? 'backend' : 'mesh'
    throw new ConfigError(
      `strongKeys: the anchors, transfers and locks that this server knows are in the ${present}, and would be lost. Move them first: see docs/guide/backends.md`,
    )
  }
  if (recoverRaft && raftDisk.belongsTo === '') {
    throw new ConfigError(
      'recoverRaft: this server belongs to no Raft group that could be recovered. Try another server, or `silo-mesh backup restore <backup> --whole-mesh`',
    )
  }
  const goesOn = recoverRaft && committedState(raftDisk).get(GROUP_ENDED_KEY)
  if (goesOn) {
    const other = Buffer.from(goesOn.value).toString()
    throw new ConfigError(
      `recoverRaft: the Raft group of this server has ended, and ${other} goes on; start it without recoverRaft`,
    )
  }
  raftDisk.past.begin(isFirstStart)
}

/**
 * Chooses how to enter the group. A program may pass `found` at every start, so with `true` the `GroupGuard` decides
 * whether a group is still needed.
 */
function groupStart({ found, recoverRaft }: NodeConfig, { raftDisk }: DurableState): GroupEntry {
  if (recoverRaft) return 'recover'
  return found === 'without-asking' && raftDisk.belongsTo === '' ? 'found' : 'rejoin'
}
