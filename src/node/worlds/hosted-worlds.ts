import { AbortedError, ConflictError, OverloadedError, WorldNotHostedError } from '../../base/model/errors.js'
import { holdsWithin } from '../../base/util/deadline.js'
import type { Registry } from '../../consensus/registry/registry.js'
import { dropPartition, hostPartition } from '../../durable/commit/hosting.js'
import { partitionOfWorld, worldOfPartition } from '../../durable/commit/partitions.js'
import { DEFAULT_READ_TIMEOUT_MS, type ReadOptions } from '../../items/levels/fresh-reads.js'
import type { GossipDriver } from '../../mesh/gossip/gossip-driver.js'
import { heldRows } from '../../mesh/membership/core/host-entry.js'
import type { MeshView } from '../../mesh/membership/mesh-view.js'
import type { Presence } from '../../mesh/membership/presence.js'
import type { StoppedMembers } from '../../mesh/membership/stopped-members.js'
import { WorldHosts } from '../../mesh/membership/world-hosts.js'
import type { Partition } from '../../state/partition/partition.js'
import type { EventParts } from '../assembly/create-events.js'
import type { NodeConfig } from '../config/config.js'
import { MAX_WORLDS } from '../config/node-options.js'
import type { DisposableRules } from '../lifecycle/disposable.js'
import type { WorldLoads } from './world-loads.js'
import { type VisitParts, WorldVisits } from './world-visits.js'

/** The parts of a node that adding and dropping worlds uses. */
export interface HostingParts extends VisitParts {
  readonly disposable: DisposableRules | undefined
  readonly events: EventParts
  readonly gossip: GossipDriver
  readonly presence: Presence
  readonly registry: Registry
  readonly stoppedMembers: StoppedMembers
  readonly stopping: Promise<unknown> | undefined
  readonly view: MeshView
  readonly worldLoads: WorldLoads
  requireLoaded(partition: Partition): void
  requireWritable(): void
}

interface Leaving {
  readonly world: string
  readonly partition: Partition
  /** Skips waiting for another host. */
  readonly force: boolean
  readonly untilMs: number
  /** Checked again immediately before the partition is dropped. */
  readonly mayGo: () => boolean
}

/** Adds worlds to a running node and drops them. */
export class HostedWorlds {
  readonly hosts: WorldHosts
  private readonly visits: WorldVisits

  constructor(
    private readonly core: HostingParts,
    { logger, serverId }: Pick<NodeConfig, 'logger' | 'serverId'>,
    /** Called when a world was dropped, so that its storages can be closed. */
    private readonly onDropped: (partition: Partition) => void,
  ) {
    const { durableState, environment, gossip, registry, view } = core
    const { partitions } = durableState
    this.hosts = new WorldHosts({
      store: registry.parts.store,
      environment,
      logger,
      serverId,
      partitions,
      durable: (partition, replica) =>
        replica === durableState.incarnation.replica
          ? partitions.byName.get(partition)!.known(replica)
          : gossip.replicator.acknowledgements.get(serverId, partition, replica),
      view,
      stoppedMembers: core.stoppedMembers,
      isStopping: () => core.stopping !== undefined,
    })
    core.on('stopped', () => this.hosts.stop())
    this.visits = new WorldVisits({
      core,
      logger,
      giveUp: (partition, untilMs) => this.giveUp(partition, false, untilMs),
      announce: () => this.announce(),
    })
  }

  list(): string[] {
    return this.core.durableState.partitions.worlds()
  }

  async add(world: string, options: Omit<ReadOptions, 'level'>): Promise<void> {
    const name = partitionOfWorld(world)
    const { core } = this
    core.requireWritable()
    const isVisited = core.durableState.partitions.visited.has(name)
    if (isVisited || !core.partition(name)) {
      core.disposable?.requireLastingHost(world)
      if (this.list().length >= MAX_WORLDS)
        throw new OverloadedError(`a server hosts at most ${MAX_WORLDS} worlds`)
      const position = hostPartition(core.durableState, name)
      core.worldLoads.added(core.partition(name)!)
      if (isVisited) await this.visits.end(name)
      const partition = core.partition(name)!
      partition.takes = 'everything'
      core.settlements.host(partition)
      core.environment.probe?.hostingChanged?.({ partition: name, isHosted: true })
      await core.durableState.whenDurable(position)
      this.announce()
    }
    const partition = core.partition(name)
    if (partition?.takes !== 'everything') throw new ConflictError(`${world} is being dropped here`)
    const untilMs = core.environment.clock.monotonicMs() + (options.timeoutMs ?? DEFAULT_READ_TIMEOUT_MS)
    await core.read(partition, { ...options, level: 'QUORUM' }, () => undefined)
    // A majority may consist of hosts that have not loaded the world either.
    const isOver = () =>
      !core.worldLoads.lacks(partition) || !core.isWritable || options.signal?.aborted === true
    if (!isOver()) await holdsWithin(core.environment, isOver, untilMs - core.environment.clock.monotonicMs())
    if (options.signal?.aborted && core.worldLoads.lacks(partition)) throw new AbortedError('read aborted')
    core.requireLoaded(partition)
    core.events.storage.hostingChanged()
    await this.hosts.whenEntered()
  }

  async drop(world: string, force: boolean, timeoutMs: number): Promise<void> {
    const { core } = this
    const partition = core.partition(partitionOfWorld(world))
    if (!partition || !this.list().includes(world)) throw new WorldNotHostedError(world)
    core.requireWritable()
    const untilMs = core.environment.clock.monotonicMs() + timeoutMs
    if (!force) {
      await this.requireOtherHost(world, timeoutMs)
      // The world stays in use during a split, which may end in time.
      const leftMs = untilMs - core.environment.clock.monotonicMs()
      await holdsWithin(core.environment, () => !core.isWritable || !this.hosts.areHeirsSilent(world), leftMs)
      core.requireWritable()
    }
    if (partition.takes !== 'everything') throw new ConflictError(`${world} is being dropped already`)
    await this.giveUp(partition, force, untilMs)
  }

  /** Hands a partition over to other hosts and then drops it. After an error, it remains hosted as before. */
  private async giveUp(partition: Partition, force: boolean, givenUntilMs: number): Promise<void> {
    const { core, hosts } = this
    const { visited } = core.durableState.partitions
    const world = worldOfPartition(partition.name)!
    const isVisit = visited.has(partition.name)
    // The application may start hosting the world again while this server is only visiting it.
    const mayGo = () => visited.has(partition.name) === isVisit
    partition.takes = 'merges'
    try {
      const { clock } = core.environment
      const beganMs = clock.monotonicMs()
      await this.leave(partition, force, givenUntilMs - beganMs)
      // Handing over the rights in dormant storages can take minutes, which the caller's timeout does not allow for.
      const untilMs = givenUntilMs + (partition.sleepers.cells.isEmpty ? 0 : clock.monotonicMs() - beganMs)
      while (!(await this.handOver({ world, partition, force, untilMs, mayGo })));
    } finally {
      if (core.partition(partition.name) === partition) {
        partition.takes = visited.has(partition.name) ? 'merges' : 'everything'
        core.settlements.host(partition)
      }
      hosts.settle(world)
      if (core.isWritable) this.announce()
    }
  }

  private async requireOtherHost(world: string, timeoutMs: number): Promise<void> {
    if (this.hosts.heirs(world).length > 0) return
    // The local copy of the hosts may be stale.
    await this.core.registry.parts.store.barrier({ timeoutMs })
    if (this.hosts.heirs(world).length > 0) return
    const leaver = this.hosts.leavers(world).find((server) => this.core.view.mayInherit(server))
    throw new ConflictError(
      leaver === undefined
        ? `no other server hosts ${world}, unless it is disposable: dropping the last copy requires force`
        : `the other host of ${world}, ${leaver}, has asked to hand it over too. Start that server if it has stopped, and try again`,
    )
  }

  /** Makes the final local writes, which hand over the rights, and then closes the partition to further changes. */
  private async leave(partition: Partition, force: boolean, leftMs: number): Promise<void> {
    const others = () => this.hosts.others(worldOfPartition(partition.name)!)
    const isGiven = await this.core.settlements.leave(
      partition,
      (server) => force || others().includes(server),
      force ? undefined : leftMs,
    )
    if (!force && !isGiven) throw new ConflictError('other hosts have not received all rights of this server')
    partition.takes = 'nothing'
  }

  /**
   * Waits for another host to hold the partition, and drops it. Returns false, for a retry, if garbage collection
   * has written to it in the meantime.
   */
  private async handOver({ force, mayGo, partition, untilMs, world }: Leaving): Promise<boolean> {
    const { durableState, environment, events, settlements, view } = this.core
    // After a restart, unnumbered writes wait for peers. They would be lost with the partition.
    if (durableState.committer.held.count(partition) > 0)
      throw new ConflictError(
        `writes of this server in ${world} have not been replicated since it restarted: try again later`,
      )
    await durableState.groupOf(partition).numbered.wait()
    const withdrawals = settlements.of(partition)
    if (!force && (withdrawals.open().length > 0 || withdrawals.escrow.unacknowledged().length > 0))
      throw new ConflictError('withdrawals of this server are not settled, or compensations not acknowledged')
    const rows = heldRows(partition)
    if (!force) await this.hosts.handOver(world, rows, untilMs)
    const isSame = () => {
      const now = heldRows(partition)
      return now.length === rows.length && now.every(({ number }, index) => number === rows[index]!.number)
    }
    if (!mayGo()) throw new ConflictError(`${world} is hosted here again`)
    const position = await dropPartition(
      durableState,
      partition,
      environment.scheduler,
      () => mayGo() && isSame(),
    )
    if (position === undefined) return false
    environment.probe?.hostingChanged?.({ partition: partition.name, isHosted: false })
    settlements.forget(partition)
    view.formerWrites.forget(partition)
    this.core.worldLoads.dropped(partition)
    events.storage.hostingChanged()
    this.onDropped(partition)
    await durableState.whenDurable(position)
    return true
  }

  private announce(): void {
    this.core.presence.announce()
    this.core.gossip.replicator.hostingChanged()
    this.hosts.changed()
  }
}
