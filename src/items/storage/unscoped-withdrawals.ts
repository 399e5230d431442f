import type { WriteGroup } from '../../durable/commit/write-group.js'
import type { Partition } from '../../state/partition/partition.js'

/**
 * Follows the withdrawals that belong to no session. The game may have put their items into any save, so none may be stored
 * ahead of them. An ordinary save waits for all earlier writes anyway.
 */
export class UnscopedWithdrawals {
  /** The group of each partition's latest one, or undefined during its turn. A row is removed once that is found durable. */
  private readonly latest = new Map<Partition, WriteGroup | undefined>()

  constructor(private readonly groupOf: (partition: Partition) => WriteGroup) {}

  /** Call it in the turn of the withdrawal. */
  note(partition: Partition): void {
    if (this.latest.has(partition) && this.latest.get(partition) === undefined) return
    this.dropDurable()
    this.latest.set(partition, undefined)
    queueMicrotask(() => this.latest.set(partition, this.groupOf(partition)))
  }

  get areDurable(): boolean {
    this.dropDurable()
    return this.latest.size === 0
  }

  private dropDurable(): void {
    for (const [partition, group] of this.latest) if (group?.durable.reached) this.latest.delete(partition)
  }
}
