import { type LedgerFilter, passes } from './entry.js'
import { mergedRuns, type RunSource } from './merged-runs.js'
import { SegmentCursor } from './segment-cursor.js'
import { SegmentDigest } from './segment-digest.js'
import { MAIN_SERIES, type Segment, type SeriesPlace } from './segments.js'
import type { LedgerCursor, PlacedEntry } from './store.js'

export interface SeriesFiles {
  readonly place: SeriesPlace
  /** Ascending. A writer changes the list in place. */
  readonly segments: readonly Segment[]
  /** By file number, for the files that this process has written or fully read. Each is removed with its file. */
  readonly digests: Map<number, SegmentDigest>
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
 * Yields the matching entries of each file, beginning with the newest file. It skips files whose digest rules out a
 * match, and each file that it reads to its end gets a digest.
 */
async function* filesBackwards(
  { digests, place, segments }: SeriesFiles,
  filter: LedgerFilter,
  before: number,
): AsyncGenerator<PlacedEntry[], undefined> {
  // The digests are taken now, because busy machines may remove a file before the search gets to it.
  const files = segments.map((segment) => ({ ...segment, known: digests.get(segment.number) }))
  for (const file of files.reverse()) {
    const { known, number } = file
    if (place.series.startOf(number) >= before || known?.mayHold(filter) === false) continue
    const digest = known ? undefined : new SegmentDigest()
    const found: PlacedEntry[] = []
    const cursor = new SegmentCursor(place, () => [file], number)
    for (let run = await cursor.next(); run; run = await cursor.next()) {
      for (const placed of run) {
        digest?.add(placed.entry)
        if (placed.position < before && passes(placed.entry, filter)) found.push(placed)
      }
      if (known && run.at(-1)!.position >= before) break
    }
    // A file without a digest was written by an earlier process, so it no longer grows.
    digest?.complete()
    if (digest && number >= segments[0]!.number) digests.set(number, digest)
    yield found
  }
}
