/**
 * Converts binary ledger files to NDJSON segments. A directory may hold both kinds, because one release started its own
 * numbering next to the binary files without reading them, so the converted files must sort before all segments.
 *
 * Files are converted newest first, which keeps every segment newer than every file that is still binary. Each file
 * takes three durable steps, and the next start resumes after any of them without losing or repeating a line:
 *
 * 1. Its lines are written to `ledger-N.staged`.
 * 2. `ledger-N.log` is renamed to `ledger-N.log.converted`, which nothing reads again.
 * 3. The staged file is renamed to the segment before the oldest one.
 */
import type { Disk } from '../../base/ports/environment.js'
import { writeTextFile } from '../../base/util/text-file.js'
import { type BinarySegment, decodeBinarySegment } from './binary-format.js'
import type { LedgerEntry } from './entry.js'
import { encodeLines, encodeMark, SCOPED_VERSION } from './lines.js'
import { segmentNumbers, segmentPath } from './segments.js'

const UNCONVERTED = /^(ledger-\d{16})\.(?:log|staged)$/
const BINARY = /^ledger-\d{16}\.log(?:\.converted)?$/

/** Returns the files that await conversion, oldest first and without their extensions. */
export function unconvertedFiles(names: readonly string[]): string[] {
  return [...new Set(names.flatMap((name) => UNCONVERTED.exec(name)?.[1] ?? []))].sort()
}

/** Converts all binary files in the directory, which the caller has locked. @throws DiskError */
export async function convertBinaryFiles(disk: Disk, directory: string): Promise<void> {
  const names = await disk.list(directory)
  const stems = unconvertedFiles(names)
  const newest = names.findLast((name) => BINARY.test(name))
  const rename = async (from: string, to: string) => {
    await disk.rename(from, to)
    await disk.syncDirectory(directory)
  }

  // Make room before the oldest segment. Moving the newest first keeps the segments in order at every step.
  const numbers = segmentNumbers(names)
  const oldest = numbers[0] ?? stems.length + 1
  const shift = Math.max(0, stems.length + 1 - oldest)
  if (shift > 0) {
    for (const number of numbers.toReversed())
      await rename(segmentPath(directory, number), segmentPath(directory, number + shift))
  }

  let number = oldest + shift
  for (const stem of stems.toReversed()) {
    const binary = `${stem}.log`
    if (names.includes(binary)) {
      const segment = await readBinaryFile(disk, `${directory}/${binary}`)
      await writeTextFile(disk, { directory, name: `${stem}.staged` }, asNdjson(segment, binary === newest))
      await rename(`${directory}/${binary}`, `${directory}/${binary}.converted`)
    }
    number -= 1
    await rename(`${directory}/${stem}.staged`, segmentPath(directory, number))
  }
}

/** Yields the entries of the files that are still binary, oldest first, and changes nothing. @throws DiskError */
export async function* binaryEntries(disk: Disk, directory: string): AsyncGenerator<LedgerEntry> {
  const names = await disk.list(directory)
  for (const stem of unconvertedFiles(names)) {
    if (names.includes(`${stem}.log`)) yield* (await readBinaryFile(disk, `${directory}/${stem}.log`)).entries
  }
}

/** Reads the file in one piece, since its writer ended each file at about 4 MiB. */
async function readBinaryFile(disk: Disk, path: string): Promise<BinarySegment> {
  const file = await disk.openRead(path)
  try {
    return decodeBinarySegment(await file.read(0, file.size))
  } finally {
    await file.close()
  }
}

/**
 * Binary files recorded no running time, so their lines count as written at its beginning. Only the newest file can end
 * in a crash that no later start has recorded as a gap.
 */
function asNdjson({ createdMs, entries, endsCleanly }: BinarySegment, isNewest: boolean): Uint8Array {
  const timeMs = entries.at(-1)?.timeMs ?? createdMs
  const crash = { type: 'gap', timeMs, reason: 'crash', missing: undefined } as const
  return Buffer.concat([
    encodeMark({ type: 'header', runningMs: 0 }, createdMs, { version: SCOPED_VERSION - 1 }),
    encodeLines(isNewest && !endsCleanly ? [...entries, crash] : entries),
    encodeMark({ type: 'end', runningMs: 0 }, timeMs),
  ])
}
