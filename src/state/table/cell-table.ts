import { assertInvariant } from '../../base/model/errors.js'
import type { ReplicaId } from '../../base/model/identity.js'
import { hashString } from '../../base/util/text-hash.js'
import { type Cell, CellKind, type CounterValue, type ObjectValue } from '../model/cell.js'
import type { FoldView } from '../model/fold.js'
import { addQuantities, subtractQuantities } from '../model/quantity.js'
import { counterContribution, grantedTo, notNegative, type Quantity } from '../model/rights.js'
import {
  type CellRow,
  type EntryRow,
  NO_CELL,
  NO_ENTRY,
  NO_REPLICA,
  type ReplicaIndex,
} from '../model/rows.js'
import { Float64Column, Int32Column, Quantities } from './column.js'
import { CounterCells } from './counter-cells.js'
import { grantedToSelf, ownDurableRights } from './durable-rights.js'
import { EntryIndex, type EntryRows } from './entry-index.js'
import { FreeRows } from './free-rows.js'
import { itemKeyOf, markedAsPage, PageRows, pageKey, pageOf, withoutMark } from './grant-pages.js'
import { entryHashFor, hashObject } from './hash.js'
import { HashSlots, NO_SLOT } from './hash-slots.js'
import { KeyColumn } from './key-column.js'
import { CHANGED, hasItems, isStorage, type Namespace } from './namespace.js'
import { OperationLog, type StoredOperation } from './operation-log.js'
import { GoneRows, RowBlock } from './row-block.js'
import { RowHolders } from './row-holders.js'
import { SparseColumn } from './sparse-column.js'
import { NO_ORDINAL, StorageNames } from './storage-names.js'
import { MAX_CELLS_WALKED, WideEntries } from './wide-entries.js'

/** Observes the keys that are added to and removed from the namespaces of one kind. */
export interface KeyFollower {
  added(key: string): void
  removed(key: string): void
}

const NONE = -1
/** Cells whose rights are counted in about two milliseconds. */
const CELLS_A_SLICE = 32_768
/**
 * A stale reference to a row whose chunk was released must find a free row, so these stand in for such chunks. The
 * offsets select the fields that are -1 in a free row: an entry's head, namespace and slot, and a cell's entry.
 */
const GONE_ENTRIES = new GoneRows(32, [20, 24, 28])
const GONE_CELLS = new GoneRows(24, [16])

/**
 * The cells of one partition, except those of its dormant storages, in columns: about 100 bytes a counter in addition
 * to its key. An *entry* is a key with a linked list of the cells that replicas have for it. A *cell* is one replica's part.
 *
 * `total` of a counter entry is the visible quantity: the sum over all cells plus own writes that are not in the
 * journal yet. `addToTotal` adds those early. `elsewhere` is the part of `total` to which other replicas hold rights.
 * The own rights are the difference, so they cost the hot path nothing: an own deposit or withdrawal does not change
 * `elsewhere`.
 */
export class CellTable implements EntryRows {
  readonly storages = new StorageNames()
  /** Gives a dormant storage its rows, or returns undefined if no such storage sleeps. `Sleepers` sets it. */
  wake: (storage: string) => Namespace | undefined = () => undefined
  /** The namespaces of items in transit, which never sleep. Each is removed when it is dropped. */
  readonly inTransit = new Set<Namespace>()
  /** By their indexes. One that is named after a storage is removed when that storage falls asleep. */
  private readonly namespaces: (Namespace | undefined)[] = []
  private readonly freeNamespaces: number[] = []
  /** By ordinal, the index of an awake storage's namespace plus 1. */
  private readonly awakeStorages = new SparseColumn(Int32Array)
  /** By kind and name. Joining the two into one key would build and hash a string for every cell. */
  private readonly byKind: (Map<string, Namespace> | undefined)[] = []
  private lastNamespace: Namespace | undefined
  /** The entries of all namespaces, by the hash of kind, namespace and key. */
  readonly slots = new HashSlots()
  /** The one follower of each kind of cell. It is set before the first entry, and stays until the partition is discarded. */
  readonly followers = new Map<number, KeyFollower>()
  readonly holders = new RowHolders()
  /** The entry fields that a write touches, packed two entries to a cache line. */
  private readonly entries = new RowBlock<EntryRow>(32, GONE_ENTRIES)
  private readonly entryKey = new KeyColumn(this.entries.float64(0))
  private readonly entryTotal = new Quantities(this.entries.float64(8))
  private readonly entryHash = this.entries.int32(16)
  private readonly entryHead = this.entries.int32<CellRow>(20)
  private readonly entryNamespace = this.entries.int32(24)
  /** Slot in the open generation of own writes, or -1. Owned by `OwnWrites`. */
  readonly openSlot = this.entries.int32(28)
  readonly entryPosition = new SparseColumn<EntryRow>(Int32Array)
  private readonly elsewhereColumn = new Float64Column<EntryRow>()
  private readonly entryElsewhere = new Quantities(this.elsewhereColumn)

  /** The cell fields that a flush touches. */
  private readonly cells = new RowBlock<CellRow>(24, GONE_CELLS)
  private readonly cellNumber = this.cells.float64(0)
  readonly counters = new CounterCells(this.cells.float64(8))
  /** Cell row → entry; negative in rows that are free. */
  readonly cellEntry = this.cells.int32<EntryRow>(16)
  private readonly cellNext = this.cells.int32<CellRow>(20)
  private readonly cellReplica = new Int32Column<CellRow, ReplicaIndex>()
  /** Operation cells have no rows. An id has an entry only while a local write of it is on its way to the journal. */
  readonly operations = new OperationLog(this.storages)
  /** The values of the rows that are no counters. Each is removed with its cell. */
  private readonly objects = new Map<CellRow, ObjectValue>()
  /** Retention times, for the cells that must be kept beyond their value's expiry. Each is removed with its cell. */
  private readonly keepUntil = new Map<CellRow, number>()
  /** How many numbers after the cell's own still belong to its batch. */
  private readonly batchRest = new SparseColumn<CellRow>(Int32Array)
  /** 1 for a row that was made by waking its storage, and is not in its replica's log because its cell is packed. */
  private readonly unlisted = new SparseColumn<CellRow>(Int32Array)
  readonly pages = new PageRows()
  private self = NO_REPLICA
  /** The replica that this server writes as. */
  selfReplica: ReplicaId | undefined
  folds: FoldView | undefined // Absent until the first fold, which most tables never see.
  private readonly freeCells = new FreeRows<CellRow>()
  private readonly freeEntries = new FreeRows<EntryRow>()
  private readonly wide = new WideEntries()

  /** Returns a namespace, and wakes or makes it if necessary. @throws StorageDamagedError */
  namespace(kind: number, name: string): Namespace {
    return this.findNamespace(kind, name) ?? this.addNamespace(kind, name)
  }

  /** Wakes the storage if it is dormant. @throws StorageDamagedError */
  findNamespace(kind: number, name: string): Namespace | undefined {
    const found = this.awakeNamespace(kind, name) ?? (kind === CellKind.counter ? this.wake(name) : undefined)
    if (found) this.use(found)
    return found
  }

  awakeNamespace(kind: number, name: string): Namespace | undefined {
    const last = this.lastNamespace
    return last && last.kind === kind && last.name === name ? last : this.byKind[kind]?.get(name)
  }

  awakeStorage(ordinal: number): Namespace | undefined {
    const index = this.awakeStorages.get(ordinal)
    return index === 0 ? undefined : this.namespaces[index - 1]
  }

  /** Yields every namespace that stays while it runs. It misses dormant storages, which dormant/scans.ts includes. */
  *awakeNamespaces(): IterableIterator<Namespace> {
    for (const namespace of this.namespaces) if (namespace) yield namespace
  }

  private use(namespace: Namespace): void {
    namespace.unusedRounds = 0
    this.lastNamespace = namespace
  }

  /** Adds a namespace that is not awake. */
  addNamespace(kind: number, given: string): Namespace {
    // A decoded name may be a slice of its whole message, which it would keep alive.
    const name = this.awakeNamespace(CellKind.counter, given)?.name ?? Buffer.from(given).toString()
    const index = this.freeNamespaces.pop() ?? this.namespaces.length
    const ordinal = isStorage({ kind, name }) ? this.storages.of(name) : NO_ORDINAL
    const namespace = {
      kind,
      name,
      index,
      seed: hashString(kind, name),
      entries: new EntryIndex(this, index),
      ofOperations: undefined,
      totalItems: 0,
      totalKinds: 0,
      ordinal,
      isGone: false,
      unusedRounds: 0,
      keepers: 0,
      packedIn: CHANGED,
      packedSum: 0,
    }
    this.namespaces[index] = namespace
    if (ordinal === NO_ORDINAL && hasItems(namespace)) this.inTransit.add(namespace)
    this.byKind[kind] ??= new Map()
    this.byKind[kind].set(name, namespace)
    if (ordinal !== NO_ORDINAL) this.awakeStorages.set(ordinal, index + 1)
    return namespace
  }

  /** Removes a namespace with its entries, which must have no cells. */
  dropNamespace(namespace: Namespace): void {
    const { index, kind, name, ordinal } = namespace
    for (const entry of namespace.entries.close(() => this.findNamespace(kind, name)?.entries)) {
      this.entryTotal.set(entry, 0)
      this.entryElsewhere.set(entry, 0)
      this.entryPosition.set(entry, 0)
      this.freeEntry(entry, kind)
    }
    namespace.isGone = true
    namespace.ofOperations = undefined
    this.lastNamespace = undefined
    this.namespaces[index] = undefined
    this.inTransit.delete(namespace)
    this.freeNamespaces.push(index)
    this.byKind[kind]!.delete(name)
    if (ordinal !== NO_ORDINAL) this.awakeStorages.set(ordinal, 0)
  }

  find(namespace: Namespace, key: string): EntryRow | undefined {
    return this.findByHash(hashString(namespace.seed, key), namespace.kind, namespace.name, key)
  }

  findIn(namespace: number, key: string): EntryRow | undefined {
    return this.find(this.namespaces[namespace]!, key)
  }

  /** `hash` is that of the other three arguments (see `entryHashFor`). */
  findByHash(hash: number, kind: number, name: string, key: string): EntryRow | undefined {
    const { slots } = this
    for (let slot = slots.first(hash); slot !== NO_SLOT; slot = slots.next(hash, slot)) {
      const entry = slots.valueAt(hash, slot) as EntryRow
      const namespace = this.namespaceOf(entry)
      if (namespace.name !== name || namespace.kind !== kind || !this.entryKey.equals(entry, key)) continue
      this.use(namespace)
      return entry
    }
    return undefined
  }

  /** The entry for a key, made when absent. */
  entry(namespace: Namespace, key: string): EntryRow {
    const hash = hashString(namespace.seed, key)
    return this.findByHash(hash, namespace.kind, namespace.name, key) ?? this.addEntry(namespace, key, hash)
  }

  /** The entry that a cell belongs to, made when absent. `hash` is the entry's, if the caller has it. */
  entryFor(cell: Cell, hash = entryHashFor(cell)): EntryRow {
    const { kind, namespace } = cell
    const key = itemKeyOf(cell)
    const found = this.findByHash(hash, kind, namespace, key)
    if (found !== undefined) return found
    const wasAwake = this.awakeNamespace(kind, namespace) !== undefined
    const home = this.namespace(kind, namespace)
    const woken = wasAwake ? undefined : this.findByHash(hash, kind, namespace, key)
    return woken ?? this.addEntry(home, key, hash)
  }

  /** Returns the entry under which an operation id is written. The caller must write it in this turn. */
  operationEntry(storage: string, id: string): EntryRow {
    const items = this.awakeNamespace(CellKind.counter, storage)
    const known = items?.ofOperations
    const operations = known && !known.isGone ? known : this.namespace(CellKind.operation, storage)
    if (items) items.ofOperations = operations
    return this.entry(operations, id)
  }

  private addEntry({ entries, index, isGone, kind }: Namespace, key: string, hash: number): EntryRow {
    assertInvariant(!isGone, 'Z1', 'an entry was added to a storage that has fallen asleep')
    const entry = this.freeEntries.take() ?? this.pushEntry()
    this.entryKey.set(entry, key, kind === CellKind.counter)
    this.entryNamespace.set(entry, index)
    this.entryHash.set(entry, hash)
    this.slots.add(hash, entry)
    entries.add(entry)
    this.followers.get(kind)?.added(key)
    return entry
  }

  private pushEntry(): EntryRow {
    const entry = this.entries.push()
    this.entryHead.set(entry, NO_CELL)
    this.openSlot.set(entry, NONE)
    this.elsewhereColumn.push(0)
    return entry
  }

  namespaceOf(entry: EntryRow): Namespace {
    this.requireLive(entry)
    return this.namespaces[this.entryNamespace.get(entry)]!
  }

  /** Catches a holder that is missing from `holders`, for as long as no other entry has taken the row. */
  private requireLive(entry: EntryRow): void {
    assertInvariant(this.entryNamespace.get(entry) !== NONE, 'D8', 'the row of a freed entry was used')
  }

  /** Notes that the entry's storage differs from what is packed, or will once a local write is durable. */
  changed(entry: EntryRow): void {
    this.namespaceOf(entry).packedIn = CHANGED
  }

  isUnlisted(cell: CellRow): boolean {
    return this.unlisted.get(cell) !== 0
  }

  setUnlisted(cell: CellRow, isUnlisted: boolean): void {
    this.unlisted.set(cell, Number(isUnlisted))
  }

  keyOf(entry: EntryRow): string {
    this.requireLive(entry)
    return this.entryKey.get(entry)
  }

  entryHashOf(entry: EntryRow): number {
    return this.entryHash.get(entry)
  }

  /** Reads an entry's fields, to bring them into the processor's cache (see look-ahead.ts). */
  touchEntry(entry: EntryRow): number {
    return this.entryHash.get(entry) + this.elsewhereColumn.get(entry)
  }

  /** Like `touchEntry`, for the cell that a search of the entry meets first. */
  touchFirstCell(entry: EntryRow): number {
    const cell = this.entryHead.get(entry)
    if (cell === NO_CELL) return 0
    return (
      this.cellNumber.get(cell) +
      this.cellNext.get(cell) +
      this.cellReplica.get(cell) +
      this.counters.touch(cell)
    )
  }

  /** A counter entry's visible quantity: a number when safe, else a bigint; may be negative. */
  total(entry: EntryRow): number | bigint {
    return this.entryTotal.get(entry)
  }

  addToTotal(entry: EntryRow, amount: number | bigint): void {
    const before = this.entryTotal.get(entry)
    this.entryTotal.add(entry, amount)
    const after = this.entryTotal.get(entry)
    const namespace = this.namespaceOf(entry)
    if (before > 0 && after > 0) {
      namespace.totalItems = addQuantities(namespace.totalItems, amount)
      return
    }
    const gain = subtractQuantities(notNegative(after), notNegative(before))
    namespace.totalItems = addQuantities(namespace.totalItems, gain)
    namespace.totalKinds += Number(after > 0) - Number(before > 0)
  }

  ownRights(entry: EntryRow): Quantity {
    return subtractQuantities(this.entryTotal.get(entry), this.entryElsewhere.get(entry))
  }

  /** Moves local rights to other replicas, or back from them if `amount` is negative. */
  addRightsElsewhere(entry: EntryRow, amount: Quantity): void {
    this.entryElsewhere.add(entry, amount)
  }

  /** Sets the replica whose rights count as local. A change costs a scan of all cells. */
  setSelf(index: ReplicaIndex, replica: ReplicaId): void {
    for (const _pause of this.settingSelf(index, replica));
  }

  /** Does what `setSelf` does, with a pause after every few milliseconds. Nothing may use the table until the end. */
  *settingSelf(index: ReplicaIndex, replica: ReplicaId): IterableIterator<undefined> {
    if (index === this.self && replica === this.selfReplica) return
    if (this.selfReplica !== undefined) yield* this.addingDurableRights(1)
    this.self = index
    this.selfReplica = replica
    yield* this.addingDurableRights(-1)
  }

  private *addingDurableRights(sign: 1 | -1): IterableIterator<undefined> {
    const { length } = this.cells
    for (let from = 0; from < length; from += CELLS_A_SLICE) {
      if (from > 0) yield
      this.addDurableRights(sign, from as CellRow, Math.min(length, from + CELLS_A_SLICE))
    }
  }

  /** Counts what the table holds for the own replica as held elsewhere (sign 1), or takes that back (-1). */
  private addDurableRights(sign: 1 | -1, from: CellRow, end: number): void {
    const { self } = this
    for (let cell = from; cell < end; cell++) {
      const entry = this.cellEntry.get(cell)
      const isOwn = this.replicaOf(cell) === self
      if (entry === NO_ENTRY || !(isOwn || this.counters.hasExtras(cell))) continue
      if (this.namespaceOf(entry).kind !== CellKind.counter || this.folds?.counts(cell) === false) continue
      const granted = this.counters.grants(cell)
      const amount = isOwn ? ownDurableRights(this, cell) : grantedToSelf(this, entry, granted)
      this.entryElsewhere.add(entry, sign === 1 ? amount : -amount)
    }
  }

  /** The own cell of an entry, and those that it reclaims when it is written next. */
  ownRows(entry: EntryRow): CellRow[] {
    const cell = this.findCell(entry, this.self)
    return [...(cell < 0 ? [] : [cell]), ...(this.folds?.rowsToReclaim(entry) ?? [])]
  }

  ownGrantTo(entry: EntryRow, receiver: ReplicaId): Quantity {
    return this.grantTo(entry, this.self, receiver)
  }

  /** Returns the total that `granter`'s cells in this entry have granted to `receiver`. */
  grantTo(entry: EntryRow, granter: ReplicaIndex, receiver: ReplicaId): Quantity {
    let sum: Quantity = 0
    for (const cell of this.counters.areSimple ? [] : this.cellsOf(entry)) {
      if (this.replicaOf(cell) === granter)
        sum = addQuantities(sum, grantedTo(this.counters.grants(cell), receiver))
    }
    return sum
  }

  /** The cell of a replica (by its index) under an entry, or -1. */
  findCell(entry: EntryRow, replica: ReplicaIndex): CellRow {
    const known = this.wide.find(entry, replica)
    if (known !== undefined) return known
    let cell = this.entryHead.get(entry)
    let walked = 0
    for (; cell !== NO_CELL && this.cellReplica.get(cell) !== replica; cell = this.cellNext.get(cell))
      walked++
    if (walked > MAX_CELLS_WALKED)
      this.wide.add(entry, this.cellsOf(entry), (each) => this.cellReplica.get(each))
    return cell
  }

  /** The row for a cell of a replica, a page or the main one; -1 when there is none yet. */
  findRowFor(entry: EntryRow, replica: ReplicaIndex, cell: Pick<Cell, 'kind' | 'key'>): CellRow {
    const page = pageOf(cell)
    if (page === 0) return this.findCell(entry, replica)
    return this.pages.find(page, this.cellsOf(entry), (row) => this.replicaOf(row) === replica)
  }

  addRowFor(
    entry: EntryRow,
    replica: ReplicaIndex,
    cell: Pick<Cell, 'kind' | 'key'>,
    first: boolean,
  ): CellRow {
    const page = pageOf(cell)
    const row = this.addCell(entry, page === 0 ? replica : markedAsPage(replica), first && page === 0)
    if (page > 0) this.pages.set(row, page)
    return row
  }

  /** Returns the stored cells under the operation id that the entry stands for. */
  operationsOf(entry: EntryRow): readonly StoredOperation[] {
    const hash = this.entryHash.get(entry)
    // Nearly every id is new, and then its key need not be decoded.
    if (this.operations.slots.first(hash) === NO_SLOT) return []
    return this.operations.find(this.namespaceOf(entry).name, this.keyOf(entry), hash)
  }

  cellsOf(entry: EntryRow): CellRow[] {
    const all: CellRow[] = []
    for (let row = this.entryHead.get(entry); row !== NO_CELL; row = this.cellNext.get(row)) all.push(row)
    return all
  }

  numberOf(cell: CellRow): number {
    return this.cellNumber.get(cell)
  }

  replicaOf(cell: CellRow): ReplicaIndex {
    return withoutMark(this.cellReplica.get(cell))
  }

  entryOf(cell: CellRow): EntryRow {
    return this.cellEntry.get(cell)
  }

  /** Adds an empty cell numbered 0; `first` puts it at the head, where a replica's own cells are found at once. */
  addCell(entry: EntryRow, replica: ReplicaIndex, first: boolean): CellRow {
    const cell = this.freeCells.take() ?? this.pushCell()
    this.cellNumber.set(cell, 0)
    this.cellReplica.set(cell, replica)
    this.cellEntry.set(cell, entry)
    const head = this.entryHead.get(entry)
    const before = first ? NO_CELL : head
    const next = before === NO_CELL ? head : this.cellNext.get(head)
    this.cellNext.set(cell, next)
    if (before === NO_CELL) this.entryHead.set(entry, cell)
    else this.cellNext.set(before, cell)
    if (!this.wide.isEmpty) this.wide.linked(entry, replica, cell, [before, next])
    return cell
  }

  private pushCell(): CellRow {
    this.cellReplica.push(NO_REPLICA)
    this.counters.push()
    return this.cells.push()
  }

  /**
   * Unlinks a cell, and its entry if this was the last cell, and frees the rows. The caller must adjust the entry's
   * sums.
   */
  removeCell(cell: CellRow, keepEntry = false): void {
    const entry = this.cellEntry.get(cell)
    const next = this.cellNext.get(cell)
    const head = this.entryHead.get(entry)
    let before = head === cell ? NO_CELL : (this.wide.before(entry, cell) ?? head)
    if (before === NO_CELL) this.entryHead.set(entry, next)
    else {
      while (this.cellNext.get(before) !== cell) before = this.cellNext.get(before)
      this.cellNext.set(before, next)
    }
    if (!this.wide.isEmpty) this.wide.unlinked(entry, this.cellReplica.get(cell), cell, [before, next])
    if (!this.objects.delete(cell)) this.counters.clear(cell)
    this.keepUntil.delete(cell)
    this.batchRest.set(cell, 0)
    this.unlisted.set(cell, 0)
    this.pages.delete(cell)
    this.cellEntry.set(cell, NO_ENTRY)
    this.cellNumber.set(cell, 0)
    this.freeCells.add(cell)
    if (!keepEntry && this.isUnused(entry)) this.removeEntry(entry)
  }

  /** Whether the entry has no cell and no change in the open generation. */
  isUnused(entry: EntryRow): boolean {
    return this.entryHead.get(entry) === NO_CELL && this.openSlot.get(entry) === NONE
  }

  removeEntry(entry: EntryRow): void {
    const { entries, kind } = this.namespaceOf(entry)
    entries.remove(entry)
    this.freeEntry(entry, kind)
  }

  private freeEntry(entry: EntryRow, kind: number): void {
    // Other kinds are freed with every operation id, and only a pending write keeps their rows.
    if (kind === CellKind.counter) this.holders.forget(entry)
    this.slots.remove(this.entryHash.get(entry), entry)
    this.followers.get(kind)?.removed(this.keyOf(entry))
    this.entryNamespace.set(entry, NONE)
    this.freeEntries.add(entry)
  }

  /** Releases the last chunk of cell rows and of entry rows, if it is entirely free. */
  shrink(): void {
    const cells = this.freeCells.dropLast(this.cells.length)
    if (cells !== undefined)
      for (const column of [this.cells, this.cellReplica, this.counters]) column.truncate(cells)
    const entries = this.freeEntries.dropLast(this.entries.length)
    if (entries !== undefined) {
      for (let entry = entries as EntryRow; entry < this.entries.length; entry++) this.entryKey.drop(entry)
      for (const column of [this.entries, this.elsewhereColumn]) column.truncate(entries)
    }
    // The remaining keys are scattered over many buffers. Repack them only when they are few enough to take a
    // millisecond or two.
    const few = this.entryKey.isScattered ? this.freeEntries.fewUsed(this.entries.length) : undefined
    if (few) this.entryKey.repack(few, this.entries.length)
  }

  counterValue(cell: CellRow): CounterValue {
    return this.counters.get(cell)
  }

  objectValue(cell: CellRow): ObjectValue {
    return this.objects.get(cell)!
  }

  expiresAtMs(cell: CellRow): number {
    return this.objects.get(cell)![0]
  }

  /** Returns when the cell may be dropped, on the same clock as its expiry, or 0 for never. */
  keepUntilMs(cell: CellRow): number {
    return this.keepUntil.get(cell) ?? this.expiresAtMs(cell)
  }

  batchRestOf(cell: CellRow): number {
    return this.batchRest.get(cell)
  }

  setBatchRest(cell: CellRow, rest: number): void {
    this.batchRest.set(cell, rest)
  }

  /** Overwrites a counter cell of another replica; the entry's total and rights follow. */
  mergeCounter(cell: CellRow, number: number, value: CounterValue): void {
    const { counters } = this
    const entry = this.cellEntry.get(cell)
    let gain = counterContribution(value)
    if (this.cellNumber.get(cell) > 0) gain = subtractQuantities(gain, counters.contribution(cell))
    this.addToTotal(entry, gain)
    if (this.selfReplica !== undefined && (value.granted.length > 0 || counters.hasExtras(cell))) {
      const before = grantedToSelf(this, entry, counters.grants(cell))
      gain = subtractQuantities(gain, subtractQuantities(grantedToSelf(this, entry, value.granted), before))
    }
    this.entryElsewhere.add(entry, gain)
    this.setCounter(cell, number, value)
  }

  /** Overwrites a counter cell whose change is already in the entry's total: an own one. */
  setCounter(cell: CellRow, number: number, value: CounterValue): void {
    this.cellNumber.set(cell, number)
    this.counters.set(cell, value)
  }

  setObject(cell: CellRow, number: number, value: ObjectValue, keepUntilMs: number | undefined): void {
    this.cellNumber.set(cell, number)
    this.objects.set(cell, value)
    if (keepUntilMs === undefined) this.keepUntil.delete(cell)
    else this.keepUntil.set(cell, keepUntilMs)
  }

  /** Returns the cell in the form used by deltas. */
  export(cell: CellRow): Cell {
    const entry = this.cellEntry.get(cell)
    const { kind, name } = this.namespaceOf(entry)
    const number = this.cellNumber.get(cell)
    const key = pageKey(this.pages.of(cell), this.entryKey.get(entry))
    if (kind === 0) return { kind, number, namespace: name, key, value: this.counterValue(cell) }
    const object = { kind, number, namespace: name, key, value: this.objectValue(cell) }
    const keepUntilMs = this.keepUntil.get(cell)
    return keepUntilMs === undefined ? object : { ...object, keepUntilMs }
  }

  /**
   * Returns the cell's checksum hash. It is 0 for expiring cells, because servers drop those at slightly different
   * moments.
   */
  hashOf(cell: CellRow): number {
    const entry = this.cellEntry.get(cell)
    const seed = this.entryHash.get(entry) + this.pages.of(cell)
    const number = this.cellNumber.get(cell)
    if (this.namespaceOf(entry).kind !== CellKind.counter)
      return this.keepUntilMs(cell) === 0 ? hashObject(seed, number, this.objectValue(cell)) : 0
    return this.counters.hash(cell, seed, number)
  }

  get entryCount(): number {
    return this.entries.length - this.freeEntries.size
  }

  get cellCount(): number {
    return this.rowCount + this.operations.size
  }

  /** The cells that have rows. */
  get rowCount(): number {
    return this.cells.length - this.freeCells.size
  }

  /** The rows of cells and entries that take memory, used or free. */
  get rowCapacity(): number {
    return this.cells.length + this.entries.length
  }

  get operationCount(): number {
    return this.operations.size
  }

  /** Whether the keys or the operation cells are close to the most that can be addressed. */
  get isNearlyFull(): boolean {
    return this.entryKey.isNearlyFull || this.operations.isNearlyFull
  }

  /** The rows of object cells, for expiry. Cells may come and go meanwhile. */
  objectCells(): IterableIterator<CellRow> {
    return this.objects.keys()
  }
}
