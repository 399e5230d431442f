import { enumOf } from './enum-of.js'

/** The types that this version knows by name. */
const EVENT_TYPES = [
  'ANCHOR_CREATED',
  'ANCHOR_DELETED',
  'TRANSFER_CREATED',
  'TRANSFER_UPDATED',
  'TRANSFER_DELETED',
  'STORAGE_DEPOSIT',
  'STORAGE_WITHDRAW',
  'STORAGE_SYNC_FULL',
  'SERVER_JOIN',
  'SERVER_LEAVE',
] as const

/**
 * The type of a `SyncEvent`. A node emits the anchor, transfer, storage and server types itself. An application
 * publishes its own types, which are `custom:` followed by up to 121 characters. It may publish a built-in one only with that type's payload.
 *
 * STORAGE_SYNC_FULL means that events were missed or state was repaired, so anything derived from earlier events
 * must be read again. A server that does not know a type stores and forwards the event but does not deliver it.
 */
export type SyncEventType = (typeof EVENT_TYPES)[number] | `custom:${string}`

/** The built-in types as values: `SyncEventType.SERVER_JOIN` is `'SERVER_JOIN'`. */
export const SyncEventType: { readonly [Type in Exclude<SyncEventType, `custom:${string}`>]: Type } =
  enumOf(EVENT_TYPES)

/** Longest type of an event, in UTF-16 units. */
export const MAX_EVENT_TYPE_LENGTH = 128

const KNOWN: ReadonlySet<string> = new Set(EVENT_TYPES)
/** Custom types may not contain control characters, line separators or lone surrogates. */
const CUSTOM = /^custom:[^\p{Cc}\p{Zl}\p{Zp}\p{Surrogate}]+$/u

export function isEventType(type: unknown): type is SyncEventType {
  if (typeof type !== 'string') return false
  return KNOWN.has(type) || (type.length <= MAX_EVENT_TYPE_LENGTH && CUSTOM.test(type))
}

/** An immutable event. Every live subscriber gets it at least once; `eventId` identifies repeated deliveries. */
export interface SyncEvent {
  /** A UUID that identifies the event. For published events it is a UUIDv7. */
  readonly eventId: string
  /** What happened. */
  readonly type: SyncEventType
  /**
   * The kind of entity concerned: 'server', 'replica', 'storage', 'anchor', 'transfer', or a name that the
   * application chooses.
   */
  readonly entityType: string
  /** The id of the entity concerned, such as an anchor's id. */
  readonly entityId: string
  /** Server id of the server where it happened. */
  readonly origin: string
  /** The time at the origin, in milliseconds since the Unix epoch. */
  readonly timestampMs: number
  /**
   * What the origin had seen of this world, this event included: replica → number. `compareClocks` compares two of them.
   * Empty in events that a node emits by itself.
   */
  readonly vectorClock: VectorClock
  /** Bytes whose meaning depends on the type; for published events the application's own. */
  readonly payload: Uint8Array
  /**
   * The event's world, or undefined if it has none. An event published for a world reaches only that world's hosts.
   */
  readonly world: string | undefined
}

/** Maps each replica to the sequence number up to which its writes had been seen. */
export type VectorClock = Readonly<Record<string, number>>

/** How two events are related: see `compareClocks`. */
export type ClockOrder = 'before' | 'after' | 'equal' | 'concurrent'

/**
 * Compares two events by causality. 'before' means that the second event's origin had seen the first, and
 * 'concurrent' that neither origin had seen the other. Clocks of different worlds count different writes and must
 * not be compared.
 *
 * Clocks are bounded in size. In a mesh of hundreds of servers, a clock omits the replicas that its origin has known
 * longest, but never the origin. Ordered events may then be reported as concurrent, but concurrent ones are never
 * reported as ordered.
 */
export function compareClocks(first: VectorClock, second: VectorClock): ClockOrder {
  const isBefore = isCovered(first, second)
  const isAfter = isCovered(second, first)
  if (isBefore) return isAfter ? 'equal' : 'before'
  return isAfter ? 'after' : 'concurrent'
}

function isCovered(clock: VectorClock, by: VectorClock): boolean {
  return Object.entries(clock).every(([replica, number]) => {
    return number <= (Object.hasOwn(by, replica) ? by[replica]! : 0)
  })
}
