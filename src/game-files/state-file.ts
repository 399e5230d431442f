import {
  DamagedStateError,
  DiskError,
  FileNotFoundError,
  ForeignStateError,
  InvalidArgumentError,
} from '../base/model/errors.js'
import { requireKnownOptions } from '../base/model/options.js'
import type { Disk } from '../base/ports/environment.js'
import { contentHash } from '../base/util/content-hash.js'
import { createRealDisk } from '../platform/real-disk.js'
import type { PersistenceProvider, SavedState, StateCodec, StateVersion } from './saved-state.js'

/** Largest state in one file, in bytes. */
export const MAX_STATE_FILE_BYTES = 256 * 1024 * 1024
const MAX_HEADER_BYTES = 64 * 1024
const FORMAT = 'silo-mesh saved state 1'
const LINE_END = 10
const DEVICE = /^(con|prn|aux|nul|com\d|lpt\d)(\.|$)/

/** Options of `stateFile()`. */
export interface StateFileOptions<State> {
  /** Directory of the file; it is created. Several states can share one. */
  readonly directory: string
  /** Names the state, and the file in the directory. */
  readonly key: string
  /** The cluster that the state belongs to; a file of another one is refused. */
  readonly clusterId: string
  /** Turns the state into the bytes of the file. */
  readonly codec: StateCodec<State>
  /** Default: the disk of this machine. */
  readonly disk?: Disk
}

interface Header {
  readonly format: string
  readonly cluster: string
  readonly key: string
  readonly version: StateVersion
  readonly bytes: number
  readonly sha256: string
}

/**
 * Keeps a state in a file: one line of JSON that says what it is, then the bytes of the codec. A save replaces the file as a whole,
 * and is durable when it resolves. After a crash there is the former file or the new one.
 *
 * `load` throws DamagedStateError, ForeignStateError or DiskError; `save` throws DiskError or DiskFullError.
 * @throws InvalidArgumentError
 */
export function stateFile<State>(options: StateFileOptions<State>): PersistenceProvider<State> {
  requireKnownOptions('stateFile', options, {
    directory: true,
    key: true,
    clusterId: true,
    codec: true,
    disk: true,
  })
  const { directory, key, clusterId, codec, disk = createRealDisk() } = options
  const name = plainNameOf(key)
  if (name === '' || name.length > 200)
    throw new InvalidArgumentError('key: 1 to 200 characters as a file name')
  const path = `${directory}/${fileNameOf(key)}`
  const formerPath = `${directory}/${name}.state`
  const find = async () => {
    const contents = path === formerPath ? undefined : await readFile(disk, path)
    if (contents !== undefined) return { contents, path }
    // Where case is ignored, the former path may lead to the file of the same key in another case.
    const owner = await keyIn(disk, formerPath)
    const isAnothers = owner !== key && owner?.toLowerCase() === key.toLowerCase()
    return { contents: isAnothers ? undefined : await readFile(disk, formerPath), path: formerPath }
  }
  let isSettled = false
  return {
    async load() {
      const { contents, path } = await inTurn(formerPath, find)
      if (contents === undefined) return undefined
      const { header, bytes } = readHeader(contents, path)
      if (header.cluster !== clusterId || header.key !== key)
        throw new ForeignStateError(
          `${path} holds ${header.key} of ${header.cluster}, not ${key} of ${clusterId}`,
        )
      if (bytes.length !== header.bytes || contentHash(bytes) !== header.sha256)
        throw new DamagedStateError(`${path}: its checksum does not fit`)
      return { state: codec.decode(bytes), version: header.version }
    },
    async save({ state, version = {} }: SavedState<State>) {
      const bytes = codec.encode(state)
      if (bytes.length > MAX_STATE_FILE_BYTES)
        throw new InvalidArgumentError(`a state of ${bytes.length} bytes, at most ${MAX_STATE_FILE_BYTES}`)
      const about = { format: FORMAT, cluster: clusterId, key, version }
      const header: Header = { ...about, bytes: bytes.length, sha256: contentHash(bytes) }
      await disk.makeDirectory(directory)
      if (!isSettled) await inTurn(formerPath, () => moveFormerFile(disk, directory, key))
      isSettled = true
      const file = await disk.openAppend(`${path}.new`)
      try {
        // A crash may have left an earlier temporary file.
        if (file.size > 0) await file.truncate(0)
        await file.append([Buffer.from(`${JSON.stringify(header)}\n`), bytes], { durable: true })
      } finally {
        await file.close()
      }
      await disk.rename(`${path}.new`, path)
      await disk.syncDirectory(directory)
    },
  }
}

function plainNameOf(key: string): string {
  return encodeURIComponent(key).replaceAll('*', '%2A')
}

/**
 * Windows and macOS ignore case in file names, so a key with capitals gets a hash of itself as well. So does one that
 * Windows reserves for a device. No plain name has a plus sign.
 */
function fileNameOf(key: string): string {
  const name = plainNameOf(key)
  if (!/[A-Z]/.test(key) && !DEVICE.test(key)) return `${name}.state`
  return `${contentHash(Buffer.from(key)).slice(0, 8)}+${name}.state`
}

/**
 * Version 0.1 used plain names for all keys. Where case is ignored, the file at this key's plain name may belong to
 * the same key in another case, so it is moved to the name of whichever key it holds.
 */
async function moveFormerFile(disk: Disk, directory: string, key: string): Promise<void> {
  const former = `${directory}/${plainNameOf(key)}.state`
  const owner = await keyIn(disk, former)
  if (owner?.toLowerCase() !== key.toLowerCase() || fileNameOf(owner) === `${plainNameOf(owner)}.state`)
    return
  const path = `${directory}/${fileNameOf(owner)}`
  if ((await readFile(disk, path, 0)) === undefined) await disk.rename(former, path)
  else await disk.remove(former)
  await disk.syncDirectory(directory)
}

/** The latest work on each former file, while some is under way. */
const turns = new Map<string, Promise<unknown>>()

/** Two keys may share a former file, so the work on it takes turns within the process. */
async function inTurn<Value>(formerPath: string, work: () => Promise<Value>): Promise<Value> {
  const name = formerPath.toLowerCase()
  const turn = (turns.get(name) ?? Promise.resolve()).then(work, work)
  turns.set(name, turn)
  try {
    return await turn
  } finally {
    if (turns.get(name) === turn) turns.delete(name)
  }
}

/** The key that a file's header names. Undefined without a file or a readable header. */
async function keyIn(disk: Disk, path: string): Promise<string | undefined> {
  const head = await readFile(disk, path, MAX_HEADER_BYTES)
  const key = head && parse(Buffer.from(head).toString().split('\n', 1)[0]!)?.key
  return typeof key === 'string' ? key : undefined
}

async function readFile(
  disk: Disk,
  path: string,
  maxBytes = Number.POSITIVE_INFINITY,
): Promise<Uint8Array | undefined> {
  try {
    const file = await disk.openRead(path)
    try {
      if (file.size > MAX_STATE_FILE_BYTES + MAX_HEADER_BYTES)
        throw new DiskError(`${path} has ${file.size} bytes, at most ${MAX_STATE_FILE_BYTES}`)
      return await file.read(0, Math.min(file.size, maxBytes))
    } finally {
      await file.close()
    }
  } catch (error) {
    if (error instanceof FileNotFoundError) return undefined
    throw error
  }
}

function readHeader(contents: Uint8Array, path: string): { header: Header; bytes: Uint8Array } {
  const end = contents.subarray(0, MAX_HEADER_BYTES).indexOf(LINE_END)
  const header = end < 0 ? undefined : parse(Buffer.from(contents.subarray(0, end)).toString())
  if (header === undefined)
    throw new DamagedStateError(`${path} does not begin with a line that describes it`)
  if (header.format !== FORMAT)
    throw new ForeignStateError(`${path}: the format ${JSON.stringify(header.format)} is not known here`)
  return { header, bytes: contents.subarray(end + 1) }
}

function parse(text: string): Header | undefined {
  try {
    const header = JSON.parse(text) as Header | null
    const isHeader = typeof header === 'object' && header !== null && typeof header.format === 'string'
    return isHeader && typeof header.version === 'object' ? header : undefined
  } catch {
    return undefined
  }
}
