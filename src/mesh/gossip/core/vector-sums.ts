import {
  expectArray,
  expectBoolean,
  expectInteger,
  expectString,
  expectTuple,
} from '../../../base/codec/expect.js'
import { MessageType } from '../../../base/codec/message-type.js'
import type { WireTuple } from '../../../base/codec/wire-value.js'
import { hashString, mix } from '../../../base/util/text-hash.js'
import { MAX_PARTITION_LENGTH } from '../../../state/model/limits.js'
import type { Partition, ReplicaState } from '../../../state/partition/partition.js'
import { MAX_PARTITIONS } from './messages.js'
import type { Peer } from './peer.js'

/** While writes are in flight two vectors always differ. Such a link exchanges digests only in every so many rounds. */
const BUSY_ROUNDS = 5

/** The last sum of each list of replicas. Numbers only rise, and dropping a replica makes a new list. */
const lastSums = new WeakMap<readonly ReplicaState[], { readonly writes: number; readonly sum: number }>()

/** A hash of the partition's version vector. Servers that have seen the same writes get the same one. */
export function vectorSum(partition: Partition): number {
  const states = partition.replicas()
  let writes = 0
  for (const { known } of states) writes += known
  const last = lastSums.get(states)
  if (last?.writes === writes) return last.sum
  let sum = 0
  for (const { known, replica } of states) {
    if (known > 0) sum = (sum + hashString(mix(known) + Math.floor(known / 2 ** 32), replica)) | 0
  }
  lastSums.set(states, { writes, sum })
  return sum
}

/**
 * Anti-entropy for a mesh with tiers. A digest has a row for every replica, which is too much to send each second, so
 * a round sends only a hash of each vector. Digests follow where the hashes show that something is missing.
 */
export class VectorSums {
  /** The sum of each hosted partition at this server's last round. The next round replaces them. */
  private last = new Map<string, number>()

  constructor(private readonly partitions: ReadonlyMap<string, Partition>) {}

  /** Begins a round, and returns its message. */
  round(): WireTuple {
    const before = this.last
    this.last = new Map([...this.partitions].map(([name, partition]) => [name, vectorSum(partition)]))
    return [
      MessageType.vectorSums,
      [...this.last].map(([name, sum]) => [name, sum, sum === before.get(name)]),
    ]
  }

  /** Returns whether the peer's message calls for an exchange of digests. @throws FrameError */
  needsDigests(peer: Peer, tuple: WireTuple): boolean {
    let differs = false
    let isStuck = false
    for (const value of expectArray(expectTuple(tuple, 2, 'vector_sums')[1], MAX_PARTITIONS, 'vector_sums')) {
      const [name, theirs, isQuietThere] = expectTuple(value, 3, 'vector_sum')
      const partition = this.partitions.get(expectString(name, MAX_PARTITION_LENGTH, 'vector_sum.partition'))
      if (partition === undefined) continue
      const sum = vectorSum(partition)
      if (sum === expectInteger(theirs, 'vector_sum.sum')) continue
      differs = true
      // Two vectors that both stand still will not meet by themselves.
      isStuck ||= expectBoolean(isQuietThere, 'vector_sum.is_quiet') && sum === this.last.get(partition.name)
    }
    const isDue = isStuck || (differs && peer.differingRounds + 1 >= BUSY_ROUNDS)
    peer.differingRounds = differs && !isDue ? peer.differingRounds + 1 : 0
    return isDue
  }
}
