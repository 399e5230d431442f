import { ReadLevelNotReachedError } from '../../base/model/errors.js'
import { type ReplicaId, serverOfReplica } from '../../base/model/identity.js'
import type { Scheduler } from '../../base/ports/environment.js'
import { pause } from '../../base/util/deadline.js'
import type { GuardedWrites, HolderPosition } from '../../consensus/group/lock-records.js'
import type { DurableState } from '../../durable/commit/durable-state.js'
import { hasWritesUpTo } from '../../mesh/gossip/core/level-reads.js'
import type { MeshView } from '../../mesh/membership/mesh-view.js'
import type { Partition } from '../../state/partition/partition.js'
import type { Consistency } from './consistency.js'

/** How long a holder waits for gossip before it finds out whether the writes that it lacks still exist. */
const PATIENCE_MS = 1_500

export interface WritesUnderLocksOptions {
  readonly durableState: DurableState
  readonly consistency: Consistency
  readonly view: MeshView
  readonly scheduler: Scheduler
}

/** Gives locks the positions of this server's writes, and waits for those of earlier holders. */
export class WritesUnderLocks implements GuardedWrites {
  constructor(private readonly options: WritesUnderLocksOptions) {}

  get replica(): ReplicaId {
    return this.options.durableState.incarnation.replica
  }

  async position(): Promise<HolderPosition> {
    const { durableState } = this.options
    const partitions = [...durableState.partitions.byName.values()]
    const positions = await Promise.all(partitions.map((each) => durableState.groupOf(each).numbered.wait()))
    // The next holder of the lock will wait for these writes.
    this.options.consistency.spread()
    const { replica } = this
    const own = positions.filter((position) => position.replica === replica && position.number > 0)
    return { replica, numbers: own.map(({ number, partition }) => [partition, number]) }
  }

  begin(): () => Promise<HolderPosition | undefined> {
    const partitions = this.options.durableState.partitions.byName
    const before = new Map([...partitions].map(([name, { ownReplica }]) => [name, ownReplica.known]))
    const startedAs = this.replica
    const idle = new Set(
      [...partitions.values()].flatMap(({ own }) => (own.isEmpty ? [own.openGeneration] : [])),
    )
    return async () => {
      // A voter that has recovered alone numbers nothing until it meets a peer, which must not fail a section that has only read.
      if ([...partitions.values()].every(({ own }) => own.isEmpty && idle.has(own.openGeneration)))
        return undefined
      const position = await this.position()
      if (position.replica !== startedAs)
        throw new Error('the server took a new incarnation while it held the lock')
      return position.numbers.some(([name, number]) => number > (before.get(name) ?? 0))
        ? position
        : undefined
    }
  }

  has(position: HolderPosition): boolean {
    return this.lagging(position) === undefined
  }

  async arrival(position: HolderPosition, signal: AbortSignal): Promise<boolean> {
    const done = new AbortController()
    const ended = AbortSignal.any([signal, done.signal])
    try {
      await Promise.race([
        this.options.consistency.whenMerged(() => this.has(position), ended),
        this.whenNoMoreCanCome(position, ended),
      ])
      return this.has(position)
    } finally {
      done.abort()
    }
  }

  isObsolete(replica: ReplicaId): boolean {
    return this.options.durableState.partitions.shared.folds.isReleased(replica)
  }

  /**
   * Resolves when the writer has gone for good, or when this server holds all that the writer's journal does. Without
   * this, writes that were lost with a disk would block the lock for ever. A writer that is merely away may return with
   * them, so the wait goes on.
   */
  private async whenNoMoreCanCome(position: HolderPosition, signal: AbortSignal): Promise<void> {
    const { consistency, durableState, scheduler, view } = this.options
    const { replica } = position
    await pause(scheduler, PATIENCE_MS, signal)
    for (let partition = this.lagging(position); partition; partition = this.lagging(position)) {
      if (view.isFormer(replica) || replica === durableState.incarnation.replica) return
      const read = {
        level: 'STRONG',
        from: serverOfReplica(replica),
        timeoutMs: PATIENCE_MS,
        signal,
      } as const
      try {
        if (await consistency.read(partition, read, () => this.lagging(position) === partition)) return
      } catch (error) {
        if (!(error instanceof ReadLevelNotReachedError)) throw error
      }
    }
  }

  /** Returns a partition in which writes are missing. A world counts only while both servers host it. */
  private lagging({ numbers, replica }: HolderPosition): Partition | undefined {
    const { durableState, view } = this.options
    for (const [name, number] of numbers) {
      const partition = durableState.partitions.byName.get(name)
      if (!partition || partition.takes === 'nothing' || hasWritesUpTo(partition, replica, number)) continue
      if (!view.isKnownNotToHost(serverOfReplica(replica), name)) return partition
    }
    return undefined
  }
}
