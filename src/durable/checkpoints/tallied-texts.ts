import { definitionHash } from '../../base/model/items/large-item.js'
import type { EntryRow } from '../../state/model/rows.js'
import type { Definitions } from '../../state/partition/definitions.js'
import type { Partition } from '../../state/partition/partition.js'
import { talliedItemAt, talliesIn } from './tally-cells.js'

/** Keeps the text of each large item that a tally names. If the last one was taken into a save that lacks it, no storage names it any more. */
export class TalliedTexts {
  /** The item of each such tally. It goes when the tally names another, when it expires, or with its world. */
  private readonly pinned = new Map<Partition, Map<EntryRow, string>>()

  constructor(private readonly definitions: Definitions) {}

  /** Call it for each partition after the replay of the journal. */
  scan(partition: Partition): void {
    for (const { entry } of talliesIn(partition, () => true)) this.changed(partition, entry)
  }

  changed(partition: Partition, entry: EntryRow): void {
    const item = talliedItemAt(partition, entry)
    const isLarge = item !== undefined && definitionHash(item) !== undefined
    const before = this.pinned.get(partition)?.get(entry)
    if (isLarge) {
      this.definitions.added(item)
      this.pinned.set(partition, (this.pinned.get(partition) ?? new Map<EntryRow, string>()).set(entry, item))
    } else this.pinned.get(partition)?.delete(entry)
    if (before !== undefined) this.definitions.removed(before)
  }

  dropped(partition: Partition): void {
    for (const item of this.pinned.get(partition)?.values() ?? []) this.definitions.removed(item)
    this.pinned.delete(partition)
  }
}
