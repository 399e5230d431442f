/**
 * The replicated state is a delta-state CRDT (Almeida, Shoker and Baquero, "Delta State Replicated Data Types").
 *
 * The state is a set of cells. Only one replica ever writes a given cell, and it stamps each write with its next
 * sequence number; replica and number together form a *dot*. Merging keeps the cell with the higher number. A
 * *delta* holds one replica's current cells in an interval of sequence numbers, and is merged only if the interval
 * adjoins what the receiver already has. A version vector therefore summarises a server's state, and the delta that
 * a peer lacks can be read straight from the table, with no buffer of past deltas.
 *
 * An item's quantity is a PN-counter: the sum over one cell per replica. docs/internals/replication.md follows a
 * write through the system.
 */

import { assertInvariant } from '../../base/model/errors.js'
import { type ReplicaId, serverOfReplica } from '../../base/model/identity.js'
import { DEFAULT_TUNING, type Tuning } from '../../base/model/tuning.js'
import {
  type BatchSpan,
  type Cell,
  CellKind,
  type Delta,
  isCounterCell,
  isOperationCell,
  type ObjectCell,
  type ObjectValue,
} from '../model/cell.js'
import { isUpTo } from '../model/fold.js'
import type { Quantity } from '../model/rights.js'
import type { CellRow, EntryRow, ReplicaIndex } from '../model/rows.js'
import { haveSameValue } from '../model/same-cell.js'
import { CellTable } from '../table/cell-table.js'
import { entryHashFor, operationHash } from '../table/hash.js'
import { lookAheadOfCells, lookAheadOfChanges, RUN_CELLS } from '../table/look-ahead.js'
import type { StoredOperation } from '../table/operation-log.js'
import { CellWatchers } from './cell-watchers.js'
import { CellZeroing } from './cell-zeroing.js'
import { CounterWrites } from './counter-writes.js'
import { Definitions } from './definitions.js'
import { deltaSince } from './delta-since.js'
import { Sleepers } from './dormant/sleepers.js'
import type { EntryBooks } from './fold-index.js'
import { numberedCell } from './numbered-cell.js'
import { changeAsCell, numberGeneration, numberingOrder } from './numbering.js'
import { type Generation, type OwnChange, OwnWrites } from './own-writes.js'
import { Recount } from './recount.js'
import { hasAll, isExact, type ReplicaState, sumUp } from './replica-state.js'
import { Replicas } from './replicas.js'
import { readMark, SWEPT_AT_ONCE, WatermarkPruner } from './watermark-pruner.js'
import { WriterClocks } from './writer-clocks.js'

export type { ReplicaState } from './replica-state.js'

/**
 * The result of a merge. 'gap' means that writes before `delta.from` are missing, and 'known' that nothing was new.
 */
export type MergeOutcome = 'applied' | 'known' | 'gap'

/**
 * Called for every entry whose visible value may have changed. `writer` is given when the cell of one replica changed
 * it. The listener must not write to the partition.
 */
export type ChangeListener = (entry: EntryRow, writer?: ReplicaState) => void

/** One flush on its way to the journal. */
export interface PreparedFlush {
  readonly generation: Generation
  /** Consecutive intervals of the own replica, to be journalled together or not at all. */
  readonly deltas: readonly Delta[]
  /** In the order of the deltas' cells. */
  readonly changes: readonly OwnChange[]
}

/**
 * The replicated state of one partition (a world, or the shared one): pure, no IO, no time.
 *
 * `deltaSince` answers "what came after this vector?"; `merge` takes such answers. Merge is commutative,
 * associative and idempotent over intervals that fit (Almeida et al. 2018, delta-interval anti-entropy; van
 * Renesse et al. 2008 for the reconciliation order). Own writes enter the table only when they are durable.
 */
export class Partition {
  readonly table = new CellTable()
  readonly own = new OwnWrites(this.table)
  readonly states = new Replicas(this.table)
  readonly folds = this.states.folds
  readonly clocks = new WriterClocks(this.table, (index) => this.replicaAt(index))
  private readonly recount = new Recount(this.table, this.folds)
  readonly zeroing = new CellZeroing(this.table, this.folds, this.states)
  readonly watchers = new CellWatchers()
  readonly swept = new WatermarkPruner(this, this.sweep.bind(this))
  private readonly counterWrites = new CounterWrites(
    this.table,
    this.own,
    this.folds,
    this.recount,
    (entry) => this.onChange(entry),
  )
  readonly foldWork = this.counterWrites.foldWork
  readonly sleepers: Sleepers
  private self: ReplicaState | undefined
  /** This server's replicas that another process may still write, until an operator declares that process gone. */
  writtenElsewhere: ReadonlySet<ReplicaId> = new Set()
  /** Returns the replica of another process that may still number the unnumbered local write of this entry. */
  leftTo: ((entry: EntryRow) => ReplicaId | undefined) | undefined
  /** Whether the entry has a local write that is journalled and still waits for its sequence number. */
  isHeld: ((entry: EntryRow) => boolean) | undefined
  private flying: Generation | undefined
  takes: 'everything' | 'merges' | 'nothing' = 'everything' // Restricted while the partition is being dropped.
  /**
   * True while a peer's image is being installed. The packs may then hold cells above `known`, so the partition neither sends
   * nor takes other servers' writes, and does not count as loaded.
   */
  isInstalling = false
  divergences = 0 // Counts merges that saw one dot with two values, which always indicates a fault.

  constructor(
    readonly name: string,
    readonly onChange: ChangeListener = () => undefined,
    /** The texts of large items, which all partitions of a server share. */
    readonly definitions = new Definitions(),
    /** Called when a merge brings an operation id that another replica, or a pending local write, has too. */
    private readonly onContested: (storage: string, operationId: string) => void = () => undefined,
    readonly tuning: Tuning = DEFAULT_TUNING,
  ) {
    this.table.pages.limits = tuning.listedGrants
    this.table.followers.set(CellKind.counter, definitions)
    this.sleepers = new Sleepers(this, this.recount)
  }

  /** Names the replica that this server writes as, after replay or when it takes a new incarnation. */
  writeAs(replica: ReplicaId): void {
    assertInvariant(this.flying === undefined, 'J1', 'incarnation changed during a flush')
    this.zeroing.countOwn(1)
    this.self = this.states.of(replica)
    this.folds.self = this.self
    this.table.setSelf(this.self.index, replica)
    this.zeroing.countOwn(-1)
  }

  get ownReplica(): ReplicaState {
    assertInvariant(this.self !== undefined, 'J1', 'no own replica yet')
    return this.self
  }

  replica(replica: ReplicaId): ReplicaState | undefined {
    return this.states.get(replica)
  }

  replicas(): readonly ReplicaState[] {
    return this.states.all
  }

  known(replica: ReplicaId): number {
    return this.states.get(replica)?.known ?? 0
  }

  replicaAt(index: ReplicaIndex): ReplicaId {
    return this.states.at(index).replica
  }

  readonly stateAt = (index: ReplicaIndex): ReplicaState => this.states.at(index)

  /** See delta-since.ts. @throws StorageDamagedError */
  deltaSince(
    replica: ReplicaId,
    from: number,
    maxBytes: number,
    repair = false,
    omitsPacked = false,
  ): Delta | undefined {
    const state = this.states.get(replica)
    return state && deltaSince(this, state, { from, maxBytes, repair, omitsPacked })
  }

  /**
   * Takes a delta whole or refuses it whole (invariant D2). Never given the own replica's writes except during
   * replay: the caller compares those numbers instead (invariant I1).
   */
  merge(delta: Delta): MergeOutcome {
    if (this.folds.isReleased(delta.replica)) return 'known'
    const state = this.states.of(delta.replica)
    assertInvariant(state !== this.self, 'I1', `own writes ${delta.replica} came from outside`)
    if (delta.from > state.known) return 'gap'
    if (delta.to <= state.known && !delta.repair) return 'known'
    const restAt = batchRests(delta.batches)
    const { cells } = delta
    let admission = this.sleepers.admissionOf(delta, state)
    let hashes: number[] = []
    for (let position = 0; position < cells.length; position++) {
      if (position % RUN_CELLS === 0) hashes = lookAheadOfCells(this.table, cells, position)
      const cell = cells[position]!
      // Seen before; if it is not here any more it has expired, and must not come back.
      if (cell.number <= state.known && (!delta.repair || this.hasForgotten(state, cell))) continue
      const hash = hashes[position % RUN_CELLS]!
      const rest = restAt(cell.number)
      if (isOperationCell(cell)) {
        this.mergeOperation(state, cell, rest, hash)
        continue
      }
      const entry = isCounterCell(cell)
        ? this.sleepers.entryToMerge(state, cell, rest, hash, admission)
        : this.table.entryFor(cell, hash)
      if (entry !== undefined && this.apply(state, entry, cell, rest)) this.onChange(entry, state)
      // The cells after a fold take rights over, so they must wake the storages in which this server has granted those.
      if (cell.kind === CellKind.fold) admission = this.sleepers.admissionOf(delta, state)
    }
    this.advance(state, delta)
    this.states.dropReleased()
    if (state.removedTo < state.sweptTo) this.swept.remove(SWEPT_AT_ONCE)
    return 'applied'
  }

  private mergeOperation(state: ReplicaState, cell: ObjectCell, batchRest: number, hash: number): void {
    // No checksum covers operation cells, so a repair has nothing to mend in them.
    if (cell.number <= state.known) return
    const { key, namespace } = cell
    state.agreedAt = 0
    const hasRival = this.table.operations.set(state.index, cell, batchRest, hash)
    if (hasRival || this.pendingOperation(namespace, key, hash)) this.onContested(namespace, key)
  }

  /**
   * Whether an item may be shown. A large item is hidden while its text is missing, since a hash is useless to a
   * player.
   */
  readonly isShown = (entry: EntryRow): boolean =>
    this.definitions.missing.size === 0 || this.definitions.isShown(this.table.keyOf(entry))

  /** The definition of a large item has arrived after its cells: it is shown from now on. */
  nowShown(key: string): void {
    for (const { kind, entries } of this.table.awakeNamespaces()) {
      const entry = kind === CellKind.counter ? entries.get(key) : undefined
      if (entry !== undefined) this.onChange(entry)
    }
  }

  /** Whether the writer has already removed or expired this cell, in which case a repair must not resurrect it. */
  private hasForgotten(state: ReplicaState, cell: Cell): boolean {
    if (isCounterCell(cell)) return cell.number <= state.sweptTo
    return this.clocks.hasForgotten(state.replica, cell)
  }

  /** Returns every replica's rights according to the merged state. The local rights include pending writes. */
  rightsOf(entry: EntryRow): Map<ReplicaId, Quantity> {
    const rights = this.folds.rights(entry)
    if (this.self) rights.set(this.self.replica, this.own.rights(entry))
    return this.own.withheld.addTo(rights, entry)
  }

  /** Returns the local writes that are not in the table yet, except those taken by `takeUnnumbered`. */
  generationsUnderWay(): readonly Generation[] {
    return this.flying ? [this.flying, ...this.own.generations()] : this.own.generations()
  }

  /**
   * Numbers the oldest generation of own writes, or one that had been taken without a number, and hands it over for the
   * journal. One flush at a time.
   */
  prepareFlush(maxBytes: number, unnumbered?: Generation): PreparedFlush | undefined {
    assertInvariant(this.flying === undefined, 'J1', 'a second flush before the first one ended')
    if (!unnumbered && this.own.isEmpty) return undefined
    const generation = unnumbered ?? this.own.takeToNumber()
    const { replica, known } = this.ownReplica
    const { deltas, changes } = numberGeneration(generation, {
      table: this.table,
      partition: this.name,
      replica,
      after: known,
      maxBytes,
      cellOf: (change, number) => numberedCell(this.table, this.folds, this.zeroing, change, number),
    })
    this.flying = generation
    return { generation, deltas, changes }
  }

  /** The flush is durable: its writes become part of the state that others may see. */
  completeFlush(flush: PreparedFlush): void {
    assertInvariant(this.flying === flush.generation, 'J1', 'an unknown flush was completed')
    const self = this.ownReplica
    const { table } = this
    let position = 0
    for (const delta of flush.deltas) {
      const restAt = batchRests(delta.batches)
      for (const cell of delta.cells) {
        if (position % RUN_CELLS === 0) lookAheadOfChanges(table, flush.changes, position)
        const change = flush.changes[position++]!
        const rest = restAt(cell.number)
        if (isOperationCell(cell))
          table.operations.set(self.index, cell, rest, table.entryHashOf(change.entry))
        else this.apply(self, change.entry, cell, rest, change)
      }
      assertInvariant(delta.to >= self.known, 'V1', `a flush ends at ${delta.to}, below ${self.known}`)
      this.advance(self, delta)
    }
    this.own.merged(flush.generation)
    for (const { entry, object } of flush.generation) if (object) this.releaseOperation(entry)
    this.flying = undefined
    this.states.dropReleased()
    if (self.removedTo < self.sweptTo) this.swept.remove(SWEPT_AT_ONCE)
  }

  /**
   * Hands over the oldest generation without numbering it, for a restart before first contact with peers (see
   * `Committer`). Adjacent cells that share a nonzero number belong to one batch.
   */
  takeUnnumbered(): { generation: Generation; cells: Cell[] } | undefined {
    if (this.own.isEmpty) return undefined
    const generation = this.own.take()
    let batch = 0
    const cells = numberingOrder(generation).map((change) => {
      if (change.span?.members[0] === change) batch += 1
      return changeAsCell(this.table, change, change.span ? batch : 0)
    })
    return { generation, cells }
  }

  /** Reverts unnumbered writes of an earlier run that turned out to be numbered and have come back from peers. */
  forgetUnnumbered(generation: Generation): void {
    this.own.forget(generation)
    for (const { entry } of generation) {
      const { kind } = this.table.namespaceOf(entry)
      if (kind === CellKind.counter || kind === CellKind.provisional) this.onChange(entry)
      this.releaseOperation(entry)
    }
  }

  /** Removes the entry of an operation id, unless a local write still refers to it. Other entries stay. */
  releaseOperation(entry: EntryRow): void {
    const { own, table } = this
    if (table.namespaceOf(entry).kind !== CellKind.operation) return
    if (!own.pendingObject(entry) && !this.isHeld?.(entry)) table.removeEntry(entry)
  }

  /** Restores, after a restart, the writes that an earlier run journalled without sequence numbers. */
  readoptUnnumbered(cells: readonly Cell[]): void {
    for (let first = 0; first < cells.length; ) {
      const { number } = cells[first]!
      let end = first + 1
      while (number !== 0 && end < cells.length && cells[end]!.number === number) end += 1
      const run = cells.slice(first, end)
      first = end
      this.own.readopt(
        run.map((cell) => this.table.entryFor(cell)),
        run,
      )
    }
    for (const cell of cells) this.onChange(this.table.entryFor(cell))
  }

  /**
   * Whether a cell has expired by its writer's running time (see writer-clocks.ts). It may stay in the table for a
   * while.
   */
  isForgotten(row: CellRow): boolean {
    const stampMs = this.table.expiresAtMs(row)
    const { replica } = this.stateAt(this.table.replicaOf(row))
    return stampMs !== 0 && this.clocks.isPast(replica, this.table.numberOf(row), stampMs)
  }

  /** Returns the local write of an operation id that is on its way to the journal. */
  pendingOperation(storage: string, id: string, hash = operationHash(storage, id)): ObjectValue | undefined {
    const entry = this.table.findByHash(hash, CellKind.operation, storage, id)
    return entry === undefined ? undefined : this.own.pendingObject(entry)
  }

  /** Like `isForgotten`, for an operation cell. */
  hasExpired({ cell: { number, value }, replica }: StoredOperation): boolean {
    return value[0] !== 0 && this.clocks.isPast(this.replicaAt(replica), number, value[0])
  }

  /** Converts an expiry from `writer`'s running time to this server's, erring on the late side. */
  inOwnTime(stampMs: number, writer: ReplicaId): number {
    const { replica, known } = this.ownReplica
    if (writer === replica) return stampMs
    const leftMs = stampMs - this.clocks.timeOf(writer, this.known(writer))
    return Math.max(1, leftMs) + Math.max(this.clocks.timeOf(replica, known), this.clocks.own?.nowMs() ?? 0)
  }

  /** Removes an object cell that has expired: see `ExpirySweep`. */
  forget(row: CellRow): void {
    const state = this.stateAt(this.table.replicaOf(row))
    sumUp(state, this.table, row, -1)
    this.watchers.leaving(row)
    state.cellCount -= 1
    this.dropRow(row, false)
  }

  /** The one place where an entry of the version vector changes: it only grows (V1), and so does its horizon. */
  private advance(state: ReplicaState, delta: Delta): void {
    state.known = Math.max(state.known, delta.to)
    state.horizon = Math.max(state.horizon, delta.horizon, delta.to)
    this.watchers.advanced(state)
  }

  /**
   * Repairs local cells that were corrupted in memory from another server's copy. Only cells with the same sequence
   * number are replaced, because the journal already holds every write of this replica.
   */
  restoreOwn(delta: Delta): void {
    const { table } = this
    const state = this.ownReplica
    const admission = this.sleepers.admissionOf(delta, state)
    for (const cell of delta.cells) {
      if (isOperationCell(cell) || cell.number > state.known) continue
      const entry = isCounterCell(cell)
        ? this.sleepers.entryToMerge(state, cell, 0, entryHashFor(cell), admission)
        : table.entryFor(cell)
      if (entry === undefined) continue
      const row = table.findRowFor(entry, state.index, cell)
      if (row < 0 || table.numberOf(row) !== cell.number) continue
      if (this.apply(state, entry, cell, table.batchRestOf(row))) this.onChange(entry)
    }
  }

  /** Stores one cell under its entry. Returns false if the table already has this cell or a newer one. */
  private apply(
    state: ReplicaState,
    entry: EntryRow,
    cell: Cell,
    batchRest: number,
    own?: OwnChange,
  ): boolean {
    const { table } = this
    let row = table.findRowFor(entry, state.index, cell)
    let previous = 0
    if (row < 0) {
      this.watchers.arriving(entry, state)
      row = table.addRowFor(entry, state.index, cell, own !== undefined)
      state.cellCount += 1
    } else {
      previous = table.numberOf(row)
      if (previous > cell.number) return false
      if (previous === cell.number) {
        // One dot has one value, unless a bug or memory corruption changed it here. Repairs come from the correct
        // copy, so take theirs.
        if (haveSameValue(cell, table.export(row))) return false
        this.divergences += 1
      }
      sumUp(state, table, row, -1)
      this.watchers.leaving(row)
    }
    if (isCounterCell(cell)) this.counterWrites.set(state, row, cell, own)
    else {
      table.setObject(row, cell.number, cell.value, cell.keepUntilMs)
      if (cell.kind === CellKind.clock) this.clocks.read(entry)
      else if (cell.kind === CellKind.fold) this.takeFold(state, cell)
      else if (cell.kind === CellKind.freed) this.folds.release(state, cell.value, this.states.all)
      else if (cell.kind === CellKind.held || cell.kind === CellKind.swept) readMark(state, cell)
    }
    table.setBatchRest(row, batchRest)
    sumUp(state, table, row, 1)
    state.agreedAt = 0
    this.watchers.entered(row)
    table.changed(entry)
    if (table.isUnlisted(row)) table.setUnlisted(row, false)
    else if (previous === cell.number) return true
    else if (previous > 0) state.log.markStale(previous)
    if (cell.number > state.log.lastNumber) state.log.append(cell.number, row)
    else state.log.insert(cell.number, row)
    return true
  }

  private takeFold(state: ReplicaState, cell: ObjectCell): void {
    const { table } = this
    const { number } = cell
    // Cells arrive in sequence order, so there are rows above the fold only during a repair, or if a storage has woken
    // while a snapshot is replayed.
    const books = new Map<EntryRow, EntryBooks>()
    const note = (row: CellRow) => {
      const entry = table.entryOf(row)
      if (table.namespaceOf(entry).kind === CellKind.counter) books.set(entry, this.folds.books(entry))
      return true
    }
    state.log.forEachAfter(number, (_, row) => note(row))
    if (this.sleepers.cells.hasAbove(state, number))
      for (let row = 0 as CellRow; row < table.cellEntry.length; row++)
        if (table.isUnlisted(row) && table.replicaOf(row) === state.index && table.numberOf(row) > number)
          note(row)
    if (!this.folds.fold(state, cell, this.states.all)) return
    table.folds = this.folds
    for (const [entry, before] of books) this.recount.since(entry, before)
  }

  /** Removes up to `limit` cells of dropped replicas; returns those of which nothing is left. */
  removeDropped(limit: number): ReplicaId[] {
    const gone = this.states.removeDropped(
      limit,
      (state) => this.sleepers.cells.findWriter(state) !== undefined,
      (_, row) => this.removeRow(row),
    )
    for (const state of gone) {
      this.watchers.dropped(state)
      this.sleepers.cells.dropped(state)
      this.clocks.dropped(state.replica)
    }
    return gone.map(({ replica }) => replica)
  }

  /**
   * Drops what remains of a retired server, and forgets its fold. A grant that has arrived after the successor's scan, or a swept cell
   * that has yet to go, may still name the server. The fold no longer gives those rights to the successor.
   */
  forgetRetired(last: ReplicaId): void {
    const { folds, table } = this
    // Rights also reach this replica through the fold of a successor that it has folded in turn.
    const mayInherit = this.self !== undefined && this.self.folds.length > 0
    const books = new Map<EntryRow, EntryBooks>()
    if (folds.isFolded(last) && (mayInherit || this.isSweeping))
      for (const row of table.counters.awakeRowsNaming(this.leadsThrough(last)))
        books.set(table.entryOf(row), folds.books(table.entryOf(row)))
    this.states.forgetRetired(last)
    for (const [entry, before] of books) this.recount.since(entry, before)
  }

  /** Returns a test for the servers whose rights reach a successor by way of `last`: its own, and those that it had folded. */
  private leadsThrough(last: ReplicaId): (receiver: ReplicaId) => boolean {
    const chain = new Set([last])
    for (const each of chain)
      for (const { folds, replica } of this.replicas())
        if (isUpTo(replica, each)) for (const fold of folds) chain.add(fold.last)
    // The scan takes one turn, so it compares only names, which cuts no string.
    const prefixes = [...chain].map((each) => `${serverOfReplica(each)}@`)
    return (receiver) => prefixes.some((prefix) => receiver.startsWith(prefix))
  }

  private get isSweeping(): boolean {
    return this.replicas().some((state) => hasAll(state) && !isExact(state))
  }

  /**
   * Removes the swept cells that dropped replicas have held up, and yields after each slice of `limit`. A swept cell may be an outdated
   * one whose last version never arrived, and counts until it is removed.
   */
  *finishSweeps(limit: number): IterableIterator<void> {
    if (!this.folds.hasLeaving) return
    const removedInAll = () => this.replicas().reduce((sum, { removedTo }) => sum + removedTo, 0)
    while (this.isSweeping) {
      const before = removedInAll()
      this.removeDropped(limit)
      this.swept.remove(limit)
      yield
      // The cells of a damaged storage stay until it is repaired.
      if (!this.folds.hasLeaving && removedInAll() === before) return
    }
  }

  private sweep(state: ReplicaState, row: CellRow): void {
    const { table } = this
    const entry = table.entryOf(row)
    const total = table.total(entry)
    sumUp(state, table, row, -1)
    state.cellCount -= 1
    this.removeRow(row)
    if (table.total(entry) !== total) this.onChange(entry, state)
  }

  private removeRow(row: CellRow): void {
    const { folds, table } = this
    const entry = table.entryOf(row)
    const { kind } = table.namespaceOf(entry)
    this.watchers.leaving(row)
    table.changed(entry)
    // An empty cell contributes to no sum, so it needs no recount, unless it includes folded cells that would count
    // again.
    if (kind === CellKind.counter && folds.isEmpty && !folds.hasLeaving && table.counters.isEmpty(row))
      this.dropRow(row, true)
    else if (kind === CellKind.counter) this.recount.around(entry, () => this.dropRow(row, true))
    else {
      this.dropRow(row, true)
      if (kind === CellKind.member || kind === CellKind.provisional || kind === CellKind.tally)
        this.onChange(entry)
      if (table.isUnused(entry) && !this.own.pendingObject(entry)) table.removeEntry(entry)
    }
  }

  /** Frees a row and its place in its replica's log. The caller must adjust all sums. */
  dropRow(row: CellRow, keepEntry: boolean): void {
    const { table } = this
    const { log } = this.stateAt(table.replicaOf(row))
    const number = table.numberOf(row)
    const isListed = !table.isUnlisted(row)
    table.removeCell(row, keepEntry)
    if (isListed) log.markStale(number)
  }
}

/** Returns a function that, for ascending sequence numbers, says how many later numbers belong to the same batch. */
export function batchRests(batches: readonly BatchSpan[] | undefined): (number: number) => number {
  if (batches === undefined) return () => 0
  let position = 0
  return (number) => {
    while (position < batches.length && batches[position]![1] < number) position += 1
    const batch = batches[position]
    return batch && batch[0] <= number ? batch[1] - number : 0
  }
}
