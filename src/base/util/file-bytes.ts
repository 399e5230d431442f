import { FileNotFoundError } from '../model/errors.js'
import type { Disk } from '../ports/environment.js'

/** An impossible name may be a secret that was given in the place of its file, and the disk's error would repeat it. */
export function canBeFile(path: string): boolean {
  return !/[^/\\]{256}|\0/.test(path)
}

/** Reads a whole file, or returns undefined if there is none. A file above `maxBytes` is not read at all. */
export async function readFileBytes(
  disk: Disk,
  path: string,
  maxBytes: number,
  tooLarge: (size: number) => Error,
): Promise<Uint8Array | undefined> {
  if (!canBeFile(path)) return undefined
  try {
    const file = await disk.openRead(path)
    try {
      if (file.size > maxBytes) throw tooLarge(file.size)
      return await file.read(0, file.size)
    } finally {
      await file.close()
    }
  } catch (error) {
    if (error instanceof FileNotFoundError) return undefined
    throw error
  }
}
