/** What the standing report of a stopped member proves to backups, rollbacks, restores and departures (invariant F14). */

import type { ReplicaId } from '../../../base/model/identity.js'
import type { Partition } from '../../../state/partition/partition.js'
import { type HeldRow, heldRows } from './host-entry.js'
import type { Closing, Holding } from './retirement.js'
import { numberIn } from './retiring.js'

/** A member whose report stands, and says how its run has ended. */
export interface StoppedMember extends Closing {
  readonly report: Holding
  /** The revision of the report in the strong keys. Two reads that find the same one show that it has stood in between. */
  readonly revision: number
}

/** The report that a member leaves: the other members that it knows, and its whole version vector. */
export function reportAtStop(replica: ReplicaId, knows: string[], partitions: readonly Partition[]): Holding {
  const portions = partitions.map((partition) => ({ partition: partition.name, rows: heldRows(partition) }))
  return { replica, knows, portions }
}

/** Whether the member's disk has all of these writes to a partition. */
export function hasOnDisk(
  { incomplete, report: { portions } }: StoppedMember,
  partition: string,
  rows: readonly HeldRow[],
): boolean {
  if (incomplete.includes(partition) || !portions.some((portion) => portion.partition === partition))
    return false
  return rows.every(({ number, replica }) => numberIn(portions, partition, replica) >= number)
}
