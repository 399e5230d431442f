import { DiskError } from '../../base/model/errors.js'
import type { Disk, Scheduler } from '../../base/ports/environment.js'
import { binaryEntries, convertBinaryFiles, unconvertedFiles } from './conversion.js'
import { CopyStore } from './copy-store.js'
import { type OwnRun, type Run, UNNAMED_RUN } from './core/spans.js'
import { type LedgerEntry, type LedgerFilter, passes, shownEntry } from './entry.js'
import { encodeLines, encodeMark, SCOPED_VERSION, SUMMED_VERSION } from './lines.js'
import type { Machines } from './machines.js'
import { OFF_MARKER } from './off-marker.js'
import {
  type FoundSegments,
  listSegments,
  MACHINE_SERIES,
  MAIN_SERIES,
  POSITIONS_A_FILE,
  type Series,
} from './segments.js'
import { entriesAfter, SeriesReader } from './series-reader.js'
import { type SeriesOptions, SeriesWriter } from './series-writer.js'
import { type LedgerCursor, type LedgerStore, newestOf, type PlacedEntry } from './store.js'
import { lineCountOf, singleLines, singleLinesOf } from './summed-lines.js'

export interface FileStoreOptions extends SeriesOptions {
  readonly scheduler: Scheduler
  readonly machines: Machines
  /** See `LedgerHome.holdsLines`. */
  readonly holdsLines?: boolean | undefined
}

/**
 * The ledger in files of the data directory. The lines of machines have a series of files to themselves, so that they never
 * displace a player's. Every entry takes its position from the range of the open main file, which orders the two series.
 */
export class FileStore implements LedgerStore {
  /** The previous process did not close the ledger. */
  readonly endedInCrash: boolean
  readonly hadFiles: boolean
  /** The last process that wrote any line let those of containers wait for their saves. */
  readonly heldLinesBefore: boolean
  /** The server has run without a ledger since the last line. */
  readonly wasOff: boolean
  private readonly main: SeriesWriter
  private readonly machines: SeriesWriter
  private readonly reader: SeriesReader
  private lastPosition = 0
  private run: Run | undefined
  /** The number of the first main file of this run. */
  private firstFile: number | undefined
  /** The entries that a failed append has written all the same. The next append that succeeds clears them. */
  private readonly written = new Set<LedgerEntry>()
  /** Running time of all starts before this one, as far as it was recorded. */
  private readonly ranMs: number
  private readonly startedMs: number
  readonly scopedSinceMs: number | undefined

  private constructor(
    private readonly options: FileStoreOptions,
    main: FoundSegments,
    machines: FoundSegments,
  ) {
    this.main = new SeriesWriter(options, MAIN_SERIES, main, () => this.runningMs)
    this.machines = new SeriesWriter(options, MACHINE_SERIES, machines, () => this.runningMs)
    this.reader = new SeriesReader(this.main, this.machines)
    this.hadFiles = main.segments.length > 0
    this.heldLinesBefore = main.lastVersion >= SUMMED_VERSION
    this.wasOff = main.names.includes(OFF_MARKER)
    this.endedInCrash = this.hadFiles && main.end === undefined
    const began = [...main.segments, ...machines.segments].map(({ beganRunningMs }) => beganRunningMs)
    this.ranMs = Math.max(0, main.end?.runningMs ?? 0, ...began.filter(Number.isFinite))
    this.startedMs = options.clock.monotonicMs()
    this.scopedSinceMs = main.unscoped && (main.unscoped.untilMs ?? options.clock.wallMs())
  }

  /** @throws DiskError, JournalFormatError */
  static async open(options: FileStoreOptions): Promise<FileStore> {
    const main = await convertedSegments(options)
    const machines = await listSegments(options.disk, options.directory, MACHINE_SERIES, main.names)
    const store = new FileStore(options, main, machines)
    await store.main.removeOld()
    await store.machines.removeOld()
    return store
  }

  async append(entries: readonly LedgerEntry[], { durable }: { durable: boolean }): Promise<void> {
    const { machines, main, written } = this
    await this.reservePositions(entries.reduce((sum, entry) => sum + lineCountOf(entry), 0))
    const ofMachines: PlacedEntry[] = []
    const ofOthers: PlacedEntry[] = []
    for (const entry of entries) {
      const share = this.options.machines.wrote(entry) ? ofMachines : ofOthers
      if (written.has(entry)) continue
      this.lastPosition += lineCountOf(entry)
      share.push({ entry, position: this.lastPosition })
    }
    const done: PlacedEntry[] = []
    try {
      if (ofMachines.length > 0) {
        const { entry, position } = ofMachines[0]!
        const number = machines.segments.length === 0 ? 1 : position - lineCountOf(entry) + 1
        if (!machines.isOpen) await machines.begin(number, { version: this.version })
        await this.write(machines, ofMachines, durable)
        done.push(...ofMachines)
      }
      if (ofOthers.length > 0) await this.write(main, ofOthers, durable)
      done.push(...ofOthers)
      for (const series of [machines, main]) if (series.isFull) await series.rotate()
    } catch (error) {
      for (const { entry } of done) written.add(entry)
      throw error
    }
    written.clear()
  }

  private get version(): number {
    return this.options.holdsLines ? SUMMED_VERSION : SCOPED_VERSION
  }

  async sync(): Promise<void> {
    await this.main.sync()
    await this.machines.sync()
  }

  oldest(): LedgerCursor {
    return this.reader.cursor('oldest')
  }

  atEnd(): LedgerCursor {
    return this.reader.cursor('end')
  }

  backwards(filter: LedgerFilter, before: number): AsyncIterable<readonly PlacedEntry[]> {
    return this.reader.backwards(filter, before)
  }

  async keptSinceMs(withMachines: boolean): Promise<number | undefined> {
    const { clock, holdsLines = false } = this.options
    const times: number[] = []
    for (const series of withMachines ? [this.main, this.machines] : [this.main])
      if (series.hasRemoved)
        times.push((await series.keptSinceMs(holdsLines && series === this.machines)) ?? clock.wallMs())
    return times.length > 0 ? Math.max(...times) : undefined
  }

  hasMachineLine(filter: LedgerFilter): Promise<boolean> {
    return this.reader.hasMachineLine(filter)
  }

  begin(run: Omit<Run, 'previous'>): void {
    const last = this.main.segments.at(-1)
    this.run = { ...run, previous: last && (last.writer?.run.id ?? UNNAMED_RUN) }
  }

  runs(): OwnRun[] {
    const runs = new Map<string, OwnRun>()
    for (const { lastPosition: upTo, number, writer } of this.main.segments) {
      if (!writer) continue
      const { firstFile, run } = writer
      const first = { ...run, start: MAIN_SERIES.startOf(number), isShortened: number > firstFile }
      runs.set(run.id, { ...(runs.get(run.id) ?? first), upTo, isCurrent: run.id === this.run?.id })
    }
    if (this.run && !runs.has(this.run.id)) {
      const start = MAIN_SERIES.startOf((this.main.segments.at(-1)?.number ?? 0) + 1)
      runs.set(this.run.id, { ...this.run, start, isShortened: false, upTo: start, isCurrent: true })
    }
    return [...runs.values()]
  }

  get hasMachines(): boolean {
    return this.machines.segments.length > 0
  }

  async after(position: number): Promise<readonly PlacedEntry[]> {
    const file = this.main.segments.find(
      ({ lastPosition, number }) => lastPosition > Math.max(position, MAIN_SERIES.startOf(number)),
    )
    return file ? entriesAfter(this.main, file, position) : []
  }

  positionBefore(bytes: number): number {
    let total = 0
    const first = this.main.segments.findLast((segment) => {
      total += segment.bytes
      return total >= bytes
    })
    return first ? MAIN_SERIES.startOf(first.number) : 0
  }

  /** Opens the copies of other servers' lines in the same directory. @throws DiskError, JournalFormatError */
  openCopies(maxBytes: number): Promise<CopyStore> {
    return CopyStore.open({ ...this.options, maxBytes, runningMs: () => this.runningMs })
  }

  async close(): Promise<void> {
    // With nothing written, the previous process's end marker is still the last line.
    if (this.lastPosition === 0) return
    await this.machines.sync()
    await this.machines.close()
    await this.reservePositions(0)
    const end = { type: 'end', runningMs: this.runningMs } as const
    await this.main.write(encodeMark(end, this.options.clock.wallMs()), true, [])
    await this.main.close()
  }

  private get runningMs(): number {
    return this.ranMs + this.options.clock.monotonicMs() - this.startedMs
  }

  /** Makes sure that a main file is open, and that its range has so many positions left. */
  private async reservePositions(count: number): Promise<void> {
    const { machines, main } = this
    if (main.isOpen && (this.lastPosition % POSITIONS_A_FILE) + count >= POSITIONS_A_FILE) await main.rotate()
    if (main.isOpen) return
    // The machines' files are ahead only if somebody has deleted the main ones.
    const ofMachines = Math.floor((machines.segments.at(-1)?.number ?? 0) / POSITIONS_A_FILE)
    const number = Math.max(main.segments.at(-1)?.number ?? 0, ofMachines) + 1
    const firstFile = this.firstFile ?? number
    await main.begin(number, { version: this.version, writer: this.run && { run: this.run, firstFile } })
    this.firstFile = firstFile
    this.lastPosition = MAIN_SERIES.startOf(number)
  }

  private write(series: SeriesWriter, placed: readonly PlacedEntry[], durable: boolean): Promise<void> {
    const entries = placed.map(({ entry }) => entry)
    const positions = placed.map(({ position }) => position)
    return series.write(encodeLines(entries, positions), durable, placed)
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
  const filesOf = async (series: Series) => {
    const { segments } = await listSegments(disk, directory, series)
    return { place: { disk, directory, series }, segments, digests: new Map() }
  }
  const reader = new SeriesReader(await filesOf(MAIN_SERIES), await filesOf(MACHINE_SERIES))
  const older = wantedOf(binaryEntries(disk, directory), filter)
  if (limit === undefined) return joined(older, wantedOf(entriesOf(reader.cursor('oldest')), filter))
  const placed = await newestOf(singleLinesOf(reader.backwards(filter), filter), limit)
  const newest = placed.map(({ entry }) => shownEntry(entry))
  return joined(newest.length < limit ? await lastOf(older, limit - newest.length) : [], newest)
}

async function* entriesOf(cursor: LedgerCursor): AsyncGenerator<LedgerEntry> {
  for (let batch = await cursor.next(); batch !== undefined; batch = await cursor.next())
    yield* batch.flatMap(singleLines)
}

async function* wantedOf(
  entries: AsyncIterable<LedgerEntry>,
  filter: LedgerFilter,
): AsyncGenerator<LedgerEntry> {
  for await (const entry of entries) if (passes(entry, filter)) yield shownEntry(entry)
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
