import { createHash } from 'node:crypto'
import { once } from 'node:events'
import fs from 'node:fs'
import { type IncomingMessage, request } from 'node:http'
import type { Server } from 'node:net'
import { tmpdir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { isMainThread } from 'node:worker_threads'
import { DirectoryInUseError } from '../base/model/errors.js'
import { toDiskError } from './disk-errors.js'
import { takesConnections } from './takes-connections.js'

/**
 * Longest path of a Unix socket that every system takes (macOS: 104 bytes with the final zero; Linux: 108). When the
 * path of a data directory is longer, the socket lies in a private temporary directory. The file `control.path` in the
 * data directory says where. (Changing the working directory for the call would do as well, but that belongs to the
 * whole process, which may be somebody's game server.)
 */
const MAX_SOCKET_PATH_BYTES = 103
const SOCKET_NAME = 'control.sock'
const POINTER_NAME = 'control.path'
/** A named pipe of Windows leaves no file by which commands could find its data directory, so this file names it. */
const PIPE_NOTE_NAME = 'control.pipe'
/** Why a running server has no control socket, for those who look for it. */
const FAILURE_NAME = 'control.error'
const MAX_FAILURE_LENGTH = 1000
const OWNER_ONLY = 0o600

export interface ControlPlace {
  readonly path: string
  /** Removes the socket after the server has closed. */
  remove(): void
}

/**
 * Makes a server listen on the control socket of a data directory, for this user alone. The socket of a process that
 * was killed is replaced.
 * @throws DirectoryInUseError when a process listens there, DiskError
 */
export async function listenOnControlSocket(directory: string, server: Server): Promise<ControlPlace> {
  try {
    const left = controlPath(directory)
    if (left !== undefined && (await takesConnections({ path: left })))
      throw new DirectoryInUseError(`another process listens on ${left}`)
    removeLeftovers(directory)
    const path = makePlace(directory)
    await listenPrivately(server, path)
    return { path, remove: () => removeLeftovers(directory) }
  } catch (error) {
    if (error instanceof DirectoryInUseError) throw error
    const failure = toDiskError('listen on the control socket of', directory, error)
    noteFailure(directory, failure.message)
    throw failure
  }
}

/** Where the control socket of a data directory is; undefined when no server can be there. @throws DiskError */
export function controlPath(directory: string): string | undefined {
  const near = nearPath(directory)
  return fits(near) ? near : readPointer(directory)
}

/** Why the last server of that directory had no control socket; undefined when it had one. */
export function controlFailure(directory: string): string | undefined {
  try {
    return fs.readFileSync(join(directory, FAILURE_NAME), 'utf8').slice(0, MAX_FAILURE_LENGTH)
  } catch {
    return undefined
  }
}

export function lacksDirectory(directory: string): boolean {
  return !fs.existsSync(directory)
}

function noteFailure(directory: string, message: string): void {
  try {
    fs.writeFileSync(join(directory, FAILURE_NAME), message, { mode: OWNER_ONLY })
  } catch {
    // The note only helps CLI commands. The caller gets the error either way.
  }
}

export interface ControlRequest {
  readonly method: string
  readonly target: string
  readonly body: string | undefined
  /** Longest silence of the server. Absent: no limit. */
  readonly timeoutMs?: number
  readonly signal?: AbortSignal
}

/** One HTTP request over a control socket, on a connection that ends with the response. */
export function requestControl(
  socketPath: string,
  { method, target, body, timeoutMs, signal }: ControlRequest,
  late: () => Error,
): Promise<AsyncIterable<string> & { readonly statusCode?: number | undefined }> {
  return new Promise((resolve, reject) => {
    const limits = { ...(timeoutMs !== undefined && { timeout: timeoutMs }), ...(signal && { signal }) }
    const headers = body === undefined ? {} : { 'content-type': 'application/json' }
    const asked = request({ socketPath, method, path: target, headers, agent: false, ...limits })
    asked.on('error', reject)
    let answered: IncomingMessage | undefined
    asked.once('timeout', () => (answered ?? asked).destroy(late()))
    asked.once('response', (response) => {
      answered = response
      resolve(response.setEncoding('utf8'))
    })
    asked.end(body)
  })
}

function makePlace(directory: string): string {
  const near = nearPath(directory)
  if (process.platform === 'win32') fs.writeFileSync(join(directory, PIPE_NOTE_NAME), near)
  if (fits(near)) return near
  const far = join(fs.mkdtempSync(join(tmpdir(), 'silo-mesh-control-')), SOCKET_NAME)
  if (!fits(far)) throw new Error(`the system's temporary directory has too long a path: ${far}`)
  fs.writeFileSync(join(directory, POINTER_NAME), far, { mode: OWNER_ONLY })
  return far
}

function nearPath(directory: string): string {
  return process.platform === 'win32' ? pipeOf(directory) : resolve(directory, SOCKET_NAME)
}

/** The named pipe of a directory on Windows, however its path is spelt: in any case, by a short name or through a link. */
export function pipeOf(directory: string): string {
  const path = fs.existsSync(directory) ? fs.realpathSync.native(directory) : resolve(directory)
  const hash = createHash('sha256').update(path.toLowerCase()).digest('hex')
  return `\\\\.\\pipe\\silo-mesh-control-${hash.slice(0, 32)}`
}

function fits(path: string): boolean {
  return process.platform === 'win32' || Buffer.byteLength(path) <= MAX_SOCKET_PATH_BYTES
}

function readPointer(directory: string): string | undefined {
  try {
    return fs.readFileSync(join(directory, POINTER_NAME), 'utf8').trim()
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined
    throw toDiskError('read', join(directory, POINTER_NAME), error)
  }
}

function removeLeftovers(directory: string): void {
  for (const name of [FAILURE_NAME, PIPE_NOTE_NAME]) fs.rmSync(join(directory, name), { force: true })
  if (process.platform === 'win32') return
  removeSocket(join(directory, SOCKET_NAME))
  const far = readPointer(directory)
  if (far === undefined) return
  removeSocket(far)
  try {
    fs.rmdirSync(dirname(far))
  } catch {
    // The directory is already gone, or holds files that are not ours.
  }
  fs.rmSync(join(directory, POINTER_NAME), { force: true })
}

/**
 * `rmSync` would stat the socket first, after which Node.js resolves no symbolic links until the next stat
 * (nodejs/node#51142). Under pnpm, an import at that moment fails or loads a second copy of its package.
 */
function removeSocket(path: string): void {
  try {
    fs.unlinkSync(path)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
  }
}

/**
 * `listen` binds synchronously, so the umask makes the socket private from the moment it exists. A worker thread may not
 * set the umask, and changes the mode just afterwards. For that moment it relies on the directory, which is created private.
 */
async function listenPrivately(server: Server, path: string): Promise<void> {
  const mask = isMainThread ? process.umask(0o777 & ~OWNER_ONLY) : undefined
  try {
    // In a worker of node:cluster, the primary would otherwise bind the socket, under its own umask.
    server.listen({ path, exclusive: true })
  } finally {
    if (mask !== undefined) process.umask(mask)
  }
  await once(server, 'listening')
  // Ignore accept errors such as too many open files, which the listener survives.
  server.on('error', () => undefined)
  if (isMainThread || process.platform === 'win32') return
  try {
    fs.chmodSync(path, OWNER_ONLY)
  } catch (error) {
    server.close()
    throw error
  }
}
