import { ifReadable } from '../../base/codec/readable.js'
import type { SyncEvent } from '../../base/model/event.js'
import type { ReplicaId } from '../../base/model/identity.js'
import { partitionOfWorld, SHARED_PARTITION, worldOfPartition } from '../../durable/commit/partitions.js'
import type { HandledEvents } from '../../durable/subscribers/subscriber-log.js'
import { CellKind } from '../../state/model/cell.js'
import type { Partition } from '../../state/partition/partition.js'
import { eventFromValue } from '../shared/event-log.js'

type Partitions = ReadonlyMap<string, Partition>

/**
 * A subscriber's position in the published events: a version vector per partition. That suffices because each
 * replica's events are delivered in order.
 */
export class HandledUpTo {
  /**
   * The version vectors, by partition. A row is removed with its replica, and beyond `MAX_SUBSCRIBER_POSITIONS` rows the
   * events of further replicas come again.
   */
  private readonly numbers = new Map<string, Map<ReplicaId, number>>()
  /**
   * For each partition, the last local event that was handled before it had a sequence number. It is removed once the
   * event has a number.
   */
  private readonly unnumbered = new Map<string, string>()

  constructor(
    private readonly partitions: Partitions,
    rows: Iterable<HandledEvents>,
  ) {
    for (const [partition, replica, number] of rows) this.set(partition, replica, number)
  }

  /** Returns a position at which every event currently in the state counts as handled. */
  static now(partitions: Partitions): HandledUpTo {
    const handled = new HandledUpTo(partitions, [])
    for (const partition of partitions.values()) {
      const world = worldOfPartition(partition.name)
      for (const entry of partition.table.findNamespace(CellKind.event, '')?.entries.values() ?? [])
        handled.add({ eventId: partition.table.keyOf(entry), world })
    }
    return handled
  }

  /** The subscriber has handled this event. */
  add(event: Pick<SyncEvent, 'eventId' | 'world'>): void {
    const { entry, partition } = this.find(event)
    if (partition === undefined || entry === undefined) return
    const { name, table } = partition
    let hasNumber = false
    for (const cell of table.cellsOf(entry)) {
      this.set(name, partition.replicaAt(table.replicaOf(cell)), table.numberOf(cell))
      hasNumber = true
    }
    if (!hasNumber) this.unnumbered.set(name, event.eventId)
  }

  /** Whether the event is kept in the state: a restart finds it again. */
  isKept(event: SyncEvent): boolean {
    return this.find(event).entry !== undefined
  }

  private find({ eventId, world }: Pick<SyncEvent, 'eventId' | 'world'>) {
    const partition = this.partitions.get(world === undefined ? SHARED_PARTITION : partitionOfWorld(world))
    const entry = partition?.table.findNamespace(CellKind.event, '')?.entries.get(eventId)
    return { entry, partition }
  }

  /** Returns the position in journal form, without the replicas that are gone and so have no events left. */
  rows(): HandledEvents[] {
    for (const [name, eventId] of [...this.unnumbered]) {
      this.unnumbered.delete(name)
      this.add({ eventId, world: worldOfPartition(name) })
    }
    const rows: HandledEvents[] = []
    for (const [name, numbers] of this.numbers) {
      const partition = this.partitions.get(name)
      for (const [replica, number] of numbers)
        if (partition?.replica(replica)) rows.push([name, replica, number])
        else numbers.delete(replica)
    }
    return rows
  }

  /** Published events that are still kept and were not handled, those of each replica in their order. */
  others(): SyncEvent[] {
    const found: { readonly event: SyncEvent; readonly number: number }[] = []
    for (const partition of this.partitions.values()) {
      const { own, table } = partition
      const world = worldOfPartition(partition.name)
      for (const entry of table.findNamespace(CellKind.event, '')?.entries.values() ?? []) {
        const [cell] = table.cellsOf(entry)
        const value = cell === undefined ? own.pendingObject(entry) : table.objectValue(cell)
        if (value === undefined || (cell !== undefined && partition.isForgotten(cell))) continue
        const writer =
          cell === undefined ? partition.ownReplica.replica : partition.replicaAt(table.replicaOf(cell))
        const number = cell === undefined ? Number.MAX_SAFE_INTEGER : table.numberOf(cell)
        if (number <= (this.numbers.get(partition.name)?.get(writer) ?? 0)) continue
        const event = ifReadable(() => eventFromValue(table.keyOf(entry), value, { number, world, writer }))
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
