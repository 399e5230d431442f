import type { ConsistencyLevel } from './consistency.js'
import type { SyncEvent, SyncEventType } from './event.js'
import type { ServerIdentity } from './identity.js'
import type { Lock, LockOptions } from './lock.js'
import type { EventStreamOptions, SyncListener, SyncSubscriber } from './subscriber.js'

/**
 * A backend-independent interface to a mesh, with the same contract whatever carries the data. Get one from
 * `MeshNode.provider` or `createSyncProvider()`.
 *
 * Before `connect` and after `disconnect`, every other call but `subscribe` and `unsubscribe` fails with NotConnectedError.
 * A refused call has changed nothing.
 */
export interface SyncProvider {
  /**
   * Joins the cluster under this identity. Resolves once this server has caught up with the cluster, or after ten seconds
   * without it. A server that has never loaded then refuses reads with NotLoadedError until it has. Idempotent for the same identity.
   * @throws ConfigError for an identity that contradicts the configuration; BackendUnreachableError on a server without a disk
   */
  connect(identity: ServerIdentity): Promise<void>

  /**
   * Ends all event streams, makes earlier writes durable, and leaves. Idempotent. Subscribers stay subscribed for the next `connect`.
   * @throws BackendUnreachableError after it has left, if a server without a disk has lost writes and did not ask for `durability: 'memory'`
   */
  disconnect(): Promise<void>

  /** Whether calls are accepted. This says nothing about other servers, because an isolated server keeps working. */
  readonly connected: boolean

  /**
   * Publishes an event to every server. Resolves with the event as all get it, when it has reached the level. Live
   * subscribers get it at least once; `eventId` identifies repeated deliveries.
   * @throws InvalidArgumentError, OverloadedError; LevelNotReachedError and AbortedError: the event remains published
   */
  publish(event: EventDraft, options?: LevelOptions): Promise<SyncEvent>

  /** Publishes the events in order. If one is refused, none is published. @throws as `publish` */
  publishBatch(events: readonly EventDraft[], options?: LevelOptions): Promise<SyncEvent[]>

  /**
   * Calls the subscriber, or the function, for each event from now on, whenever the provider is connected. It does nothing if that
   * is subscribed already. @throws InvalidArgumentError for a malformed filter, ConflictError for a name that is in use
   */
  subscribe(subscriber: SyncSubscriber | SyncListener): void

  /** Ends a subscription. It does nothing if the subscriber is not subscribed. */
  unsubscribe(subscriber: SyncSubscriber | SyncListener): void

  /**
   * Iterates over future events that match the filter, until `signal` fires, `disconnect` is called or the loop
   * exits. The iteration throws OverloadedError if the reader falls too far behind.
   */
  events(options?: EventStreamOptions): AsyncIterableIterator<SyncEvent>

  /**
   * Runs `operation` while this server holds the lock `lockKey` of the whole cluster, and gives its result. It
   * resolves only if the lock was held throughout, so that every later holder sees what the operation wrote.
   * @throws LockTimeoutError, NoQuorumError, AbortedError, LockReentryError, InvalidArgumentError: the operation has not
   * run. LockLostError: it ran, but the lock was lost before its release, and its writes stand. What the operation throws.
   */
  executeAtomic<Value>(
    lockKey: string,
    operation: (lock: Lock) => Promise<Value> | Value,
    options?: LockOptions,
  ): Promise<Value>

  /**
   * Adds `delta` to a counter, which starts at 0, and returns the new value. The call is STRONG unless it names
   * another level, whatever `defaultConsistency` says, and a counter that only grows then returns no value twice. A
   * weaker level works in a split too, but while anybody adds at one, two calls may return the same value. Every level
   * counts what was added at the others. Counters are never deleted.
   *
   * A backend that loses its data while no server has a copy loses them too, so give Redis `appendonly`, or the
   * servers a `dataDir`.
   * @throws InvalidArgumentError for a bad key, a delta that is not an integer, or a value beyond 2^511. NoQuorumError:
   * nothing was added. OutcomeUnknownError: it may have been.
   */
  incrementCounter(key: string, delta: number | bigint, options?: LevelOptions): Promise<bigint>

  /**
   * The shared value under the key; undefined when it is absent or has expired. The level says how fresh it must be.
   * @throws NotLoadedError, ReadLevelNotReachedError, AbortedError, InvalidArgumentError
   */
  getState(key: string, options?: LevelOptions): Promise<Uint8Array | undefined>

  /**
   * Sets the shared value under the key, at most 64 KiB; undefined removes it. The last writer wins. Resolves when the
   * value has reached the level. @throws as `publish`
   */
  setState(key: string, value: Uint8Array | undefined, options?: SetStateOptions): Promise<void>
}

/** An event to publish. The provider adds its id, origin, time and vector clock. */
export interface EventDraft {
  /** What happened. */
  readonly type: SyncEventType
  /** The kind of entity concerned: 1 to 256 characters. */
  readonly entityType: string
  /** The id of the entity concerned: 1 to 256 characters. */
  readonly entityId: string
  /** The application's own bytes, at most 32 KiB; default none. */
  readonly payload?: Uint8Array
  /**
   * Sends the event only to the hosts of this world, of which this server must be one. By default all servers get
   * it.
   */
  readonly world?: string
}

/** How far a write must get, or how fresh a read must be, before the promise resolves. */
export interface LevelOptions {
  /** Default: `defaultConsistency` of the `SyncConfig`, else 'EVENTUAL'. For `incrementCounter` it is 'STRONG'. */
  readonly level?: ConsistencyLevel
  /** How long to wait for other servers, in milliseconds; default 5,000. */
  readonly timeoutMs?: number
  /** Aborts the wait without undoing the write. */
  readonly signal?: AbortSignal
}

/** Options of `SyncProvider.setState()`. */
export interface SetStateOptions extends LevelOptions {
  /** The time in milliseconds after which the value reads as absent everywhere. By default it never expires. */
  readonly timeToLiveMs?: number
}
