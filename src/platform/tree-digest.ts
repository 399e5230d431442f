import { createHash } from 'node:crypto'
import { open, readdir } from 'node:fs/promises'
import { toDiskError } from './disk-errors.js'

/** Enough calls at once for a file system to share its flushes. */
const FILES_AT_ONCE = 32
const CHUNK_BYTES = 64 * 1024

export interface TreeDigest {
  readonly files: number
  readonly bytes: number
  /** Of the sorted lines `<SHA-256>  <path>`, with forward slashes. */
  readonly sha256: string
}

/** Hashes all files below a directory. With `sync`, it also makes them and their names durable. @throws DiskError */
export async function digestTree(
  root: string,
  { onProgress, sync }: { readonly sync: boolean; readonly onProgress?: (share: number) => void },
): Promise<TreeDigest> {
  const lines: string[] = []
  const pending = [{ path: '', isDirectory: true }]
  let [bytes, next] = [0, 0]
  const visit = async ({ isDirectory, path }: (typeof pending)[number], buffer: Buffer) => {
    if (isDirectory) {
      for (const entry of await readdir(root + path, { withFileTypes: true }))
        pending.push({ path: `${path}/${entry.name}`, isDirectory: entry.isDirectory() })
      if (!sync || process.platform === 'win32') return
    }
    const file = await open(root + path, sync && process.platform === 'win32' ? 'r+' : 'r')
    try {
      if (sync) await file.sync()
      if (isDirectory) return
      const hash = createHash('sha256')
      for (let read = await file.read(buffer); read.bytesRead > 0; read = await file.read(buffer)) {
        hash.update(buffer.subarray(0, read.bytesRead))
        bytes += read.bytesRead
      }
      lines.push(`${hash.digest('hex')}  ${path.slice(1)}\n`)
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
  const hash = createHash('sha256')
  for (const line of lines.sort()) hash.update(line)
  return { files: lines.length, bytes, sha256: hash.digest('hex') }
}
