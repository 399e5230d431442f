import { statfs } from 'node:fs/promises'

export interface DiskSpace {
  /** The bytes that this user may still write. */
  readonly freeBytes: number
  readonly totalBytes: number
}

/** The space of the file system that holds a directory, or undefined if the system does not report it. */
export async function diskSpace(directory: string): Promise<DiskSpace | undefined> {
  const found = await statfs(directory).catch(() => undefined)
  if (!found || found.blocks === 0) return undefined
  return { freeBytes: found.bavail * found.bsize, totalBytes: found.blocks * found.bsize }
}
