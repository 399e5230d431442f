import type { Position } from '../../../base/model/world-position.js'

const FIRST_SLOTS = 16

/**
 * Maps exact positions to values in an open-addressing hash table, with all coordinates in one array. A lookup
 * touches two memory locations, where a tree of 20,000 values touches about thirty.
 */
export class PlaceIndex<Value> {
  #slots: Slots<Value> = slotsFor(FIRST_SLOTS)
  #size = 0

  get(at: Position): Value | undefined {
    return this.#slots.values[slotOf(this.#slots, at)]
  }

  /** Replaces the value at that position. */
  set(at: Position, value: Value): void {
    const slot = slotOf(this.#slots, at)
    if (this.#slots.values[slot] === undefined) this.#size += 1
    put(this.#slots, slot, at, value)
    if (2 * this.#size > this.#slots.values.length) this.#grow()
  }

  delete(at: Position): void {
    const { coordinates, values } = this.#slots
    const mask = values.length - 1
    let free = slotOf(this.#slots, at)
    if (values[free] === undefined) return
    this.#size -= 1
    // Backward-shift deletion: move displaced values into the hole, so that linear probing still finds them.
    for (let slot = (free + 1) & mask; values[slot] !== undefined; slot = (slot + 1) & mask) {
      const wanted =
        hashOf(coordinates[3 * slot]!, coordinates[3 * slot + 1]!, coordinates[3 * slot + 2]!) & mask
      if (((slot - wanted) & mask) < ((slot - free) & mask)) continue
      coordinates.copyWithin(3 * free, 3 * slot, 3 * slot + 3)
      values[free] = values[slot]
      free = slot
    }
    values[free] = undefined
  }

  #grow(): void {
    const { coordinates, values } = this.#slots
    const larger = slotsFor<Value>(2 * values.length)
    for (const [slot, value] of values.entries()) {
      if (value === undefined) continue
      const [x, y, z] = coordinates.subarray(3 * slot, 3 * slot + 3)
      const at = { x: x!, y: y!, z: z! }
      put(larger, slotOf(larger, at), at, value)
    }
    this.#slots = larger
  }
}

/** The slots of the table. Their number is a power of two, and at most half of them are occupied. */
interface Slots<Value> {
  /** Three coordinates (x, y, z) per slot. */
  readonly coordinates: Int32Array
  readonly values: (Value | undefined)[]
}

function slotsFor<Value>(count: number): Slots<Value> {
  return { coordinates: new Int32Array(3 * count), values: new Array(count).fill(undefined) }
}

/** The slot of that position, or the free one where it belongs. */
function slotOf<Value>({ coordinates, values }: Slots<Value>, { x, y, z }: Position): number {
  const mask = values.length - 1
  let slot = hashOf(x, y, z) & mask
  while (values[slot] !== undefined) {
    const first = 3 * slot
    if (coordinates[first] === x && coordinates[first + 1] === y && coordinates[first + 2] === z) break
    slot = (slot + 1) & mask
  }
  return slot
}

function put<Value>(
  { coordinates, values }: Slots<Value>,
  slot: number,
  { x, y, z }: Position,
  value: Value,
): void {
  coordinates[3 * slot] = x
  coordinates[3 * slot + 1] = y
  coordinates[3 * slot + 2] = z
  values[slot] = value
}

function hashOf(x: number, y: number, z: number): number {
  const sum = Math.imul(x, 0x9e3779b1) ^ Math.imul(y, 0x85ebca77) ^ Math.imul(z, 0xc2b2ae3d)
  const mixed = Math.imul(sum ^ (sum >>> 15), 0x2c1b3c6d)
  return mixed ^ (mixed >>> 13)
}
