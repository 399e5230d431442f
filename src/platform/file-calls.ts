/** The calls of the operating system that the real disk makes, and the two kinds of threads on which they can wait. */
import fs from 'node:fs'
import { promisify } from 'node:util'
import { NEEDS_DISK_THREADS } from './disk-thread.js'
import { DiskThreads } from './disk-threads.js'

export interface FileCalls {
  open(path: string, flags: number, mode?: number): Promise<number>
  close(descriptor: number): Promise<void>
  fstat(descriptor: number): Promise<{ readonly size: number }>
  /** Resolves with the number of bytes that were read, which is 0 only at the end of the file. */
  read(descriptor: number, into: Uint8Array, position: number): Promise<number>
  /** Resolves with the number of bytes that the file has taken, which may be fewer than all. */
  writev(descriptor: number, chunks: readonly Uint8Array[], position: number): Promise<number>
  ftruncate(descriptor: number, size: number): Promise<void>
  fdatasync(descriptor: number): Promise<void>
  fsync(descriptor: number): Promise<void>
  /** Creates missing parents too, and resolves with the first directory that it has created. */
  mkdir(path: string, mode: number): Promise<string | undefined>
  readdir(path: string): Promise<string[]>
  rename(from: string, to: string): Promise<void>
  unlink(path: string): Promise<void>
  access(path: string): Promise<void>
  statfs(path: string): Promise<fs.StatsFs>
}

/** On the four threads that Node.js shares among all files and name lookups of the process. */
export const onSharedThreads: FileCalls = {
  open: (path, flags, mode) => promisify(fs.open)(path, flags, mode),
  close: (descriptor) => promisify(fs.close)(descriptor),
  fstat: (descriptor) => promisify(fs.fstat)(descriptor),
  read: (descriptor, into, position) =>
    counted((done) => fs.read(descriptor, into, 0, into.length, position, done)),
  writev: (descriptor, chunks, position) => counted((done) => fs.writev(descriptor, chunks, position, done)),
  ftruncate: (descriptor, size) => promisify(fs.ftruncate)(descriptor, size),
  fdatasync: (descriptor) => promisify(fs.fdatasync)(descriptor),
  fsync: (descriptor) => promisify(fs.fsync)(descriptor),
  mkdir: (path, mode) => fs.promises.mkdir(path, { recursive: true, mode }),
  readdir: (path) => fs.promises.readdir(path),
  rename: (from, to) => fs.promises.rename(from, to),
  unlink: (path) => fs.promises.unlink(path),
  access: (path) => fs.promises.access(path),
  statfs: (path) => fs.promises.statfs(path),
}

let ofDataDirectories: Promise<FileCalls> | undefined

/**
 * Resolves to calls on threads that only data directories use, so that a hung disk leaves the shared ones alone. A process
 * that can start no thread uses the shared ones.
 */
export function dataDirectoryCalls(): Promise<FileCalls> {
  ofDataDirectories ??= chooseThreads()
  return ofDataDirectories
}

async function chooseThreads(): Promise<FileCalls> {
  if (!NEEDS_DISK_THREADS) return onSharedThreads
  try {
    return callsOn(await DiskThreads.start())
  } catch (error) {
    process.emitWarning(
      `This process cannot start a worker thread (${String(error)}), so a hung disk under the data directory would also hold up its other files and its name lookups. To prevent that, let the host allow worker threads, as --allow-worker does in Node's permission model.`,
      { type: 'SiloMeshWarning', code: 'SILO_MESH_NO_WORKER_THREADS' },
    )
    return onSharedThreads
  }
}

function callsOn(threads: DiskThreads): FileCalls {
  return {
    open: (path, flags, mode) => threads.open(path, flags, mode),
    close: (descriptor) => threads.close(descriptor),
    fstat: (descriptor) => threads.run((thread) => thread.call('fstatSync', descriptor)),
    read: (descriptor, into, position) => threads.run((thread) => thread.read(descriptor, into, position)),
    writev: (descriptor, chunks, position) =>
      threads.run((thread) => thread.write(descriptor, chunks, position)),
    ftruncate: (descriptor, size) => threads.run((thread) => thread.call('ftruncateSync', descriptor, size)),
    fdatasync: (descriptor) => threads.run((thread) => thread.call('fdatasyncSync', descriptor)),
    fsync: (descriptor) => threads.run((thread) => thread.call('fsyncSync', descriptor)),
    mkdir: (path, mode) => threads.run((thread) => thread.call('mkdirSync', path, { recursive: true, mode })),
    readdir: (path) => threads.run((thread) => thread.call('readdirSync', path)),
    rename: (from, to) => threads.run((thread) => thread.call('renameSync', from, to)),
    unlink: (path) => threads.run((thread) => thread.call('unlinkSync', path)),
    access: (path) => threads.run((thread) => thread.call('accessSync', path)),
    statfs: (path) => threads.run((thread) => thread.call('statfsSync', path)),
  }
}

function counted(begin: (done: (error: Error | null, bytes: number) => void) => void): Promise<number> {
  return new Promise((resolve, reject) => begin((error, bytes) => (error ? reject(error) : resolve(bytes))))
}
