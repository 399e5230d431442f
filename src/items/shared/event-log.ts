import { expectArray, expectBytes, expectString, expectTuple, expectUint } from '../../base/codec/expect.js'
import type { WireValue } from '../../base/codec/wire-value.js'
import { FrameError } from '../../base/model/errors.js'
import { isEventType, MAX_EVENT_TYPE_LENGTH, type SyncEvent } from '../../base/model/event.js'
import type { ReplicaId } from '../../base/model/identity.js'
import type { ObjectValue } from '../../state/model/cell.js'
import { fitsType } from '../events/built-in-payloads.js'

/** Longest entity type or id of an event. */
export const MAX_ENTITY_LENGTH = 256
/** Largest payload of a published event. */
export const MAX_EVENT_PAYLOAD_BYTES = 32 * 1024
/** Largest vector clock of an event, encoded: with its payload an event fits one cell (`MAX_OBJECT_BYTES`). */
export const MAX_CLOCK_BYTES = 24 * 1024
/** Most replicas that the vector clock of an event may name. */
export const MAX_CLOCK_ENTRIES = 4096

/** Where an event was read: who wrote it, with which number, in the partition of which world. */
export interface EventPlace {
  readonly writer: ReplicaId
  readonly number: number
  readonly world: string | undefined
}

/** Encodes a published event as the value of an append-only, expiring cell. The partition implies the world. */
export function eventToValue(event: SyncEvent, expiresAtMs: number): ObjectValue {
  const clock = Object.entries(event.vectorClock).map(([replica, number]) => [replica, number])
  const { type, entityType, entityId, origin, timestampMs, payload } = event
  return [expiresAtMs, type, entityType, entityId, origin, timestampMs, payload, clock]
}

/** @throws FrameError, also for a type that only later versions know */
export function eventFromValue(
  eventId: string,
  value: readonly WireValue[],
  { number: written, world, writer }: EventPlace,
): SyncEvent {
  const type = expectString(value[1], MAX_EVENT_TYPE_LENGTH, 'event.type')
  if (!isEventType(type)) throw new FrameError(`event.type: ${type} is not known to this version`)
  const payload = expectBytes(value[6], MAX_EVENT_PAYLOAD_BYTES, 'event.payload')
  // Version 0.10.0 publishes a built-in type with any payload.
  if (!fitsType(type, payload)) throw new FrameError(`event.payload: not that of ${type}`)
  const vectorClock: Record<string, number> = Object.create(null) as Record<string, number>
  for (const entry of expectArray(value[7], MAX_CLOCK_ENTRIES, 'event.clock')) {
    const [replica, number] = expectTuple(entry, 2, 'event.clock')
    vectorClock[expectString(replica, MAX_ENTITY_LENGTH, 'event.clock.replica')] = expectUint(
      number,
      'event.clock',
    )
  }
  // The writer could only estimate its own sequence number when it created the event.
  vectorClock[writer] = written
  return {
    eventId,
    type,
    entityType: expectString(value[2], MAX_ENTITY_LENGTH, 'event.entity_type'),
    entityId: expectString(value[3], MAX_ENTITY_LENGTH, 'event.entity_id'),
    origin: expectString(value[4], MAX_ENTITY_LENGTH, 'event.origin'),
    timestampMs: expectUint(value[5], 'event.timestamp_ms'),
    payload,
    vectorClock,
    world,
  }
}
