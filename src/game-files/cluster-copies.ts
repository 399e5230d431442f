import { encodeMessage } from '../base/codec/encode.js'
import { expectArray, expectString, expectTuple, expectUint } from '../base/codec/expect.js'
import { ifReadable } from '../base/codec/readable.js'
import { decodeTuple } from '../base/codec/safe-cbor.js'
import { InvalidArgumentError } from '../base/model/errors.js'
import { compareClocks } from '../base/model/event.js'
import { MAX_SERVER_ID_LENGTH } from '../base/model/identity.js'
import type { LevelOptions, SyncProvider } from '../base/model/sync-provider.js'
import { contentHash } from '../base/util/content-hash.js'
import type { StateVersion } from './saved-state.js'
import type { StateCopy } from './state-merge.js'
import { MAX_VERSION_ENTRIES, RUN_MARK } from './state-versions.js'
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
/** Unchanged bytes are sent again after this share of their time to live, and so live that much longer. */
const RENEWAL_SHARE = 1 / 16
const PRESENT = Uint8Array.of(1)

/** The slots that a server has besides the one with its name. Two runs that know nothing of each other rarely draw the same. */
const SPARE_SLOTS = 256
const SPARE_SUFFIX = /~[0-9a-f]{2}$/

export interface ClusterCopy extends StateCopy {
  /** The server's id, or one of its spare slots. */
  readonly slot: string
}

/** The names of a server's spare slots, which must be no longer than a server id. */
export function spareSlotsOf(serverId: string): string[] {
  const fits = serverId.length + 3 <= MAX_SERVER_ID_LENGTH
  const stem = fits ? serverId : `${serverId.slice(0, 52)}-${contentHash(serverId).slice(0, 8)}`
  return Array.from({ length: SPARE_SLOTS }, (_, number) => `${stem}~${number.toString(16).padStart(2, '0')}`)
}

export interface ClusterCopiesOptions {
  readonly provider: Pick<SyncProvider, 'getState' | 'setState'>
  /** Names the state in the cluster. */
  readonly key: string
  readonly timeToLiveMs: number
}

/**
 * The copies of one state in the shared values of a cluster. Each server writes to slots of its own, so two servers that
 * save at once lose nothing:
 *
 *     persistence/<key>                        the slots that have a copy
 *     persistence-writers/<key>/…              the same slots, in a set that loses no concurrent addition
 *     persistence/<key>/<slot>                 version, length and hash of its copy
 *     persistence/<key>/<slot>/<half>/<n>      its parts; two saves in a row use different halves
 *     persistence/<key>/<slot>/recent          exists while the parts will last for another `timeToLiveMs`
 *
 * A server's writes arrive in their order: who sees the description has the parts. All of them expire. Only `catchUp` and
 * `reachLevel` wait for other servers, whatever the provider's default level is.
 */
export class ClusterCopies {
  private readonly root: string
  private readonly index: WriterIndex
  private readonly renewalMs: number
  private readonly lifeMs: number

  constructor(private readonly options: ClusterCopiesOptions) {
    this.root = `persistence/${options.key}`
    this.index = new WriterIndex(options.provider, `persistence-writers/${options.key}`)
    this.renewalMs = Math.floor(options.timeToLiveMs * RENEWAL_SHARE)
    this.lifeMs = Math.min(options.timeToLiveMs + this.renewalMs, Number.MAX_SAFE_INTEGER)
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

  /**
   * Replaces the copy in a slot of this server, and renews its time to live.
   * @param present what `read` has found in that slot
   * @throws InvalidArgumentError, and as `SyncProvider.setState`
   */
  async write(slot: string, version: StateVersion, bytes: Uint8Array, present?: StateCopy): Promise<void> {
    if (bytes.length > MAX_CLUSTER_STATE_BYTES) {
      throw new InvalidArgumentError(
        `a state of ${bytes.length} bytes: a cluster holds at most ${MAX_CLUSTER_STATE_BYTES}`,
      )
    }
    const writers = await this.writers()
    const described = await this.describe(slot)
    const hash = contentHash(bytes)
    const writes: Promise<void>[] = []
    const writeDescription = (half: number) => {
      const description = [FORMAT_VERSION, half, bytes.length, hash, Object.entries(version)]
      writes.push(this.set(`${this.root}/${slot}`, encodeMessage(description)))
    }
    const others = writers.includes(slot) ? undefined : await this.withCopy(writers)
    if (present && described?.hash === hash && (await this.get(this.recentKey(slot)))) {
      if (compareClocks(described.version, version) !== 'equal') writeDescription(described.half)
    } else {
      // The present copy must stay readable until the new one is complete, also across a crash.
      const half = 1 - (described?.half ?? 0)
      const parts = Math.ceil(bytes.length / PART_BYTES)
      for (let part = 0; part < parts; part++) {
        const value = bytes.subarray(part * PART_BYTES, (part + 1) * PART_BYTES)
        writes.push(this.set(this.partKey(slot, half, part), value))
      }
      writeDescription(half)
      writes.push(this.index.add(slot, this.lifeMs), this.removeParts(slot, half, parts))
      if (this.renewalMs > 0) writes.push(this.set(this.recentKey(slot), PRESENT, this.renewalMs))
    }
    if (others) {
      const listed = [...others.slice(-(MAX_STATE_WRITERS - 1)), slot]
      writes.push(this.set(this.root, encodeMessage([FORMAT_VERSION, listed])))
    }
    await Promise.all(writes)
  }

  /**
   * Waits until the copy in a slot has reached the provider's default level. A server's writes arrive in order, so a
   * small one stands for all before it.
   * @throws as `SyncProvider.setState`
   */
  reachLevel(slot: string, limit: Pick<LevelOptions, 'timeoutMs' | 'signal'>): Promise<void> {
    return this.index.writeLeaf(slot, { ...limit, timeToLiveMs: this.lifeMs })
  }

  async remove(slot: string): Promise<void> {
    await Promise.all([`${this.root}/${slot}`, this.recentKey(slot)].map((key) => this.set(key, undefined)))
    await Promise.all([this.removeParts(slot, 0, 0), this.removeParts(slot, 1, 0)])
  }

  /** Parts are numbered without gaps. Any that a crash has left behind a gap expire. */
  private async removeParts(slot: string, half: number, first: number): Promise<void> {
    for (let part = first; part < MAX_PARTS; part++) {
      const key = this.partKey(slot, half, part)
      if ((await this.get(key)) === undefined) return
      await this.set(key, undefined)
    }
  }

  /** Filters out the servers whose copy has expired, so that the list of writers does not grow for ever. */
  private async withCopy(writers: readonly string[]): Promise<string[]> {
    const found: string[] = []
    for (const writer of writers)
      if ((await this.get(`${this.root}/${writer}`)) !== undefined) found.push(writer)
    return found
  }

  private async writers(): Promise<string[]> {
    const value = await this.get(this.root)
    if (value === undefined) return []
    return readable(() => {
      const [format, writers] = expectTuple(decodeTuple(value), 2, 'writers')
      if (format !== FORMAT_VERSION) return undefined
      return expectArray(writers, MAX_STATE_WRITERS, 'writers').map((writer) =>
        expectString(writer, MAX_SERVER_ID_LENGTH, 'writer'),
      )
    }, [])
  }

  private async describe(slot: string): Promise<ReturnType<typeof readDescription>> {
    const value = await this.get(`${this.root}/${slot}`)
    return value && readable(() => readDescription(value), undefined)
  }

  private async readCopy(slot: string): Promise<ClusterCopy | undefined> {
    for (let attempt = 0; attempt < READ_ATTEMPTS; attempt++) {
      const description = await this.describe(slot)
      if (description === undefined) return undefined
      const { half, length, hash, version } = description
      const parts: Uint8Array[] = []
      for (let part = 0; part * PART_BYTES < length; part++) {
        const bytes = await this.get(this.partKey(slot, half, part))
        if (bytes === undefined) break
        parts.push(bytes)
      }
      const bytes = new Uint8Array(Buffer.concat(parts))
      if (bytes.length !== length || contentHash(bytes) !== hash) continue
      // Versions before 0.9.0 publish an unversioned file with an empty version, which every other one would supersede.
      const known = Object.keys(version).length > 0 ? version : { [RUN_MARK + hash.slice(0, 12)]: 1 }
      return { slot, writer: slot.replace(SPARE_SUFFIX, ''), version: known, bytes }
    }
    return undefined
  }

  private partKey(slot: string, half: number, part: number): string {
    return `${this.root}/${slot}/${half}/${part}`
  }

  private recentKey(slot: string): string {
    return `${this.root}/${slot}/recent`
  }

  private get(key: string): Promise<Uint8Array | undefined> {
    return this.options.provider.getState(key, { level: 'LOCAL' })
  }

  private set(key: string, value: Uint8Array | undefined, timeToLiveMs = this.lifeMs): Promise<void> {
    return this.options.provider.setState(key, value, { timeToLiveMs, level: 'EVENTUAL' })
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
