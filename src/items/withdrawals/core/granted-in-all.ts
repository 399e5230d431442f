import type { ReplicaId } from '../../../base/model/identity.js'
import { addQuantities } from '../../../state/model/quantity.js'
import type { Quantity } from '../../../state/model/rights.js'
import type { EntryRow } from '../../../state/model/rows.js'
import type { Partition } from '../../../state/partition/partition.js'
import { isComplete, type ReplicaState } from '../../../state/partition/replica-state.js'

/**
 * All rights that a donor has granted to a replica, as its writes up to `known` count them. A later write may have
 * passed the items to the receiver (docs/internals/garbage-collection.md). Then the donor's cell lists them as passed, and its totals do not
 * include them. A request that was made before still does.
 */
export function grantedInAll(
  { own, ownReplica, table }: Partition,
  entry: EntryRow,
  donor: ReplicaState,
  receiver: ReplicaId,
  known: number,
): Quantity {
  let sum =
    donor === ownReplica ? own.grantedTotal(entry, receiver) : table.grantTo(entry, donor.index, receiver)
  const row = table.findCell(entry, donor.index)
  if (row < 0 || !table.counters.hasPassed(row)) return sum
  for (const { amount, giver, number, receiver: to } of table.counters.passes(row).passed ?? [])
    if (giver === donor.replica && to === receiver && number > known) sum = addQuantities(sum, amount)
  return sum
}

/** The donor's writes that its cell of the entry shows here. */
export function shownHere({ table }: Partition, entry: EntryRow, donor: ReplicaState): number {
  if (isComplete(donor)) return donor.known
  const row = table.findCell(entry, donor.index)
  return row < 0 ? 0 : table.numberOf(row)
}
