import { isReplicaId, type ReplicaId, serverOfReplica } from '../../base/model/identity.js'
import type { ObjectValue } from './cell.js'
import type { CellRow, EntryRow } from './rows.js'

/**
 * A *fold* merges the cells of a server's former replicas into a successor. The successor is a later replica of the
 * same server, or another server that reclaims a retired one. It writes a fold cell, [0, successor, last], which
 * covers `last` and all earlier replicas of that server.
 *
 * The fold cell's sequence number is the dividing line. Each of the successor's counter cells with a higher number
 * *includes* the folded replicas' cells under the same key, and a server that merges such a cell stops counting
 * those. A fold therefore proceeds entry by entry and needs no flag in any counter cell. If the successor is itself
 * folded, its unfinished folds are covered too.
 *
 * The fold cell names its writer because an unnumbered write may end up being numbered by a later replica, which
 * must not assert what only the earlier one had checked.
 */
export interface Fold {
  /** The latest folded replica. */
  readonly last: ReplicaId
  /** Number of the fold cell: counter cells above it include the folded ones. */
  readonly number: number
  /** The key of the fold cell. The successor reuses it once the retirement is over, of which this server may hear later. */
  readonly key: string
}

/**
 * What the table needs to know about folds (see fold-index.ts): which cells count, and who holds a replica's rights.
 */
export interface FoldView {
  counts(row: CellRow): boolean
  holderOf(entry: EntryRow, replica: ReplicaId): ReplicaId
  isFolded(replica: ReplicaId): boolean
  rowsToReclaim(entry: EntryRow): Iterable<CellRow>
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
  // This runs for every replica on every tick, so it avoids parsing. Server names contain no '@', so the ids of one
  // server sort by incarnation.
  return replica <= last && replica.startsWith(last.slice(0, last.indexOf('@') + 1))
}
