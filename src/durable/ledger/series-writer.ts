import type { AppendFile, Clock, Disk } from '../../base/ports/environment.js'
import type { LedgerEntry } from './entry.js'
import { encodeMark } from './lines.js'
import { SegmentCursor } from './segment-cursor.js'
import { SegmentDigest } from './segment-digest.js'
import { type FoundSegments, type Series, type SeriesPlace, segmentPath } from './segments.js'
import type { SeriesFiles } from './series-reader.js'

export interface SeriesOptions {
  readonly disk: Disk
  readonly clock: Clock
  readonly directory: string
  /**
   * A file is removed once all its entries are older than this. Only the server's running time counts, so this is a
   * minimum, and a jump of the wall clock removes nothing.
   */
  readonly retentionMs: number
  /** About the most bytes of the files of one series; the oldest are removed. */
  readonly maxBytes: number
}

/** A file is ended at this size, or sooner where `maxBytes` is small. */
export const MAX_SEGMENT_BYTES = 4 * 1024 * 1024
/** Files at once, whatever their size: each start begins a new one. */
export const MAX_SEGMENTS = 1_000
/** `maxBytes` is spread over at least this many files, so that removing one loses little. */
const SEGMENTS_IN_MAX_BYTES = 8

interface Written {
  readonly number: number
  /** The server's running time when the file was started. */
  readonly beganRunningMs: number
  bytes: number
}

/** Appends to one series of files, and removes its oldest. Each start begins a new file, so nothing is ever changed. */
export class SeriesWriter implements SeriesFiles {
  readonly place: SeriesPlace
  /** At most `MAX_SEGMENTS`. */
  readonly segments: Written[]
  /** Each is removed with its file. */
  readonly digests = new Map<number, SegmentDigest>()
  private current: AppendFile | undefined

  constructor(
    private readonly options: SeriesOptions,
    series: Series,
    { segments }: FoundSegments,
    private readonly runningMs: () => number,
  ) {
    this.place = { disk: options.disk, directory: options.directory, series }
    this.segments = segments.map((segment) => ({ ...segment }))
  }

  get isOpen(): boolean {
    return this.current !== undefined
  }

  get hasRemoved(): boolean {
    return (this.segments[0]?.number ?? 1) > 1
  }

  /** The wall time of the oldest entry, if there is one. */
  async oldestMs(): Promise<number | undefined> {
    const cursor = new SegmentCursor(this.place, () => this.segments)
    for (let run = await cursor.next(); run; run = await cursor.next()) {
      const dated = run.find(({ entry }) => entry.timeMs > 0)
      if (dated) return dated.entry.timeMs
    }
    return undefined
  }

  async sync(): Promise<void> {
    await this.current?.append([], { durable: true })
  }

  /** Appends to the file that `begin` has opened. */
  async write(lines: Uint8Array, durable: boolean, entries: readonly LedgerEntry[]): Promise<void> {
    const file = this.current!
    const segment = this.segments.at(-1)!
    // Update the digest first, or a concurrent reader could skip a file that already holds matching lines.
    const digest = this.digests.get(segment.number)
    for (const entry of entries) digest?.add(entry)
    try {
      await file.append([lines], { durable })
    } catch (error) {
      await this.takeBack(file, segment.bytes)
      throw error
    }
    segment.bytes += lines.length
  }

  get isFull(): boolean {
    return this.isOpen && this.segments.at(-1)!.bytes >= this.segmentBytes
  }

  /** Ends the open file, and removes those that are beyond the limits. */
  async rotate(): Promise<void> {
    this.digests.get(this.segments.at(-1)!.number)?.complete()
    await this.sync()
    await this.close()
    await this.removeOld()
  }

  async close(): Promise<void> {
    const file = this.current
    this.current = undefined
    await file?.close()
  }

  /** Truncates a partial write, so that the next lines follow the last complete one. */
  private async takeBack(file: AppendFile, bytes: number): Promise<void> {
    try {
      await file.truncate(bytes)
    } catch {
      // If truncation fails, the next entries start a new file.
      this.current = undefined
      await file.close().catch(() => undefined)
    }
  }

  async begin(number: number): Promise<void> {
    const { clock, disk, directory } = this.options
    const beganRunningMs = this.runningMs()
    const header = encodeMark({ type: 'header', runningMs: beganRunningMs }, clock.wallMs())
    const path = segmentPath(directory, number, this.place.series)
    const file = await disk.openAppend(path)
    try {
      // Discard what a failed earlier attempt left in the file.
      if (file.size > 0) await file.truncate(0)
      await file.append([header], { durable: true })
      await disk.syncDirectory(directory)
    } catch (error) {
      await file.close().catch(() => undefined)
      // The next attempt may have another number, and empty files would displace full ones at the next start.
      await disk.remove(path).catch(() => undefined)
      throw error
    }
    this.segments.push({ number, beganRunningMs, bytes: header.length })
    this.digests.set(number, new SegmentDigest())
    this.current = file
  }

  private get segmentBytes(): number {
    return Math.min(MAX_SEGMENT_BYTES, this.options.maxBytes / SEGMENTS_IN_MAX_BYTES)
  }

  async removeOld(): Promise<void> {
    const { directory, disk, maxBytes, retentionMs } = this.options
    let total = this.segments.reduce((sum, { bytes }) => sum + bytes, 0)
    const beforeMs = this.runningMs() - retentionMs
    while (this.segments.length > 1) {
      const [oldest, following] = this.segments as [Written, Written]
      // Every entry of a file is older than the start of the next file.
      const isOld = following.beganRunningMs < beforeMs
      if (!isOld && total <= maxBytes && this.segments.length <= MAX_SEGMENTS) return
      await disk.remove(segmentPath(directory, oldest.number, this.place.series))
      this.segments.shift()
      this.digests.delete(oldest.number)
      total -= oldest.bytes
    }
  }
}
