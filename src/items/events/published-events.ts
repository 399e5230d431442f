import { ifReadable } from '../../base/codec/readable.js'
import type { SyncEvent } from '../../base/model/event.js'
import type { ReplicaId } from '../../base/model/identity.js'
import { partitionOfWorld, SHARED_PARTITION, worldOfPartition } from '../../durable/commit/partitions.js'
import type { HandledEvents, HandledUnnumbered } from '../../durable/subscribers/subscriber-log.js'
import type { Partition } from '../../state/partition/partition.js'
import {
  cellsOfEvent,
  eventIdsOf,
  eventInCell,
  pendingEvent,
  pendingEventIds,
  withoutEvents,
} from '../shared/event-cells.js'
import { eventFromValue } from '../shared/event-log.js'

type Partitions = ReadonlyMap<string, Partition>

/**
 * A subscriber's position in the published events: a version vector per partition. That suffices because each
 * replica's events are delivered in order.
 */
export class HandledUpTo {
  /**
   * The version vectors, by partition. A row is removed once its replica and the copies of its events are gone. Beyond
   * `MAX_SUBSCRIBER_POSITIONS` rows, the events of further replicas come again.
   */
  private readonly numbers = new Map<string, Map<ReplicaId, number>>()
  /**
   * For each partition, the last local event that was handled before it had a sequence number. It is removed once the
   * event has a number.
   */
  private readonly unnumbered: Map<string, string>

  constructor(
    private readonly partitions: Partitions,
    rows: Iterable<HandledEvents>,
    unnumbered: Iterable<HandledUnnumbered> = [],
  ) {
    this.unnumbered = new Map(unnumbered)
    for (const [partition, replica, number] of rows) this.set(partition, replica, number)
  }

  /** Returns a position at which every event currently in the state counts as handled. */
  static now(partitions: Partitions): HandledUpTo {
    const handled = new HandledUpTo(partitions, [])
    for (const partition of partitions.values()) {
      const world = worldOfPartition(partition.name)
      for (const eventId of eventIdsOf(partition)) handled.add({ eventId, world })
    }
    return handled
  }

  /** The subscriber has handled this event. */
  add({ eventId, world }: Pick<SyncEvent, 'eventId' | 'world'>): void {
    const partition = this.partitionOf(world)
    if (partition === undefined) return
    const cells = cellsOfEvent(partition, eventId)
    for (const cell of cells) {
      const written = eventInCell(partition, cell)
      if (written) this.set(partition.name, written.writer, written.number)
    }
    if (cells.length === 0 && pendingEvent(partition, eventId)) this.unnumbered.set(partition.name, eventId)
  }

  /** Whether the event is kept in the state: a restart finds it again. */
  isKept({ eventId, world }: SyncEvent): boolean {
    const partition = this.partitionOf(world)
    if (partition === undefined) return false
    return cellsOfEvent(partition, eventId).length > 0 || pendingEvent(partition, eventId) !== undefined
  }

  private partitionOf(world: string | undefined): Partition | undefined {
    return this.partitions.get(world === undefined ? SHARED_PARTITION : partitionOfWorld(world))
  }

  /** Returns the position in journal form, without the replicas that are gone and have no events left, unless it `keepsAll`. */
  rows(keepsAll = false): HandledEvents[] {
    this.takeNumbers()
    const rows: HandledEvents[] = []
    for (const [name, numbers] of this.numbers) {
      const partition = this.partitions.get(name)
      const gone = partition ? withoutEvents(partition, numbers.keys()) : [...numbers.keys()]
      if (!keepsAll) for (const replica of gone) numbers.delete(replica)
      for (const [replica, number] of numbers) rows.push([name, replica, number])
    }
    return rows
  }

  /** The part of the position that `rows` cannot express. */
  unnumberedRows(): HandledUnnumbered[] {
    return [...this.unnumbered]
  }

  /** Moves the handled events that have been numbered since into the version vectors. */
  private takeNumbers(): void {
    for (const [name, eventId] of [...this.unnumbered]) {
      this.unnumbered.delete(name)
      this.add({ eventId, world: worldOfPartition(name) })
    }
  }

  private handledWithoutNumber(partition: Partition): Set<string> {
    const last = this.unnumbered.get(partition.name)
    if (last === undefined) return new Set()
    const pending = pendingEventIds(partition)
    return new Set(pending.slice(0, pending.indexOf(last) + 1))
  }

  /** Published events that are still kept and were not handled, those of each replica in their order. */
  others(): SyncEvent[] {
    this.takeNumbers()
    const found: { readonly event: SyncEvent; readonly number: number }[] = []
    for (const partition of this.partitions.values()) {
      const world = worldOfPartition(partition.name)
      const handled = this.handledWithoutNumber(partition)
      for (const eventId of eventIdsOf(partition)) {
        if (handled.has(eventId)) continue
        const [cell] = cellsOfEvent(partition, eventId)
        if (cell !== undefined && partition.isForgotten(cell)) continue
        const written = cell === undefined ? pendingEvent(partition, eventId) : eventInCell(partition, cell)
        if (written === undefined) continue
        const { number, value, writer } = written
        if (number <= (this.numbers.get(partition.name)?.get(writer) ?? 0)) continue
        const event = ifReadable(() => eventFromValue(eventId, value, { number, world, writer }))
        if (event) found.push({ event, number })
      }
    }
    return found.sort((left, right) => left.number - right.number).map(({ event }) => event)
  }

  private set(partition: string, replica: ReplicaId, number: number): void {
    const numbers = this.numbers.get(partition) ?? new Map<ReplicaId, number>()
    this.numbers.set(partition, numbers.set(replica, Math.max(number, numbers.get(replica) ?? 0)))
  }
}
