import { v5, v7 } from 'uuid'
import { ifReadable } from '../../base/codec/readable.js'
import type { SyncEvent, SyncEventType } from '../../base/model/event.js'
import type { KeyValue } from '../kv/key-value-store.js'
import { anchorOf } from './anchor.js'
import { decodeEntity, encodePayload } from './entity.js'
import type { StoredChange } from './feed.js'
import { lastSegment } from './keys.js'

/** The UUID namespace from which event ids are derived. It must never change. */
const EVENT_NAMESPACE = '0d0f3c6e-5f0e-4c3a-9a52-2b7c1f6f7a11'

/**
 * Derives the events for a change of an anchor or a transfer. Event ids are computed from the entity's id and a
 * revision, so they are the same on every server and a reader can deduplicate them.
 *
 * - A transfer gets CREATED and DELETED once per lifetime, identified by its create revision, and UPDATED for each
 *   later revision. Re-creating a deleted id starts a new lifetime.
 * - An anchor's update is reported as the deletion of the old version and the creation of the new one. That is all a
 *   listener needs to remove and place blocks, even if the block has moved. A listener that wants more detail can
 *   match the entity ids or use `anchors.watch`.
 *
 * A server that catches up from a snapshot never reports the versions that came and went in the meantime. Its other
 * events have the same ids as elsewhere, and it ends with the same entities. A transfer that was created and updated
 * in the gap produces both events, so a reader that discards the first as a duplicate still gets the new content.
 *
 * The payload is the entity (`decodeAnchor`, `decodeTransfer`), or its last known state for a deletion. The vector
 * clock is empty, because the entity's `version` orders these events. `timestampMs` and `origin` describe the
 * writer, or the last known version if the deletion itself was missed. Entities that this version cannot read
 * produce no events.
 */
export function syncEventsOf({ type, previous, current, deletion }: StoredChange): SyncEvent[] {
  const eventsOf = type === 'anchor' ? anchorEvents : transferEvents
  return ifReadable(() => eventsOf(previous, current, deletion)) ?? []
}

type Deletion = StoredChange['deletion']

function anchorEvents(
  previous: KeyValue | undefined,
  current: KeyValue | undefined,
  deletion: Deletion,
): SyncEvent[] {
  const events: SyncEvent[] = []
  if (previous)
    events.push(event('ANCHOR_DELETED', previous, previous.modRevision, deletion ?? writer(current)))
  if (current) events.push(event('ANCHOR_CREATED', current, current.modRevision))
  return events
}

function transferEvents(
  previous: KeyValue | undefined,
  current: KeyValue | undefined,
  deletion: Deletion,
): SyncEvent[] {
  if (current === undefined) {
    return previous ? [event('TRANSFER_DELETED', previous, previous.createRevision, deletion)] : []
  }
  const events: SyncEvent[] = []
  if (previous === undefined) events.push(event('TRANSFER_CREATED', current, current.createRevision))
  if (previous !== undefined || current.modRevision !== current.createRevision) {
    events.push(event('TRANSFER_UPDATED', current, current.modRevision))
  }
  return events
}

/** Returns the server that wrote this entry, and when. */
function writer(entry: KeyValue | undefined): Deletion {
  if (entry === undefined) return undefined
  const { entity } = decodeEntity(lastSegment(entry.key), entry.modRevision, entry.value)
  return { origin: entity.updatedBy, atMs: entity.updatedAtMs }
}

function event(type: SyncEventType, entry: KeyValue, revision: number, by?: Deletion): SyncEvent {
  const entityId = lastSegment(entry.key)
  const { entity } = decodeEntity(entityId, entry.modRevision, entry.value)
  const isAnchor = type.startsWith('ANCHOR')
  return Object.freeze({
    eventId: eventId(type, entityId, revision, entity.createdAtMs),
    type,
    entityType: isAnchor ? 'anchor' : 'transfer',
    entityId,
    origin: by?.origin ?? entity.updatedBy,
    timestampMs: by?.atMs ?? entity.updatedAtMs,
    vectorClock: Object.freeze({}),
    payload: encodePayload(entityId, entry.modRevision, entry.value),
    world: isAnchor ? anchorOf(entry).world : undefined,
  })
}

/**
 * Returns a UUIDv7 whose random part is a hash. The timestamp is the entity's creation time, because that is the
 * only time that every server knows, whichever versions it has missed.
 */
function eventId(type: SyncEventType, entityId: string, revision: number, createdAtMs: number): string {
  const random = v5(`${type}/${entityId}/${revision}`, EVENT_NAMESPACE, new Uint8Array(16))
  return v7({ msecs: createdAtMs, random })
}
