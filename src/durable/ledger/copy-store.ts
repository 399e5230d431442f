import { inSlices, type Pacing } from '../../base/util/slices.js'
import { addSpan, type CopiedSpan, isWithin, serverOfRun } from './core/spans.js'
import type { LedgerFilter, StoredEntry } from './entry.js'
import {
  areIntact,
  decodeLine,
  decodeSpan,
  encodeLines,
  encodeSpan,
  headerOf,
  linesIn,
  spanLinesIn,
} from './lines.js'
import { COPY_SERIES, listSegments, segmentPath } from './segments.js'
import { filesBackwards } from './series-reader.js'
import { MAX_SEGMENT_BYTES, MAX_SEGMENTS, type SeriesOptions, SeriesWriter } from './series-writer.js'
import type { PlacedEntry } from './store.js'

export interface CopyStoreOptions extends SeriesOptions, Pacing {
  /** The server's running time in all its starts, by which files are removed. */
  readonly runningMs: () => number
}

/** A large limit is spread over so many files, which leaves room for the short ones of restarts. */
const FILES_IN_LARGE_LIMIT = 0.8 * MAX_SEGMENTS
/** A start reads each file in one piece. */
const LARGEST_FILE_BYTES = 128 * 1024 * 1024
/** A higher `maxCopiedBytes` has little further effect. */
export const MAX_COPIED_BYTES = FILES_IN_LARGE_LIMIT * LARGEST_FILE_BYTES

/** How far a keeper's copies of the other servers' ledgers reach back. */
export interface LedgerCopiesStatus {
  /** How long ago the oldest copies arrived. After a catch-up, their lines are older than that. */
  readonly reachMs: number
  /** The size of their files. */
  readonly bytes: number
  /** The keeper's `ledger.maxCopiedBytes`. */
  readonly maxBytes: number
  /** Whether that limit has removed older copies, rather than their age. */
  readonly isCutBySize: boolean
}

/**
 * A keeper's copies of other servers' lines. All lie in one series of files in the order of their arrival, so that one budget
 * covers any number of servers, and the oldest go first. Each batch of lines ends with a line that describes its span, and
 * counts only once that line is complete.
 */
export class CopyStore {
  /** By file number and run. Each file's spans are removed with it. */
  private readonly byFile = new Map<number, Map<string, CopiedSpan[]>>()
  /** The spans of all files, joined. Undefined after a file has been removed. */
  private joined: Map<string, CopiedSpan[]> | undefined
  /** By file number, the wall time at which that file was begun. Each is removed with its file. */
  private readonly beganMs = new Map<number, number>()
  /**
   * By file number, the origins of the lines in batches that are damaged, and that their servers may therefore have sent again.
   * Each set is removed with its file.
   */
  private readonly orphans = new Map<number, Set<string>>()
  /** By server, its latest run with lines, and the last file that tells of it. `restate` renews or drops a row whose file is removed. */
  private readonly latest = new Map<string, { readonly file: number; readonly span: CopiedSpan }>()
  private lastPosition = 0
  /** Settles, and never rejects, when the changes that were begun so far are over. */
  private tail: Promise<unknown> = Promise.resolve()

  private constructor(
    private readonly options: CopyStoreOptions,
    private readonly series: SeriesWriter,
  ) {}

  /** @throws DiskError, JournalFormatError */
  static async open(options: CopyStoreOptions): Promise<CopyStore> {
    const found = await listSegments(options.disk, options.directory, COPY_SERIES)
    const share = Math.ceil(options.maxBytes / FILES_IN_LARGE_LIMIT)
    const maxSegmentBytes = Math.min(LARGEST_FILE_BYTES, Math.max(MAX_SEGMENT_BYTES, share))
    const series = new SeriesWriter({ ...options, maxSegmentBytes }, COPY_SERIES, found, options.runningMs)
    const store = new CopyStore(options, series)
    // The files that are due for removal are read too, for the sake of `restate`.
    for (const segment of series.segments) segment.bytes = await store.readSpans(segment.number)
    await series.removeOld()
    store.forgetRemoved()
    return store
  }

  /** What this keeper holds, by run, with the earliest span first. */
  spans(): ReadonlyMap<string, readonly CopiedSpan[]> {
    if (this.joined) return this.joined
    this.joined = new Map()
    for (const byRun of this.byFile.values())
      for (const span of [...byRun.values()].flat()) addSpan(this.joined, span)
    return this.joined
  }

  /** The latest run of a server of which lines have arrived. */
  latestRunOf(server: string): string | undefined {
    return this.latest.get(server)?.span.run.id
  }

  /**
   * Writes a span without lines for each member whose last lines have been removed. It says how far the copy has reached, or
   * that member would take this keeper for a new one, and send its past again. A crash before this write costs one such repeat.
   * @throws DiskError
   */
  async restate(isMember: (server: string) => boolean): Promise<void> {
    const removed = () => [...this.latest].filter(([, { file }]) => !this.byFile.has(file))
    if (removed().length === 0) return
    await this.inTurn(async () => {
      for (const [server, { span }] of removed()) {
        if (isMember(server)) await this.write(endOf(span), [])
        else this.latest.delete(server)
      }
    })
  }

  /** The wall time before which copies may have been removed, or undefined if none has. A run that is gone leaves no span. */
  get keptSinceMs(): number | undefined {
    const { hasRemoved, segments } = this.series
    return hasRemoved ? (this.beganMs.get(segments[0]!.number) ?? this.options.clock.wallMs()) : undefined
  }

  status(): LedgerCopiesStatus {
    const { options, series } = this
    const nowMs = options.runningMs()
    // A file whose header is damaged has no age.
    const sinceMs = Math.min(nowMs, ...series.segments.map(({ beganRunningMs }) => beganRunningMs))
    // Running time is journalled with a server's own writes, so a keeper without a game loses it at a restart.
    const wallMs = options.clock.wallMs()
    const reachMs = Math.round(Math.max(nowMs - sinceMs, wallMs - Math.min(wallMs, ...this.beganMs.values())))
    const isCutBySize = series.isAtLimit && reachMs < options.retentionMs
    return { reachMs, bytes: series.bytes, maxBytes: options.maxBytes, isCutBySize }
  }

  /**
   * Appends the lines of a span, unless `isDue` denies it once the earlier appends are over. The end of a run is synced,
   * because its server will not be there to repeat it.
   * @throws DiskError
   */
  append(span: CopiedSpan, entries: readonly StoredEntry[], isDue: () => boolean): Promise<void> {
    return this.inTurn(async () => {
      if (!isDue()) return
      await this.write(span, entries)
      if (this.series.isFull || this.series.hasExpired)
        await this.series.rotate().finally(() => this.forgetRemoved())
    })
  }

  async *backwards(
    filter: LedgerFilter,
    before = Number.POSITIVE_INFINITY,
  ): AsyncIterable<readonly PlacedEntry[]> {
    for await (const run of filesBackwards(this.series, filter, before)) {
      const { position } = run[0]!
      const isOfFile = (number: number) =>
        COPY_SERIES.startOf(number) < position && position <= COPY_SERIES.startOf(number + 1)
      const [, orphans] = [...this.orphans].find(([number]) => isOfFile(number)) ?? []
      const counted = orphans ? run.filter(({ entry }) => !orphans.has(keyOf(entry))) : run
      if (counted.length > 0) yield counted
    }
  }

  /** @throws DiskError */
  close(): Promise<void> {
    return this.inTurn(async () => {
      await this.series.sync()
      await this.series.close()
    })
  }

  private inTurn(change: () => Promise<void>): Promise<void> {
    const done = this.tail.then(change)
    this.tail = done.catch(() => undefined)
    return done
  }

  private async write(span: CopiedSpan, entries: readonly StoredEntry[]): Promise<void> {
    const { series } = this
    if (!series.isOpen) {
      const number = (series.segments.at(-1)?.number ?? 0) + 1
      await series.begin(number)
      this.beganMs.set(number, this.options.clock.wallMs())
      this.lastPosition = COPY_SERIES.startOf(number)
    }
    const placed = entries.map((entry) => ({ entry, position: ++this.lastPosition }))
    const lines = encodeLines(
      entries,
      placed.map(({ position }) => position),
    )
    const described = encodeSpan(span, this.options.clock.wallMs())
    await series.write(Buffer.concat([lines, described]), span.end !== undefined, placed)
    this.note(series.segments.at(-1)!.number, span)
  }

  private forgetRemoved(): void {
    for (const byNumber of [this.beganMs, this.orphans])
      for (const number of byNumber.keys())
        if (number < this.series.segments[0]!.number) byNumber.delete(number)
    for (const number of this.byFile.keys()) {
      if (number >= this.series.segments[0]!.number) return
      this.byFile.delete(number)
      this.joined = undefined
    }
  }

  private note(number: number, span: CopiedSpan): void {
    const byRun = this.byFile.get(number) ?? new Map<string, CopiedSpan[]>()
    this.byFile.set(number, byRun)
    addSpan(byRun, span)
    if (this.joined) addSpan(this.joined, span)
    if (span.upTo > 0)
      this.latest.set(serverOfRun(span.run.id), { file: number, span: byRun.get(span.run.id)!.at(-1)! })
  }

  /** Returns the length of the file without a batch that a crash has cut off, whose lines will be sent again. */
  private async readSpans(number: number): Promise<number> {
    const { directory, disk } = this.options
    const file = await disk.openRead(segmentPath(directory, number, COPY_SERIES))
    const bytes = await file.read(0, file.size).finally(() => file.close())
    const header = headerOf(bytes)
    if (header) this.beganMs.set(number, header.timeMs)
    let length = 0
    let followsDamage = false
    await inSlices(this.options, spanLinesIn(bytes), ({ end, line }) => {
      const span = decodeSpan(line)
      followsDamage ||= !span
      if (!span) return
      const batch = bytes.subarray(length, end)
      // A power cut may lose an unsynced write although later ones survive it, and a disk may alter a line.
      const counted = areIntact(batch) ? span : undefined
      if (followsDamage || !counted) this.noteOrphans(number, batch, counted)
      if (counted) this.note(number, counted)
      followsDamage = false
      length = end
    })
    return length
  }

  /** `batch` reaches from one intact line of a span to the next. Its lines count only as far as they are within `span`. */
  private noteOrphans(number: number, batch: Uint8Array, span: CopiedSpan | undefined): void {
    const ranges = new Map(span ? [[span.run.id, [[span.after, span.upTo] as const]]] : [])
    for (const { line } of linesIn(batch)) {
      const entry = decodeLine(line)
      if (
        typeof entry === 'string' ||
        'runningMs' in entry ||
        !entry.origin ||
        isWithin(entry.origin, ranges)
      )
        continue
      this.orphans.set(number, (this.orphans.get(number) ?? new Set<string>()).add(keyOf(entry)))
    }
  }
}

/** The span that is left without the lines. Searches count all up to its `sinceMs` as missing. */
function endOf(span: CopiedSpan): CopiedSpan {
  const sinceMs = Math.max(span.sinceMs, span.untilMs)
  return { ...span, after: span.upTo, sinceMs, lacksMachines: false, lacksWorlds: [] }
}

function keyOf({ origin }: StoredEntry): string {
  return `${origin?.run} ${origin?.position}`
}
