import type { ReplicaId } from '../../../base/model/identity.js'
import { addQuantities } from '../../../state/model/quantity.js'
import type { Quantity } from '../../../state/model/rights.js'
import type { EntryRow } from '../../../state/model/rows.js'
import type { Partition } from '../../../state/partition/partition.js'
import { isComplete, type ReplicaState } from '../../../state/partition/replica-state.js'

/**
 * Returns a donor's cumulative grant to a replica as of the donor's writes up to `known`. A later write may have
 * zeroed the donor's cell by passing the items to the receiver (docs/internals/garbage-collection.md). The cell then
 * lists them as passed and omits them from its totals. A request made earlier still counts them, so they are added
 * back here.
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

/** Returns the sequence number up to which the local copy of the donor's cell reflects the donor's writes. */
export function shownHere({ table }: Partition, entry: EntryRow, donor: ReplicaState): number {
  if (isComplete(donor)) return donor.known
  const row = table.findCell(entry, donor.index)
  return row < 0 ? 0 : table.numberOf(row)
}
