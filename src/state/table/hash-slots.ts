/** The top bits of a hash select the shard, and the low bits the slot within it. */
const SHARD_BITS = 7
const SHARD_SHIFT = 32 - SHARD_BITS
const MIN_SLOTS = 4
/** A shard halves once it is this many times larger than its contents, so it need not regrow soon. */
const SPARSE = 8

/** Ends a search. */
export const NO_SLOT = -1

/** Stands in for every shard that holds nothing. It is never written. */
const EMPTY_SHARD = new Int32Array(2)

/**
 * A multimap from 32-bit hashes to integers of 0 or more, which the caller resolves to rows and compares with its key.
 * It uses linear probing, and each slot holds the hash beside the value, so a search costs one cache miss and a rehash
 * reads no rows.
 *
 * A `Map` would take three times the memory, end at 2^24 entries, and block the process for a tenth of a second when a
 * million keys double. Here each of 128 shards grows on its own, which takes a few milliseconds at 50 million.
 */
export class HashSlots {
  /** Pairs of a hash and the value plus 1, which is 0 in an empty slot. At most three quarters are in use. */
  private readonly shards = new Array<Int32Array>(1 << SHARD_BITS).fill(EMPTY_SHARD)
  private readonly sizes = new Int32Array(1 << SHARD_BITS)

  /** Returns the first slot with this hash, or `NO_SLOT`. Slots are valid until the next addition or removal. */
  first(hash: number): number {
    return probe(this.shards[hash >>> SHARD_SHIFT]!, hash, hash << 1)
  }

  /** Returns the next slot with this hash, or `NO_SLOT`. */
  next(hash: number, slot: number): number {
    return probe(this.shards[hash >>> SHARD_SHIFT]!, hash, slot + 2)
  }

  valueAt(hash: number, slot: number): number {
    return this.shards[hash >>> SHARD_SHIFT]![slot + 1]! - 1
  }

  /** Reads the slot at which a search begins, to bring it into the processor's cache (see look-ahead.ts). */
  touch(hash: number): number {
    const slots = this.shards[hash >>> SHARD_SHIFT]!
    return slots[(hash << 1) & (slots.length - 1)]!
  }

  add(hash: number, value: number): void {
    const shard = hash >>> SHARD_SHIFT
    const capacity = this.shards[shard]!.length >>> 1
    if (4 * ++this.sizes[shard]! > 3 * capacity) this.resize(shard, Math.max(MIN_SLOTS, 2 * capacity))
    place(this.shards[shard]!, hash, value + 1)
  }

  /** Removes a pair that is here. */
  remove(hash: number, value: number): void {
    const shard = hash >>> SHARD_SHIFT
    const slots = this.shards[shard]!
    const mask = slots.length - 1
    let hole = this.first(hash)
    while (hole !== NO_SLOT && slots[hole + 1] !== value + 1) hole = this.next(hash, hole)
    if (hole === NO_SLOT) throw new RangeError(`${value} is not in the index`)
    // Later pairs of the run move back into the hole if their search passes it, which makes tombstones unnecessary.
    for (let slot = (hole + 2) & mask; slots[slot + 1] !== 0; slot = (slot + 2) & mask) {
      if (((slot - (slots[slot]! << 1)) & mask) < ((slot - hole) & mask)) continue
      slots[hole] = slots[slot]!
      slots[hole + 1] = slots[slot + 1]!
      hole = slot
    }
    slots[hole + 1] = 0
    const capacity = slots.length >>> 1
    if (SPARSE * --this.sizes[shard]! < capacity && capacity > SPARSE * MIN_SLOTS)
      this.resize(shard, capacity >>> 1)
  }

  private resize(shard: number, capacity: number): void {
    const before = this.shards[shard]!
    const slots = new Int32Array(2 * capacity)
    for (let slot = 0; slot < before.length; slot += 2)
      if (before[slot + 1] !== 0) place(slots, before[slot]!, before[slot + 1]!)
    this.shards[shard] = slots
  }
}

function probe(slots: Int32Array, hash: number, from: number): number {
  const mask = slots.length - 1
  for (let slot = from & mask; slots[slot + 1] !== 0; slot = (slot + 2) & mask)
    if (slots[slot] === hash) return slot
  return NO_SLOT
}

function place(slots: Int32Array, hash: number, stored: number): void {
  const mask = slots.length - 1
  let slot = (hash << 1) & mask
  while (slots[slot + 1] !== 0) slot = (slot + 2) & mask
  slots[slot] = hash
  slots[slot + 1] = stored
}
