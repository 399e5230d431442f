import { DiskError } from '../../base/model/errors.js'
import type { Logger } from '../../base/model/logger.js'
import type { AppendFile, Clock, Disk } from '../../base/ports/environment.js'
import { removeDigest, writeDigest } from './digest-file.js'
import { encodeMark, type HeaderFacts } from './lines.js'
import { SegmentCursor } from './segment-cursor.js'
import { SegmentDigest } from './segment-digest.js'
import {
  type FoundSegment,
  type FoundSegments,
  type Segment,
  type Series,
  type SeriesPlace,
  segmentPath,
} from './segments.js'
import type { SeriesFiles } from './series-reader.js'
import type { PlacedEntry } from './store.js'

export interface SeriesOptions {
  readonly disk: Disk
  readonly clock: Clock
  readonly directory: string
  readonly logger: Logger
  /**
   * A file is removed once all its entries are older than this. Only the server's running time counts, so this is a
   * minimum, and a jump of the wall clock removes nothing.
   */
  readonly retentionMs: number
  /** About the most bytes of the files of one series; the oldest are removed. */
  readonly maxBytes: number
  /** The size at which a file is ended, unless `maxBytes` is small. The default is `MAX_SEGMENT_BYTES`. */
  readonly maxSegmentBytes?: number
}

/** A file is ended at this size, or sooner where `maxBytes` is small. */
export const MAX_SEGMENT_BYTES = 4 * 1024 * 1024
/** Files at once, whatever their size: each start begins a new one. */
export const MAX_SEGMENTS = 1_000
/** `maxBytes` is spread over at least this many files, so that removing one loses little. */
const SEGMENTS_IN_MAX_BYTES = 8
/** Digests take 7 % of the size of their files. A series of larger files keeps them in memory only for so many of its newest bytes. */
const LARGE_SERIES_DIGESTED_BYTES = 512 * 1024 * 1024
const LINE_FEED = 0x0a

interface Written extends FoundSegment {
  bytes: number
  lastPosition: number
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

  /**
   * The wall time from which on no entry has been removed, if any entry is left. A line that was written late is older than some
   * lines before it, and only the start of its file is then certain to be later than those.
   */
  async keptSinceMs(hasLateLines: boolean): Promise<number | undefined> {
    const cursor = new SegmentCursor(this.place, () => this.segments)
    for (let run = await cursor.next(); run; run = await cursor.next()) {
      const dated = run.find(({ entry }) => entry.timeMs > 0)
      if (!dated) continue
      if (!hasLateLines && !run.some(({ entry }) => entry.moves)) return dated.entry.timeMs
      const beganMs = this.segments.find((segment) => segment.beganMs !== undefined)?.beganMs
      return beganMs === undefined ? undefined : Math.max(dated.entry.timeMs, beganMs + 1)
    }
    return undefined
  }

  get bytes(): number {
    return this.segments.reduce((sum, { bytes }) => sum + bytes, 0)
  }

  /** Whether the files have grown to where the oldest are removed to make room. */
  get isAtLimit(): boolean {
    return this.hasRemoved && this.bytes + this.segmentBytes > this.options.maxBytes - this.segmentBytes
  }

  keepsDigestOf(number: number): boolean {
    const { maxSegmentBytes = MAX_SEGMENT_BYTES } = this.options
    if (maxSegmentBytes <= MAX_SEGMENT_BYTES) return true
    return number > this.segments.at(-1)!.number - Math.ceil(LARGE_SERIES_DIGESTED_BYTES / maxSegmentBytes)
  }

  async sync(): Promise<void> {
    await this.current?.append([], { durable: true })
  }

  /** Appends to the file that `begin` has opened. The first of the lines are those of `placed`. */
  async write(lines: Uint8Array, durable: boolean, placed: readonly PlacedEntry[]): Promise<void> {
    const file = this.current!
    const segment = this.segments.at(-1)!
    try {
      await file.append([lines], { durable })
    } catch (error) {
      await this.takeBack(file, segment.bytes)
      throw error
    }
    // The digest and the length change in one turn, or a concurrent reader could skip matching lines.
    const digest = this.digests.get(segment.number)
    let end = 0
    for (const { entry, position } of placed) {
      end = lines.indexOf(LINE_FEED, end) + 1
      digest?.add(entry, position, segment.bytes + end)
      segment.lastPosition = position
    }
    segment.bytes += lines.length
  }

  /** Whether the open file was begun longer ago than lines are kept, so that only its end lets older ones go. */
  get hasExpired(): boolean {
    return this.isOpen && this.segments.at(-1)!.beganRunningMs < this.runningMs() - this.options.retentionMs
  }

  get isFull(): boolean {
    return this.isOpen && this.segments.at(-1)!.bytes >= this.segmentBytes
  }

  /** Ends the open file, and removes those that are beyond the limits. */
  async rotate(): Promise<void> {
    await this.sync()
    await this.close()
    await this.removeOld()
  }

  async close(): Promise<void> {
    const file = this.current
    this.current = undefined
    if (!file) return
    await file.close()
    const segment = this.segments.at(-1)!
    const digest = this.digests.get(segment.number)!
    digest.complete()
    await this.storeDigest(segment, digest)
  }

  /** A digest that cannot be stored costs only the time to build it again. */
  async storeDigest(segment: Segment, digest: SegmentDigest): Promise<void> {
    try {
      await writeDigest(this.place, segment, digest)
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      this.options.logger.debug({ error }, 'the digest of a ledger file was not stored')
    }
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

  async begin(number: number, facts: HeaderFacts = {}): Promise<void> {
    const { clock, disk, directory } = this.options
    const { writer } = facts
    const beganRunningMs = this.runningMs()
    const beganMs = Math.floor(clock.wallMs())
    const header = encodeMark({ type: 'header', runningMs: beganRunningMs }, beganMs, facts)
    const path = segmentPath(directory, number, this.place.series)
    const file = await disk.openAppend(path)
    try {
      // Discard what a failed earlier attempt, or a file of this number that somebody deleted, has left.
      await removeDigest(this.place, number)
      if (file.size > 0) await file.truncate(0)
      await file.append([header], { durable: true })
      await disk.syncDirectory(directory)
    } catch (error) {
      await file.close().catch(() => undefined)
      // The next attempt may have another number, and empty files would displace full ones at the next start.
      await disk.remove(path).catch(() => undefined)
      throw error
    }
    const lastPosition = this.place.series.startOf(number)
    this.segments.push({ number, beganMs, beganRunningMs, bytes: header.length, writer, lastPosition })
    this.digests.set(number, new SegmentDigest(lastPosition))
    for (const older of this.digests.keys()) if (!this.keepsDigestOf(older)) this.digests.delete(older)
    this.current = file
  }

  private get segmentBytes(): number {
    const { maxBytes, maxSegmentBytes = MAX_SEGMENT_BYTES } = this.options
    return Math.min(maxSegmentBytes, maxBytes / SEGMENTS_IN_MAX_BYTES)
  }

  async removeOld(): Promise<void> {
    const { directory, disk, maxBytes, retentionMs } = this.options
    let total = this.bytes
    const beforeMs = this.runningMs() - retentionMs
    while (this.segments.length > 1) {
      const [oldest, following] = this.segments as [Written, Written]
      // Every entry of a file is older than the start of the next file.
      const isOld = following.beganRunningMs < beforeMs
      if (!isOld && total <= maxBytes && this.segments.length <= MAX_SEGMENTS) return
      await removeDigest(this.place, oldest.number)
      await disk.remove(segmentPath(directory, oldest.number, this.place.series))
      this.segments.shift()
      this.digests.delete(oldest.number)
      total -= oldest.bytes
    }
  }
}
