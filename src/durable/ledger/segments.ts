import { JournalFormatError } from '../../base/model/errors.js'
import type { Disk } from '../../base/ports/environment.js'
import {
  decodeLine,
  FORMAT_VERSION,
  headerOf,
  linesIn,
  MAX_LINE_BYTES,
  SCOPED_VERSION,
  type SegmentMark,
} from './lines.js'

/** The positions that each file of the main series has for its own entries and for the machines' lines between them. */
export const POSITIONS_A_FILE = 2 ** 24

/** A sequence of files with a budget of its own. */
export interface Series {
  readonly prefix: string
  /** A position before all entries of that file, and not before any entry of an earlier one. */
  startOf(number: number): number
}

export const MAIN_SERIES: Series = { prefix: 'ledger', startOf: (number) => number * POSITIONS_A_FILE }
/** The first file has the number 1, and each later one the position of its first line. */
export const MACHINE_SERIES: Series = { prefix: 'ledger-machines', startOf: (number) => number - 1 }

/** Where the files of a series lie. */
export interface SeriesPlace {
  readonly disk: Disk
  readonly directory: string
  readonly series: Series
}

/** A file of the ledger. */
export interface Segment {
  readonly number: number
  /** Bytes that may be read. */
  readonly bytes: number
}

/** What lies in a directory. */
export interface FoundSegments {
  /** Ascending. */
  readonly segments: readonly (Segment & { readonly beganRunningMs: number })[]
  /** The names of all files in the directory. */
  readonly names: readonly string[]
  /** How the last one ends; undefined when it does not end properly: its process crashed. */
  readonly end: SegmentMark | undefined
  /** Set if some files are too old to have scopes, with the wall time at which the next one began, if there is one yet. */
  readonly unscoped: { readonly untilMs?: number } | undefined
}

export function segmentPath(directory: string, number: number, series = MAIN_SERIES): string {
  return `${directory}/${series.prefix}-${String(number).padStart(16, '0')}.ndjson`
}

/** Returns the numbers of the segments among these file names, ascending. */
export function segmentNumbers(names: readonly string[], series = MAIN_SERIES): number[] {
  const pattern = new RegExp(`^${series.prefix}-(\\d{16})\\.ndjson$`)
  const numbers = names.flatMap((name) => pattern.exec(name)?.[1] ?? []).map(Number)
  return numbers.sort((left, right) => left - right)
}

/** @throws DiskError; JournalFormatError for a segment of a newer format */
export async function listSegments(
  disk: Disk,
  directory: string,
  series = MAIN_SERIES,
  listed?: readonly string[],
): Promise<FoundSegments> {
  const names = listed ?? (await disk.list(directory))
  const segments: (Segment & { beganRunningMs: number })[] = []
  let end: SegmentMark | undefined
  let unscoped: FoundSegments['unscoped']
  for (const number of segmentNumbers(names, series)) {
    const path = segmentPath(directory, number, series)
    const file = await disk.openRead(path)
    try {
      const head = await file.read(0, Math.min(file.size, MAX_LINE_BYTES))
      const header = headerOf(head)
      if (header && header.version > FORMAT_VERSION)
        throw new JournalFormatError({ file: path, version: header.version, known: FORMAT_VERSION })
      if (header && header.version < SCOPED_VERSION) unscoped = {}
      else if (header && unscoped) unscoped = { untilMs: header.timeMs, ...unscoped }
      const first = markIn(head, 'first')
      const tail = Math.max(0, file.size - MAX_LINE_BYTES)
      end = markIn(await file.read(tail, file.size - tail), 'last')
      // A segment with a damaged header has an unknown age, so it counts as new and is kept longer.
      const beganRunningMs = first?.type === 'header' ? first.runningMs : Number.POSITIVE_INFINITY
      segments.push({ number, bytes: file.size, beganRunningMs })
    } finally {
      await file.close()
    }
  }
  return { segments, names, end: end?.type === 'end' ? end : undefined, unscoped }
}

/**
 * The marker on the first or last complete line. Undefined if that line is no marker, or if bytes follow the last
 * line.
 */
function markIn(bytes: Uint8Array, which: 'first' | 'last'): SegmentMark | undefined {
  let found: SegmentMark | undefined
  let ended = 0
  for (const { line, end } of linesIn(bytes)) {
    const read = decodeLine(line)
    found = typeof read === 'object' && 'runningMs' in read ? read : undefined
    if (which === 'first') return found
    ended = end
  }
  return ended === bytes.length ? found : undefined
}
