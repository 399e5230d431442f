import fs from 'node:fs'
import { dirname, resolve } from 'node:path'
import type {
  AppendFile,
  DirectoryPlace,
  Disk,
  DiskLock,
  DiskSpace,
  ReadFile,
} from '../base/ports/environment.js'
import { acquireDirectoryLock } from './directory-lock.js'
import { placeOfDirectory } from './directory-place.js'
import { toDiskError } from './disk-errors.js'
import { diskSpace } from './disk-space.js'
import { isOpenToOthers } from './file-mode.js'
import { despiteScanners } from './held-files.js'
import { RealAppendFile } from './real-append-file.js'
import { syncHandle } from './sync-handle.js'

/** Files are for the server's own user only: they hold its state and its keys. */
const DIRECTORY_MODE = 0o700

/** The file system of this machine; see src/platform/directory-lock.ts for what its locks hold against. */
export function createRealDisk(): Disk {
  return new RealDisk()
}

/** The error codes of a file system that cannot sync a directory or a file. */
const NO_SYNC: ReadonlySet<string> = new Set(['EINVAL', 'ENOTSUP', 'EOPNOTSUPP', 'ENOSYS'])

let hasWarned = false

/** Warns once per process. It uses a Node warning, because the disk has no logger. */
function warnOnce(path: string, { message }: Error): void {
  if (hasWarned) return
  hasWarned = true
  process.emitWarning(
    `The file system of ${path} cannot sync directories (${message}). After a loss of power new files may be missing.`,
    { code: 'SILO_MESH_NO_DIRECTORY_SYNC' },
  )
}

/** The machine's file system. */
class RealDisk implements Disk {
  /** Creates missing parents too, and makes all of them durable. */
  async makeDirectory(path: string): Promise<void> {
    const first = await attempt('create directory', path, () =>
      fs.promises.mkdir(path, { recursive: true, mode: DIRECTORY_MODE }),
    )
    if (first === undefined) return
    // Each new directory has its name in its parent: sync all parents, from the innermost to that of the first created.
    const top = dirname(resolve(first))
    for (let parent = dirname(resolve(path)); ; parent = dirname(parent)) {
      await this.syncDirectory(parent)
      if (parent === top || parent === dirname(parent)) return
    }
  }

  async list(path: string): Promise<string[]> {
    return (await attempt('list', path, () => fs.promises.readdir(path))).sort()
  }

  openAppend(path: string): Promise<AppendFile> {
    return RealAppendFile.open(path)
  }

  async openRead(path: string): Promise<ReadFile> {
    const handle = await attempt('open', path, () => fs.promises.open(path, 'r'))
    try {
      const { size } = await handle.stat()
      return new RealReadFile(path, handle, size)
    } catch (error) {
      await handle.close()
      throw toDiskError('stat', path, error)
    }
  }

  async rename(from: string, to: string): Promise<void> {
    await attempt('rename', from, () => despiteScanners(() => fs.promises.rename(from, to)))
  }

  async remove(path: string): Promise<void> {
    await attempt('remove', path, () => despiteScanners(() => fs.promises.unlink(path)))
  }

  async syncDirectory(path: string): Promise<void> {
    // Windows cannot open a directory for that; NTFS journals its names by itself.
    if (process.platform === 'win32') return
    await attempt('sync directory', path, async () => {
      const handle = await fs.promises.open(path, 'r')
      try {
        await syncHandle(handle)
      } catch (error) {
        // Network and shared mounts have no sync of a directory. There is no other way to make a name durable.
        if (!NO_SYNC.has((error as NodeJS.ErrnoException).code ?? '')) throw error
        warnOnce(path, error as Error)
      } finally {
        await handle.close()
      }
    })
  }

  lock(path: string): Promise<DiskLock> {
    return acquireDirectoryLock(path)
  }

  isOpenToOthers(path: string): boolean {
    return isOpenToOthers(path)
  }

  space(path: string): Promise<DiskSpace | undefined> {
    return diskSpace(path)
  }

  placeOf(path: string): Promise<DirectoryPlace> {
    return attempt('stat', path, () => placeOfDirectory(path))
  }
}

class RealReadFile implements ReadFile {
  readonly #path: string
  readonly #handle: fs.promises.FileHandle
  #isClosed = false
  readonly size: number

  constructor(path: string, handle: fs.promises.FileHandle, size: number) {
    this.#path = path
    this.#handle = handle
    this.size = size
  }

  async read(offset: number, length: number): Promise<Uint8Array> {
    const wanted = Math.max(0, Math.min(length, this.size - offset))
    const bytes = new Uint8Array(wanted)
    let held = 0
    while (held < wanted) {
      const { bytesRead } = await attempt('read', this.#path, () =>
        this.#handle.read(bytes, held, wanted - held, offset + held),
      )
      if (bytesRead === 0) break
      held += bytesRead
    }
    return held === wanted ? bytes : bytes.subarray(0, held)
  }

  readNow(offset: number, length: number): Uint8Array {
    const bytes = Buffer.allocUnsafe(Math.max(0, Math.min(length, this.size - offset)))
    let reopened: number | undefined
    try {
      if (this.#isClosed) reopened = fs.openSync(this.#path, 'r')
      for (let held = 0; held < bytes.length; ) {
        const bytesRead = fs.readSync(
          reopened ?? this.#handle.fd,
          bytes,
          held,
          bytes.length - held,
          offset + held,
        )
        if (bytesRead === 0) return bytes.subarray(0, held)
        held += bytesRead
      }
      return bytes
    } catch (error) {
      throw toDiskError('read', this.#path, error)
    } finally {
      if (reopened !== undefined) fs.closeSync(reopened)
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await attempt('close', this.#path, () => this.#handle.close())
  }
}

/** Yields the names in any order, and reads a few at a time. `Disk.list` stalls the event loop on a very large directory. */
export async function* namesInDirectory(path: string): AsyncIterable<string> {
  try {
    for await (const { name } of await fs.promises.opendir(path, { bufferSize: 256 })) yield name
  } catch (error) {
    throw toDiskError('list', path, error)
  }
}

async function attempt<T>(operation: string, path: string, work: () => Promise<T>): Promise<T> {
  try {
    return await work()
  } catch (error) {
    throw toDiskError(operation, path, error)
  }
}

/** Gives a file a second name, unless that name is taken. @throws DiskError */
export function linkFile(existing: string, name: string): Promise<void> {
  return attempt('link', name, () => fs.promises.link(existing, name))
}

/** Makes durable what any process has written to a file, unless the file system is read-only or has no sync. @throws DiskError */
export async function syncFile(path: string): Promise<void> {
  try {
    // Windows syncs a file only through a handle that may write.
    const handle = await fs.promises.open(path, process.platform === 'win32' ? 'r+' : 'r')
    await syncHandle(handle).finally(() => handle.close())
  } catch (error) {
    const { code = '' } = error as NodeJS.ErrnoException
    if (code !== 'EROFS' && !NO_SYNC.has(code)) throw toDiskError('sync', path, error)
  }
}
