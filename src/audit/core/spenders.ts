import { type ReplicaId, serverOfReplica } from '../../base/model/identity.js'
import { addQuantities, subtractQuantities } from '../../state/model/quantity.js'
import type { EntryRow } from '../../state/model/rows.js'
import type { Partition } from '../../state/partition/partition.js'
import type { ProvisionalWithdrawal } from '../../state/partition/provisional.js'

/** What one replica took of an item that is overdrawn. */
export interface Spender {
  readonly replica: ReplicaId
  /** What it withdrew, less what was compensated. */
  readonly withdrawn: bigint
}

/** Spenders of one item that are named. Each is a process that ran on a copy of a server's data. */
export const MAX_SPENDERS = 8

/**
 * Identifies the replicas that overdrew an item. A server is responsible if it has negative rights that no undecided
 * withdrawal explains, and all its replicas that withdrew the item are named. Two processes that ran on copies of
 * one data directory may both have spent the same rights.
 */
export function spendersOf(
  partition: Partition,
  entry: EntryRow,
  undecided: readonly Pick<ProvisionalWithdrawal, 'replica' | 'amount'>[],
): Spender[] {
  const rights = new Map(partition.rightsOf(entry))
  for (const { replica, amount } of undecided)
    rights.set(replica, addQuantities(rights.get(replica) ?? 0, amount))
  const servers = new Set(
    [...rights].flatMap(([replica, held]) => (held < 0 ? serverOfReplica(replica) : [])),
  )
  const { folds, table } = partition
  const spenders: Spender[] = []
  for (const cell of table.cellsOf(entry)) {
    const replica = partition.replicaAt(table.replicaOf(cell))
    if (!servers.has(serverOfReplica(replica)) || !folds.counts(cell)) continue
    const { compensated, withdrawn } = table.counterValue(cell)
    const taken = subtractQuantities(withdrawn, compensated)
    if (taken > 0) spenders.push({ replica, withdrawn: BigInt(taken) })
  }
  return spenders.sort((left, right) => (left.replica < right.replica ? -1 : 1)).slice(-MAX_SPENDERS)
}
