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
import { attempt, toDiskError } from './disk-errors.js'
import { diskSpace } from './disk-space.js'
import { dataDirectoryCalls, type FileCalls, onSharedThreads } from './file-calls.js'
import { isOpenToOthers } from './file-mode.js'
import { despiteScanners } from './held-files.js'
import { RealAppendFile } from './real-append-file.js'
import { RealReadFile } from './real-read-file.js'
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
  /** Saves in a folder and short commands lock nothing, and so start no thread. */
  private calls: FileCalls = onSharedThreads

  /** Creates missing parents too, and makes all of them durable. */
  async makeDirectory(path: string): Promise<void> {
    const first = await attempt('create directory', path, () => this.calls.mkdir(path, DIRECTORY_MODE))
    if (first === undefined) return
    // Each new directory has its name in its parent: sync all parents, from the innermost to that of the first created.
    const top = dirname(resolve(first))
    for (let parent = dirname(resolve(path)); ; parent = dirname(parent)) {
      await this.syncDirectory(parent)
      if (parent === top || parent === dirname(parent)) return
    }
  }

  async list(path: string): Promise<string[]> {
    return (await attempt('list', path, () => this.calls.readdir(path))).sort()
  }

  openAppend(path: string): Promise<AppendFile> {
    return RealAppendFile.open(this.calls, path)
  }

  openRead(path: string): Promise<ReadFile> {
    return RealReadFile.open(this.calls, path)
  }

  async rename(from: string, to: string): Promise<void> {
    await attempt('rename', from, () => despiteScanners(() => this.calls.rename(from, to)))
  }

  async remove(path: string): Promise<void> {
    await attempt('remove', path, () => despiteScanners(() => this.calls.unlink(path)))
  }

  async syncDirectory(path: string): Promise<void> {
    // Windows cannot open a directory for that; NTFS journals its names by itself.
    if (process.platform === 'win32') return
    await attempt('sync directory', path, async () => {
      const descriptor = await this.calls.open(path, fs.constants.O_RDONLY)
      try {
        await this.calls.fsync(descriptor)
      } catch (error) {
        // Network and shared mounts have no sync of a directory. There is no other way to make a name durable.
        if (!NO_SYNC.has((error as NodeJS.ErrnoException).code ?? '')) throw error
        warnOnce(path, error as Error)
      } finally {
        await this.calls.close(descriptor)
      }
    })
  }

  /** Whoever locks a directory runs a server in it, which must outlast a hang of that disk. */
  async lock(path: string): Promise<DiskLock> {
    this.calls = await dataDirectoryCalls()
    return acquireDirectoryLock(path)
  }

  isOpenToOthers(path: string): boolean {
    return isOpenToOthers(path)
  }

  space(path: string): Promise<DiskSpace | undefined> {
    return diskSpace(this.calls, path)
  }

  placeOf(path: string): Promise<DirectoryPlace> {
    return attempt('stat', path, () => placeOfDirectory(path))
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
