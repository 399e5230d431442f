import type { Float64Rows } from './column.js'

/** Texts begin at multiples of this, and reserve multiples of it. */
const UNIT_BYTES = 8
const CHUNK_UNITS_BITS = 13
const CHUNK_UNITS = 1 << CHUNK_UNITS_BITS
/** The first chunk begins small: a server has many partitions with little in them. */
const FIRST_CHUNK_UNITS = 512

/** In place of a chunk that no row needs any more. */
const NO_TEXTS = Buffer.alloc(0)

/**
 * A text's location is packed into one number: start unit (30 bits), reserved units (10), length in bytes (12) and a
 * UTF-16 flag (1).
 */
const LENGTH_BITS = 13
const ROOM_BITS = 10
const UNIT_FACTOR = 2 ** (LENGTH_BITS + ROOM_BITS)
const MAX_TEXT_BYTES = 2 ** (LENGTH_BITS - 1) - 1
const MAX_UNITS = 2 ** 30

/**
 * Stores short strings by row in large buffers, which the garbage collector neither traces nor moves. As JavaScript
 * strings, a million keys cause pauses of 20 ms and more. A row reuses its space when a new text fits, so rows can
 * be recycled indefinitely.
 */
export class TextColumn {
  private readonly chunks: Buffer[] = []
  /** Units of each chunk that rows have reserved. */
  private readonly reserved: number[] = []
  /** The chunks with no reserved units, whose positions are reused before new ones are added. */
  private readonly vacant: number[] = []
  /** The chunk that takes the next text, and the first unit that is still free. */
  private current = 0
  private usedUnits = 0
  /** The number of chunks in use after the last `repack`. */
  private packed = 0

  /**
   * `places` holds one number per row for this column's exclusive use. It starts at 0, which means an empty text.
   */
  constructor(private readonly places: Float64Rows) {}

  get(row: number): string {
    const place = this.places.get(row)
    const unit = unitOf(place)
    const head = place - unit * UNIT_FACTOR
    const bytes = bytesOf(head)
    if (bytes === 0) return ''
    const start = startOf(unit)
    const chunk = this.chunks[unit >>> CHUNK_UNITS_BITS]!
    return chunk.toString(isWide(head) ? 'utf16le' : 'latin1', start, start + bytes)
  }

  /** Whether a row has this text, without making a string of it. */
  equals(row: number, value: string): boolean {
    const place = this.places.get(row)
    const unit = unitOf(place)
    const head = place - unit * UNIT_FACTOR
    if (isWide(head)) return this.get(row) === value
    const { length } = value
    if (bytesOf(head) !== length) return false
    if (length === 0) return true
    const start = startOf(unit)
    const chunk = this.chunks[unit >>> CHUNK_UNITS_BITS]!
    for (let position = 0; position < length; position++) {
      if (chunk[start + position] !== value.charCodeAt(position)) return false
    }
    return true
  }

  set(row: number, value: string): void {
    const wide = !isLatin(value)
    const bytes = wide ? 2 * value.length : value.length
    if (bytes > MAX_TEXT_BYTES) throw new RangeError(`a text of ${bytes} bytes in a column of short ones`)
    const before = this.places.get(row)
    let unit = unitOf(before)
    let space = spaceOf(before - unit * UNIT_FACTOR)
    const needed = Math.ceil(bytes / UNIT_BYTES)
    if (needed > space) {
      if (space > 0) this.release(unit, space)
      space = needed
      unit = this.allocate(space)
    }
    const head = (space << LENGTH_BITS) + (bytes << 1) + (wide ? 1 : 0)
    this.places.set(row, unit * UNIT_FACTOR + head)
    if (bytes === 0) return
    this.chunks[unit >>> CHUNK_UNITS_BITS]!.write(value, startOf(unit), wide ? 'utf16le' : 'latin1')
  }

  /** Releases the text of a row that is gone for good. */
  drop(row: number): void {
    const place = this.places.get(row)
    const unit = unitOf(place)
    const space = spaceOf(place - unit * UNIT_FACTOR)
    this.places.set(row, 0)
    if (space > 0) this.release(unit, space)
  }

  /** Whether the column has grown enough since the last `repack` to be worth repacking. */
  get isScattered(): boolean {
    return this.chunks.length - this.vacant.length >= this.packed + 2
  }

  /** Whether 6 of the 8 GiB that the column can address are in use. */
  get isNearlyFull(): boolean {
    return (this.chunks.length - this.vacant.length) * CHUNK_UNITS >= 0.75 * MAX_UNITS
  }

  /** Rebuilds the buffers with only the texts of these rows. */
  repack(rows: readonly number[], length: number): void {
    const texts = rows.map((row) => this.get(row))
    for (let row = 0; row < length; row++) this.places.set(row, 0)
    for (const list of [this.chunks, this.reserved, this.vacant]) list.length = 0
    this.current = 0
    this.usedUnits = 0
    for (const [position, row] of rows.entries()) this.set(row, texts[position]!)
    this.packed = this.chunks.length
  }

  private release(unit: number, units: number): void {
    const chunk = unit >>> CHUNK_UNITS_BITS
    this.reserved[chunk]! -= units
    if (this.reserved[chunk]! > 0) return
    if (chunk === this.current) this.usedUnits = chunk * CHUNK_UNITS
    else {
      this.chunks[chunk] = NO_TEXTS
      this.vacant.push(chunk)
    }
  }

  /** Reserves contiguous units within one chunk and returns the first. */
  private allocate(units: number): number {
    const { current } = this
    const end = current * CHUNK_UNITS + (this.chunks[current]?.length ?? 0) / UNIT_BYTES
    if (this.usedUnits + units > end) this.addSpace(units)
    const unit = this.usedUnits
    if (unit + units > MAX_UNITS) throw new RangeError('a text column is full')
    this.usedUnits += units
    this.reserved[this.current] = (this.reserved[this.current] ?? 0) + units
    return unit
  }

  private addSpace(units: number): void {
    const first = this.chunks[0]
    const firstUnits = first === undefined ? 0 : first.length / UNIT_BYTES
    if (this.chunks.length <= 1 && this.usedUnits + units <= CHUNK_UNITS) {
      const wanted = Math.max(FIRST_CHUNK_UNITS, 2 * firstUnits, this.usedUnits + units)
      const larger = Buffer.allocUnsafeSlow(Math.min(wanted, CHUNK_UNITS) * UNIT_BYTES)
      first?.copy(larger)
      this.chunks[0] = larger
      return
    }
    this.current = this.vacant.pop() ?? this.chunks.length
    this.usedUnits = this.current * CHUNK_UNITS
    this.chunks[this.current] = Buffer.allocUnsafeSlow(CHUNK_UNITS * UNIT_BYTES)
  }
}

function unitOf(place: number): number {
  return Math.floor(place / UNIT_FACTOR)
}

function startOf(unit: number): number {
  return (unit & (CHUNK_UNITS - 1)) * UNIT_BYTES
}

function spaceOf(head: number): number {
  return head >>> LENGTH_BITS
}

function bytesOf(head: number): number {
  return (head >>> 1) & MAX_TEXT_BYTES
}

function isWide(head: number): boolean {
  return (head & 1) === 1
}

/** Whether the string fits in one byte per character. */
function isLatin(value: string): boolean {
  for (let position = 0; position < value.length; position++) {
    if (value.charCodeAt(position) > 0xff) return false
  }
  return true
}
