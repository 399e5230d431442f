import type { Delta } from '../../src/state/model/cell.js'
import type { Partition } from '../../src/state/partition/partition.js'

/** Numbers all pending writes, as if the journal had taken them, and returns their deltas. */
export function flushAll(partition: Partition, bytes = 1_000): Delta[] {
  const deltas: Delta[] = []
  for (let flush = partition.prepareFlush(bytes); flush; flush = partition.prepareFlush(bytes)) {
    deltas.push(...flush.deltas)
    partition.completeFlush(flush)
  }
  return deltas
}

/** Merges one delta of each other replica that `from` knows, and returns those deltas. */
export function pull(partition: Partition, from: Partition, bytes = 1e6): Delta[] {
  return [...from.replicas()].flatMap(({ replica }) => {
    if (replica === partition.ownReplica.replica) return []
    const delta = from.deltaSince(replica, partition.known(replica), bytes)
    if (delta) partition.merge(delta)
    return delta ?? []
  })
}
