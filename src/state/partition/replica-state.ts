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
  /**
   * For a former replica, the value of `known` at which all known servers held the same cells of it. It is 0 if they
   * never did or a cell has changed since.
   */
  agreedAt: number
  readonly log: ReplicaLog
  /** Sum of the hashes of its cells, modulo 2^32; compared between servers whose vectors are equal. */
  checksum: number
  /** A separate checksum of the replica's provisional withdrawals, which `checksum` omits because they expire. */
  provisionals: number
  cellCount: number
  /** The sequence number up to which, by the replica's own report, every known server holds its writes. */
  stableUpTo: number
  /**
   * The replica's last write that all servers must hold before zeroing continues. Used only for the local replica.
   */
  awaitedAt: number
  /**
   * The GC watermark: the replica's counter cells up to this number are gone, as declared by its write `sweptAt`.
   */
  sweptTo: number
  sweptAt: number
  /** The number up to which those cells have actually been removed from the local table. */
  removedTo: number
  /** The folds that this replica has written. Each fold of a server reaches further than the one before. */
  readonly folds: Fold[]
  /** The replicas that fold this one, each with the number above which its counter cells include this one's. */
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

/**
 * Whether the state is exact, or is all that survives of a former replica because every known server holds the same
 * cells (invariant D5).
 */
export function isComplete(state: Position & Pick<ReplicaState, 'agreedAt'>): boolean {
  return isExact(state) || state.agreedAt === state.known
}

/** Adds a cell to the replica's checksums (1) or removes it from them (-1). */
export function sumUp(state: ReplicaState, table: CellTable, row: CellRow, sign: 1 | -1): void {
  state.checksum = (state.checksum + sign * table.hashOf(row)) | 0
  const entry = table.entryOf(row)
  if (table.namespaceOf(entry).kind !== CellKind.provisional) return
  const hash = hashNumber(table.entryHashOf(entry), table.numberOf(row))
  state.provisionals = (state.provisionals + sign * hash) | 0
}
