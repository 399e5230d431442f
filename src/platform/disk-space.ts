import { statfs } from 'node:fs/promises'
import type { DiskSpace } from '../base/ports/environment.js'

/** The space of the file system that holds a directory, or undefined if the system does not report it. */
export async function diskSpace(directory: string): Promise<DiskSpace | undefined> {
  const found = await statfs(directory).catch(() => undefined)
  if (!found || found.blocks === 0) return undefined
  return { freeBytes: found.bavail * found.bsize, totalBytes: found.blocks * found.bsize }
}
