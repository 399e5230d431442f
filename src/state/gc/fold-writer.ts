import { incarnationOfReplica, type ReplicaId, serverOfReplica } from '../../base/model/identity.js'
import { CellKind, type ObjectValue } from '../model/cell.js'
import { type Fold, foldToValue, isOfServer, isUpTo } from '../model/fold.js'
import { foldedEventToValue } from '../model/folded-event.js'
import { compareTimestamps } from '../model/hybrid-clock.js'
import type { CellRow, EntryRow, ReplicaIndex } from '../model/rows.js'
import { cellToKeep, type MayForget } from '../operations/applications.js'
import { isSameApplication } from '../operations/operation-cell.js'
import { despiteDamage } from '../packed/damage.js'
import { rowsWithGrants } from '../partition/dormant/scans.js'
import { isAmong } from '../partition/fold-index.js'
import type { Partition } from '../partition/partition.js'
import { provisionalToValue, readProvisional } from '../partition/provisional.js'
import type { ReplicaState } from '../partition/replica-state.js'
import type { StoredOperation } from '../table/operation-log.js'
import { isExpired } from './expiry.js'
import { formerReplicas, rowsOf } from './rights-reclaimer.js'

/** Fewer queued entries than this come from ordinary traffic. */
const MANY_ENTRIES = 1_000

/** The kinds that a fold does not copy, because they are the replica's own metadata. */
const NOT_COPIED: ReadonlySet<number> = new Set([
  CellKind.member,
  CellKind.fold,
  CellKind.freed,
  CellKind.clock,
  CellKind.held,
  CellKind.swept,
  // This marker's sequence number is meaningful only within its own replica.
  CellKind.numberedFrom,
])

/** One scan over all that may need work. */
interface Pass {
  readonly rows: IterableIterator<CellRow | StoredOperation | undefined>
  /** The folds that were open when it began, less those for which it has found work. They are done when it ends. */
  readonly finishing: Set<Fold>
}

/**
 * Writes this server's folds in one partition (see model/fold.ts), for its own former replicas and for retired
 * servers. It is pure and has no clock.
 *
 * `begin` writes the fold cell. `step` then rewrites, a bounded number per call, every cell that has something to
 * reclaim, and redirects this replica's grants whose receivers others have folded. A server that holds this
 * replica's writes up to `doneAt` no longer needs the folded replicas' cells. Once all members hold them, `release`
 * lets every server drop those cells.
 *
 * A fold is done when a whole scan has found nothing for it. A later fold waits for the next scan and does not disturb
 * this one, so folds finish however often servers leave. All progress is derived from the cells, so a restarted server continues where it left off.
 */
export class FoldWriter {
  /** For each finished fold, the sequence number at which this replica's cells include everything that it covers. */
  private readonly done = new WeakMap<Fold, number>()
  private pass: Pass | undefined
  /** Whether to scan although no fold is open, because grants may have to be redirected to another server's successor. */
  private isScanDue = true
  private replica: ReplicaId | undefined

  constructor(
    private readonly partition: Partition,
    private readonly mayForget: MayForget = () => true,
  ) {}

  /** Former replicas of this server, as far as they are known here. */
  formers(): ReplicaState[] {
    return formerReplicas(this.partition)
  }

  /**
   * Begins to fold `last` and all earlier replicas of its server, and continues any reclaims that they had begun.
   * The caller must have checked that no server holds more of their writes than this one. `isHeir` means that the
   * mesh has appointed this server to reclaim them.
   */
  begin(last: ReplicaId, isHeir = false): void {
    const { folds, ownReplica, own, writtenElsewhere } = this.partition
    // A fold covers all earlier replicas, so it must not begin while another process may write as one of them
    // (invariant I6).
    for (const replica of writtenElsewhere) if (isUpTo(replica, last)) return
    // Folding this server's own past would also cover replicas that another server is already reclaiming.
    const server = serverOfReplica(last)
    if (!isHeir && server === serverOfReplica(ownReplica.replica) && folds.isBeingTaken(server)) return
    if (this.hasBegun(last)) return
    const entry = this.entryToWrite(CellKind.fold, last)
    own.setObjectAlone(entry, foldToValue(ownReplica.replica, last))
    for (const inherited of this.begunBy(last)) this.begin(inherited)
  }

  /** The other servers that `last` and the earlier replicas of its server had begun to reclaim. */
  private begunBy(last: ReplicaId): ReplicaId[] {
    const { folds, ownReplica } = this.partition
    return this.partition
      .replicas()
      .filter((state) => state !== ownReplica && isUpTo(state.replica, last))
      .flatMap((state) => state.folds.map((fold) => fold.last))
      .filter((other) => !isOfServer(other, last) && !folds.isRetired(other))
  }

  /**
   * The sequence number from which a fold may be released, or undefined while work remains. The folded replicas' cells
   * stop those of the servers that they had begun to fold from counting, so these must be done too.
   */
  doneAt(last: ReplicaId | undefined = this.last): number | undefined {
    if (last === undefined) return undefined
    const { folds, ownReplica } = this.partition
    let doneAt = 0
    for (const each of [last, ...this.begunBy(last).filter((other) => !folds.isReleased(other))]) {
      const fold = ownReplica.folds.find((own) => isUpTo(each, own.last))
      const number = fold && this.done.get(fold)
      if (number === undefined) return undefined
      doneAt = Math.max(doneAt, number)
    }
    return doneAt
  }

  /** Whether the fold cell has been written, even if it is not durable yet. */
  hasBegun(last: ReplicaId): boolean {
    return isAmong(last, this.partition.ownReplica.folds) || this.pending(CellKind.fold, last) !== undefined
  }

  /** Whether the last `step` ran out of its limit. */
  get isScanning(): boolean {
    return (
      !this.partition.folds.isEmpty &&
      (this.pass !== undefined || this.partition.foldWork.size > MANY_ENTRIES)
    )
  }

  /** Moves on by about `limit` cells. `nowMs` is wall time: shared state that has expired is not reclaimed. */
  step(limit: number, nowMs: number): void {
    const { folds, foldWork, ownReplica } = this.partition
    if (folds.isEmpty) return
    if (this.replica !== ownReplica.replica) this.startOver()
    for (const entry of foldWork) {
      if (limit-- <= 0) return
      foldWork.delete(entry)
      this.touch(entry)
    }
    this.pass ??= this.beginPass()
    for (; this.pass && limit > 0; limit--) {
      const { done, value: cell } = this.pass.rows.next()
      if (done) {
        for (const fold of this.pass.finishing) this.done.set(fold, ownReplica.known)
        this.pass = undefined
      } else if (typeof cell === 'number') this.take(cell, nowMs)
      else if (cell !== undefined && this.takeOperation(cell))
        this.foundWork(this.partition.replicaAt(cell.replica))
    }
  }

  private beginPass(): Pass | undefined {
    const open = this.partition.ownReplica.folds.filter((fold) => !this.done.has(fold))
    if (open.length === 0 && !this.isScanDue) return undefined
    this.isScanDue = false
    // A crash may have come between the cell of a fold and those of the reclaims that it continues.
    for (const { last } of open) for (const inherited of this.begunBy(last)) this.begin(inherited)
    return { rows: this.rows(open), finishing: new Set(open) }
  }

  /** Notes that something of a replica was left to do, so that only a later scan can finish the folds that cover it. */
  private foundWork(replica: ReplicaId): void {
    this.isScanDue = true
    for (const fold of this.partition.ownReplica.folds) {
      if (!isUpTo(replica, fold.last)) continue
      this.done.delete(fold)
      this.pass?.finishing.delete(fold)
    }
  }

  /** The latest former replica of this server that is folded into the present one. */
  get last(): ReplicaId | undefined {
    const { folds, replica } = this.partition.ownReplica
    return folds.findLast(({ last }) => isOfServer(last, replica))?.last
  }

  /** Returns the last replica of each retired server that this one is reclaiming. */
  others(): ReplicaId[] {
    const { folds, ownReplica } = this.partition
    const isOther = (last: ReplicaId) => !isOfServer(last, ownReplica.replica) || folds.gone.isFenced(last)
    return ownReplica.folds.map(({ last }) => last).filter(isOther)
  }

  /** Allows the folded replicas to be dropped. Call it only when every current member holds the fold. */
  release(last: ReplicaId | undefined = this.last): void {
    const { ownReplica, own } = this.partition
    if (last === undefined || this.isReleased(last)) return
    own.setObject(this.entryToWrite(CellKind.freed, last), foldToValue(ownReplica.replica, last))
  }

  isReleased(last: ReplicaId | undefined = this.last): boolean {
    if (last === undefined) return false
    if (this.pending(CellKind.freed, last) !== undefined) return true
    const { folds, ownReplica } = this.partition
    // A release of another server's replica by a former incarnation does not count here. The current replica repeats
    // it, so that `releasedAt` has a number.
    return isOfServer(last, ownReplica.replica)
      ? folds.isReleased(last)
      : folds.isRetired(last) || this.releasedAt(last) !== undefined
  }

  /** Number of the write that released the fold; undefined while there is none. */
  releasedAt(last: ReplicaId): number | undefined {
    const { ownReplica, table } = this.partition
    for (const entry of table.findNamespace(CellKind.freed, '')?.entries.values() ?? []) {
      const row = table.findCell(entry, ownReplica.index)
      if (row < 0) continue
      const released = String(table.objectValue(row)[2])
      // The fold of this server's own past may reach beyond a retired replica of its name.
      if (isOfServer(last, ownReplica.replica) ? isUpTo(last, released) : released === last)
        return table.numberOf(row)
    }
    return undefined
  }

  private startOver(): void {
    this.replica = this.partition.ownReplica.replica
    this.pass = undefined
    this.isScanDue = true
  }

  /** Yields the rows and operation cells that may need work. Cells that arrive during the scan are queued in `foldWork`. */
  private *rows(open: readonly Fold[]): IterableIterator<CellRow | StoredOperation | undefined> {
    const { folds, table, ownReplica } = this.partition
    const taken = this.partition.replicas().filter(({ replica }) => isAmong(replica, open))
    yield* rowsOf(this.partition, taken)
    for (const state of taken) {
      for (const stored of table.operations.after(state.index, 0)) {
        // The index of a replica that was dropped meanwhile may belong to another one by now.
        if (this.partition.replica(state.replica) !== state) break
        yield stored
      }
    }
    for (const row of rowsWithGrants(this.partition, folds.withGrantsToFolded)) {
      if (row === undefined || ownReplica.folds.length > 0 || table.replicaOf(row) === ownReplica.index)
        yield row
    }
  }

  private take(row: CellRow, nowMs: number): void {
    const { table } = this.partition
    const entry = table.entryOf(row)
    if (entry < 0) return
    if (table.namespaceOf(entry).kind === CellKind.counter) this.touch(entry)
    else if (this.takeObject(entry, row, nowMs))
      this.foundWork(this.partition.replicaAt(table.replicaOf(row)))
  }

  /** Returns whether something was left to do. */
  private takeObject(entry: EntryRow, row: CellRow, nowMs: number): boolean {
    const { table, ownReplica } = this.partition
    const { kind } = table.namespaceOf(entry)
    if (ownReplica.folds.length === 0 || NOT_COPIED.has(kind)) return false
    if (
      kind === CellKind.register ? isExpired(table.objectValue(row), nowMs) : this.partition.isForgotten(row)
    )
      return false
    if (kind === CellKind.provisional) return despiteDamage(() => this.takeProvisional(entry)) ?? true
    // A tally that its writer has emptied has only its expiry.
    if (kind === CellKind.tally && table.objectValue(row).length === 1) return false
    if (kind === CellKind.event) return this.takeEvent(entry, row)
    const value = this.valueToTake(entry, row, kind)
    if (value === undefined) return false
    this.partition.own.setObject(entry, value)
    return true
  }

  /** Copies an event, and returns whether that was left to do. The scan meets a replica's events in their order. */
  private takeEvent(entry: EntryRow, row: CellRow): boolean {
    const { own, table } = this.partition
    const copy = table.entry(table.namespace(CellKind.foldedEvent, ''), table.keyOf(entry))
    const value = this.valueToTake(copy, row, CellKind.event)
    if (value === undefined) return false
    const writer = this.partition.replicaAt(table.replicaOf(row))
    own.setObject(copy, foldedEventToValue(value, writer, table.numberOf(row)))
    return true
  }

  /**
   * Reclaims an operation cell, and returns whether something was left to do. A replica has one cell for each id, so
   * where several meet, a duplicate among them must be reported before all but one are lost.
   */
  private takeOperation(stored: StoredOperation): boolean {
    const { partition } = this
    const { own, ownReplica, table } = partition
    const { key: operationId, namespace: storage, value } = stored.cell
    const copy = (taken: ObjectValue, writer: ReplicaIndex) => {
      own.setObject(table.operationEntry(storage, operationId), this.inOwnTime(taken, writer))
      return true
    }
    const present =
      partition.pendingOperation(storage, operationId) ??
      table.operations.find(storage, operationId).find(({ replica }) => replica === ownReplica.index)?.cell
        .value
    if (present === undefined && !partition.hasExpired(stored)) return copy(value, stored.replica)
    if (present !== undefined && isSameApplication(present, value)) return false

    const place = { partition, storage, operationId }
    if (!this.mayForget(place)) return true
    const kept = cellToKeep(place)
    return kept !== undefined && kept.writer !== ownReplica && copy(kept.value, kept.writer.index)
  }

  /** Converts the expiry of a former replica's value to this replica's running time. */
  private inOwnTime([stampMs, ...rest]: ObjectValue, writer: ReplicaIndex): ObjectValue {
    const { partition } = this
    return [stampMs === 0 ? 0 : partition.inOwnTime(stampMs, partition.replicaAt(writer)), ...rest]
  }

  private touch(entry: EntryRow): void {
    const unfinished = [...this.partition.folds.unfinished(entry)]
    for (const replica of unfinished) this.foundWork(replica)
    if (unfinished.length > 0) this.partition.own.touch(entry)
  }

  /**
   * Returns the value that the local cell needs in order to replace the former one, or undefined if it already does.
   */
  private valueToTake(entry: EntryRow, row: CellRow, kind: number): ObjectValue | undefined {
    const { table, own, ownReplica } = this.partition
    const ownRow = table.findCell(entry, ownReplica.index)
    const present = own.pendingObject(entry) ?? (ownRow < 0 ? undefined : table.objectValue(ownRow))
    const former = table.objectValue(row)
    if (kind === CellKind.register)
      return present === undefined || isLater(former, present) ? former : undefined
    const isNews = present === undefined || (kind === CellKind.saveNumber && isLaterSession(former, present))
    return isNews ? this.inOwnTime(former, table.replicaOf(row)) : undefined
  }

  /**
   * Copies the most final state of a provisional withdrawal. Another server's withdrawal is adopted together with
   * its debt, so it waits until the local counter cell includes that server's.
   */
  private takeProvisional(entry: EntryRow): boolean {
    const { folds, own, ownReplica, table } = this.partition
    const found = readProvisional(this.partition, entry)
    if (!found) return false
    let { withdrawal } = found
    const isOther = !isOfServer(withdrawal.replica, ownReplica.replica)
    if (isOther) {
      const counter = table.findNamespace(CellKind.counter, withdrawal.storage)?.entries.get(withdrawal.item)
      const holder = counter === undefined ? undefined : folds.debtorOf(counter, withdrawal.replica)
      if (holder !== ownReplica.replica) return counter !== undefined && folds.isUnfinished(counter)
      withdrawal = { ...withdrawal, replica: holder }
    }
    const value = provisionalToValue(withdrawal, found.expiresAtMs, ownReplica.replica)
    const ownRow = table.findCell(entry, ownReplica.index)
    const present = own.pendingObject(entry) ?? (ownRow < 0 ? undefined : table.objectValue(ownRow))
    if (present !== undefined && present[1] === value[1]) return false
    own.setObject(entry, value)
    if (isOther) this.partition.onChange(entry)
    return true
  }

  /** Returns the fold or release for `last` that is written but not yet durable. */
  private pending(kind: number, last: ReplicaId): ObjectValue | undefined {
    const { own, table } = this.partition
    for (const entry of table.findNamespace(kind, '')?.entries.values() ?? []) {
      const value = own.pendingObject(entry)
      if (value?.[2] === last) return value
    }
    return undefined
  }

  /**
   * Picks the entry for a fold or release cell. Its key only tells folds apart, so the entries of finished
   * retirements are reused; otherwise each retired server would leave a key behind.
   */
  private entryToWrite(kind: number, last: ReplicaId): EntryRow {
    const { folds, own, ownReplica, table } = this.partition
    const namespace = table.namespace(kind, '')
    if (isOfServer(last, ownReplica.replica)) return table.entry(namespace, last)
    for (let place = 0; ; place++) {
      const entry = table.entry(namespace, String(place))
      const row = table.findCell(entry, ownReplica.index)
      const before = own.pendingObject(entry) ?? (row < 0 ? undefined : table.objectValue(row))
      if (before === undefined || folds.isRetired(String(before[2]))) return entry
    }
  }
}

/** Registers: [expires, wallMs, counter, bytes]. */
function isLater(left: ObjectValue, right: ObjectValue): boolean {
  const [, leftMs, leftCounter] = left
  const [, rightMs, rightCounter] = right
  if (typeof leftMs !== 'number' || typeof leftCounter !== 'number') return false
  if (typeof rightMs !== 'number' || typeof rightCounter !== 'number') return true
  return (
    compareTimestamps({ wallMs: leftMs, counter: leftCounter }, { wallMs: rightMs, counter: rightCounter }) >
    0
  )
}

/** The latest of some replicas of one server. */
export function latest(replicas: Iterable<ReplicaId>): ReplicaId | undefined {
  let found: ReplicaId | undefined
  for (const replica of replicas) {
    if (found === undefined || incarnationOfReplica(replica) > incarnationOfReplica(found)) found = replica
  }
  return found
}

/** Compares two cells of save-numbers.ts. Only the wall clock orders the numbers of different lines. */
function isLaterSession([, line, number, minute]: ObjectValue, other: ObjectValue): boolean {
  return line === other[1]
    ? (number as number) > (other[2] as number)
    : (minute as number) > (other[3] as number)
}
