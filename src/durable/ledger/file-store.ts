import { DiskError } from '../../base/model/errors.js'
import type { Logger } from '../../base/model/logger.js'
import type { AppendFile, Clock, Disk } from '../../base/ports/environment.js'
import { binaryEntries, convertBinaryFiles, unconvertedFiles } from './conversion.js'
import { type LedgerEntry, type LedgerFilter, passes } from './entry.js'
import { encodeLines, encodeMark } from './lines.js'
import { SegmentCursor } from './segment-cursor.js'
import { SegmentDigest } from './segment-digest.js'
import { type FoundSegments, listSegments, type Segment, segmentPath } from './segments.js'
import { type LedgerCursor, type LedgerStore, newestOf, type PlacedEntry } from './store.js'

export interface FileStoreOptions {
  readonly disk: Disk
  readonly clock: Clock
  readonly directory: string
  readonly logger: Logger
  /**
   * A file is removed once all its entries are older than this. Only the server's running time counts, so this is a
   * minimum, and a jump of the wall clock removes nothing.
   */
  readonly retentionMs: number
  /** About the most bytes of all files; the oldest are removed. */
  readonly maxBytes: number
}

/** A file is ended at this size, or sooner where `maxBytes` is small. */
export const MAX_SEGMENT_BYTES = 4 * 1024 * 1024
/** Files at once, whatever their size: each start begins a new one. */
export const MAX_SEGMENTS = 1_000
/** `maxBytes` is spread over at least this many files, so that removing one loses little. */
const SEGMENTS_IN_MAX_BYTES = 8
/** An entry's position is made of its file's number and its place in that file. */
const POSITIONS_A_FILE = 2 ** 24

interface Written {
  readonly number: number
  /** The server's running time when the file was started. */
  readonly beganRunningMs: number
  bytes: number
}

/** The ledger in files of its own in the data directory. Each start begins a new one: nothing is ever changed. */
export class FileStore implements LedgerStore {
  private current: AppendFile | undefined
  private hasWritten = false
  /**
   * Digests by file number, for the files that this process has written or fully read. Each is removed with its file, of
   * which there are at most `MAX_SEGMENTS`.
   */
  private readonly digests = new Map<number, SegmentDigest>()

  private readonly segments: Written[]
  /** The previous process did not close the ledger. */
  readonly endedInCrash: boolean
  /** Running time of all starts before this one, as far as it was recorded. */
  private readonly ranMs: number
  private readonly startedMs: number

  private constructor(
    private readonly options: FileStoreOptions,
    { segments, end }: FoundSegments,
  ) {
    this.segments = segments.map((segment) => ({ ...segment }))
    this.endedInCrash = segments.length > 0 && end === undefined
    const began = segments.map(({ beganRunningMs }) => beganRunningMs).filter(Number.isFinite)
    this.ranMs = Math.max(0, end?.runningMs ?? 0, ...began)
    this.startedMs = options.clock.monotonicMs()
  }

  /** @throws DiskError, JournalFormatError */
  static async open(options: FileStoreOptions): Promise<FileStore> {
    const store = new FileStore(options, await convertedSegments(options))
    await store.removeOld()
    return store
  }

  async append(entries: readonly LedgerEntry[], { durable }: { durable: boolean }): Promise<void> {
    await this.write(encodeLines(entries), durable, entries)
  }

  async sync(): Promise<void> {
    await this.current?.append([], { durable: true })
  }

  oldest(): LedgerCursor {
    return this.cursor(this.all)
  }

  atEnd(): LedgerCursor {
    return SegmentCursor.atEnd(this.options.disk, this.options.directory, this.all)
  }

  async *backwards(filter: LedgerFilter, before: number): AsyncGenerator<PlacedEntry[]> {
    const { directory, disk } = this.options
    try {
      yield* filesBackwards(disk, directory, this.segments, filter, before, this.digests)
    } finally {
      // Drop the digests of files that were removed during the read.
      const oldest = this.segments[0]?.number ?? 0
      for (const number of this.digests.keys()) if (number < oldest) this.digests.delete(number)
    }
  }

  async keptSinceMs(): Promise<number | undefined> {
    if ((this.segments[0]?.number ?? 1) === 1) return undefined
    for await (const entry of entriesOf(this.oldest())) if (entry.timeMs > 0) return entry.timeMs
    return this.options.clock.wallMs()
  }

  async close(): Promise<void> {
    // With nothing written, the previous process's end marker is still the last line.
    if (!this.hasWritten) return
    const end = { type: 'end', runningMs: this.runningMs } as const
    await this.write(encodeMark(end, this.options.clock.wallMs()), true, [])
    await this.current?.close()
    this.current = undefined
  }

  private readonly all = (): readonly Segment[] => this.segments

  private cursor(segments: () => readonly Segment[]): LedgerCursor {
    return new SegmentCursor(this.options.disk, this.options.directory, segments)
  }

  private get runningMs(): number {
    return this.ranMs + this.options.clock.monotonicMs() - this.startedMs
  }

  private async write(lines: Uint8Array, durable: boolean, entries: readonly LedgerEntry[]): Promise<void> {
    const file = this.current ?? (await this.begin())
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
    this.hasWritten = true
    segment.bytes += lines.length
    if (segment.bytes < this.segmentBytes) return
    digest?.complete()
    if (!durable) await this.sync()
    this.current = undefined
    await file.close()
    await this.removeOld()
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

  private async begin(): Promise<AppendFile> {
    const { clock, disk, directory } = this.options
    const number = (this.segments.at(-1)?.number ?? 0) + 1
    const beganRunningMs = this.runningMs
    const header = encodeMark({ type: 'header', runningMs: beganRunningMs }, clock.wallMs())
    const file = await disk.openAppend(segmentPath(directory, number))
    // Discard what a failed earlier attempt left in the file.
    if (file.size > 0) await file.truncate(0)
    try {
      await file.append([header], { durable: true })
      await disk.syncDirectory(directory)
    } catch (error) {
      await file.close().catch(() => undefined)
      throw error
    }
    this.segments.push({ number, beganRunningMs, bytes: header.length })
    this.digests.set(number, new SegmentDigest())
    this.current = file
    return file
  }

  private get segmentBytes(): number {
    return Math.min(MAX_SEGMENT_BYTES, this.options.maxBytes / SEGMENTS_IN_MAX_BYTES)
  }

  private async removeOld(): Promise<void> {
    const { directory, disk, maxBytes, retentionMs } = this.options
    let total = this.segments.reduce((sum, { bytes }) => sum + bytes, 0)
    const beforeMs = this.runningMs - retentionMs
    while (this.segments.length > 1) {
      const [oldest, following] = this.segments as [Written, Written]
      // Every entry of a file is older than the start of the next file.
      const isOld = following.beganRunningMs < beforeMs
      if (!isOld && total <= maxBytes && this.segments.length <= MAX_SEGMENTS) return
      await disk.remove(segmentPath(directory, oldest.number))
      this.segments.shift()
      this.digests.delete(oldest.number)
      total -= oldest.bytes
    }
  }
}

/** Lists the segments after converting any binary files. A failed conversion does not keep the server from starting. */
async function convertedSegments({ directory, disk, logger }: FileStoreOptions): Promise<FoundSegments> {
  const found = await listSegments(disk, directory)
  const files = unconvertedFiles(found.names).length
  if (files === 0) return found
  try {
    await convertBinaryFiles(disk, directory)
    logger.info(
      { files },
      'binary ledger files were converted; the originals, *.log.converted, can be deleted',
    )
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    logger.warn(
      { error },
      'binary ledger files could not be converted; their lines are left out until a start succeeds',
    )
  }
  return listSegments(disk, directory)
}

/** Reads the ledger of a server that is not running. @throws DiskError */
export async function readLedger(
  disk: Disk,
  directory: string,
  limit: number | undefined,
  filter: LedgerFilter,
): Promise<AsyncIterable<LedgerEntry>> {
  const { segments } = await listSegments(disk, directory)
  const older = wantedOf(binaryEntries(disk, directory), filter)
  if (limit === undefined)
    return joined(older, wantedOf(entriesOf(new SegmentCursor(disk, directory, () => segments)), filter))
  const placed = await newestOf(filesBackwards(disk, directory, segments, filter), limit)
  const newest = placed.map(({ entry }) => entry)
  return joined(newest.length < limit ? await lastOf(older, limit - newest.length) : [], newest)
}

/**
 * Yields the matching entries of each file, beginning with the newest file. It skips files whose digest rules out a
 * match, and each file that it reads to its end gets a digest.
 */
async function* filesBackwards(
  disk: Disk,
  directory: string,
  segments: readonly Segment[],
  filter: LedgerFilter,
  before = Number.POSITIVE_INFINITY,
  /** The caller's digests, to which this search adds those of the files that it reads in full. */
  digests = new Map<number, SegmentDigest>(),
): AsyncGenerator<PlacedEntry[]> {
  for (const segment of segments.map((each) => ({ ...each })).reverse()) {
    const { number } = segment
    const known = digests.get(number)
    let position = number * POSITIONS_A_FILE
    if (position >= before || known?.mayHold(filter) === false) continue
    const digest = known ?? new SegmentDigest()
    const found: PlacedEntry[] = []
    for await (const entry of entriesOf(new SegmentCursor(disk, directory, () => [segment], number))) {
      position += 1
      if (!known) digest.add(entry)
      else if (position >= before) break
      if (position < before && passes(entry, filter)) found.push({ entry, position })
    }
    // A file without a digest was written by an earlier process, so it no longer grows.
    digests.set(number, digest)
    if (!known) digest.complete()
    yield found
  }
}

async function* entriesOf(cursor: LedgerCursor): AsyncGenerator<LedgerEntry> {
  for (let batch = await cursor.next(); batch !== undefined; batch = await cursor.next()) yield* batch
}

async function* wantedOf(
  entries: AsyncIterable<LedgerEntry>,
  filter: LedgerFilter,
): AsyncGenerator<LedgerEntry> {
  for await (const entry of entries) if (passes(entry, filter)) yield entry
}

async function lastOf<T>(values: AsyncIterable<T>, count: number): Promise<T[]> {
  let last: T[] = []
  for await (const value of values) {
    last.push(value)
    if (last.length > 2 * count) last = last.slice(-count)
  }
  return last.slice(-count)
}

async function* joined<T>(...parts: readonly (Iterable<T> | AsyncIterable<T>)[]): AsyncGenerator<T> {
  for (const part of parts) yield* part
}
