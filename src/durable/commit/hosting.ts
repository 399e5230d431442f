import { encodeMessage } from '../../base/codec/encode.js'
import type { JournalPosition } from '../../base/model/brand.js'
import type { Scheduler } from '../../base/ports/environment.js'
import { nextTurn } from '../../base/util/next-turn.js'
import type { Partition } from '../../state/partition/partition.js'
import type { DurableState } from './durable-state.js'
import { hostingToTuple } from './journal-records.js'
import { partitionOfWorld } from './partitions.js'

type Durables = Pick<DurableState, 'append' | 'committer' | 'incarnation' | 'partitions'>

/**
 * Hosts the shared partition and the configured worlds. A configured world that was only being visited becomes fully
 * hosted.
 */
export function hostConfigured(durableState: Durables, worlds: readonly string[]): void {
  const { dropped, resumed, visited } = durableState.partitions
  void durableState.partitions.shared
  for (const name of worlds.map(partitionOfWorld)) {
    if (dropped.has(name) || visited.has(name)) resumed.add(name)
    durableState.partitions.host(name)
    if (visited.has(name)) hostPartition(durableState, name)
  }
}

/**
 * Starts hosting a partition, or turns a visit into hosting, and returns the journal position of that record.
 * @throws OverloadedError, JournalFailedError: nothing has changed
 */
export function hostPartition(durableState: Durables, name: string, isVisit = false): JournalPosition {
  const { byName, visited } = durableState.partitions
  const record = hostingToTuple({ partition: name, keeps: undefined, isVisit })
  const position = durableState.append([encodeMessage(record)])
  if (isVisit) visited.add(name)
  else visited.delete(name)
  if (byName.has(name)) return position
  const partition = durableState.partitions.host(name)
  const { elsewhere, replica } = durableState.incarnation
  partition.writtenElsewhere = new Set(elsewhere)
  partition.writeAs(replica)
  return position
}

/**
 * Drops a partition that no longer accepts changes, checking `mayGo` at the last moment. Returns the journal
 * position of the record, or undefined if the partition stays. A crash before the record is durable leaves the
 * partition as it was.
 */
export async function dropPartition(
  durableState: Durables,
  partition: Partition,
  scheduler: Scheduler,
  mayGo: () => boolean,
): Promise<JournalPosition | undefined> {
  const { replica } = durableState.incarnation
  const copying = durableState.partitions.copyOf(partition, replica)
  let step = copying.next()
  for (; !step.done; step = copying.next()) await nextTurn(scheduler)
  await nextTurn(scheduler)
  const copy = step.value
  const isWhole =
    copy.known(replica) === partition.known(replica) &&
    durableState.committer.unnumberedEntries(partition) === 0
  if (!isWhole || durableState.incarnation.replica !== replica || !mayGo()) return undefined
  const position = durableState.append([
    encodeMessage(hostingToTuple({ partition: partition.name, keeps: replica, isVisit: false })),
  ])
  durableState.partitions.drop(partition, copy)
  return position
}
