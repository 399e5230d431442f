import type { Disk } from '../../base/ports/environment.js'
import { SEGMENT_COPY_NAME, segmentName } from './file-names.js'
import type { Recovered } from './recovery.js'
import { closeQuietly } from './segment-file.js'

/** Bytes that are read and written at once. */
const COPY_BYTES = 1024 * 1024

/**
 * Replaces the last segment with a copy. A frozen process that still has the segment open may write once more when
 * it wakes, before it notices that it lost the lock. That write then goes to an unlinked file.
 */
export async function detachSegment(disk: Disk, directory: string, { last }: Recovered): Promise<void> {
  if (last === undefined || last.goodBytes === 0) return
  const path = `${directory}/${segmentName(last.number)}`
  const copyPath = `${directory}/${SEGMENT_COPY_NAME}`
  const source = await disk.openRead(path)
  try {
    const copy = await disk.openAppend(copyPath)
    try {
      if (copy.size > 0) await copy.truncate(0)
      for (let offset = 0; offset < last.goodBytes; offset += COPY_BYTES) {
        const chunk = await source.read(offset, Math.min(COPY_BYTES, last.goodBytes - offset))
        await copy.append([chunk], { durable: offset + COPY_BYTES >= last.goodBytes })
      }
    } finally {
      await closeQuietly(copy)
    }
  } finally {
    await closeQuietly(source)
  }
  await disk.rename(copyPath, path)
  await disk.syncDirectory(directory)
}
