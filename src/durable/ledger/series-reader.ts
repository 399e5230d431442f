import { readDigest } from './digest-file.js'
import { type LedgerFilter, passes, type StoredEntry } from './entry.js'
import { mayMatchLater } from './item-pattern.js'
import { sieveFor } from './line-sieve.js'
import { mergedRuns, type RunSource } from './merged-runs.js'
import { SegmentCursor } from './segment-cursor.js'
import { SegmentDigest } from './segment-digest.js'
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
 * Yields the matching entries of each file, beginning with the newest file. It skips the blocks whose digest rules out a
 * match, and each file that it reads to its end gets a digest.
 */
export async function* filesBackwards(
  files: SeriesFiles,
  filter: LedgerFilter,
  before: number,
): AsyncGenerator<PlacedEntry[], undefined> {
  const { digests, place, segments } = files
  const sieve = sieveFor(filter)
  // The digests are taken now, because busy machines may remove a file before the search gets to it.
  const listed = segments.map(({ bytes, number }) => ({ bytes, number, known: digests.get(number) }))
  for (const { bytes, known: inMemory, number } of listed.reverse()) {
    if (place.series.startOf(number) >= before) continue
    const found: PlacedEntry[] = []
    const keep = (run: readonly PlacedEntry[]) => {
      for (const placed of run) {
        const { entry, position } = placed
        const beginsBefore = position - lineCountOf(entry) + 1 < before
        const mayPass = isDamage(entry) || passes(entry, filter) || mayMatchLater(entry, filter)
        if (mayPass && beginsBefore) found.push(placed)
      }
    }
    const known = inMemory ?? (await storedDigest(files, { bytes, number }))
    if (!known) await digestOf(files, { bytes, number }, keep)
    for (const stretch of known?.stretchesFor(filter, before) ?? []) {
      const cursor = SegmentCursor.over(place, number, { ...stretch, end: Math.min(stretch.end, bytes) })
      cursor.sieve = sieve
      for (let run = await cursor.next(); run; run = await cursor.next()) keep(run)
    }
    if (place.series === MAIN_SERIES)
      for (const [index, placed] of found.entries())
        if (isDamage(placed.entry)) found[index] = await withExtent(files, { bytes, number }, placed)
    const isUndecided = (entry: StoredEntry) => isDamage(entry) || mayMatchLater(entry, filter)
    const matching = found.filter(({ entry }) => !isUndecided(entry) || passes(entry, filter))
    if (matching.length > 0) yield matching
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
