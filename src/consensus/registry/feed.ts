import { expectString, expectUint } from '../../base/codec/expect.js'
import { ifReadable } from '../../base/codec/readable.js'
import { decodeTuple } from '../../base/codec/safe-cbor.js'
import { FrameError } from '../../base/model/errors.js'
import { MAX_SERVER_ID_LENGTH } from '../../base/model/identity.js'
import type { Logger } from '../../base/model/logger.js'
import type { StrongChange, StrongKeys } from '../group/strong-keys.js'
import type { KeyEvent, KeyValue } from '../kv/key-value-store.js'
import { type Anchor, anchorOf } from './anchor.js'
import { decodeEntity } from './entity.js'
import { ANCHOR_PREFIX, DELETION_KEY, ENTITY_PREFIX, lastSegment } from './keys.js'
import { type Transfer, transferOf } from './transfer.js'
import { CONTAINER_TRANSFERS, TRANSFERS } from './transfer-records.js'
import { WatchStream } from './watch-stream.js'

/** An anchor or a transfer was created, updated or deleted. For a deletion, `entity` is its last known state. */
export type EntityChange<T> =
  | {
      /** What happened. */
      readonly kind: 'created' | 'deleted'
      /** The anchor or transfer. */
      readonly entity: T
    }
  | {
      /** What happened. */
      readonly kind: 'updated'
      /** Its new state. */
      readonly entity: T
      /** Its state before, as far as this server knew it. */
      readonly previous: T
    }

/** An undecoded change. At least one of `previous` (the last known entry) and `current` is set. */
export interface StoredChange {
  readonly type: 'anchor' | 'transfer'
  readonly previous: KeyValue | undefined
  readonly current: KeyValue | undefined
  /** Who deleted it and when; unknown when the deletion itself was missed. */
  readonly deletion: { readonly origin: string; readonly atMs: number } | undefined
}

/** Which records a feed reports. */
interface FeedSource {
  readonly watched: string
  readonly listed: readonly string[]
}

const ANCHORS_AND_TRANSFERS: FeedSource = { watched: ENTITY_PREFIX, listed: [ANCHOR_PREFIX, TRANSFERS.stem] }
/** Container transfers lie outside the prefix of the other entities, so they need a feed of their own. */
export const CONTAINERS: FeedSource = {
  watched: CONTAINER_TRANSFERS.stem,
  listed: [CONTAINER_TRANSFERS.stem],
}

/**
 * Reports all changes of anchors and transfers in order, from a single watch on the strong keys.
 *
 * The feed keeps the last reported state of each entity, as references to entries that the strong keys hold anyway. When
 * a reset shows that the watch has skipped changes, the feed reports the difference between that state and the
 * current one, so every listener converges on the current state.
 */
export class RegistryFeed {
  /** The anchors and transfers, by `identityOf` their keys. Each is removed when it is deleted. */
  private readonly known = new Map<string, KeyValue>()
  /** Each is removed when its owner unsubscribes. */
  private readonly listeners = new Set<(change: StoredChange) => void>()
  /** Each is removed when its loop ends. */
  private readonly streams = new Set<{ end(): void }>()
  private isStarted = false
  private deletion: { origin: string; atMs: number; revision: number } | undefined
  /** `known` was read at this revision, so changes up to it are no news. */
  private startRevision = 0
  /**
   * A new incarnation, and a member whose group has ended, begin with an empty store and fill it from the log. Their entities
   * have not been deleted, so the feed is silent until the strong keys have caught up.
   */
  private isRefilling = false
  /** False on a new server, whose strong keys have always been empty. */
  private hasReadStore = false
  private stopped = false

  constructor(
    private readonly options: { readonly store: StrongKeys; readonly logger: Logger },
    private readonly source = ANCHORS_AND_TRANSFERS,
  ) {}

  /** Takes the present state as known, and reports changes from here on. Idempotent. */
  start(): void {
    if (this.isStarted) return
    this.isStarted = true
    const { store } = this.options
    this.startRevision = store.revision
    this.hasReadStore = store.revision > 0
    store.watch(this.source.watched, (change) => this.changed(change))
    for (const [key, entry] of this.read()) this.known.set(key, entry)
  }

  /** Called when the strong group has ended. The next group has its own history, with possibly lower revisions. */
  groupEnded(): void {
    this.startRevision = 0
  }

  /** Called when the strong keys are known to be current. If they were emptied, this reports what has really changed. */
  caughtUp(): void {
    if (!this.isRefilling) return
    this.isRefilling = false
    this.startRevision = this.options.store.revision
    this.compareWithStore()
  }

  /** Ends the streams. Listeners hear of changes until the strong keys stop too, because the next start reports nothing again. */
  stop(): void {
    this.stopped = true
    for (const stream of this.streams) stream.end()
  }

  /** Adds a listener, which must not throw, and returns a function that removes it. */
  listen(listener: (change: StoredChange) => void): () => void {
    this.listeners.add(listener)
    return () => this.listeners.delete(listener)
  }

  /** Yields the ids of the transfers as last reported, in no particular order. */
  *transferIds(): Iterable<string> {
    for (const key of this.known.keys()) if (key.startsWith(TRANSFERS.stem)) yield lastSegment(key)
  }

  watchAnchors(signal: AbortSignal | undefined): AsyncIterableIterator<EntityChange<Anchor>> {
    return this.watch('anchor', anchorOf, signal)
  }

  watchTransfers(signal: AbortSignal | undefined): AsyncIterableIterator<EntityChange<Transfer>> {
    return this.watch('transfer', transferOf, signal)
  }

  /** Decodes a change. Entities that this version cannot read are logged and treated as absent. */
  decodeChange<T>(change: StoredChange, decode: (entry: KeyValue) => T): EntityChange<T> | undefined {
    const previous = change.previous && this.decode(change.previous, decode)
    const current = change.current && this.decode(change.current, decode)
    if (current === undefined) return previous && { kind: 'deleted', entity: previous }
    if (previous === undefined) return { kind: 'created', entity: current }
    return { kind: 'updated', entity: current, previous }
  }

  private watch<T>(
    type: StoredChange['type'],
    decode: (entry: KeyValue) => T,
    signal: AbortSignal | undefined,
  ): AsyncIterableIterator<EntityChange<T>> {
    let unlisten: () => void = () => undefined
    const stream = new WatchStream<EntityChange<T>>((ended) => {
      unlisten()
      this.streams.delete(ended)
    }, signal)
    if (this.stopped || signal?.aborted) {
      stream.end()
      return stream
    }
    this.streams.add(stream)
    unlisten = this.listen((change) => {
      if (change.type !== type) return
      const decoded = this.decodeChange(change, decode)
      if (decoded !== undefined) stream.push(decoded)
    })
    return stream
  }

  private changed(change: StrongChange): void {
    if (change.revision === 0 && this.hasReadStore) this.isRefilling = true
    this.hasReadStore ||= change.revision > 0
    if (this.isRefilling || change.revision < this.startRevision) return
    if (change.kind === 'reset') this.compareWithStore()
    else for (const event of change.events) if (event.revision > this.startRevision) this.happened(event)
  }

  private happened(event: KeyEvent): void {
    const key = identityOf(event.kind === 'put' ? event.current.key : event.key)
    if (key === DELETION_KEY) {
      if (event.kind === 'put') this.rememberDeletion(event.current)
      return
    }
    const known = this.known.get(key)
    // Skip events that `compareWithStore` already reported because the strong keys were ahead of their watch.
    if (event.kind === 'put' && known !== undefined && known.modRevision >= event.revision) return
    if (event.kind === 'delete' && (known === undefined || known.modRevision >= event.revision)) return
    this.replace(key, event.kind === 'put' ? event.current : undefined, event.revision)
  }

  private rememberDeletion({ value, modRevision }: KeyValue): void {
    try {
      const [origin, atMs] = decodeTuple(value)
      this.deletion = {
        origin: expectString(origin, MAX_SERVER_ID_LENGTH, 'deletion.origin'),
        atMs: expectUint(atMs, 'deletion.at_ms'),
        revision: modRevision,
      }
    } catch (error) {
      if (!(error instanceof FrameError)) throw error
      this.options.logger.warn({ error }, 'who deleted an entity cannot be read by this version')
    }
  }

  /** Reports the differences after a reset. Deletions come first, because new entities may have replaced them. */
  private compareWithStore(): void {
    const now = this.read()
    for (const [key, before] of [...this.known]) {
      const current = now.get(key)
      if (current === undefined || !isSameLifetime(before, current)) this.replace(key, undefined, undefined)
    }
    const changed = [...now].filter(
      ([key, { modRevision }]) => this.known.get(key)?.modRevision !== modRevision,
    )
    changed.sort(([, left], [, right]) => left.modRevision - right.modRevision)
    for (const [key, current] of changed) this.replace(key, current, undefined)
  }

  private replace(key: string, current: KeyValue | undefined, revision: number | undefined): void {
    const previous = this.known.get(key)
    if (current === undefined) this.known.delete(key)
    else this.known.set(key, current)
    const type = key.startsWith(ANCHOR_PREFIX) ? 'anchor' : 'transfer'
    const deletion = current === undefined && this.deletion?.revision === revision ? this.deletion : undefined
    for (const listener of [...this.listeners]) listener({ type, previous, current, deletion })
  }

  private read(): Map<string, KeyValue> {
    const { store } = this.options
    return new Map(
      this.source.listed
        .flatMap((prefix) => store.list(prefix))
        .map((entry) => [identityOf(entry.key), entry]),
    )
  }

  private decode<T>(entry: KeyValue, decode: (entry: KeyValue) => T): T | undefined {
    try {
      return decode(entry)
    } catch (error) {
      if (!(error instanceof FrameError)) throw error
      this.options.logger.warn({ key: entry.key, error }, 'an entity cannot be read by this version')
      return undefined
    }
  }
}

/**
 * A transfer's record gets a new create revision when it moves to the other prefix, so its time of creation has to tell. That
 * holds for equal keys too, since a recovery can give up a move which is then made again.
 */
function isSameLifetime(before: KeyValue, current: KeyValue): boolean {
  if (before.key === current.key && before.createRevision === current.createRevision) return true
  if (before.key.startsWith(ANCHOR_PREFIX)) return false
  const createdAtMs = ({ key, modRevision, value }: KeyValue) =>
    ifReadable(() => decodeEntity(lastSegment(key), modRevision, value).entity.createdAtMs)
  return createdAtMs(before) === createdAtMs(current)
}

/** A transfer remains the same entity when its record moves to the other prefix. */
function identityOf(key: string): string {
  const records = [TRANSFERS, CONTAINER_TRANSFERS].find((each) => each.isKeyWithStock(key))
  return records ? records.prefixes[0] + lastSegment(key) : key
}
