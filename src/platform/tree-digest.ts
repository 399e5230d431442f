import { createHash } from 'node:crypto'
import { open, readdir, readlink, stat } from 'node:fs/promises'
import { toDiskError } from './disk-errors.js'
import { syncHandle } from './sync-handle.js'

/** Enough calls at once for a file system to share its flushes. */
const FILES_AT_ONCE = 32
const CHUNK_BYTES = 64 * 1024

export interface HashedFile {
  /** Relative to the root, with forward slashes. */
  readonly path: string
  readonly bytes: number
  readonly sha256: string
}

export interface TreeDigest {
  readonly files: number
  readonly bytes: number
  /** Of the text that `checksumList` makes. */
  readonly sha256: string
}

interface Entry {
  readonly path: string
  readonly isDirectory: boolean
  readonly isLink: boolean
}

/**
 * Hashes all files below a directory. With `sync`, it also makes them and their names durable. A link that leads to no
 * file counts with its own text.
 * @throws DiskError
 */
export async function hashTree(
  root: string,
  { onProgress, sync }: { readonly sync: boolean; readonly onProgress?: (share: number) => void },
): Promise<HashedFile[]> {
  const files: HashedFile[] = []
  const pending: Entry[] = [{ path: '', isDirectory: true, isLink: false }]
  let next = 0
  const visit = async ({ isDirectory, isLink, path }: Entry, buffer: Buffer) => {
    if (isDirectory) {
      for (const entry of await readdir(root + path, { withFileTypes: true }))
        if (!(await isOfVolume(root + path, entry.name)))
          pending.push({
            path: `${path}/${entry.name}`,
            isDirectory: entry.isDirectory(),
            isLink: entry.isSymbolicLink(),
          })
      if (!sync || process.platform === 'win32') return
    }
    const hash = createHash('sha256')
    if (isLink && !(await leadsToFile(root + path))) {
      const sha256 = hash.update(await readlink(root + path)).digest('hex')
      files.push({ path: path.slice(1), bytes: 0, sha256 })
      return
    }
    const file = await open(root + path, sync && process.platform === 'win32' ? 'r+' : 'r')
    try {
      if (sync) await syncHandle(file)
      if (isDirectory) return
      let bytes = 0
      // Without a length, the handles of Yarn's Plug'n'Play read nothing, and every file would pass for empty.
      const readNext = () => file.read(buffer, 0, buffer.length, bytes)
      for (let read = await readNext(); read.bytesRead > 0; read = await readNext()) {
        hash.update(buffer.subarray(0, read.bytesRead))
        bytes += read.bytesRead
      }
      files.push({ path: path.slice(1), bytes, sha256: hash.digest('hex') })
    } finally {
      await file.close()
    }
  }
  const work = async () => {
    const buffer = Buffer.allocUnsafe(CHUNK_BYTES)
    while (next < pending.length) {
      await visit(pending[next++]!, buffer)
      onProgress?.(next / pending.length)
    }
  }
  try {
    await visit(pending[next++]!, Buffer.alloc(0))
    await Promise.all(Array.from({ length: FILES_AT_ONCE }, work))
  } catch (error) {
    throw toDiskError('read', root, error)
  }
  return files
}

/** The sorted lines `<SHA-256>  <path>`, which `sha256sum --check` reads. */
export function checksumList(files: readonly HashedFile[]): string {
  return files
    .map(({ path, sha256 }) => `${sha256}  ${path}\n`)
    .sort()
    .join('')
}

export function digestOf(files: readonly HashedFile[]): TreeDigest {
  return {
    files: files.length,
    bytes: files.reduce((sum, { bytes }) => sum + bytes, 0),
    sha256: createHash('sha256').update(checksumList(files)).digest('hex'),
  }
}

/** The root of a volume has a `lost+found` that only the superuser may read. */
async function isOfVolume(directory: string, name: string): Promise<boolean> {
  if (name !== 'lost+found') return false
  return readdir(`${directory}/${name}`).then(
    () => false,
    () => true,
  )
}

function leadsToFile(link: string): Promise<boolean> {
  return stat(link).then(
    (stats) => stats.isFile(),
    () => false,
  )
}
