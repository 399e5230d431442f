import { spawn } from 'node:child_process'
import { createHash } from 'node:crypto'
import fs from 'node:fs'
import { createServer, type Server } from 'node:net'
import { hostname } from 'node:os'
import { DirectoryInUseError } from '../base/model/errors.js'
import type { DiskLock } from '../base/ports/environment.js'
import { toDiskError } from './disk-errors.js'
import { RunFile } from './run-file.js'

/** The name of the lock file, whose content is only informational. */
const LOCK_FILE = 'lock'
const FLOCK_PROGRAMS = ['/usr/bin/flock', '/bin/flock'] as const
const FLOCK_TIMEOUT_MS = 5_000
/** open(2) of macOS and the BSDs: take an exclusive lock with the descriptor. Not in fs.constants. */
const O_EXLOCK = 0x20
const NAMES_A_PIPE = process.platform === 'linux' || process.platform === 'win32'

/**
 * Exclusive lock on a directory. The kernel releases it when the process ends, in whatever way. So there is no stale
 * lock to clean up after a crash.
 *
 * Linux: a socket in the abstract namespace. Containers that share a volume have a namespace each, so the lock file is
 * locked with flock(2) as well. Node has no call for that: the flock program, where it exists, locks our descriptor,
 * and the lock stays with the descriptor. Windows: a named pipe. macOS and BSD: O_EXLOCK.
 * @throws DirectoryInUseError naming the holder, DiskError
 */
export async function acquireDirectoryLock(directory: string): Promise<DiskLock> {
  const lockFile = `${directory}/${LOCK_FILE}`
  const server = NAMES_A_PIPE ? await listen(await pipeName(directory)) : undefined
  if (server === 'taken') throw inUse(directory, lockFile)
  let descriptor: number | undefined
  try {
    descriptor = openLockFile(directory, lockFile)
    if (process.platform === 'linux' && !(await lockDescriptor(descriptor))) throw inUse(directory, lockFile)
    // The text is only informational. The kernel holds the lock, so stale text from a killed process is harmless.
    fs.ftruncateSync(descriptor)
    fs.writeSync(descriptor, `${thisProcess()}\n`, 0)
    return new HeldLock(server, descriptor, await RunFile.take(directory))
  } catch (error) {
    if (descriptor !== undefined) fs.closeSync(descriptor)
    await closeServer(server)
    throw error instanceof DirectoryInUseError ? error : toDiskError('lock', directory, error)
  }
}

class HeldLock implements DiskLock {
  #server: Server | undefined
  #descriptor: number | undefined
  readonly #run: RunFile

  constructor(server: Server | undefined, descriptor: number, run: RunFile) {
    this.#server = server
    this.#descriptor = descriptor
    this.#run = run
  }

  get mayHaveWriter(): boolean {
    return this.#run.mayHaveWriter
  }

  isHeld(): boolean | Promise<boolean> {
    return this.#run.isThere()
  }

  async release(): Promise<void> {
    const descriptor = this.#descriptor
    const server = this.#server
    this.#descriptor = undefined
    this.#server = undefined
    if (descriptor !== undefined) {
      this.#run.remove()
      forgetHolder(descriptor)
      fs.closeSync(descriptor)
    }
    await closeServer(server)
  }
}

/** Clears the text while the lock is still held, so that the next holder's text is not wiped. */
function forgetHolder(descriptor: number): void {
  try {
    fs.ftruncateSync(descriptor)
  } catch {
    // A full or failed disk; the text is only for people.
  }
}

/** A lock name that is the same for every path to the directory, including symbolic links and bind mounts. */
async function pipeName(directory: string): Promise<string> {
  let identity: string
  try {
    const { dev, ino } = await fs.promises.stat(directory, { bigint: true })
    identity = process.platform === 'linux' ? `${dev}:${ino}` : await fs.promises.realpath(directory)
  } catch (error) {
    throw toDiskError('lock', directory, error)
  }
  const hash = createHash('sha256').update(identity).digest('hex').slice(0, 32)
  return process.platform === 'win32' ? `\\\\.\\pipe\\silo-mesh-${hash}` : `\0silo-mesh-${hash}`
}

function listen(name: string): Promise<Server | 'taken'> {
  return new Promise((resolve, reject) => {
    // The socket serves only as a lock, so drop any connection.
    const server = createServer((socket) => socket.destroy())
    server.once('error', (error: NodeJS.ErrnoException) => {
      const taken = error.code === 'EADDRINUSE' || (process.platform === 'win32' && error.code === 'EACCES')
      if (taken) resolve('taken')
      else reject(toDiskError('lock', 'data directory', error))
    })
    server.listen({ path: name, exclusive: true }, () => {
      // An error after listening (out of descriptors on accept) does not loosen the hold.
      server.on('error', () => {})
      server.unref()
      resolve(server)
    })
  })
}

function openLockFile(directory: string, lockFile: string): number {
  const { O_RDWR, O_CREAT, O_NONBLOCK } = fs.constants
  const flags = NAMES_A_PIPE ? O_RDWR | O_CREAT : O_RDWR | O_CREAT | O_NONBLOCK | O_EXLOCK
  try {
    return fs.openSync(lockFile, flags, 0o600)
  } catch (error) {
    const code = (error as NodeJS.ErrnoException).code
    if (!NAMES_A_PIPE && (code === 'EAGAIN' || code === 'EWOULDBLOCK')) throw inUse(directory, lockFile)
    throw error
  }
}

/**
 * Returns false if another process has locked the file. Returns true if it was locked here, or if the flock program
 * is missing.
 */
async function lockDescriptor(descriptor: number): Promise<boolean> {
  const program = FLOCK_PROGRAMS.find((path) => fs.existsSync(path))
  if (program === undefined) return true
  return new Promise((resolve, reject) => {
    const child = spawn(program, ['-n', '-x', '3'], {
      stdio: ['ignore', 'ignore', 'pipe', descriptor],
      env: {},
    })
    let complaint = ''
    child.stderr?.on('data', (text: Uint8Array) => {
      complaint += String(text)
    })
    const timer = setTimeout(() => {
      child.kill('SIGKILL')
      reject(
        new Error(
          `its file system has not answered a lock request (flock) within ${FLOCK_TIMEOUT_MS} ms; network and shared ` +
            'mounts do that when their server is away. Use a local disk',
        ),
      )
      // The process may hang in the kernel, beyond any signal.
      child.unref()
    }, FLOCK_TIMEOUT_MS)
    const settle = (isLocked: boolean) => {
      clearTimeout(timer)
      resolve(isLocked)
    }
    child.once('error', () => settle(true))
    // Output on stderr means that the file system does not support locks, not that another process holds this one.
    child.once('close', (code) => settle(!(code === 1 && complaint === '')))
  })
}

function inUse(directory: string, lockFile: string): DirectoryInUseError {
  let holder = 'another process'
  try {
    holder = fs.readFileSync(lockFile, 'utf8').slice(0, 200).trim() || holder
  } catch {
    // The text is a courtesy; without it the message says less.
  }
  const remedy =
    holder === thisProcess()
      ? ', which is this one: await stop() of the node that has it before you start another'
      : ''
  return new DirectoryInUseError(`${directory} is in use by ${holder}${remedy}`)
}

function thisProcess(): string {
  return `process ${process.pid} on host ${hostname()}`
}

async function closeServer(server: Server | undefined): Promise<void> {
  if (server === undefined) return
  await new Promise<void>((resolve) => server.close(() => resolve()))
}
