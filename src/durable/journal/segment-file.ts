import { DiskFullError } from '../../base/model/errors.js'
import type { AppendFile, Disk } from '../../base/ports/environment.js'
import { segmentName } from './file-names.js'
import { encodeHeader, HEADER_BYTES } from './header.js'

/**
 * Space preallocated with zeros after the segment's last group (`AppendFile.reserve`). It is about one second of a
 * busy server's writes and takes a few milliseconds to create.
 */
export const RESERVED_BYTES = 1024 * 1024
/**
 * Larger groups get no preallocation. Their cost is the data rather than the change of file size, so it would only
 * double the bytes written.
 */
const RESERVE_BELOW_GROUP_BYTES = 64 * 1024

/** The segment that is being written. */
interface SegmentEndPoint {
  readonly number: number
  readonly mark: number
  readonly goodBytes: number
}

export class SegmentFile {
  readonly number: number
  readonly mark: number
  readonly #file: AppendFile
  /** Up to the end of the last group that is durable. */
  #goodBytes: number
  /** The file may hold a piece of a failed write behind `#goodBytes`. */
  #dirty = false

  private constructor(file: AppendFile, end: SegmentEndPoint) {
    this.#file = file
    this.number = end.number
    this.mark = end.mark
    this.#goodBytes = end.goodBytes
    file.reserve(RESERVED_BYTES)
  }

  /** Header and directory entry are durable before the first frame is written. Also redoes a torn creation. */
  static async create(
    disk: Disk,
    directory: string,
    options: { readonly number: number; readonly mark: number; readonly firstSequence: number },
  ): Promise<SegmentFile> {
    const file = await disk.openAppend(`${directory}/${segmentName(options.number)}`)
    try {
      if (file.size > 0) await file.truncate(0)
      await file.append([encodeHeader('segment', options)], { durable: true })
      await disk.syncDirectory(directory)
    } catch (error) {
      await closeQuietly(file)
      throw error
    }
    return new SegmentFile(file, { ...options, goodBytes: HEADER_BYTES })
  }

  /**
   * Goes on with a segment after a restart. The truncation, even to the same size, also makes durable what a killed
   * process had written and not synced. The replay has read those records, so this server may send them to peers from
   * now on.
   */
  static async resume(disk: Disk, directory: string, last: SegmentEndPoint): Promise<SegmentFile> {
    const file = await disk.openAppend(`${directory}/${segmentName(last.number)}`)
    try {
      await file.truncate(last.goodBytes)
    } catch (error) {
      await closeQuietly(file)
      throw error
    }
    return new SegmentFile(file, last)
  }

  /**
   * Appends one group and makes it durable; resolves to its size.
   * @throws DiskFullError when the file is as it was before and the call may be repeated
   * @throws DiskError when the state of the file is unknown
   */
  async append(chunks: readonly Uint8Array[]): Promise<number> {
    if (this.#dirty) await this.#cutBack()
    try {
      await this.#file.append(chunks, { durable: true })
    } catch (error) {
      if (error instanceof DiskFullError) await this.#cutBack().catch(ignoreDiskFull)
      throw error
    }
    const bytes = chunks.reduce((sum, chunk) => sum + chunk.length, 0)
    this.#goodBytes += bytes
    if (bytes < RESERVE_BELOW_GROUP_BYTES) this.#file.reserve(RESERVED_BYTES)
    return bytes
  }

  close(): Promise<void> {
    return this.#file.close()
  }

  async #cutBack(): Promise<void> {
    this.#dirty = true
    await this.#file.truncate(this.#goodBytes)
    this.#dirty = false
  }
}

function ignoreDiskFull(error: unknown): void {
  if (!(error instanceof DiskFullError)) throw error
}

/** Closes a file whose content is already durable or no longer needed, so that a failure can be ignored. */
export async function closeQuietly(file: { close(): Promise<void> }): Promise<void> {
  await file.close().catch(() => undefined)
}
