/**
 * Two servers that have not heard from each other can both apply one operation id. Each such *application* leaves an
 * operation cell under the same key, so every server sees the duplicate once it has merged both.
 *
 * This module is the only one that interprets the cells under an id. `examine` turns them into applications, and
 * `effectiveOf` picks the one that a retry is answered with and that a fold keeps.
 *
 * Operation cells expire, and a fold keeps only one per id. A duplicate that needs a person is therefore copied into a
 * *report cell*, which is renewed until the duplicate is resolved. Any server may write one, and their values merge
 * by union: an application's `takenBack`, `isVoid`, `isResolved` and `isFreed` are each set once and never unset.
 */

import type { WireValue } from '../../base/codec/wire-value.js'
import { type ReplicaId, serverOfReplica } from '../../base/model/identity.js'
import { CellKind, type ObjectValue } from '../model/cell.js'
import { isUpTo } from '../model/fold.js'
import type { EntryRow } from '../model/rows.js'
import type { Partition } from '../partition/partition.js'
import { outcomeOf, readProvisional } from '../partition/provisional.js'
import type { ReplicaState } from '../partition/replica-state.js'
import {
  amountFromWire,
  depositOf,
  type OperationCell,
  operationFromValue,
  UNDONE,
} from './operation-cell.js'

/** An operation id in its storage. */
export interface OperationPlace {
  readonly partition: Partition
  readonly storage: string
  readonly operationId: string
}

/** Whether cells under an id may be dropped now without erasing a duplicate that has not been reported. */
export type MayForget = (place: OperationPlace) => boolean

/** An operation cell, and where it was written. */
export interface WrittenCell extends OperationCell {
  readonly value: ObjectValue
  readonly isExpired: boolean
  readonly writer: ReplicaState
  /** The last sequence number of the cell's batch, or undefined while the cell is on its way to the journal. */
  readonly number: number | undefined
}

/** One replica's application of an operation id. */
export interface Application {
  readonly origin: ReplicaId
  /** 0 for an operation of version 0.1.0. */
  readonly madeAtMs: number
  readonly content: string
  readonly withdrawalId: string
  /** What a deposit, an insertion or a take moved. */
  readonly amount: bigint | undefined
  readonly takenBack: bigint | undefined
  /** True if it was undone by a checkpoint, or was a provisional withdrawal and has been compensated. */
  readonly isVoid: boolean
  readonly isResolved: boolean
  /** Set if its origin was lost, and a save that lacks it was corrected. It then holds the id no longer. */
  readonly isFreed?: boolean | undefined
  /** Undefined once the cell has expired, or when only a report remembers the application. */
  readonly cell?: WrittenCell | undefined
  /** True if the cell has expired but is still stored. */
  readonly isExpired?: boolean | undefined
}

/** One server's report cell. */
export interface Report {
  readonly writer: ReplicaId
  readonly expiresAtMs: number
  readonly applications: readonly Application[]
}

/** Everything that this server knows about one operation id. */
export interface Findings {
  /** Earliest first, in an order on which all servers agree. */
  readonly applications: readonly Application[]
  /** The applications that still have an effect. */
  readonly standing: readonly Application[]
  /** Whether the id has taken effect more than once, and nobody has resolved that. */
  readonly isOpen: boolean
  readonly reports: readonly Report[]
}

/**
 * An expired cell normally means nothing, since its id may be used again. With `retryWindowMs`, it still counts if
 * another cell was made within that time of it, because the second caller cannot have waited for the expiry.
 */
export function examine(place: OperationPlace, retryWindowMs = 0): Findings {
  const cells = cellsOf(place)
  const wasRetried = (cell: WrittenCell) =>
    cell.madeAtMs > 0 &&
    cells.some((other) => other !== cell && Math.abs(other.madeAtMs - cell.madeAtMs) < retryWindowMs)
  const counted = cells.filter((cell) => !cell.isExpired || cell.content === UNDONE || wasRetried(cell))
  return findingsOf(place, counted)
}

/**
 * Returns the application that holds the id, or undefined if the id is free. An undo frees an id. A compensated
 * withdrawal and a deposit that was taken back still hold it, but yield to an application whose effect remains.
 */
export function effectiveOf(place: OperationPlace, cells = liveCellsOf(place)): WrittenCell | undefined {
  const { applications, standing } = findingsOf(place, cells)
  const intact = standing.filter(({ cell, takenBack }) => cell && takenBack === undefined)
  // Only the writer of an application can undo it or take it back, so a fold must not overwrite this replica's own.
  const own = intact.filter(({ cell }) => cell?.writer === place.partition.ownReplica)
  return [...own, ...intact, ...standing, ...applications].find(
    (each) => each.cell && !each.isFreed && !isUndone(each, cells),
  )?.cell
}

/** Returns the one cell under an id that this replica has to hold once the replicas that it folds are dropped. */
export function cellToKeep(place: OperationPlace): WrittenCell | undefined {
  const { ownReplica } = place.partition
  const cells = liveCellsOf(place).filter(
    ({ writer }) => writer === ownReplica || writer.coveredBy.some(({ by }) => by === ownReplica),
  )
  const undone = cells.filter(({ content }) => content === UNDONE)
  return effectiveOf(place, cells) ?? undone.find(({ writer }) => writer === ownReplica) ?? undone[0]
}

function findingsOf(place: OperationPlace, cells: readonly WrittenCell[]): Findings {
  const reports = reportsOf(place)
  const merged = new Map<string, Application>()
  const add = (next: Application) => merged.set(identityOf(next), join(merged.get(identityOf(next)), next))
  for (const report of reports) report.applications.forEach(add)
  for (const cell of cells) {
    const application = cell.content === UNDONE ? undefined : applicationOf(cell, cells, merged)
    if (application) add(cell.isExpired ? { ...application, cell: undefined, isExpired: true } : application)
  }
  const applications = [...merged.values()]
    .map((each) => ({ ...each, isVoid: each.isVoid || isUndone(each, cells) || isCompensated(place, each) }))
    .sort((left, right) => left.madeAtMs - right.madeAtMs || (left.origin < right.origin ? -1 : 1))
  // An id may be used again once it has expired, so a resolved application counts only while its cell lives.
  const standing = applications.filter(
    (each) => !each.isVoid && !isWhollyTakenBack(each) && (each.cell !== undefined || !each.isResolved),
  )
  const isOpen = standing.length > 1 && standing.some(({ isResolved }) => !isResolved)
  return { applications, standing, isOpen, reports }
}

/**
 * If `later` is a deposit that its origin has yet to take back, returns the equal, earlier deposit that stays. The
 * order is total, so the earliest deposit is never taken back, whichever of the others a server has seen.
 */
export function twinOf({ standing }: Findings, later: Application): Application | undefined {
  if (!later.cell?.isReversible || later.takenBack !== undefined || later.isResolved) return undefined
  return standing
    .slice(0, standing.indexOf(later))
    .find(
      ({ amount, cell, content }) =>
        cell?.isReversible && content === later.content && amount === later.amount,
    )
}

/** Whether taking deposits back can still end the duplicate without a person. */
export function isReversible(findings: Findings): boolean {
  return findings.standing.slice(1).every((later) => twinOf(findings, later) !== undefined)
}

/** Whether a report already says everything that is known about these applications. */
export function covers(report: Report, applications: readonly Application[]): boolean {
  const listed = new Map(report.applications.map((each) => [identityOf(each), each]))
  return applications.every((each) => {
    const known = listed.get(identityOf(each))
    return known?.isResolved || (known && JSON.stringify(toWire(known)) === JSON.stringify(toWire(each)))
  })
}

/**
 * Returns the write of this replica's report cell, which omits past uses of the id that every report has closed. The
 * report lasts at least as long as the operation cells, which would otherwise show a resolved duplicate again.
 */
export function reportWrite(
  { operationId, partition, storage }: OperationPlace,
  { applications, reports }: Pick<Findings, 'applications' | 'reports'>,
  leastExpiryMs: number,
): { readonly entry: EntryRow; readonly object: ObjectValue } {
  const { table } = partition
  const open = new Set(reports.flatMap((report) => report.applications.filter(isUnresolved).map(identityOf)))
  const kept = applications.filter((each) => each.cell || each.isExpired || open.has(identityOf(each)))
  const expiries = kept.map(({ cell }) =>
    cell ? partition.inOwnTime(cell.expiresAtMs, cell.writer.replica) : 0,
  )
  return {
    entry: table.entry(table.namespace(CellKind.duplicate, storage), operationId),
    object: [Math.max(leastExpiryMs, ...expiries), kept.map(toWire)],
  }
}

export function isUnresolved({ isResolved }: Application): boolean {
  return !isResolved
}

export function identityOf({ madeAtMs, origin }: Application): string {
  return madeAtMs === 0 ? serverOfReplica(origin) : `${origin} ${madeAtMs}`
}

function isWhollyTakenBack({ amount, takenBack }: Application): boolean {
  return takenBack !== undefined && takenBack === amount
}

function join(known: Application | undefined, next: Application): Application {
  if (!known) return next
  return {
    ...known,
    takenBack: known.takenBack ?? next.takenBack,
    isVoid: known.isVoid || next.isVoid,
    isResolved: known.isResolved || next.isResolved,
    isFreed: known.isFreed || next.isFreed,
    isExpired: known.isExpired || next.isExpired,
    // Of a cell and its copy, the copy lasts longer.
    cell: next.cell && next.cell.writer.coveredBy.length === 0 ? next.cell : (known.cell ?? next.cell),
  }
}

/** Returns undefined for a cell that merely repeats another one. */
function applicationOf(
  cell: WrittenCell,
  cells: readonly WrittenCell[],
  known: ReadonlyMap<string, Application>,
): Application | undefined {
  const { content, madeAtMs, takenBack, withdrawalId, writer } = cell
  const amount = depositOf(cell)?.amount ?? cell.amount
  const facts = { madeAtMs, content, withdrawalId, amount, takenBack, isVoid: false, isResolved: false, cell }
  if (cell.origin !== undefined) return { ...facts, origin: cell.origin }

  // A cell of version 0.1.0 does not name its origin, so a fold's copy is recognised by its content.
  const isCopied = writer.coveredBy.some(({ by }) =>
    cells.some((other) => other.writer === by && other.origin === undefined && other.content === content),
  )
  if (isCopied) return undefined
  const isCopy = writer.folds.length > 0 && !known.has(serverOfReplica(writer.replica))
  const original = [...known.values()].find(
    (each) => !each.cell && each.madeAtMs === 0 && each.content === content,
  )
  return { ...facts, origin: isCopy && original ? original.origin : writer.replica }
}

function isUndone({ origin }: Application, cells: readonly WrittenCell[]): boolean {
  return cells.some((cell) => cell.content === UNDONE && isUpTo(origin, cell.origin ?? cell.writer.replica))
}

function isCompensated({ partition, storage }: OperationPlace, { withdrawalId }: Application): boolean {
  const entry = partition.table.findNamespace(CellKind.provisional, storage)?.entries.get(withdrawalId)
  const found = entry === undefined ? undefined : readProvisional(partition, entry)
  return found !== undefined && outcomeOf(found.withdrawal.state) === 'compensated'
}

function liveCellsOf(place: OperationPlace): WrittenCell[] {
  return cellsOf(place).filter(({ isExpired }) => !isExpired)
}

function cellsOf({ operationId, partition, storage }: OperationPlace): WrittenCell[] {
  const stored = partition.table.operations.find(storage, operationId).map((each) => ({
    value: each.cell.value,
    writer: partition.stateAt(each.replica),
    number: each.cell.number + each.batchRest,
    isExpired: partition.hasExpired(each),
  }))
  return latestValues(partition, stored, partition.pendingOperation(storage, operationId)).map(
    ({ isExpired = false, number, value, writer }) => ({
      ...operationFromValue(value),
      value,
      writer,
      number,
      isExpired,
    }),
  )
}

/** Includes expired reports. They are all removed together, so an open one cannot outlast the one that closed it. */
function reportsOf({ operationId, partition, storage }: OperationPlace): Report[] {
  const { own, table } = partition
  const entry = table.findNamespace(CellKind.duplicate, storage)?.entries.get(operationId)
  if (entry === undefined) return []
  const stored = table
    .cellsOf(entry)
    .map((row) => ({ value: table.objectValue(row), writer: partition.stateAt(table.replicaOf(row)) }))
  return latestValues(partition, stored, own.pendingObject(entry)).map(
    ({ value: [expiresAtMs, listed], writer }) => ({
      writer: writer.replica,
      expiresAtMs,
      applications: Array.isArray(listed) ? listed.flatMap((each) => fromWire(each) ?? []) : [],
    }),
  )
}

interface WrittenValue {
  readonly value: ObjectValue
  readonly writer: ReplicaState
  readonly number?: number
  readonly isExpired?: boolean
}

/** Returns each replica's latest value, including this server's write on its way to the journal. */
function latestValues(
  partition: Partition,
  stored: readonly WrittenValue[],
  pending: ObjectValue | undefined,
): WrittenValue[] {
  const { ownReplica } = partition
  // The cells of a dropped replica are removed in slices, and its successor already holds what counts of them.
  const present = stored.filter(({ writer }) => partition.replica(writer.replica) === writer)
  if (!pending) return present
  return [...present.filter(({ writer }) => writer !== ownReplica), { value: pending, writer: ownReplica }]
}

function toWire(application: Application): WireValue {
  const { amount, content, isResolved, isVoid, madeAtMs, origin, takenBack, withdrawalId } = application
  const amounts = [amount, takenBack].map((each) => (each === undefined ? null : String(each)))
  const freed = application.isFreed ? [true] : []
  return [origin, madeAtMs, content, withdrawalId, ...amounts, isVoid, isResolved, ...freed]
}

function fromWire(value: WireValue): Application | undefined {
  if (!Array.isArray(value)) return undefined
  const [origin, madeAtMs, content, withdrawalId, amount, takenBack, isVoid, isResolved, isFreed] = value
  if (typeof origin !== 'string' || typeof madeAtMs !== 'number') return undefined
  return {
    origin,
    madeAtMs,
    content: String(content),
    withdrawalId: String(withdrawalId),
    amount: amountFromWire(amount),
    takenBack: amountFromWire(takenBack),
    isVoid: isVoid === true,
    isResolved: isResolved === true,
    ...(isFreed === true && { isFreed }),
  }
}
