import type { ReplicaId } from '../../../base/model/identity.js'
import {
  inFormerNotation,
  inPresentNotation,
  isInFormerNotation,
} from '../../../base/model/items/former-notation.js'
import type { ItemNames } from '../../../base/model/items/item-names.js'
import { CellKind } from '../../../state/model/cell.js'
import { addQuantities } from '../../../state/model/quantity.js'
import type { Quantity } from '../../../state/model/rights.js'
import type { EntryRow } from '../../../state/model/rows.js'
import type { Partition } from '../../../state/partition/partition.js'
import { isComplete } from '../../../state/partition/replica-state.js'
import type { Namespace } from '../../../state/table/namespace.js'

const NONE: readonly EntryRow[] = []

/**
 * The entries of an item: that of its present name, and those of its former names. Until every server has moved what it
 * holds to the present name, their sums together are what there is.
 *
 * Renames give items other names, and so did an earlier version: it named the components of the game in full. A storage
 * goes on with such a key. When another server has meanwhile used today's key, that one is the present name.
 */
export class ItemEntries {
  private pass: IterableIterator<EntryRow> | undefined
  /** How many entries there were when the last pass began. */
  private seen = -1
  private hasFormerNotation = false

  constructor(
    private readonly partition: Partition,
    /** What items are called since they were renamed. */
    readonly names: ItemNames,
  ) {}

  /** Every entry is an item of its own. */
  get arePlain(): boolean {
    return this.names.isEmpty && !this.hasFormerNotation
  }

  /** The key under which a storage counts an item, by any key of it. */
  presentKey(storage: string, key: string): string {
    if (!this.hasFormerNotation) return this.names.current(key)
    const namespace = this.partition.table.findNamespace(CellKind.counter, storage)
    return this.presentIn(namespace?.entries, key)
  }

  private presentIn(entries: Namespace['entries'] | undefined, key: string): string {
    const present = this.names.current(key)
    const noted = this.hasFormerNotation ? inPresentNotation(present) : present
    return noted !== present && entries?.has(noted) ? noted : present
  }

  /** The entry of an item by its present key; undefined when there is none under any name. */
  find(namespace: Namespace, key: string): EntryRow | undefined {
    const found = namespace.entries.get(key)
    if (found !== undefined || this.arePlain) return found
    const isHeld = this.formerKeys(key).some((former) => namespace.entries.has(former))
    return isHeld ? this.partition.table.entry(namespace, key) : undefined
  }

  /** The entry under which the item counts now: this one, unless the item has another name. */
  current(entry: EntryRow): EntryRow {
    if (this.arePlain) return entry
    const { table } = this.partition
    const key = table.keyOf(entry)
    const namespace = table.namespaceOf(entry)
    const current = this.presentIn(namespace.entries, key)
    return current === key ? entry : table.entry(namespace, current)
  }

  /** The entries that the item had under former names. */
  former(entry: EntryRow): readonly EntryRow[] {
    if (this.arePlain) return NONE
    const { table } = this.partition
    const keys = this.formerKeys(table.keyOf(entry))
    if (keys.length === 0) return NONE
    const { entries } = table.namespaceOf(entry)
    return keys.flatMap((key) => entries.get(key) ?? [])
  }

  private formerKeys(key: string): readonly string[] {
    const renamed = this.names.former(key)
    if (!this.hasFormerNotation) return renamed
    const all = [key, ...renamed].flatMap((each) => [each, inFormerNotation(each)])
    return [...new Set(all)].slice(1)
  }

  /** The quantity, under all names. */
  total(entry: EntryRow): Quantity {
    const { table } = this.partition
    let total = table.total(entry)
    for (const former of this.former(entry)) total = addQuantities(total, table.total(former))
    return total
  }

  /** The rights of all replicas, under all names. */
  rightsOf(entry: EntryRow): ReadonlyMap<ReplicaId, Quantity> {
    const rights = this.partition.rightsOf(entry)
    const former = this.former(entry)
    if (former.length === 0) return rights
    const sums = new Map(rights)
    for (const each of former) {
      for (const [replica, held] of this.partition.rightsOf(each))
        sums.set(replica, addQuantities(sums.get(replica) ?? 0, held))
    }
    return sums
  }

  /**
   * Whether the sums of several entries fit together. While a replica's cells are still coming in, what it has moved may
   * be missing under both names.
   */
  get areComparable(): boolean {
    return this.partition.replicas().every(isComplete)
  }

  /**
   * Moves on by `limit` entries and returns those under former names to which this server has rights or debts. While there
   * are such names it goes over all entries again and again, so nothing has to remember how far the moves have come.
   */
  step(limit: number): EntryRow[] {
    const { own, table } = this.partition
    const found: EntryRow[] = []
    if (this.pass === undefined) {
      if (this.arePlain && table.entryCount === this.seen) return found
      this.seen = table.entryCount
      this.pass = this.counters()
    }
    for (let left = limit; left > 0; left--) {
      const { done, value: entry } = this.pass.next()
      if (done) {
        this.pass = undefined
        break
      }
      const key = table.keyOf(entry)
      this.hasFormerNotation ||= isInFormerNotation(key)
      if (own.rights(entry) === 0) continue
      if (this.presentIn(table.namespaceOf(entry).entries, key) !== key) found.push(entry)
    }
    return found
  }

  private *counters(): IterableIterator<EntryRow> {
    for (const { kind, entries } of this.partition.table.namespaces.values())
      if (kind === CellKind.counter) yield* entries.values()
  }
}
