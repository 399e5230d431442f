import { DiskError, FileNotFoundError } from '../base/model/errors.js'
import type { Disk, ReadFile } from '../base/ports/environment.js'
import { copyFile } from '../base/util/copy-files.js'
import { sameBytes } from '../base/util/same-bytes.js'
import { classifyNames, segmentName, snapshotName } from '../durable/journal/file-names.js'
import { FileWindow } from '../durable/journal/file-window.js'
import { listFiles } from '../platform/file-listing.js'
import { syncFile } from '../platform/real-disk.js'

const ATTEMPTS = 5
/** A journal takes back only its last append, so the end of a segment shows whether it has. */
const COMPARED_BYTES = 64 * 1024
/** The files that belong to a running process or to one place, and are wrong in any copy. */
const TRANSIENT = /^(lock|run-.*|control\..*|moved|restored-alone|dashboard\.token|.*\.tmp)$/

type OnProgress = (bytes: number, total: number) => void

/** A data directory as it was at one moment. */
export interface FixedDirectory {
  /** Returns the names of the files. @throws DiskError */
  copyTo(to: string, onProgress: OnProgress): Promise<string[]>
  /** Syncs the original's journal, and checks that it still has the last writes of the copy in `to`. @throws DiskError */
  secureOriginal(to: string): Promise<void>
  close(): Promise<void>
}

/**
 * Fixes the content of a data directory while its server may be running. A copy is then what a crash at this moment would
 * have left. Two facts make that possible without the server's help: an open file stays readable after a compaction
 * removes it, and the journal only ever grows at the end of its last segment.
 * @throws DiskError
 */
export async function fixLiveDirectory(
  disk: Disk,
  from: string,
  leftOut: readonly string[] = [],
): Promise<FixedDirectory> {
  const files = await openTogether(disk, from, leftOut)
  const close = async () => {
    for (const file of files.values()) await file.close()
  }
  const lastNumber = classifyNames([...files.keys()]).segments.at(-1) ?? 0
  const last = segmentName(lastNumber)
  let end = 0
  try {
    // The server overwrites the zeros that it has reserved. Reading them later could put new writes behind a hole.
    if (files.has(last)) end = await new FileWindow(files.get(last)!).endOfData(0)
  } catch (error) {
    await close()
    throw error
  }
  const copyTo = async (to: string, onProgress: OnProgress) => {
    const total = [...files.values()].reduce((sum, { size }) => sum + size, 0)
    let copied = 0
    for (const [name, file] of files)
      await copyFile(disk, file, `${to}/${name}`, name === last ? end : file.size, (bytes) => {
        copied += bytes
        onProgress(copied, total)
      })
    await disk.syncDirectory(to)
    return [...files.keys()]
  }
  const secureOriginal = async (to: string) => {
    const original = files.get(last)
    if (!original) return
    await syncSegment(from, lastNumber)
    const offset = Math.max(0, end - COMPARED_BYTES)
    const copy = await disk.openRead(`${to}/${last}`)
    const copied = await copy.read(offset, end - offset).finally(() => copy.close())
    if (!sameBytes(copied, await original.read(offset, end - offset)))
      throw new DiskError(`the end of ${from}/${last} has changed since it was copied`)
  }
  return { copyTo, secureOriginal, close }
}

async function syncSegment(directory: string, number: number): Promise<void> {
  try {
    await syncFile(`${directory}/${segmentName(number)}`)
  } catch (error) {
    // A compaction may have removed the segment, which was durable before the next one began.
    if (!classifyNames(await listFiles(directory)).segments.some((other) => other > number)) throw error
  }
}

/** Opens all files before any is read, and begins again if a compaction removed one in between. */
async function openTogether(
  disk: Disk,
  directory: string,
  leftOut: readonly string[],
): Promise<Map<string, ReadFile>> {
  for (let attempt = 1; ; attempt++) {
    const files = new Map<string, ReadFile>()
    try {
      for (const name of lastingFiles(await listFiles(directory)))
        if (!leftOut.includes(name)) files.set(name, await disk.openRead(`${directory}/${name}`))
      return files
    } catch (error) {
      for (const file of files.values()) await file.close()
      if (!(error instanceof FileNotFoundError) || attempt === ATTEMPTS) throw error
    }
  }
}

function lastingFiles(names: readonly string[]): string[] {
  const { segments, snapshots } = classifyNames(names)
  const newest = snapshots.at(-1) ?? 0
  const replaced = new Set([
    ...segments.filter((number) => number < newest).map(segmentName),
    ...snapshots.slice(0, -1).map(snapshotName),
  ])
  return names.filter((name) => !TRANSIENT.test(name) && !replaced.has(name))
}
