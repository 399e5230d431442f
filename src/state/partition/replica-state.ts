import type { ReplicaId } from '../../base/model/identity.js'
import { CellKind } from '../model/cell.js'
import type { Fold } from '../model/fold.js'
import type { CellRow, ReplicaIndex } from '../model/rows.js'
import type { CellTable } from '../table/cell-table.js'
import { hashNumber } from '../table/hash.js'
import type { ReplicaLog } from '../table/replica-log.js'

export interface Cover {
  readonly by: ReplicaState
  readonly above: number
}

/** What is held of one replica in one partition. */
export interface ReplicaState {
  readonly replica: ReplicaId
  readonly index: ReplicaIndex
  /** Everything numbered 1 to `known` has been seen (and, for the own replica, is durable). */
  known: number
  /** The state is exact when `known` has reached this (see `Delta.horizon`). */
  horizon: number
  /** Of a former replica: `known` when all known servers held the same cells of it. 0: never, or more has come since. */
  agreedAt: number
  readonly log: ReplicaLog
  /** Sum of the hashes of its cells, modulo 2^32; compared between servers whose vectors are equal. */
  checksum: number
  /** The same of its provisional withdrawals, which `checksum` leaves out because they expire. */
  provisionals: number
  cellCount: number
  /** Every known server holds its writes up to this number, as it says itself. */
  stableUpTo: number
  /** Its last write that others have to hold before they go on with passed items. Kept of the own replica only. */
  awaitedAt: number
  /** Its counter cells up to this number are gone, by its write `sweptAt`. */
  sweptTo: number
  sweptAt: number
  /** Up to this number they have been removed here. */
  removedTo: number
  /** What it takes over, each fold of a server further than the one before. */
  readonly folds: Fold[]
  /** Replicas that take it over: by their counter cells above a number. */
  coveredBy: readonly Cover[]
}

/** The cells are those that the replica had at `known`: only then does an equal vector mean equal state (invariant D3). */
export function isExact(state: Position): boolean {
  return hasAll(state) && state.removedTo >= state.sweptTo
}

/** Nothing is missing; cells that the replica has swept may still be here. */
export function hasAll({ known, horizon }: Pick<ReplicaState, 'known' | 'horizon'>): boolean {
  return known >= horizon
}

type Position = Pick<ReplicaState, 'known' | 'horizon' | 'removedTo' | 'sweptTo'>

/** Exact, or as much as is left of a former replica: nobody known has more, and all have the same (invariant D5). */
export function isComplete(state: Position & Pick<ReplicaState, 'agreedAt'>): boolean {
  return isExact(state) || state.agreedAt === state.known
}

/** A cell of the replica counts in its sums from now on (1), or no more (-1). */
export function sumUp(state: ReplicaState, table: CellTable, row: CellRow, sign: 1 | -1): void {
  state.checksum = (state.checksum + sign * table.hashOf(row)) | 0
  const entry = table.entryOf(row)
  if (table.namespaceOf(entry).kind !== CellKind.provisional) return
  const hash = hashNumber(table.entryHashOf(entry), table.numberOf(row))
  state.provisionals = (state.provisionals + sign * hash) | 0
}
