import type { ReplicaId } from '../../base/model/identity.js'
import type { EntryRow } from '../model/rows.js'
import { foldsBefore } from '../partition/fold-index.js'
import type { Partition } from '../partition/partition.js'
import { hasAll } from '../partition/replica-state.js'
import { type CounterCell, latestOfServers } from './counter-copy.js'
import { CrdtCounter } from './crdt-counter.js'

/**
 * Copies an entry's cells into a `CrdtCounter`. Local writes that are not yet durable are in no cell and are left
 * out. Compensated items count as deposits.
 */
export function counterOf(partition: Partition, entry: EntryRow): CrdtCounter {
  const { folds, table } = partition
  const cells = new Map<ReplicaId, CounterCell>()
  const ended = folds.ended()
  for (const row of table.cellsOf(entry)) {
    const state = partition.stateAt(table.replicaOf(row))
    const number = table.numberOf(row)
    // A page holds only grants, and its totals of zero must not replace those of its replica's main cell.
    if (!folds.counts(row) || number <= state.sweptTo || table.pages.of(row) !== 0) continue
    const { deposited, withdrawn, compensated, passed = [], taken = [] } = table.counterValue(row)
    cells.set(state.replica, {
      number,
      deposits: BigInt(deposited) + BigInt(compensated),
      withdrawals: BigInt(withdrawn),
      passed: passed.map(({ giver, number, amount }) => ({ giver, number, amount: BigInt(amount) })),
      taken,
    })
    for (const { last } of foldsBefore(state, number)) ended.push(last)
  }
  // During a catch-up, a missing cell may have been overwritten rather than removed, so it must not count as seen.
  const seen = partition.replicas().flatMap((state): [ReplicaId, number][] => {
    const number = hasAll(state) ? state.known : (cells.get(state.replica)?.number ?? 0)
    return number === 0 ? [] : [[state.replica, number]]
  })
  return CrdtCounter.of({ cells, seen: new Map(seen), ended: latestOfServers(ended) })
}
