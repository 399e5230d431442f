import { encodeMessage } from '../../base/codec/encode.js'
import { expectArray, expectString, expectTuple, expectUint } from '../../base/codec/expect.js'
import { MessageType } from '../../base/codec/message-type.js'
import { inParts } from '../../base/codec/parts.js'
import { MAX_PARTED_BYTES, type WireTuple } from '../../base/codec/wire-value.js'
import { isEventType, MAX_EVENT_TYPE_LENGTH } from '../../base/model/event.js'
import { MAX_SERVER_ID_LENGTH, type ReplicaId } from '../../base/model/identity.js'
import { type EventFilter, MAX_FILTER_TYPES } from '../../base/model/subscriber.js'
import { MAX_PARTITION_LENGTH, MAX_REPLICA_LENGTH } from '../../state/model/limits.js'

/** Longest name of a subscriber, in UTF-16 units. */
export const MAX_SUBSCRIBER_NAME_LENGTH = 128
/** The most replicas whose position a subscriber remembers. Events of further replicas are delivered again. */
export const MAX_SUBSCRIBER_POSITIONS = 16_384
/** The most servers whose absence is remembered. */
export const MAX_ABSENT_SERVERS = 16_384

const EVENT_ID_LENGTH = 36
/** Longest text in a filter; an event has no longer one. */
const MAX_FILTER_TEXT_LENGTH = 256

/** How far a subscriber has handled the published events of one replica in one partition. */
export type HandledEvents = readonly [partition: string, replica: ReplicaId, number: number]

/** The last of this server's events in a partition that a subscriber has handled before it had a sequence number. */
export type HandledUnnumbered = readonly [partition: string, eventId: string]

/** A server that has not been heard since a wall time. `stoppedStarts` counts its starts if it has stopped cleanly, or is 0. */
export type AbsentServer = readonly [server: string, sinceMs: number, stoppedStarts: number]

/** What the journal knows of a subscriber with a name. */
export interface SubscriberRecord {
  readonly name: string
  readonly filter: EventFilter
  /** Running time of this server when it last listened. */
  readonly usedMs: number
  /** The wall time from which events must still be retained at a restart: that of the oldest waiting one, or of this record. */
  readonly wallMs: number
  /** The server stopped cleanly, and every pending event can be recovered from the state. */
  readonly isComplete: boolean
  readonly handled: readonly HandledEvents[]
  /** A listener was attached, so the name was in use until the server ended. */
  readonly isListening: boolean
  readonly unnumbered: readonly HandledUnnumbered[]
  readonly absent: readonly AbsentServer[]
}

/** The subscribers with a name, as the journal has them. */
export class SubscriberLog {
  /** At most `MAX_SUBSCRIBER_NAMES`, each removed when its name is forgotten. */
  private readonly byName = new Map<string, SubscriberRecord>()

  /** Returns false for records of other kinds. */
  replay(type: number, tuple: WireTuple): boolean {
    if (type !== MessageType.subscriber) return false
    const { name, record } = fromTuple(tuple)
    if (record) this.byName.set(name, record)
    else this.byName.delete(name)
    return true
  }

  all(): readonly SubscriberRecord[] {
    return [...this.byName.values()]
  }

  /** Stores the record at once, and returns the encoded records to journal. */
  put(record: SubscriberRecord): readonly Uint8Array[] {
    this.byName.set(record.name, record)
    return encodeRecord(record)
  }

  delete(name: string): readonly Uint8Array[] {
    this.byName.delete(name)
    return [encodeMessage([MessageType.subscriber, name])]
  }

  *records(): Iterable<Uint8Array> {
    for (const record of this.byName.values()) yield* encodeRecord(record)
  }
}

function encodeRecord(record: SubscriberRecord) {
  const { name, filter, usedMs, wallMs, isComplete, handled, isListening, unnumbered, absent } = record
  const { types = [], entityType = '', entityId = '', world = '' } = filter
  const tuple: WireTuple = [
    MessageType.subscriber,
    name,
    [[...types], entityType, entityId, world],
    usedMs,
    wallMs,
    isComplete ? 1 : 0,
    handled.slice(-MAX_SUBSCRIBER_POSITIONS).map((row) => [...row]),
    isListening ? 1 : 0,
    unnumbered.map((row) => [...row]),
    absent.map((row) => [...row]),
  ]
  return inParts(encodeMessage(tuple, MAX_PARTED_BYTES))
}

function fromTuple(tuple: WireTuple): { name: string; record: SubscriberRecord | undefined } {
  const name = expectString(tuple[1], MAX_SUBSCRIBER_NAME_LENGTH, 'subscriber.name')
  if (tuple.length === 2) return { name, record: undefined }
  const [, , filter, usedMs, wallMs, isComplete, handled] = expectTuple(tuple, 7, 'subscriber')
  // A record from before 0.9.0 ends here. Its subscriber may have been listening, and must not be forgotten.
  const [isListening = 1, unnumbered = [], absent = []] = tuple.slice(7)
  const [types, ...texts] = expectTuple(filter, 4, 'subscriber.filter')
  const [entityType, entityId, world] = texts.map((text) =>
    expectString(text, MAX_FILTER_TEXT_LENGTH, 'subscriber.filter'),
  )
  const named = expectArray(types, MAX_FILTER_TYPES, 'subscriber.types').map((type) =>
    expectString(type, MAX_EVENT_TYPE_LENGTH, 'subscriber.type'),
  )
  const record = {
    name,
    filter: {
      ...(named.length > 0 && { types: named.filter(isEventType) }),
      ...(entityType && { entityType }),
      ...(entityId && { entityId }),
      ...(world && { world }),
    },
    usedMs: expectUint(usedMs, 'subscriber.used'),
    wallMs: expectUint(wallMs, 'subscriber.wall'),
    isComplete: isComplete === 1,
    handled: expectArray(handled, MAX_SUBSCRIBER_POSITIONS, 'subscriber.handled').map(
      (row): HandledEvents => {
        const [partition, replica, number] = expectTuple(row, 3, 'subscriber.handled')
        return [
          expectString(partition, MAX_PARTITION_LENGTH, 'subscriber.partition'),
          expectString(replica, MAX_REPLICA_LENGTH, 'subscriber.replica'),
          expectUint(number, 'subscriber.number'),
        ]
      },
    ),
    isListening: isListening === 1,
    unnumbered: expectArray(unnumbered, MAX_SUBSCRIBER_POSITIONS, 'subscriber.unnumbered').map(
      unnumberedFrom,
    ),
    absent: expectArray(absent, MAX_ABSENT_SERVERS, 'subscriber.absent').map(absentFrom),
  }
  return { name, record }
}

function unnumberedFrom(row: unknown): HandledUnnumbered {
  const [partition, eventId] = expectTuple(row, 2, 'subscriber.unnumbered')
  return [
    expectString(partition, MAX_PARTITION_LENGTH, 'subscriber.partition'),
    expectString(eventId, EVENT_ID_LENGTH, 'subscriber.event'),
  ]
}

function absentFrom(row: unknown): AbsentServer {
  const [server, sinceMs, starts] = expectTuple(row, 3, 'subscriber.absent')
  return [
    expectString(server, MAX_SERVER_ID_LENGTH, 'subscriber.server'),
    expectUint(sinceMs, 'subscriber.since'),
    expectUint(starts, 'subscriber.starts'),
  ]
}
