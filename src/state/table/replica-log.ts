import { assertInvariant } from '../../base/model/errors.js'
import type { CellRow } from '../model/rows.js'

/** Rows per segment: the unit in which space of overwritten rows is freed. */
const SEGMENT_ROWS = 512
/** The first segment begins small and grows: most replicas have written little in most partitions. */
const FIRST_SEGMENT_ROWS = 16
/** So many writes need no segment. In a large mesh, each server has a thousand replicas that wrote only a member cell. */
const FEW_WRITES = 4

const NO_WRITES: readonly number[] = []

/** Whether `row` still is the latest write of its cell, i.e. still carries `number`. */
export type LivenessCheck = (row: CellRow, number: number) => boolean

interface Segment {
  numbers: Float64Array
  rows: Int32Array
  length: number
  /** A copy of the last of `numbers`, which spares the search for a segment two cache misses at each step. */
  last: number
  live: number
}

/**
 * The cells of one replica in the order of their numbers, so that a delta is read off without scanning the
 * state. An overwritten cell's old position goes stale in place; segments that have become sparse are
 * merged with a neighbour, which bounds both the space (about twice the live rows) and the work per write.
 */
export class ReplicaLog {
  private readonly segments: Segment[] = []
  /** The number and row of each write in turn, until the first segment takes them. */
  private few: readonly number[] = NO_WRITES

  constructor(private readonly isLive: LivenessCheck) {}

  get lastNumber(): number {
    return this.segments.at(-1)?.last ?? this.few.at(-2) ?? 0
  }

  /** Appends a write whose number is above all others. */
  append(number: number, row: CellRow): void {
    // No numbers in the message: it would be built for every cell.
    assertInvariant(number > this.lastNumber, 'D1', 'a write was appended below the last number')
    let tail = this.segments.at(-1)
    if (!tail && this.few.length < 2 * FEW_WRITES) {
      this.few = this.few.concat(number, row)
      return
    }
    tail ??= this.firstSegment()
    if (tail.length === SEGMENT_ROWS) {
      const before = this.segments.length - 1
      const isSparse = tail.live <= SEGMENT_ROWS / 2
      tail = emptySegment()
      this.segments.push(tail)
      // Compact the old tail now, because if all its rows are already stale, no later write would trigger it.
      if (isSparse) this.compact(before)
    } else if (tail.length === tail.rows.length) enlarge(tail)
    push(tail, number, row)
    tail.live += 1
  }

  private firstSegment(): Segment {
    const segment = emptySegment(FIRST_SEGMENT_ROWS)
    for (let at = 0; at < this.few.length; at += 2) {
      const [number, row] = [this.few[at]!, this.few[at + 1] as CellRow]
      push(segment, number, row)
      if (this.isLive(row, number)) segment.live += 1
    }
    this.few = NO_WRITES
    this.segments.push(segment)
    return segment
  }

  /** Notes that the cell which stood at `number` has been overwritten or removed. */
  markStale(number: number): void {
    const position = this.segmentOf(number)
    const segment = this.segments[position]
    if (!segment) return
    segment.live -= 1
    if (segment.live <= SEGMENT_ROWS / 2) this.compact(position)
  }

  private compact(position: number): void {
    const isTail = position === this.segments.length - 1
    if (this.segments[position]!.live === 0 && !isTail) this.segments.splice(position, 1)
    else this.mergeWithNeighbour(position)
  }

  /** Inserts a write below the last number, which only a repair does. Costs one segment, not the log. */
  insert(number: number, row: CellRow): void {
    if (this.few.length > 0) this.firstSegment()
    const position = this.segmentOf(number)
    const segment = this.segments[position]
    assertInvariant(segment !== undefined, 'D1', `write ${number} inserted after ${this.lastNumber}`)
    const numbers: number[] = []
    const rows: CellRow[] = []
    const add = (liveNumber: number, liveRow: CellRow) => {
      numbers.push(liveNumber)
      rows.push(liveRow)
    }
    let inserted = false
    for (let slot = 0; slot < segment.length; slot++) {
      const slotNumber = segment.numbers[slot]!
      const slotRow = segment.rows[slot]! as CellRow
      if (!inserted && slotNumber >= number) {
        add(number, row)
        inserted = true
      }
      if (this.isLive(slotRow, slotNumber) && slotNumber !== number) add(slotNumber, slotRow)
    }
    if (!inserted) add(number, row)
    const half = numbers.length > SEGMENT_ROWS ? numbers.length >>> 1 : numbers.length
    const parts = [this.segmentFrom(numbers, rows, 0, half)]
    if (half < numbers.length) parts.push(this.segmentFrom(numbers, rows, half, numbers.length))
    this.segments.splice(position, 1, ...parts)
  }

  private segmentFrom(
    numbers: readonly number[],
    rows: readonly CellRow[],
    from: number,
    to: number,
  ): Segment {
    const segment = emptySegment()
    for (let slot = from; slot < to; slot++) {
      push(segment, numbers[slot]!, rows[slot]!)
      if (this.isLive(rows[slot]!, numbers[slot]!)) segment.live += 1
    }
    return segment
  }

  /** Visits live writes above `number` in ascending order until `visit` returns false. */
  forEachAfter(number: number, visit: (number: number, row: CellRow) => boolean): void {
    const { few } = this
    for (let at = 0; at < few.length; at += 2) {
      const [written, row] = [few[at]!, few[at + 1] as CellRow]
      if (written > number && this.isLive(row, written) && !visit(written, row)) return
    }
    if (few.length > 0) return
    for (let position = this.segmentOf(number + 1); position < this.segments.length; position++) {
      const segment = this.segments[position]!
      for (let slot = slotAtOrAfter(segment, number + 1); slot < segment.length; slot++) {
        const slotNumber = segment.numbers[slot]!
        const row = segment.rows[slot]! as CellRow
        if (this.isLive(row, slotNumber) && !visit(slotNumber, row)) return
      }
    }
  }

  /** Index of the first segment whose last number is at or above `number`. */
  private segmentOf(number: number): number {
    let low = 0
    let high = this.segments.length
    while (low < high) {
      const middle = (low + high) >>> 1
      if (this.segments[middle]!.last < number) low = middle + 1
      else high = middle
    }
    return low
  }

  private mergeWithNeighbour(position: number): void {
    const tail = this.segments.length - 1
    for (let first = Math.max(position - 1, 0); first <= position; first++) {
      const left = this.segments[first]
      const right = this.segments[first + 1]
      if (!left || !right || first + 1 === tail || left.live + right.live > SEGMENT_ROWS) continue
      const merged = emptySegment()
      this.copyLive(left, merged)
      this.copyLive(right, merged)
      if (merged.length === 0) this.segments.splice(first, 2)
      else this.segments.splice(first, 2, merged)
      return
    }
  }

  private copyLive(from: Segment, to: Segment): void {
    for (let slot = 0; slot < from.length; slot++) {
      const number = from.numbers[slot]!
      const row = from.rows[slot]! as CellRow
      if (this.isLive(row, number)) push(to, number, row)
    }
    to.live = to.length
  }
}

function emptySegment(rows = SEGMENT_ROWS): Segment {
  return { numbers: new Float64Array(rows), rows: new Int32Array(rows), length: 0, last: 0, live: 0 }
}

function push(segment: Segment, number: number, row: CellRow): void {
  segment.numbers[segment.length] = number
  segment.rows[segment.length] = row
  segment.length += 1
  segment.last = number
}

function enlarge(segment: Segment): void {
  const { numbers, rows } = segment
  segment.numbers = new Float64Array(2 * rows.length)
  segment.numbers.set(numbers)
  segment.rows = new Int32Array(2 * rows.length)
  segment.rows.set(rows)
}

function slotAtOrAfter(segment: Segment, number: number): number {
  let low = 0
  let high = segment.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if (segment.numbers[middle]! < number) low = middle + 1
    else high = middle
  }
  return low
}
