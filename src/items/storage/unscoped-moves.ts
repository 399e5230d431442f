import type { WriteGroup } from '../../durable/commit/write-group.js'
import type { Partition } from '../../state/partition/partition.js'

/**
 * Follows the deposits and withdrawals that belong to no session. Their items may have left or entered any save, so none may be
 * stored ahead of them. An ordinary save waits for all earlier writes anyway.
 */
export class UnscopedMoves {
  /** The group of each partition's latest one. A row is removed once that is found durable. */
  private readonly latest = new Map<Partition, WriteGroup>()

  note(partition: Partition, group: WriteGroup): void {
    if (this.latest.get(partition) === group) return
    this.dropDurable()
    this.latest.set(partition, group)
  }

  get areDurable(): boolean {
    this.dropDurable()
    return this.latest.size === 0
  }

  private dropDurable(): void {
    for (const [partition, group] of this.latest) if (group.durable.reached) this.latest.delete(partition)
  }
}
