import type { ConsistencyLevel } from '../../base/model/consistency.js'
import { NotRunningError } from '../../base/model/errors.js'
import type { Scheduler } from '../../base/ports/environment.js'
import { onAbort } from '../../base/util/abort.js'
import type { Milestone, WriteGroup } from '../../durable/commit/write-group.js'
import type { Patience } from '../../mesh/gossip/core/patience.js'
import type { GossipDriver } from '../../mesh/gossip/gossip-driver.js'
import type { MeshView } from '../../mesh/membership/mesh-view.js'
import type { Partition } from '../../state/partition/partition.js'
import { type FreshRead, FreshReads } from './fresh-reads.js'
import { LevelWaiters, type ReachOptions } from './levels.js'
import { HolderPoll, type HolderPollPorts, ReceivedWrite } from './received-writes.js'

export interface ConsistencyOptions {
  readonly serverId: string
  readonly gossip: GossipDriver
  readonly view: MeshView
  readonly scheduler: Scheduler
  /** Reached when this server has met its mesh. */
  readonly readiness: Milestone<undefined>
}

/** Implements the consistency levels of reads and writes. */
export class Consistency {
  readonly waiters: LevelWaiters
  private readonly reads: FreshReads
  private readonly patience: Patience
  private readonly gossip: GossipDriver
  private readonly pollPorts: HolderPollPorts
  /**
   * The locks that wait for the writes of an earlier holder, at most `MAX_LOCAL_LOCKS`. Each is removed when its wait
   * ends.
   */
  private readonly mergeWatchers = new Set<() => void>()
  private stopping = false

  constructor({ gossip, readiness, scheduler, serverId, view }: ConsistencyOptions) {
    this.waiters = new LevelWaiters(
      serverId,
      gossip.replicator.acknowledgements,
      (partition) => view.knownServers(partition),
      scheduler,
      () => readiness.reached,
      (server) => view.admissionInQuorums(server),
      view,
    )
    this.gossip = gossip
    this.patience = gossip.replicator.patience
    this.reads = new FreshReads(gossip.reads, scheduler)
    this.pollPorts = {
      serverId,
      scheduler,
      reads: gossip.reads,
      acknowledgements: gossip.replicator.acknowledgements,
      knownServers: (partition) => view.knownServers(partition),
      acknowledged: () => this.acknowledged(),
    }
  }

  async reached(group: WriteGroup, level: ConsistencyLevel, options: ReachOptions): Promise<void> {
    if (level === 'LOCAL' || level === 'EVENTUAL') return await group.durable.wait()
    const resumePatience = this.patience.suspend()
    try {
      await group.durable.wait()
      this.spread()
      if (!(group instanceof ReceivedWrite)) return await this.waiters.reach(group.numbered, level, options)
      using poll = new HolderPoll(group, this.pollPorts)
      await this.waiters.reach(poll.heldHere, level, options)
    } finally {
      resumePatience()
    }
  }

  /** Sends this server's durable writes to all others now, instead of with their round. */
  spread(): void {
    this.gossip.replicator.ownMoves?.spread()
  }

  /** As `spread`, for writes that no caller awaits. A journal that fails is reported to those who made the writes, and leaves nothing to send. */
  spreadWhenDurable(group: WriteGroup): void {
    const send = () => this.spread()
    group.durable.wait().then(send, send)
  }

  read<Value>(partition: Partition, options: FreshRead, take: () => Value): Promise<Value> {
    if (this.stopping) return Promise.reject(new NotRunningError('the node is stopping'))
    return this.reads.read(partition, options, take)
  }

  /** Resolves after the first merge that makes the condition true, or when the signal fires. */
  whenMerged(condition: () => boolean, signal: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      const end = () => {
        this.mergeWatchers.delete(watcher)
        resolve()
      }
      const watcher = () => condition() && end()
      this.mergeWatchers.add(watcher)
      onAbort(signal, end)
    })
  }

  /** Called when a peer has acknowledged more writes. */
  acknowledged(): void {
    this.waiters.check()
  }

  /** Called when this server has merged more writes. */
  merged(): void {
    for (const watcher of this.mergeWatchers) watcher()
    this.reads.check()
  }

  /** Who belongs to the mesh may have changed. */
  membersMayDiffer(): void {
    this.waiters.check()
    this.reads.check()
  }

  /** Refuses further reads. Writes that were already made may still reach their level. */
  stopReads(): void {
    this.stopping = true
    this.reads.stop()
  }

  stop(): void {
    this.waiters.stop()
  }
}
