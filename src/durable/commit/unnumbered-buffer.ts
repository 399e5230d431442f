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

/** The fields shared by all journal records of one buffer. */
export interface HeldOrigin {
  readonly partition: Partition
  /** The replica under which the writes were journalled. */
  readonly replica: ReplicaId
  /** The key of the marker cells that are numbered with the writes; see numbered-marks.ts. */
  readonly id: string
  /** Until when the id must be known, in running time. */
  readonly expiresAtMs: number
  /** Whether the writes come from an earlier start of this server, or of the server whose directory was copied. */
  readonly isAdopted: boolean
}

/** The kinds whose changes can be coalesced, because they commute or the last one wins. */
const MERGED_KINDS: ReadonlySet<number> = new Set([
  CellKind.counter,
  CellKind.register,
  CellKind.member,
  CellKind.event,
  CellKind.provisional,
  CellKind.operation,
  CellKind.tally,
  CellKind.saveNumber,
])

/** The kinds that are written once and removed when they expire. */
const EXPIRING_KINDS: ReadonlySet<number> = new Set([CellKind.event, CellKind.operation])

/**
 * Holds one partition's local writes that are durable but have no sequence number. Writes are coalesced to one
 * change per entry, because a server may be isolated for weeks. As with numbered cells, a rewritten entry moves to
 * the position of its last write and leaves its previous batch.
 */
export class UnnumberedBuffer {
  /** Reached when all of the buffer's writes are numbered. */
  readonly numbered = new Milestone<WritePosition>()
  /**
   * One for each entry that was written without a number, until it gets one. The queue bounds those of earlier starts.
   */
  private readonly changes = new Map<EntryRow, OwnChange>()
  /** The replica under which numbering has begun. */
  private begunAs: ReplicaId | undefined
  private isClosed = false
  /** Expired changes that a running snapshot may still refer to, although their rows may have been reused. */
  private readonly expired = new WeakSet<OwnChange>()

  constructor(
    readonly origin: HeldOrigin,
    private readonly inOneFlush: number,
  ) {}

  get size(): number {
    return this.changes.size
  }

  get isBegun(): boolean {
    return this.begunAs === this.origin.partition.ownReplica.replica
  }

  /**
   * Whether another process may still write as these writes' replica, and number them itself. They stay here until
   * that is resolved (I6).
   */
  get isLeft(): boolean {
    const { partition, replica } = this.origin
    return partition.writtenElsewhere.has(replica)
  }

  has(entry: EntryRow): boolean {
    return this.changes.has(entry)
  }

  /** Returns what the buffered writes add to the local rights to an entry. */
  rightsTo(entry: EntryRow): Quantity {
    const change = this.changes.get(entry)
    if (!change) return 0
    return [...(change.granted?.values() ?? [])].reduce(subtractQuantities, counterContribution(change))
  }

  /** Whether a later generation may be coalesced into this buffer. */
  takes(generation: Generation, replica: ReplicaId): boolean {
    if (this.isClosed || this.origin.isAdopted || replica !== this.origin.replica) return false
    return this.isMergeable(generation)
  }

  /** Adds a generation that is in the journal or about to be appended. */
  add(generation: Generation): void {
    if (!this.isMergeable(generation)) this.isClosed = true
    for (const change of numberingOrder(generation)) {
      const before = this.changes.get(change.entry)
      if (before) include(change, before)
      this.changes.delete(change.entry)
      this.changes.set(change.entry, change)
    }
  }

  /** Grants and fold writes must be numbered exactly as written. Few of them are pending when numbering is held. */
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

  /**
   * Drops the changes that turn out to be in numbered cells already, whether those came from peers or the journal.
   */
  dropNumbered(): void {
    const { id, partition } = this.origin
    const isNumbered = areNumbered(partition.table, id) ? () => true : numberedPart(partition.table, id)
    const numbered = this.generation().filter(({ entry }) => isNumbered(entry))
    for (const { entry } of numbered) this.changes.delete(entry)
    if (numbered.length > 0) partition.forgetUnnumbered(numbered)
  }

  /** Drops expired operation ids and events, which no other server has seen. It yields once per change examined. */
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

  /** Removes and returns the oldest changes, up to one flush's worth. The caller must make that flush durable. */
  take(): Generation {
    const { partition } = this.origin
    const taken: OwnChange[] = []
    if (!this.isBegun) {
      // Page out long grant lists before the first marker. A cell written after it without its change would pass for
      // numbered.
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
    const most = Math.min(MAX_GENERATION_CHANGES, this.inOneFlush)
    let bytes = 0
    let batch: OwnChange['span']
    for (const change of this.changes.values()) {
      const { entry, object, span } = change
      if (span === undefined || span !== batch) {
        if (taken.length >= most || bytes >= MAX_GENERATION_OBJECT_BYTES) break
      }
      batch = span
      bytes += object ? valueBytes(object) : 0
      taken.push(change)
      this.changes.delete(entry)
    }
    return withOwnSpans(taken)
  }

  /** Whether an earlier start of this server has already numbered part of the buffer. */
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

  /** Captures the buffer for a snapshot. Changes that are numbered before the result is read are skipped. */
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

/**
 * Copies the changes with spans that list only the remaining members, because a snapshot may be reading the
 * originals.
 */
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
