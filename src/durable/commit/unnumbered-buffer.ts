import type { ReplicaId } from '../../base/model/identity.js'
import { cellBytes, valueBytes } from '../../state/codec/delta-size.js'
import { type Cell, CellKind, type ObjectValue } from '../../state/model/cell.js'
import { DELTA_BYTES } from '../../state/model/limits.js'
import { addQuantities, subtractQuantities } from '../../state/model/quantity.js'
import { counterContribution, type Quantity } from '../../state/model/rights.js'
import type { EntryRow } from '../../state/model/rows.js'
import { longLists } from '../../state/partition/change-spans.js'
import { areNumbered, numberedPart } from '../../state/partition/numbered-marks.js'
import { changeAsCell, numberingOrder } from '../../state/partition/numbering.js'
import {
  emptyChange,
  type Generation,
  MAX_GENERATION_CHANGES,
  MAX_GENERATION_OBJECT_BYTES,
  type OwnChange,
} from '../../state/partition/own-writes.js'
import type { Partition } from '../../state/partition/partition.js'
import type { UnnumberedWrites } from './journal-records.js'
import { Milestone, type WritePosition } from './write-group.js'

/**
 * Changes that wait for a number. `inOneFlush`: most that are numbered at once, but for the rest of a batch.
 * `ofEarlierStarts`: with more of them, writes are refused. Changes of one start are merged. Those of two starts are not: the
 * earlier ones may come from an older copy of the directory, and have numbers already. The simulator uses smaller limits.
 */
export const HELD_LIMITS = { inOneFlush: MAX_GENERATION_CHANGES, ofEarlierStarts: 4_000_000 }

/** What all journal records of these writes say. */
export interface HeldOrigin {
  readonly partition: Partition
  /** As whom this server wrote when it journalled them. */
  readonly replica: ReplicaId
  /** Numbered together with the writes: see numbered-marks.ts. */
  readonly id: string
  /** Until when the id must be known, in running time. */
  readonly expiresAtMs: number
  /** They are of an earlier start of this server, or of the one whose directory was copied. */
  readonly isAdopted: boolean
}

/** Kinds whose changes say the same in any order, or whose last one counts. */
const MERGED_KINDS: ReadonlySet<number> = new Set([
  CellKind.counter,
  CellKind.register,
  CellKind.member,
  CellKind.event,
  CellKind.provisional,
  CellKind.operation,
])

/** Each is written once, and goes when its time is over. */
const EXPIRING_KINDS: ReadonlySet<number> = new Set([CellKind.event, CellKind.operation])

/**
 * Own writes of one partition that are durable and have no number. Each entry has one change, however often it was written:
 * a server may be alone for weeks. An entry that is written again takes the place of its last write, and leaves the batch
 * of the one before. That is also how numbered cells behave.
 */
export class UnnumberedBuffer {
  /** They all have numbers from then on. */
  readonly numbered = new Milestone<WritePosition>()
  private readonly changes = new Map<EntryRow, OwnChange>()
  /** As whom this server has begun to number them. */
  private begunAs: ReplicaId | undefined
  private isClosed = false
  /** Forgotten, and perhaps still in the hands of a snapshot. Their rows may be used again. */
  private readonly expired = new WeakSet<OwnChange>()

  constructor(readonly origin: HeldOrigin) {}

  get size(): number {
    return this.changes.size
  }

  get isBegun(): boolean {
    return this.begunAs === this.origin.partition.ownReplica.replica
  }

  /** Another process may still write as their replica, and numbers them then. Until that is known they stay (I6). */
  get isLeft(): boolean {
    const { partition, replica } = this.origin
    return partition.writtenElsewhere.has(replica)
  }

  /** What they add to the own rights to an entry. */
  rightsTo(entry: EntryRow): Quantity {
    const change = this.changes.get(entry)
    if (!change) return 0
    return [...(change.granted?.values() ?? [])].reduce(subtractQuantities, counterContribution(change))
  }

  /** Whether later writes of this server may be merged with these. */
  takes(generation: Generation, replica: ReplicaId): boolean {
    if (this.isClosed || this.origin.isAdopted || replica !== this.origin.replica) return false
    return this.isMergeable(generation)
  }

  /** Once they are in the journal, or about to be. */
  add(generation: Generation): void {
    if (!this.isMergeable(generation)) this.isClosed = true
    for (const change of numberingOrder(generation)) {
      const before = this.changes.get(change.entry)
      if (before) include(change, before)
      this.changes.delete(change.entry)
      this.changes.set(change.entry, change)
    }
  }

  /** Grants and what folds write are numbered as they were written; few are under way when numbering stops. */
  private isMergeable(generation: Generation): boolean {
    const { table } = this.origin.partition
    return generation.every(
      ({ entry, granted, isTouched }) =>
        granted === undefined && !isTouched && MERGED_KINDS.has(table.namespaceOf(entry).kind),
    )
  }

  generation(): Generation {
    return [...this.changes.values()]
  }

  /** Forgets what turns out to be part of numbered writes. They came from peers, or were in the journal. */
  dropNumbered(): void {
    const { id, partition } = this.origin
    const isNumbered = areNumbered(partition.table, id) ? () => true : numberedPart(partition.table, id)
    const numbered = this.generation().filter(({ entry }) => isNumbered(entry))
    for (const { entry } of numbered) this.changes.delete(entry)
    if (numbered.length > 0) partition.forgetUnnumbered(numbered)
  }

  /** Forgets operation ids and events whose time is over. No other server knows them. One look a step. */
  *forgetExpired(nowMs: number): Generator<undefined> {
    const { own, table } = this.origin.partition
    for (const change of this.changes.values()) {
      yield undefined
      const { entry, object } = change
      const isOver = object !== undefined && object[0] !== 0 && object[0] <= nowMs
      if (!isOver || this.changes.get(entry) !== change) continue
      if (!EXPIRING_KINDS.has(table.namespaceOf(entry).kind)) continue
      this.changes.delete(entry)
      this.expired.add(change)
      own.forget([change])
      if (table.isUnused(entry) && !own.pendingObject(entry)) table.removeEntry(entry)
    }
  }

  /** The oldest changes, as many as one flush takes. They belong to that flush, which must become durable. */
  take(): Generation {
    const { partition } = this.origin
    const taken: OwnChange[] = []
    if (!this.isBegun) {
      // A cell that is written between the two marks without its change would pass for numbered: these come before.
      const long = longLists(this.generation(), partition.table)
      if (long.length > 0) return long.map((entry) => ({ ...emptyChange(entry), isTouched: true }))
      this.isClosed = true
      this.begunAs = partition.ownReplica.replica
      if (!this.hasBegunBefore()) taken.push(this.mark(CellKind.numberedFrom))
    }
    taken.push(...this.takeChanges())
    if (this.changes.size === 0) taken.push(this.mark(CellKind.unnumberedRecord))
    return taken
  }

  private takeChanges(): OwnChange[] {
    const taken: OwnChange[] = []
    let bytes = 0
    let batch: OwnChange['span']
    for (const change of this.changes.values()) {
      const { entry, object, span } = change
      if (span === undefined || span !== batch) {
        if (taken.length >= HELD_LIMITS.inOneFlush || bytes >= MAX_GENERATION_OBJECT_BYTES) break
      }
      batch = span
      bytes += object ? valueBytes(object) : 0
      taken.push(change)
      this.changes.delete(entry)
    }
    return withOwnSpans(taken)
  }

  /** An earlier start of this server has numbered a part of them. */
  private hasBegunBefore(): boolean {
    const { id, partition } = this.origin
    const { ownReplica, table } = partition
    const entry = table.findNamespace(CellKind.numberedFrom, '')?.entries.get(id)
    return entry !== undefined && table.findCell(entry, ownReplica.index) >= 0
  }

  private mark(kind: number): OwnChange {
    const { expiresAtMs, id, partition } = this.origin
    const { table } = partition
    return { ...emptyChange(table.entry(table.namespace(kind, ''), id)), object: [expiresAtMs] }
  }

  /** For a snapshot: as they are now, however late they are read. It skips what has a number by then. */
  records(): Iterable<UnnumberedWrites> {
    return this.recordsOf(this.generation())
  }

  private *recordsOf(generation: Generation): Iterable<UnnumberedWrites> {
    const { table } = this.origin.partition
    let cells: Cell[] = []
    let bytes = 0
    let number = 0
    let batch: OwnChange['span']
    for (const change of generation) {
      const { entry, span } = change
      if (!this.changes.has(entry) || this.expired.has(change)) continue
      if (span === undefined || span !== batch) {
        if (bytes >= DELTA_BYTES) {
          yield asRecord(this.origin, cells)
          cells = []
          bytes = 0
        }
        number += 1
      }
      batch = span
      const cell = changeAsCell(table, change, span ? number : 0)
      cells.push(cell)
      bytes += cellBytes(cell)
    }
    if (cells.length > 0) yield asRecord(this.origin, cells)
  }
}

export function asRecord({ expiresAtMs, id, partition, replica }: HeldOrigin, cells: readonly Cell[]) {
  const value: ObjectValue = [expiresAtMs]
  const mark: Cell = { kind: CellKind.unnumberedRecord, number: 0, namespace: '', key: id, value }
  return { partition: partition.name, replica, cells: [...cells, mark] }
}

function include(change: OwnChange, before: OwnChange): void {
  change.deposited = addQuantities(change.deposited, before.deposited)
  change.withdrawn = addQuantities(change.withdrawn, before.withdrawn)
  change.compensated = addQuantities(change.compensated, before.compensated)
}

/** Copies whose batches name only those that are still in them; a snapshot may be reading the originals. */
function withOwnSpans(changes: readonly OwnChange[]): OwnChange[] {
  let batch: OwnChange['span']
  let span: OwnChange['span']
  return changes.map((change) => {
    if (change.span !== batch) span = change.span && { members: [], bytes: change.span.bytes }
    batch = change.span
    const copy = { ...change, span }
    span?.members.push(copy)
    return copy
  })
}
