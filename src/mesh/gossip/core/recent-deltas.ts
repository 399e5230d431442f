import type { ReplicaId } from '../../../base/model/identity.js'
import type { Delta } from '../../../state/model/cell.js'
import { splitTopic, topicKey } from './acknowledgements.js'

/** Encoded deltas kept, all replicas together; a peer that is further behind gets freshly cut ones. */
export const MAX_RECENT_BYTES = 8 * 1024 * 1024
/** A peer that is more deltas behind than this gets the state instead, which may be far smaller. */
const MAX_STEPS = 8
/** Memory that one delta takes in addition to its bytes, roughly. */
const OVERHEAD_BYTES = 200

export interface EncodedDelta {
  readonly from: number
  readonly to: number
  readonly bytes: Uint8Array
}

/**
 * The newest deltas in encoded form, so that the bytes journalled here, or received from one peer, go to all
 * others unchanged.
 */
export class RecentDeltas {
  /**
   * The last `MAX_STEPS` deltas of each topic, oldest first, since `find` can use no earlier one. Beyond `MAX_RECENT_BYTES`,
   * the topic that was written least recently loses its deltas first.
   */
  private readonly deltas = new Map<string, EncodedDelta[]>()
  private kept = 0

  /** Never above `MAX_RECENT_BYTES`. */
  get keptBytes(): number {
    return this.kept
  }

  /** Keeps a reference to `bytes`, so the caller must not modify them afterwards. */
  add(delta: Delta, bytes: Uint8Array): void {
    if (delta.repair) return
    const topic = topicKey(delta.partition, delta.replica)
    const deltas = this.deltas.get(topic) ?? []
    this.deltas.delete(topic)
    this.deltas.set(topic, deltas)
    deltas.push({ from: delta.from, to: delta.to, bytes })
    this.kept += bytes.length + OVERHEAD_BYTES
    if (deltas.length > MAX_STEPS) this.dropOldest(topic)
    while (this.kept > MAX_RECENT_BYTES) this.dropOldest(this.deltas.keys().next().value!)
  }

  /** Returns the cached delta that begins exactly at `from`, provided that a chain of cached deltas leads from it to `known`. */
  find(partition: string, replica: ReplicaId, from: number, known: number): EncodedDelta | undefined {
    const deltas = this.deltas.get(topicKey(partition, replica)) ?? []
    const beginningAt = (number: number) => deltas.findLast((delta) => delta.from === number)
    const first = beginningAt(from)
    let last = first
    for (let step = 1; last && last.to < known && step < MAX_STEPS; step++) last = beginningAt(last.to)
    return last?.to === known ? first : undefined
  }

  /** Drops the deltas of replicas for which `exists` is false. */
  prune(exists: (partition: string, replica: ReplicaId) => boolean): void {
    for (const topic of this.deltas.keys())
      if (!exists(...splitTopic(topic))) while (this.deltas.has(topic)) this.dropOldest(topic)
  }

  private dropOldest(topic: string): void {
    const deltas = this.deltas.get(topic)!
    this.kept -= deltas.shift()!.bytes.length + OVERHEAD_BYTES
    if (deltas.length === 0) this.deltas.delete(topic)
  }
}
