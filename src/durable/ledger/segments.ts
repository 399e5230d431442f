import { JournalFormatError } from '../../base/model/errors.js'
import type { Disk, ReadFile } from '../../base/ports/environment.js'
import {
  decodeLine,
  type FileWriter,
  FORMAT_VERSION,
  headerOf,
  linesIn,
  MAX_LINE_BYTES,
  SCOPED_VERSION,
  type SegmentMark,
  statedPosition,
} from './lines.js'

/** The positions that each file of the main series has for its own entries and for the machines' lines between them. */
export const POSITIONS_A_FILE = 2 ** 24
/** So much is read at each end of a file, which nearly always holds a whole line. */
const ENDS_BYTES = 8 * 1024

/** A sequence of files with a budget of its own. */
export interface Series {
  readonly prefix: string
  /** A position before all entries of that file, and not before any entry of an earlier one. */
  startOf(number: number): number
}

export const MAIN_SERIES: Series = { prefix: 'ledger', startOf: (number) => number * POSITIONS_A_FILE }
/** The first file has the number 1, and each later one the position of its first line. */
export const MACHINE_SERIES: Series = { prefix: 'ledger-machines', startOf: (number) => number - 1 }
/** A keeper's copies of the lines of other servers. */
export const COPY_SERIES: Series = { prefix: 'ledger-copies', startOf: MAIN_SERIES.startOf }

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

export interface FoundSegment extends Segment {
  /** The server's running time when the file was started. */
  readonly beganRunningMs: number
  /** The wall time then, unless its header is damaged. */
  readonly beganMs: number | undefined
  readonly writer: FileWriter | undefined
  /** The position of its last entry. It is exact only in a file that names its writer. */
  readonly lastPosition: number
}

/** What lies in a directory. */
export interface FoundSegments {
  /** Ascending. */
  readonly segments: readonly FoundSegment[]
  /** The names of all files in the directory. */
  readonly names: readonly string[]
  /** How the last one ends; undefined when it does not end properly: its process crashed. */
  readonly end: SegmentMark | undefined
  /** Set if some files are too old to have scopes, with the wall time at which the next one began, if there is one yet. */
  readonly unscoped: { readonly untilMs?: number } | undefined
  /** The format of the last one whose header can be read, or 0. */
  readonly lastVersion: number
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
  const segments: FoundSegment[] = []
  let end: SegmentMark | undefined
  let unscoped: FoundSegments['unscoped']
  let lastVersion = 0
  for (const number of segmentNumbers(names, series)) {
    const path = segmentPath(directory, number, series)
    const file = await disk.openRead(path)
    try {
      const header = headerOf(await file.read(0, Math.min(file.size, ENDS_BYTES)))
      if (header && header.version > FORMAT_VERSION)
        throw new JournalFormatError({ file: path, version: header.version, known: FORMAT_VERSION })
      lastVersion = header?.version ?? lastVersion
      if (header && header.version < SCOPED_VERSION) unscoped = {}
      else if (header && unscoped) unscoped = { untilMs: header.timeMs, ...unscoped }
      let last = await endOf(file, ENDS_BYTES)
      if (header?.writer && last.position === undefined && file.size > ENDS_BYTES)
        last = await endOf(file, 2 * MAX_LINE_BYTES)
      end = last.mark
      // A segment with a damaged header has an unknown age, so it counts as new and is kept longer.
      const beganRunningMs = header?.runningMs ?? Number.POSITIVE_INFINITY
      const lastPosition = last.position ?? series.startOf(number)
      segments.push({
        number,
        bytes: file.size,
        beganRunningMs,
        beganMs: header?.timeMs,
        writer: header?.writer,
        lastPosition,
      })
    } finally {
      await file.close()
    }
  }
  return { segments, names, end, unscoped, lastVersion }
}

/** Finds, within so many last bytes of a file, the end marker unless anything follows it, and the last stated position. */
async function endOf(file: ReadFile, length: number): Promise<{ mark?: SegmentMark; position?: number }> {
  const offset = Math.max(0, file.size - length)
  const bytes = await file.read(offset, file.size - offset)
  const found: { mark?: SegmentMark; position?: number } = {}
  for (const { line, end } of [...linesIn(bytes)].reverse()) {
    const read = decodeLine(line)
    if (typeof read === 'string') continue
    if (read.type === 'end' && end === bytes.length) found.mark = read
    if ('runningMs' in read) continue
    const position = statedPosition(line)
    return position === undefined ? found : { ...found, position }
  }
  return found
}
