import { isReplicaId, type ReplicaId, serverOfReplica } from '../../base/model/identity.js'
import type { ObjectValue } from './cell.js'
import type { CellRow, EntryRow } from './rows.js'

/**
 * A *fold* takes over what the earlier replicas of a server wrote. It is a cell of the successor: [0, successor, last].
 * `last` is the latest folded replica; the fold covers all replicas before it, too. The successor is a later replica of the
 * same server, or another server that takes over one that is gone for good.
 *
 * The number of that cell is the mark. Each counter cell of the successor with a higher number *includes* the cells
 * that the folded replicas have under the same key. A server that merges such a cell stops counting those. So a fold
 * proceeds entry by entry and needs no mark in any counter cell. A successor of the successor covers all open folds
 * with its own.
 *
 * The cell names its writer, since a write that waits for a number may get it from a later replica. That replica must
 * not claim what the earlier one knew.
 */
export interface Fold {
  /** The latest folded replica. */
  readonly last: ReplicaId
  /** Number of the fold cell: counter cells above it include the folded ones. */
  readonly number: number
}

/** What the table has to know of folds (see folds.ts): which cells count, and who holds the rights of a replica. */
export interface FoldView {
  counts(row: CellRow): boolean
  holderOf(entry: EntryRow, replica: ReplicaId): ReplicaId
  isFolded(replica: ReplicaId): boolean
  rowsToTakeOver(entry: EntryRow): Iterable<CellRow>
}

export function foldToValue(successor: ReplicaId, last: ReplicaId): ObjectValue {
  return [0, successor, last]
}

/** The latest replica that the fold (or the release) of `writer` covers; undefined when the cell says nothing valid. */
export function foldedBy(value: ObjectValue, writer: ReplicaId): ReplicaId | undefined {
  const [, successor, last] = value
  if (successor !== writer || typeof last !== 'string' || !isReplicaId(last) || last === writer)
    return undefined
  return isOfServer(last, writer) && !isUpTo(last, writer) ? undefined : last
}

/** Whether two replicas are of one server. */
export function isOfServer(left: ReplicaId, right: ReplicaId): boolean {
  return serverOfReplica(left) === serverOfReplica(right)
}

/** Whether `replica` is `last` or an earlier replica of the same server. */
export function isUpTo(replica: ReplicaId, last: ReplicaId): boolean {
  // Asked for every replica at each tick. A name has no '@', so the whole ids sort as their incarnations do.
  return replica <= last && replica.startsWith(last.slice(0, last.indexOf('@') + 1))
}
