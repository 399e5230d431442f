import { encodeMessage } from '../base/codec/encode.js'
import { expectArray, expectString, expectTuple, expectUint } from '../base/codec/expect.js'
import { ifReadable } from '../base/codec/readable.js'
import { decodeTuple } from '../base/codec/safe-cbor.js'
import { InvalidArgumentError } from '../base/model/errors.js'
import { MAX_SERVER_ID_LENGTH } from '../base/model/identity.js'
import type { LevelOptions, SyncProvider } from '../base/model/sync-provider.js'
import { contentHash } from '../base/util/content-hash.js'
import { MAX_VERSION_ENTRIES, type StateVersion } from './saved-state.js'
import { WriterIndex } from './writer-index.js'

/** Largest state that a cluster holds, in bytes. Every server has it in memory, once for each server that saves it. */
export const MAX_CLUSTER_STATE_BYTES = 4 * 1024 * 1024
/** Servers that may save one state. */
export const MAX_STATE_WRITERS = 256
const PART_BYTES = 48 * 1024
const MAX_PARTS = Math.ceil(MAX_CLUSTER_STATE_BYTES / PART_BYTES)
const FORMAT_VERSION = 1
/** Reads are retried, because a copy's parts and its description disagree while it is being replaced. */
const READ_ATTEMPTS = 3

/** What one server has saved last. */
export interface ClusterCopy {
  readonly writer: string
  readonly version: StateVersion
  readonly bytes: Uint8Array
}

export interface ClusterCopiesOptions {
  readonly provider: Pick<SyncProvider, 'getState' | 'setState'>
  readonly serverId: string
  /** Names the state in the cluster. */
  readonly key: string
  readonly timeToLiveMs: number
}

/**
 * The copies of one state in the shared values of a cluster. Each server writes a copy of its own, so two servers that
 * save at once lose nothing:
 *
 *     persistence/<key>                        the servers that have a copy
 *     persistence-writers/<key>/…              the same servers, in a set that loses no concurrent addition
 *     persistence/<key>/<server>               version, length and hash of its copy
 *     persistence/<key>/<server>/<half>/<n>    its parts; two saves in a row use different halves
 *
 * A server's writes arrive in their order: who sees the description has the parts. All of them expire.
 */
export class ClusterCopies {
  private readonly root: string
  private readonly index: WriterIndex
  /**
   * How many parts each half may hold. It starts at the maximum, because an earlier run may have left any number.
   */
  private readonly written = [MAX_PARTS, MAX_PARTS]
  private half = 0

  constructor(private readonly options: ClusterCopiesOptions) {
    this.root = `persistence/${options.key}`
    this.index = new WriterIndex(options.provider, `persistence-writers/${options.key}`)
  }

  /** Waits until a majority has answered. @throws as `SyncProvider.getState` */
  async catchUp(options: Pick<LevelOptions, 'timeoutMs' | 'signal'>): Promise<void> {
    await this.options.provider.getState(this.root, { ...options, level: 'QUORUM' })
  }

  /** Returns the copies that this server can see, in the order in which their servers first saved. */
  async read(): Promise<ClusterCopy[]> {
    const copies: ClusterCopy[] = []
    // The list is a single value, so it loses one of two concurrent first saves. Version 0.1.0 writes only the list.
    for (const writer of new Set([...(await this.writers()), ...(await this.index.list())])) {
      const copy = await this.readCopy(writer)
      if (copy !== undefined) copies.push(copy)
    }
    return copies
  }

  /** Replaces the copy of this server. @throws InvalidArgumentError, and as `SyncProvider.setState` */
  async write(version: StateVersion, bytes: Uint8Array): Promise<void> {
    if (bytes.length > MAX_CLUSTER_STATE_BYTES) {
      throw new InvalidArgumentError(
        `a state of ${bytes.length} bytes: a cluster holds at most ${MAX_CLUSTER_STATE_BYTES}`,
      )
    }
    const { serverId } = this.options
    const writers = await this.writers()
    this.half = 1 - this.half
    const parts = Math.ceil(bytes.length / PART_BYTES)
    const writes: Promise<void>[] = []
    for (let part = 0; part < parts; part++) {
      const value = bytes.subarray(part * PART_BYTES, (part + 1) * PART_BYTES)
      writes.push(this.set(this.partKey(serverId, this.half, part), value))
    }
    const description = [
      FORMAT_VERSION,
      this.half,
      bytes.length,
      contentHash(bytes),
      Object.entries(version).map(([server, save]) => [server, save]),
    ]
    writes.push(this.set(`${this.root}/${serverId}`, encodeMessage(description)))
    if (!writers.includes(serverId)) {
      const others = (await this.withCopy(writers)).slice(-(MAX_STATE_WRITERS - 1))
      writes.push(this.set(this.root, encodeMessage([FORMAT_VERSION, [...others, serverId]])))
    }
    writes.push(this.index.add(serverId, this.options.timeToLiveMs), this.removeParts(this.half, parts))
    await Promise.all(writes)
  }

  /** Removes this server's copy, once another server has saved a later state. */
  async remove(): Promise<void> {
    const key = `${this.root}/${this.options.serverId}`
    if ((await this.options.provider.getState(key)) === undefined) return
    await this.set(key, undefined)
    await Promise.all([this.removeParts(0, 0), this.removeParts(1, 0)])
  }

  private async removeParts(half: number, first: number): Promise<void> {
    const { provider, serverId } = this.options
    const end = this.written[half]!
    this.written[half] = first
    for (let part = first; part < end; part++) {
      const key = this.partKey(serverId, half, part)
      if ((await provider.getState(key)) !== undefined) await this.set(key, undefined)
    }
  }

  /** Filters out the servers whose copy has expired, so that the list of writers does not grow for ever. */
  private async withCopy(writers: readonly string[]): Promise<string[]> {
    const found: string[] = []
    for (const writer of writers)
      if ((await this.options.provider.getState(`${this.root}/${writer}`)) !== undefined) found.push(writer)
    return found
  }

  private async writers(): Promise<string[]> {
    const value = await this.options.provider.getState(this.root)
    if (value === undefined) return []
    return readable(() => {
      const [format, writers] = expectTuple(decodeTuple(value), 2, 'writers')
      if (format !== FORMAT_VERSION) return undefined
      return expectArray(writers, MAX_STATE_WRITERS, 'writers').map((writer) =>
        expectString(writer, MAX_SERVER_ID_LENGTH, 'writer'),
      )
    }, [])
  }

  private async readCopy(writer: string): Promise<ClusterCopy | undefined> {
    const { provider } = this.options
    for (let attempt = 0; attempt < READ_ATTEMPTS; attempt++) {
      const value = await provider.getState(`${this.root}/${writer}`)
      const description = value && readable(() => readDescription(value), undefined)
      if (description === undefined) return undefined
      const { half, length, hash, version } = description
      const parts: Uint8Array[] = []
      for (let part = 0; part * PART_BYTES < length; part++) {
        const bytes = await provider.getState(this.partKey(writer, half, part))
        if (bytes === undefined) break
        parts.push(bytes)
      }
      const bytes = Uint8Array.from(Buffer.concat(parts))
      if (bytes.length === length && contentHash(bytes) === hash) return { writer, version, bytes }
    }
    return undefined
  }

  private partKey(writer: string, half: number, part: number): string {
    return `${this.root}/${writer}/${half}/${part}`
  }

  private set(key: string, value: Uint8Array | undefined): Promise<void> {
    const { provider, timeToLiveMs } = this.options
    return provider.setState(key, value, { timeToLiveMs })
  }
}

function readDescription(value: Uint8Array) {
  const [format, half, length, hash, saves] = expectTuple(decodeTuple(value), 5, 'copy')
  if (format !== FORMAT_VERSION) return undefined
  const version: Record<string, number> = Object.create(null)
  for (const entry of expectArray(saves, MAX_VERSION_ENTRIES, 'copy.version')) {
    const [server, save] = expectTuple(entry, 2, 'copy.version')
    version[expectString(server, MAX_SERVER_ID_LENGTH, 'copy.version.server')] = expectUint(
      save,
      'copy.version.save',
    )
  }
  return {
    half: expectUint(half, 'copy.half', 1),
    length: expectUint(length, 'copy.length', MAX_CLUSTER_STATE_BYTES),
    hash: expectString(hash, 64, 'copy.hash'),
    version,
  }
}

/** A value that cannot be decoded, because another program or a later version wrote it, counts as absent. */
function readable<Value>(read: () => Value | undefined, otherwise: Value): Value {
  return ifReadable(read) ?? otherwise
}
