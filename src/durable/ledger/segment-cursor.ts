import { FileNotFoundError } from '../../base/model/errors.js'
import type { ReadFile } from '../../base/ports/environment.js'
import type { LedgerGap } from './entry.js'
import type { LineSieve } from './line-sieve.js'
import { decodeLine, linesIn, MAX_LINE_BYTES, statedPosition } from './lines.js'
import type { SegmentDigest, Stretch } from './segment-digest.js'
import { type Segment, type SeriesPlace, segmentPath } from './segments.js'
import type { PlacedEntry } from './store.js'

/** Read at once, unless a line is longer. */
const READ_BYTES = 128 * 1024

/** Reads segments one after the other, and continues as they grow. Each position is read once. */
export class SegmentCursor {
  private offset = 0
  /** The position of the last entry read. */
  private position: number
  /** It has read all that there was. */
  private isAtEnd = false
  /** Damaged lines that follow each other are one gap. */
  private isInDamage = false
  /** The time of the last entry read, which approximates the time of a gap. */
  private timeMs = 0
  /** Set while the last line was left out, so that `timeMs` is older. */
  private leftOut: Uint8Array | undefined
  /** Whether a file was removed before this cursor could read it. */
  hasLostFile = false
  /** Is given every entry that is read. */
  digest: SegmentDigest | undefined
  /** Says which lines to leave out. */
  sieve: LineSieve | undefined

  /** `segments`: what there is now, ascending, with the bytes that may be read. */
  constructor(
    private readonly place: SeriesPlace,
    private readonly segments: () => readonly Segment[],
    private number = 0,
  ) {
    this.position = place.series.startOf(number)
  }

  /** A cursor behind the last entry that exists now. */
  static atEnd(place: SeriesPlace, segments: () => readonly Segment[]): SegmentCursor {
    const last = segments().at(-1)
    const cursor = new SegmentCursor(place, segments, last?.number)
    if (last) cursor.offset = last.bytes
    return cursor
  }

  /** A cursor over one stretch of a file. */
  static over(place: SeriesPlace, number: number, { end, offset, position, timeMs }: Stretch): SegmentCursor {
    const cursor = new SegmentCursor(place, () => [{ number, bytes: end }], number)
    cursor.offset = offset
    cursor.position = position
    cursor.timeMs = timeMs
    return cursor
  }

  async next(): Promise<readonly PlacedEntry[] | undefined> {
    for (;;) {
      const all = this.segments()
      const segment = all.find(({ number }) => number >= this.number)
      if (!segment) return undefined
      if (segment.number !== this.number) {
        // The cursor's segment has been removed. Entries were lost unless it had been read to its end.
        const hasLost = this.number > 0 && !this.isAtEnd
        this.begin(segment.number)
        if (hasLost) return [this.gap('removed')]
      }
      if (this.offset >= segment.bytes) {
        this.isAtEnd = true
        const following = all.find(({ number }) => number > this.number)
        if (!following) return undefined
        this.begin(following.number)
        continue
      }
      this.isAtEnd = false
      const entries = await this.read(segment)
      if (entries.length > 0) return entries
    }
  }

  private begin(number: number): void {
    this.number = number
    this.position = this.place.series.startOf(number)
    this.offset = 0
    this.isAtEnd = false
    this.isInDamage = false
  }

  /** The entries of the next piece of a segment. */
  private async read(segment: Segment): Promise<readonly PlacedEntry[]> {
    let bytes = await this.bytesAt(segment, READ_BYTES)
    if (bytes?.length === READ_BYTES && linesIn(bytes).next().done)
      bytes = await this.bytesAt(segment, MAX_LINE_BYTES + 1)
    if (bytes === undefined) {
      this.hasLostFile = true
      this.begin(segment.number + 1)
      return [this.gap('removed')]
    }
    const entries: PlacedEntry[] = []
    let read = 0
    for (const { line, end } of linesIn(bytes)) {
      read = end
      this.note(this.take(line), end, entries)
    }
    this.offset += read
    if (read > 0) return entries
    // The bytes contain no line feed. At the end of the file that is a line torn by a crash, and elsewhere it is
    // damage.
    if (this.offset + bytes.length < segment.bytes) this.note(this.damaged(), bytes.length, entries)
    this.offset += bytes.length
    return entries
  }

  private note(placed: PlacedEntry | undefined, end: number, entries: PlacedEntry[]): void {
    if (!placed) return
    entries.push(placed)
    this.digest?.add(placed.entry, placed.position, this.offset + end)
  }

  private take(line: Uint8Array): PlacedEntry | undefined {
    if (this.sieve?.(line)) {
      this.isInDamage = false
      this.position += 1
      this.leftOut = line
      return undefined
    }
    const read = line.length > MAX_LINE_BYTES ? 'damaged' : decodeLine(line)
    if (read === 'damaged') return this.damaged()
    this.isInDamage = false
    if (read === 'unknown' || 'runningMs' in read) return undefined
    this.timeMs = read.timeMs
    this.leftOut = undefined
    this.position = statedPosition(line) ?? this.position + 1
    return { entry: read, position: this.position }
  }

  private damaged(): PlacedEntry | undefined {
    if (this.isInDamage) return undefined
    this.isInDamage = true
    return this.gap('damage')
  }

  /** Undefined when the file is gone. */
  private async bytesAt({ number, bytes }: Segment, most: number): Promise<Uint8Array | undefined> {
    let file: ReadFile
    try {
      const { directory, disk, series } = this.place
      file = await disk.openRead(segmentPath(directory, number, series))
    } catch (error) {
      if (error instanceof FileNotFoundError) return undefined
      throw error
    }
    try {
      return await file.read(this.offset, Math.min(most, bytes - this.offset))
    } finally {
      await file.close()
    }
  }

  private gap(reason: LedgerGap['reason']): PlacedEntry {
    const before = this.leftOut && decodeLine(this.leftOut)
    const timeMs = typeof before === 'object' && 'timeMs' in before ? before.timeMs : this.timeMs
    const entry = { type: 'gap', timeMs, reason, missing: undefined } as const
    // The sieve does not decode the positions of the lines that it leaves out, and those may have jumped.
    this.position = Math.max(this.position, (this.leftOut && statedPosition(this.leftOut)) ?? 0) + 1
    return { entry, position: this.position }
  }
}
