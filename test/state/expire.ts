import { ExpirySweep } from '../../src/state/gc/expiry.js'
import { CellKind } from '../../src/state/model/cell.js'
import type { Partition } from '../../src/state/partition/partition.js'

/** One whole pass; returns how many cells went. */
export function removeExpired(partition: Partition, wallMs = 0): number {
  const sweep = new ExpirySweep(partition, wallMs)
  while (sweep.work(1_000));
  return sweep.removed
}

/** The partition's own writer says how far its running time has come; its next flush has it. */
export function reportTime(partition: Partition, timeMs: number): void {
  const { replica } = partition.ownReplica
  const { table, own } = partition
  own.setObject(table.entry(table.namespace(CellKind.clock, ''), replica), [0, timeMs])
}
