import { FileNotFoundError } from '../../base/model/errors.js'
import type { Disk } from '../../base/ports/environment.js'
import type { LedgerEntry, LedgerGap } from './entry.js'
import { decodeLine, linesIn, MAX_LINE_BYTES } from './lines.js'
import { type Segment, segmentPath } from './segments.js'
import type { LedgerCursor } from './store.js'

/** Read at once. Any whole line fits. */
const READ_BYTES = 4 * MAX_LINE_BYTES

/** Reads segments one after the other, and continues as they grow. Each position is read once. */
export class SegmentCursor implements LedgerCursor {
  private offset = 0
  /** It has read all that there was. */
  private isAtEnd = false
  /** Damaged lines that follow each other are one gap. */
  private isInDamage = false
  /** The time of the last entry read, which approximates the time of a gap. */
  private timeMs = 0

  /** `segments`: what there is now, ascending, with the bytes that may be read. */
  constructor(
    private readonly disk: Disk,
    private readonly directory: string,
    private readonly segments: () => readonly Segment[],
    private number = 0,
  ) {}

  /** A cursor behind the last entry that exists now. */
  static atEnd(disk: Disk, directory: string, segments: () => readonly Segment[]): SegmentCursor {
    const last = segments().at(-1)
    const cursor = new SegmentCursor(disk, directory, segments, last?.number)
    if (last) cursor.offset = last.bytes
    return cursor
  }

  async next(): Promise<readonly LedgerEntry[] | undefined> {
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
    this.offset = 0
    this.isAtEnd = false
    this.isInDamage = false
  }

  /** The entries of the next piece of a segment. */
  private async read(segment: Segment): Promise<readonly LedgerEntry[]> {
    const bytes = await this.bytesAt(segment)
    if (bytes === undefined) {
      this.begin(segment.number + 1)
      return [this.gap('removed')]
    }
    const entries: LedgerEntry[] = []
    let read = 0
    for (const { line, end } of linesIn(bytes)) {
      read = end
      this.take(line, entries)
    }
    this.offset += read
    if (read > 0) return entries
    // The bytes contain no line feed. At the end of the file that is a line torn by a crash, and elsewhere it is
    // damage.
    if (this.offset + bytes.length < segment.bytes) this.damaged(entries)
    this.offset += bytes.length
    return entries
  }

  private take(line: Uint8Array, entries: LedgerEntry[]): void {
    const read = line.length > MAX_LINE_BYTES ? 'damaged' : decodeLine(line)
    if (read === 'damaged') {
      this.damaged(entries)
      return
    }
    this.isInDamage = false
    if (read === 'unknown' || 'runningMs' in read) return
    this.timeMs = read.timeMs
    entries.push(read)
  }

  private damaged(entries: LedgerEntry[]): void {
    if (!this.isInDamage) entries.push(this.gap('damage'))
    this.isInDamage = true
  }

  /** Undefined when the file is gone. */
  private async bytesAt({ number, bytes }: Segment): Promise<Uint8Array | undefined> {
    let file: Awaited<ReturnType<Disk['openRead']>>
    try {
      file = await this.disk.openRead(segmentPath(this.directory, number))
    } catch (error) {
      if (error instanceof FileNotFoundError) return undefined
      throw error
    }
    try {
      return await file.read(this.offset, Math.min(READ_BYTES, bytes - this.offset))
    } finally {
      await file.close()
    }
  }

  private gap(reason: LedgerGap['reason']): LedgerGap {
    return { type: 'gap', timeMs: this.timeMs, reason, missing: undefined }
  }
}
