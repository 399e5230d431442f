import { readDigest } from './digest-file.js'
import { type LedgerFilter, passes, type StoredEntry } from './entry.js'
import { mayMatchLater } from './item-pattern.js'
import { type LineSieve, sieveFor } from './line-sieve.js'
import { mergedRuns, type RunSource } from './merged-runs.js'
import { SegmentCursor } from './segment-cursor.js'
import { SegmentDigest, type Stretch } from './segment-digest.js'
import { MAIN_SERIES, type Segment, type SeriesPlace } from './segments.js'
import type { LedgerCursor, PlacedEntry } from './store.js'
import { lineCountOf } from './summed-lines.js'

export interface SeriesFiles {
  readonly place: SeriesPlace
  /** Ascending. A writer changes the list in place. */
  readonly segments: readonly Segment[]
  /** By file number, for the files that this process has written or fully read. Each is removed with its file. */
  readonly digests: Map<number, SegmentDigest>
  /** Whether the digest of that file stays in memory. By default all do. */
  keepsDigestOf?(number: number): boolean
  /** Only the process that owns the directory writes there. */
  storeDigest?(segment: Segment, digest: SegmentDigest): Promise<void>
}

/** Reads both series of files as one ledger. */
export class SeriesReader {
  constructor(
    private readonly main: SeriesFiles,
    private readonly machines: SeriesFiles,
  ) {}

  cursor(from: 'oldest' | 'end'): LedgerCursor {
    const next = this.merged('forwards', ({ place, segments }) => {
      const all = () => segments
      const cursor = from === 'end' ? SegmentCursor.atEnd(place, all) : new SegmentCursor(place, all)
      return () => cursor.next()
    })
    return { next: async () => (await next())?.map(({ entry }) => entry) }
  }

  /** See `LedgerStore.backwards`. */
  async *backwards(
    filter: LedgerFilter,
    before = Number.POSITIVE_INFINITY,
  ): AsyncGenerator<readonly PlacedEntry[]> {
    const next = this.merged('backwards', (files) => {
      const runs = filesBackwards(files, filter, before)
      return async () => (await runs.next()).value
    })
    for (let run = await next(); run; run = await next()) yield run
  }

  /** See `LedgerStore.hasMachineLine`. */
  async hasMachineLine(filter: LedgerFilter): Promise<boolean> {
    for await (const run of filesBackwards(this.machines, filter, Number.POSITIVE_INFINITY))
      if (run.some(({ entry }) => entry.type !== 'gap')) return true
    return false
  }

  /** Leaves out the machines' lines that are older than the main series, which may have held their reversals. */
  private merged(direction: 'forwards' | 'backwards', open: (files: SeriesFiles) => RunSource): RunSource {
    const ofMachines = open(this.machines)
    const isKept = ({ position }: PlacedEntry) =>
      position > MAIN_SERIES.startOf(this.main.segments[0]?.number ?? 0)
    return mergedRuns([open(this.main), async () => (await ofMachines())?.filter(isKept)], direction)
  }
}

/**
 * Yields the matching entries in runs, beginning with the newest run of the newest file. It skips the blocks whose digest rules out a
 * match, and a file without a digest is read whole and gets one.
 */
export async function* filesBackwards(
  files: SeriesFiles,
  filter: LedgerFilter,
  before: number,
): AsyncGenerator<PlacedEntry[], undefined> {
  const { digests, place, segments } = files
  const sieve = sieveFor(filter)
  const isUndecided = (entry: StoredEntry) => isDamage(entry) || mayMatchLater(entry, filter)
  const isCandidate = ({ entry, position }: PlacedEntry) =>
    (isUndecided(entry) || passes(entry, filter)) && position - lineCountOf(entry) + 1 < before
  // The digests are taken now, because busy machines may remove a file before the search gets to it.
  const listed = segments.map(({ bytes, number }) => ({ bytes, number, known: digests.get(number) }))
  for (const { known: inMemory, ...file } of listed.reverse()) {
    if (place.series.startOf(file.number) >= before) continue
    const known = inMemory ?? (await storedDigest(files, file))
    const runs = known
      ? stretchesBackwards(place, file, known.stretchesFor(filter, before), sieve)
      : [await wholeFile(files, file, isCandidate)]
    for await (const run of runs) {
      const found = run.filter(isCandidate)
      if (place.series === MAIN_SERIES)
        for (const [index, placed] of found.entries())
          if (isDamage(placed.entry)) found[index] = await withExtent(files, file, placed)
      const matching = found.filter(({ entry }) => !isUndecided(entry) || passes(entry, filter))
      if (matching.length > 0) yield matching
    }
  }
}

async function wholeFile(
  files: SeriesFiles,
  file: Segment,
  isWanted: (placed: PlacedEntry) => boolean,
): Promise<PlacedEntry[]> {
  const found: PlacedEntry[] = []
  await digestOf(files, file, (run) => found.push(...run.filter(isWanted)))
  return found
}

/** Yields the entries of each stretch. If the file is removed meanwhile, one gap stands for all that has not been yielded. */
async function* stretchesBackwards(
  place: SeriesPlace,
  { bytes, number }: Segment,
  stretches: readonly Stretch[],
  sieve: LineSieve | undefined,
): AsyncGenerator<PlacedEntry[]> {
  let oldestYielded: number | undefined
  for (const stretch of stretches) {
    const cursor = SegmentCursor.over(place, number, { ...stretch, end: Math.min(stretch.end, bytes) })
    cursor.sieve = sieve
    const entries: PlacedEntry[] = []
    for (let run = await cursor.next(); run; run = await cursor.next()) entries.push(...run)
    if (cursor.hasLostFile) {
      const { entry, position } = entries.at(-1)!
      yield [{ entry, position: oldestYielded === undefined ? position : oldestYielded - 1 }]
      return
    }
    oldestYielded = stretch.position + 1
    yield entries
  }
}

function isDamage(entry: StoredEntry): boolean {
  return entry.type === 'gap' && entry.reason === 'damage'
}

/**
 * A cursor dates a damage by the line before it, or by 0 at the start of a file. The lost lines may be as late as the next
 * readable one, so a search from a later time must find it too.
 */
async function withExtent(files: SeriesFiles, file: Segment, damage: PlacedEntry): Promise<PlacedEntry> {
  const { entry, position } = damage
  // The next line has the damage's own position if that has hit only the header.
  let following = await entriesAfter(files, file, position - 1)
  if (following.every((each) => isDamage(each.entry))) following = await entriesAfter(files, file, position)
  const next = following.find((each) => !isDamage(each.entry))
  if (next === undefined) return damage
  const timeMs = Math.max(entry.timeMs, next.entry.timeMs)
  return { position, entry: { ...entry, sinceMs: entry.timeMs, timeMs } as StoredEntry }
}

async function storedDigest(files: SeriesFiles, file: Segment) {
  const digest = await readDigest(files.place, file)
  if (digest && file.number >= files.segments[0]!.number) remember(files, file, digest)
  return digest
}

function remember(files: SeriesFiles, { number }: Segment, digest: SegmentDigest): void {
  if (files.keepsDigestOf?.(number) !== false) files.digests.set(number, digest)
}

/** Reads a whole file of an earlier process, which therefore no longer grows, and keeps its digest. */
async function digestOf(
  files: SeriesFiles,
  file: Segment,
  visit?: (run: readonly PlacedEntry[]) => void,
): Promise<SegmentDigest> {
  const { digests, place, segments } = files
  const digest = new SegmentDigest(place.series.startOf(file.number))
  const cursor = new SegmentCursor(place, () => [file], file.number)
  cursor.digest = digest
  for (let run = await cursor.next(); run; run = await cursor.next()) visit?.(run)
  digest.complete()
  if (file.number < segments[0]!.number || digests.has(file.number)) return digest
  remember(files, file, digest)
  await files.storeDigest?.(file, digest)
  return digest
}

/** The next entries behind a position in one file, at most those of one read. */
export async function entriesAfter(
  files: SeriesFiles,
  { bytes, number }: Segment,
  position: number,
): Promise<readonly PlacedEntry[]> {
  const digest =
    files.digests.get(number) ??
    (await storedDigest(files, { bytes, number })) ??
    (await digestOf(files, { bytes, number }))
  const block = digest.blockAfter(position)
  if (!block) return []
  const cursor = SegmentCursor.over(files.place, number, { ...block, end: bytes })
  for (let run = await cursor.next(); run; run = await cursor.next()) {
    const later = run.filter((placed) => placed.position > position)
    if (later.length > 0) return later
  }
  return []
}
