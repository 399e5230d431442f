import { InvalidArgumentError } from './errors.js'
import { isEventType, type SyncEvent, type SyncEventType } from './event.js'
import { checkWorldId } from './names.js'

/** Most types in one filter. */
export const MAX_FILTER_TYPES = 100

/** Selects events. An event must match every field that is given. */
export interface EventFilter {
  /**
   * Only events of these types. STORAGE_DEPOSIT and STORAGE_WITHDRAW are delivered only if listed here, because a
   * server computes them on demand.
   */
  readonly types?: readonly SyncEventType[]
  /** Events about this kind of thing, such as 'anchor'. */
  readonly entityType?: string
  /** Events about the thing with this id. */
  readonly entityId?: string
  /** Events of this world. */
  readonly world?: string
}

/** A filter for a stream of events. */
export interface EventStreamOptions extends EventFilter {
  /** Ends the stream. */
  readonly signal?: AbortSignal
}

/**
 * Receives the events that match its filter. If it falls too far behind, queued events are dropped; it then gets an
 * error, and STORAGE_SYNC_FULL before the next event.
 * That happens at 10,000 waiting events. Without a `name`, it gets no published event from before its server's start,
 * with a tolerance of two seconds.
 */
export interface SyncSubscriber extends EventFilter {
  /**
   * Makes the subscription durable. The name must be unique on its server. A new name receives all retained events, and a
   * known one what it missed while it was not listening or the server was down, and an event that `onEvent` rejects is redelivered
   * until it succeeds.
   *
   * Published events are replayed for as long as they are retained (`retentionMs`). If other events were missed,
   * STORAGE_SYNC_FULL comes first. A name that is unused for a week is forgotten.
   *
   * It also comes after a crash for the events of anchors, transfers and storages, after any server was away for
   * longer than `retentionMs` other than by a clean stop, at every start of an occasional server, and after the filter
   * has changed. A server with a new data directory, or a new process without one, receives all retained events again,
   * so `SeenEvents` then needs a limit for a whole `retentionMs`.
   */
  readonly name?: string
  /**
   * Called for one event at a time, in order. The next call waits for the promise. What it throws is logged and given to
   * `onError`, and the next event follows.
   */
  onEvent(event: SyncEvent): Promise<void> | void
  /** Gets what `onEvent` has thrown, and OverloadedError when events were dropped. */
  onError?(error: unknown): void
}

/** A subscriber without a filter or a name, given as its `onEvent` alone. */
export type SyncListener = SyncSubscriber['onEvent']

/** Returns a copy of the subscriber's filter. @throws InvalidArgumentError */
export function checkSubscriber(call: string, subscriber: SyncSubscriber): EventFilter {
  if (typeof subscriber?.onEvent !== 'function')
    throw new InvalidArgumentError(`${call}: a function, or a subscriber such as { onEvent }, expected`)
  return checkEventFilter(call, subscriber)
}

/** Holds the subscriber that stands for a function, for as long as the application holds that. */
const subscribersOfListeners = new WeakMap<SyncListener, SyncSubscriber>()

/** The same function always gives the same subscriber, so that it can be unsubscribed. */
export function subscriberOf(given: SyncSubscriber | SyncListener): SyncSubscriber {
  if (typeof given !== 'function') return given
  const subscriber = subscribersOfListeners.get(given) ?? { onEvent: given }
  subscribersOfListeners.set(given, subscriber)
  return subscriber
}

/** Copies the filter, since its owner may change the object later. @throws InvalidArgumentError */
export function checkEventFilter(call: string, given: EventFilter): EventFilter {
  const { types, entityType, entityId, world } = given
  if (types !== undefined) {
    if (!Array.isArray(types) || types.length === 0 || types.length > MAX_FILTER_TYPES)
      throw new InvalidArgumentError(`${call}: types: a list of 1 to ${MAX_FILTER_TYPES} types of events`)
    const unknown = types.find((type) => !isEventType(type))
    if (unknown !== undefined) throw new InvalidArgumentError(`${call}: no event type ${String(unknown)}`)
  }
  for (const [name, text] of Object.entries({ entityType, entityId })) {
    if (text !== undefined && (typeof text !== 'string' || text === ''))
      throw new InvalidArgumentError(`${call}: ${name}: a text that is not empty`)
  }
  return {
    ...(types && { types: [...types] }),
    ...(entityType !== undefined && { entityType }),
    ...(entityId !== undefined && { entityId }),
    ...(world !== undefined && { world: checkWorldId(world) }),
  }
}

export function passesFilter(
  { types, entityType, entityId, world }: EventFilter,
  event: Pick<SyncEvent, 'type' | 'entityType' | 'entityId' | 'world'>,
): boolean {
  if (types === undefined ? isStorageEvent(event.type) : !types.includes(event.type)) return false
  if (entityType !== undefined && entityType !== event.entityType) return false
  if (entityId !== undefined && entityId !== event.entityId) return false
  return world === undefined || world === event.world
}

/** Whether the filter selects deposit or withdrawal events, which are computed only on demand. */
export function asksForStorageEvents({ types }: EventFilter): boolean {
  return types?.some(isStorageEvent) ?? false
}

/** Whether the filter selects events that are derived from state changes, and so are not retained anywhere. */
export function asksForPassingEvents({ types }: EventFilter): boolean {
  return types?.some((type) => isStorageEvent(type) || /^(ANCHOR|TRANSFER)_/.test(type)) ?? true
}

function isStorageEvent(type: SyncEventType): boolean {
  return type === 'STORAGE_DEPOSIT' || type === 'STORAGE_WITHDRAW'
}
