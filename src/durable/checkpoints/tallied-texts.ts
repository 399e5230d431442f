import { definitionHash } from '../../base/model/items/large-item.js'
import type { EntryRow } from '../../state/model/rows.js'
import type { Definitions } from '../../state/partition/definitions.js'
import type { Partition } from '../../state/partition/partition.js'
import { slotsIn, talliedItemsAt } from './tally-cells.js'

/** Keeps the text of each large item that a tally names. If the last one was taken into a save that lacks it, no storage names it any more. */
export class TalliedTexts {
  /** The large items of each such slot. They go when the slot names others, when it expires, or with its world. */
  private readonly pinned = new Map<Partition, Map<EntryRow, readonly string[]>>()

  constructor(private readonly definitions: Definitions) {}

  /** Call it for each partition after the replay of the journal. */
  scan(partition: Partition): void {
    for (const { entry } of slotsIn(partition, () => true)) this.changed(partition, entry)
  }

  changed(partition: Partition, entry: EntryRow): void {
    const large = talliedItemsAt(partition, entry).filter((item) => definitionHash(item) !== undefined)
    const ofPartition = this.pinned.get(partition)
    const before = ofPartition?.get(entry) ?? []
    if (large.length === 0) ofPartition?.delete(entry)
    else this.pinned.set(partition, (ofPartition ?? new Map<EntryRow, readonly string[]>()).set(entry, large))
    for (const item of large) this.definitions.added(item)
    for (const item of before) this.definitions.removed(item)
  }

  dropped(partition: Partition): void {
    for (const items of this.pinned.get(partition)?.values() ?? [])
      for (const item of items) this.definitions.removed(item)
    this.pinned.delete(partition)
  }
}
