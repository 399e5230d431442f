import { isWellFormed } from '../../base/codec/encode.js'
import { FrameError, InvalidArgumentError, WorldNotHostedError } from '../../base/model/errors.js'
import { isEventType, type SyncEvent } from '../../base/model/event.js'
import type { ReplicaId } from '../../base/model/identity.js'
import type { Logger } from '../../base/model/logger.js'
import { checkWorldId } from '../../base/model/names.js'
import type { EventDraft } from '../../base/model/sync-provider.js'
import type { Environment } from '../../base/ports/environment.js'
import { uuidV7 } from '../../base/util/uuid.js'
import type { DurableState } from '../../durable/commit/durable-state.js'
import { partitionOfWorld, SHARED_PARTITION, worldOfPartition } from '../../durable/commit/partitions.js'
import { CellKind } from '../../state/model/cell.js'
import type { EntryRow } from '../../state/model/rows.js'
import type { Partition, ReplicaState } from '../../state/partition/partition.js'
import { fitsType } from '../events/built-in-payloads.js'
import { Receipt } from '../storage/receipt.js'
import type { StorageHost } from '../storage/storage-host.js'
import { cellsOfEvent, eventInCell } from './event-cells.js'
import {
  eventFromValue,
  eventToValue,
  MAX_CLOCK_BYTES,
  MAX_ENTITY_LENGTH,
  MAX_EVENT_PAYLOAD_BYTES,
} from './event-log.js'

/** A published event. */
export interface Publication {
  /** The event as all servers get it. */
  readonly event: SyncEvent
  /** Tracks the event's durability and replication. */
  readonly receipt: Receipt
}

export interface PublicationsOptions {
  readonly environment: Environment
  readonly logger: Logger
  readonly serverId: string
  readonly durableState: Pick<DurableState, 'partitions' | 'runningTime'>
  readonly retentionMs: number
  readonly host: StorageHost
  /** The time on which the servers agree, by which another one tells whether an event is older than its start. */
  readonly meshTimeMs: () => number
  readonly deliver: (event: SyncEvent) => void
  readonly deliverArrived: (event: SyncEvent) => void
}

/**
 * Published events: append-only cells that expire after the retention time, counted in running time of the publisher.
 * Every server that connects to the mesh within that time gets each event, once per run of its node. A server that
 * restarts may see an event again.
 */
export class Publications {
  private isToldOfUnreadable = false
  /** The sequence number that the last local event estimated for itself, by partition. Each partition keeps its one row. */
  private readonly lastNumbers = new Map<
    Partition,
    { readonly replica: ReplicaId; readonly number: number }
  >()

  constructor(private readonly options: PublicationsOptions) {}

  /** @throws InvalidArgumentError, WorldNotHostedError, NotRunningError, DiskFullError, JournalFailedError */
  publish(given: EventDraft): Publication {
    return this.publishAll([given])[0]!
  }

  /** Publishes the events in order. @throws as `publish`, in which case none is published */
  publishAll(given: readonly EventDraft[]): Publication[] {
    const partitions = given.map((draft) => {
      checkPublication(draft)
      return this.partitionOf(draft.world)
    })
    this.options.host.requireWritable()
    return given.map((draft, position) => this.write(draft, partitions[position]!))
  }

  private write(given: EventDraft, partition: Partition): Publication {
    const { durableState, environment, host, serverId, retentionMs } = this.options
    const timestampMs = Math.max(0, this.options.meshTimeMs())
    const event: SyncEvent = {
      eventId: uuidV7(environment),
      type: given.type,
      entityType: given.entityType,
      entityId: given.entityId,
      origin: serverId,
      timestampMs,
      vectorClock: vectorClockOf(partition, this.nextNumber(partition)),
      payload: Uint8Array.from(given.payload ?? []),
      world: worldOfPartition(partition.name),
    }
    const entry = partition.table.entry(partition.table.namespace(CellKind.event, ''), event.eventId)
    partition.own.setObject(entry, eventToValue(event, durableState.runningTime.nowMs() + retentionMs))
    const receipt = new Receipt(host, host.groupOf(partition), 0)
    this.options.deliver(event)
    return { event, receipt }
  }

  /** An event, or a fold's copy of one, has come from another server. */
  arrived(partition: Partition, entry: EntryRow): void {
    const { table } = partition
    const eventId = table.keyOf(entry)
    const [cell, second] = cellsOfEvent(partition, eventId)
    // A second cell of the same event comes from a fold or another incarnation of its server, and was already delivered.
    if (cell === undefined || second !== undefined || partition.isForgotten(cell)) return
    const written = eventInCell(partition, cell)
    if (written === undefined) return
    const { number, value, writer } = written
    // The original may have been delivered here, and have expired just before its copy came.
    if (table.namespaceOf(entry).kind === CellKind.foldedEvent && partition.known(writer) >= number) return
    try {
      this.options.deliverArrived(
        eventFromValue(eventId, value, { number, world: worldOfPartition(partition.name), writer }),
      )
    } catch (error) {
      if (!(error instanceof FrameError)) throw error
      this.unreadable(eventId, error)
    }
  }

  /** Warns only once per run, because servers of another version may publish many unreadable events. */
  private unreadable(eventId: string, error: FrameError): void {
    if (this.isToldOfUnreadable) return
    this.isToldOfUnreadable = true
    this.options.logger.warn({ eventId, error }, 'an event, and maybe others, cannot be read by this version')
  }

  private partitionOf(given: string | undefined): Partition {
    const world = given === undefined ? undefined : checkWorldId(given)
    const name = world === undefined ? SHARED_PARTITION : partitionOfWorld(world)
    const partition = this.options.durableState.partitions.byName.get(name)
    if (partition?.takes !== 'everything') throw new WorldNotHostedError(world ?? '')
    return partition
  }

  /**
   * Estimates the sequence number of the next write; other servers correct it on arrival. The estimate increases
   * strictly, so that local events are ordered too.
   */
  private nextNumber(partition: Partition): number {
    const { known, replica } = partition.ownReplica
    const last = this.lastNumbers.get(partition)
    let number = known + 1
    for (const generation of partition.generationsUnderWay()) number += generation.length
    if (last?.replica === replica) number = Math.max(number, last.number + 1)
    this.lastNumbers.set(partition, { replica, number })
    return number
  }
}

/** When there are more replicas than an event may name, it names those that this server learned of last. */
function vectorClockOf(partition: Partition, ownNumber: number): Record<string, number> {
  const { ownReplica } = partition
  const states = partition.replicas()
  let first = states.length
  for (let bytes = clockBytes(ownReplica); first > 0; first--) {
    bytes += clockBytes(states[first - 1]!)
    if (bytes > MAX_CLOCK_BYTES) break
  }
  const named = states.slice(first)
  if (!named.includes(ownReplica)) named.push(ownReplica)
  return {
    ...Object.fromEntries(named.map(({ replica, known }) => [replica, known])),
    [ownReplica.replica]: ownNumber,
  }
}

/** Returns an upper bound on the encoded size of one vector clock entry. */
function clockBytes({ replica }: ReplicaState): number {
  return replica.length + 13
}

function checkPublication({ type, entityType, entityId, payload = new Uint8Array() }: EventDraft): void {
  if (!isEventType(type)) throw new InvalidArgumentError(`no event type ${String(type)}`)
  for (const [name, text] of Object.entries({ entityType, entityId })) {
    if (
      typeof text !== 'string' ||
      text.length === 0 ||
      text.length > MAX_ENTITY_LENGTH ||
      !isWellFormed(text)
    ) {
      throw new InvalidArgumentError(`${name}: 1 to ${MAX_ENTITY_LENGTH} characters of well-formed text`)
    }
  }
  if (!(payload instanceof Uint8Array) || payload.length > MAX_EVENT_PAYLOAD_BYTES) {
    throw new InvalidArgumentError(`payload: a Uint8Array of at most ${MAX_EVENT_PAYLOAD_BYTES} bytes`)
  }
  if (!fitsType(type, payload))
    throw new InvalidArgumentError(
      `payload: the subscribers of ${type} could not read it. The mesh raises that event by itself, so give yours a type that begins with custom:`,
    )
}
