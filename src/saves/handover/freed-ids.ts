import { MAX_SCOPES } from '../../durable/checkpoints/checkpoint-log.js'
import type { WriteGroup, WritePosition } from '../../durable/commit/write-group.js'
import type { CheckpointParts } from '../../items/checkpoints/checkpoint-parts.js'
import { ReceivedWrite } from '../../items/levels/received-writes.js'
import { hasWritesUpTo } from '../../mesh/gossip/core/level-reads.js'
import type { Partition } from '../../state/partition/partition.js'

/** How long one check waits for all hosts to hold a write. The first one delays a login. */
const SPREAD_TIMEOUT_MS = 1_000
/** The most positions that are tracked for one scope, and so the most that a handover carries. */
export const MAX_FREEING_WRITES = 256

/** A write that has freed operation ids, and that some host of its partition may lack. */
interface FreeingWrite {
  /** Undefined while a write of this server has no number. */
  position: WritePosition | undefined
  /** Undefined if this server does not host the partition, and can only pass the position on. */
  readonly group: WriteGroup | undefined
  isBeingChecked: boolean
}

/**
 * Keeps a player from reaching another server before the undo of their operations does (invariant U3). An undo frees
 * the operations' idempotency keys. A server that lacks it would still answer a repeated operation with a success that
 * moves no items.
 *
 * Normally every host has the undo within moments. Until then its position travels with each *handover*, the exchange
 * in which the next server has a save reconciled, and that server waits for it. Meanwhile no save of that player or
 * chunk (the *scope*) counts as closed cleanly, because such a save is opened without a handover.
 */
export class FreedIds {
  /**
   * By scope, oldest first, and then by partition and writer. An entry is removed when all hosts turn out to hold its
   * write, when another server has taken the save over, or when it is the oldest of too many.
   */
  private readonly scopes = new Map<string, Map<string, FreeingWrite>>()

  constructor(private readonly parts: Pick<CheckpointParts, 'host' | 'partition'>) {}

  /** Tracks this server's writes so far in these partitions, and gives them a moment to reach all hosts. */
  async announce(scope: string, partitions: readonly Partition[]): Promise<void> {
    for (const partition of partitions) {
      const group = this.parts.host.groupOf(partition)
      const write: FreeingWrite = { position: undefined, group, isBeingChecked: false }
      group.numbered.waitOut().then(
        (position) => {
          write.position = position
        },
        // The node has stopped or its journal has failed, so it answers no more handovers.
        () => undefined,
      )
      this.track(scope, keyOf(partition.name, partition.ownReplica.replica), write)
    }
    if (partitions.length > 0) await this.check(scope)
  }

  /** Returns the name of a partition in which this server has yet to receive one of these writes. */
  lagging(positions: readonly WritePosition[]): string | undefined {
    return positions.find(({ number, partition: name, replica }) => {
      const partition = this.parts.partition(name)
      return partition && partition.takes !== 'nothing' && !hasWritesUpTo(partition, replica, number)
    })?.partition
  }

  /** Takes over the positions that the former owner of a save has tracked. */
  inherit(scope: string, positions: readonly WritePosition[]): void {
    for (const position of positions) {
      const partition = this.parts.partition(position.partition)
      const group = partition && new ReceivedWrite(partition, position)
      this.track(scope, keyOf(position.partition, position.replica), {
        position,
        group,
        isBeingChecked: false,
      })
    }
  }

  /** Leaves the tracking to the save's next owner. For a world that is not hosted here, nothing else would end it. */
  handedOver(scope: string): void {
    this.scopes.delete(scope)
  }

  /** Returns what the next server has to wait for, or undefined while a write has no number yet. */
  positionsOf(scope: string): WritePosition[] | undefined {
    const positions = [...(this.scopes.get(scope)?.values() ?? [])].map(({ position }) => position)
    return positions.every((position) => position !== undefined) ? positions : undefined
  }

  /** Whether every host is known to have what freed the scope's ids. If not, it asks again for the next call. */
  areKnownEverywhere(scope: string): boolean {
    if (!this.scopes.has(scope)) return true
    void this.check(scope)
    return false
  }

  private track(scope: string, key: string, write: FreeingWrite): void {
    const writes = this.scopes.get(scope) ?? new Map<string, FreeingWrite>()
    this.scopes.set(scope, writes.set(key, write))
    if (writes.size > MAX_FREEING_WRITES) writes.delete(writes.keys().next().value!)
    if (this.scopes.size > MAX_SCOPES) this.scopes.delete(this.scopes.keys().next().value!)
  }

  private async check(scope: string): Promise<void> {
    const writes = this.scopes.get(scope)
    if (!writes) return
    const checks = [...writes].map(async ([key, write]) => {
      if (!write.group || write.isBeingChecked) return
      write.isBeingChecked = true
      try {
        if (!this.isFolded(write))
          await this.parts.host.reached(write.group, 'STRONG', { timeoutMs: SPREAD_TIMEOUT_MS })
      } finally {
        write.isBeingChecked = false
      }
      if (writes.get(key) === write) writes.delete(key)
      if (this.scopes.get(scope)?.size === 0) this.scopes.delete(scope)
    })
    // A write that has not reached every host simply stays tracked.
    await Promise.allSettled(checks)
  }

  /**
   * Whether every host has merged the writing replica into its successor, and so has the write. No server reports its
   * position after that.
   */
  private isFolded({ position }: FreeingWrite): boolean {
    return (
      position !== undefined &&
      this.parts.partition(position.partition)?.folds.isReleased(position.replica) === true
    )
  }
}

function keyOf(partition: string, replica: string): string {
  return `${partition}\n${replica}`
}
