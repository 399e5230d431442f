import { createHash } from 'node:crypto'
import { createReadStream } from 'node:fs'
import { opendir, readdir } from 'node:fs/promises'
import { toDiskError } from './disk-errors.js'

/** The sorted names in a directory that are files or symbolic links, leaving out directories and sockets. @throws DiskError */
export async function listFiles(directory: string): Promise<string[]> {
  try {
    const entries = await readdir(directory, { withFileTypes: true })
    return entries.flatMap((entry) => (entry.isFile() || entry.isSymbolicLink() ? [entry.name] : [])).sort()
  } catch (error) {
    throw toDiskError('list', directory, error)
  }
}

/** The SHA-256 of a file of any size, as `sha256sum` prints it. @throws DiskError */
export async function hashFile(path: string): Promise<string> {
  const hash = createHash('sha256')
  try {
    for await (const chunk of createReadStream(path)) hash.update(chunk)
  } catch (error) {
    throw toDiskError('read', path, error)
  }
  return hash.digest('hex')
}

/** Whether a directory has a file at any depth. @throws DiskError */
export async function hasFile(directory: string): Promise<boolean> {
  try {
    for await (const entry of await opendir(directory, { recursive: true }))
      if (!entry.isDirectory()) return true
    return false
  } catch (error) {
    throw toDiskError('list', directory, error)
  }
}
