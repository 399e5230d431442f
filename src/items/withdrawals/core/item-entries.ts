import type { ReplicaId } from '../../../base/model/identity.js'
import { FormerSpellings } from '../../../base/model/items/former-notation.js'
import type { ItemNames } from '../../../base/model/items/item-names.js'
import { CellKind } from '../../../state/model/cell.js'
import { addQuantities } from '../../../state/model/quantity.js'
import type { Quantity } from '../../../state/model/rights.js'
import type { EntryRow } from '../../../state/model/rows.js'
import { packedRows } from '../../../state/partition/dormant/scans.js'
import type { Partition } from '../../../state/partition/partition.js'
import { isComplete } from '../../../state/partition/replica-state.js'
import type { Namespace } from '../../../state/table/namespace.js'

const NONE: readonly EntryRow[] = []

/**
 * Treats the entries under an item's current and former names as one item. Until every server has moved its holdings
 * to the current name, the quantity is the sum over all of these entries.
 *
 * An item gets a second name from a rename, or from the key notation of an earlier version. A storage keeps using such
 * an old key until some server writes under the current notation, which then becomes the current name.
 */
export class ItemEntries {
  private pass: IterableIterator<EntryRow | undefined> | undefined
  /** The number of entries when the last scan began. */
  private seen = -1
  /** Describes the names and the packed cells as of the last search among dormant storages. */
  private seenOfPacked = ''
  private readonly spellings = new FormerSpellings()

  constructor(
    private readonly partition: Partition,
    /** Includes the renames that may have been ended. Only reads and filters may go by those. */
    readonly knownNames: ItemNames,
  ) {}

  /** Maps renamed items to their current names. */
  get names(): ItemNames {
    return this.knownNames.confirmed
  }

  /** While renames are in doubt, their ids move separately. This then returns all keys of the item, and otherwise none. */
  keysInDoubt(key: string): readonly string[] {
    const { knownNames } = this
    if (this.names === knownNames) return []
    const current = knownNames.current(key)
    return [current, ...knownNames.former(current)]
  }

  /** True if no item has a second name, so that each entry is a separate item. */
  get arePlain(): boolean {
    return this.names.isEmpty && this.spellings.isEmpty
  }

  /** Maps any key of an item to the key under which the storage currently counts it. */
  presentKey(storage: string, key: string): string {
    if (this.spellings.isEmpty) return this.names.current(key)
    const namespace = this.partition.table.findNamespace(CellKind.counter, storage)
    return this.presentIn(namespace?.entries, key)
  }

  /** Adds up the quantities of one storage under the current names of its items. */
  underPresentKeys(totals: ReadonlyMap<string, Quantity>): ReadonlyMap<string, Quantity> {
    if (this.arePlain) return totals
    const sums = new Map<string, Quantity>()
    for (const [key, total] of totals) {
      const present = this.presentIn(totals, key)
      sums.set(present, addQuantities(sums.get(present) ?? 0, total))
    }
    return sums
  }

  private presentIn(entries: Pick<Namespace['entries'], 'has'> | undefined, key: string): string {
    const present = this.names.current(key)
    if (this.spellings.isEmpty) return present
    const respelled = this.names.current(this.spellings.present(key))
    return respelled !== present && entries?.has(respelled) ? respelled : present
  }

  /** Looks an item up by its current key. Returns undefined if it has no entry under any name. */
  find(namespace: Namespace, key: string): EntryRow | undefined {
    const found = namespace.entries.get(key)
    if (found !== undefined || this.arePlain) return found
    const isHeld = this.formerKeys(key).some((former) => namespace.entries.has(former))
    return isHeld ? this.partition.table.entry(namespace, key) : undefined
  }

  /** Returns the entry for the item's current name, which is `entry` itself unless the item was renamed. */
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
    if (this.spellings.isEmpty) return renamed
    const spelled = [key, ...renamed].flatMap((each) => this.spellings.former(each))
    return [...renamed, ...spelled]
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
    const rights = this.rightsIn(entry)
    const former = this.former(entry)
    if (former.length === 0) return rights
    const sums = new Map(rights)
    for (const each of former) {
      for (const [replica, held] of this.rightsIn(each))
        sums.set(replica, addQuantities(sums.get(replica) ?? 0, held))
    }
    return sums
  }

  private rightsIn(entry: EntryRow): ReadonlyMap<ReplicaId, Quantity> {
    return this.partition.own.afterClaims(entry, this.partition.rightsOf(entry))
  }

  /**
   * Whether the totals of several entries can be added up. While a replica's cells are still arriving, an amount
   * that it moved may be missing under both names.
   */
  get areComparable(): boolean {
    return this.partition.replicas().every(isComplete)
  }

  /**
   * Scans the next `limit` entries and returns those under former names where this server has rights or debts. The
   * scan repeats for as long as former names exist, so the progress of the moves need not be stored.
   */
  step(limit: number): EntryRow[] {
    const { table } = this.partition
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
        this.spellings.sweep()
        break
      }
      if (entry === undefined) continue
      this.see(entry)
      if (this.awaitsMove(entry)) found.push(entry)
    }
    return found
  }

  /** Notes an entry's key, in case it is in the notation of an earlier version. */
  see(entry: EntryRow): void {
    this.spellings.see(this.partition.table.keyOf(entry))
  }

  /** Whether this server has rights or debts in the entry, and the item has another name by now. */
  awaitsMove(entry: EntryRow): boolean {
    const { own, table } = this.partition
    if (this.arePlain || own.rights(entry) === 0) return false
    const key = table.keyOf(entry)
    return this.presentIn(table.namespaceOf(entry).entries, key) !== key
  }

  /** A storage stays awake while it awaits a move, so dormant ones are searched only after something has changed. */
  private *counters(): IterableIterator<EntryRow | undefined> {
    const { names, partition } = this
    const { sleepers, table } = partition
    for (const namespace of table.awakeNamespaces()) {
      for (const entry of namespace.kind === CellKind.counter ? namespace.entries.values() : []) {
        yield entry
        if (namespace.isGone) break
      }
    }
    const packed = `${names.revision} ${sleepers.cells.absorbed}`
    if (names.isEmpty || packed === this.seenOfPacked) return
    this.seenOfPacked = packed
    for (const row of packedRows(partition, { key: (key) => names.current(key) !== key }))
      yield row === undefined ? undefined : table.entryOf(row)
  }
}
