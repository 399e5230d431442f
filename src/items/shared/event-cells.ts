/** Finds published events in a partition, whether their publisher's cell or a fold's copy holds them. */

import type { ReplicaId } from '../../base/model/identity.js'
import { CellKind } from '../../state/model/cell.js'
import { foldedEventFromValue, type WrittenEvent } from '../../state/model/folded-event.js'
import type { CellRow, EntryRow } from '../../state/model/rows.js'
import type { Partition } from '../../state/partition/partition.js'

const KINDS = [CellKind.event, CellKind.foldedEvent]

/**
 * For each folded replica, one of its copied events, which spares a scan for as long as it is kept. Each scan replaces
 * the map, and it goes with its partition.
 */
const witnesses = new WeakMap<Partition, ReadonlyMap<ReplicaId, string>>()

/** The events without a sequence number come first, in their order. */
export function eventIdsOf(partition: Partition): Set<string> {
  return new Set([...pendingEventIds(partition), ...KINDS.flatMap((kind) => [...idsOf(partition, kind)])])
}

/** The local events that have no sequence number yet, in the order of their publication. */
export function pendingEventIds({ own, table }: Partition): string[] {
  return [...own.pendingEntries()]
    .filter((entry) => table.namespaceOf(entry).kind === CellKind.event)
    .map((entry) => table.keyOf(entry))
}

/** Returns the cells of an event, with those of its publisher first. */
export function cellsOfEvent(partition: Partition, eventId: string): CellRow[] {
  return KINDS.flatMap((kind) => {
    const entry = entryOf(partition, kind, eventId)
    return entry === undefined ? [] : [...partition.table.cellsOf(entry)]
  })
}

export function eventInCell(partition: Partition, cell: CellRow): WrittenEvent | undefined {
  const { table } = partition
  const value = table.objectValue(cell)
  if (table.namespaceOf(table.entryOf(cell)).kind === CellKind.foldedEvent) return foldedEventFromValue(value)
  return { writer: partition.replicaAt(table.replicaOf(cell)), number: table.numberOf(cell), value }
}

/** Returns a local event that has no sequence number yet, and so comes after all that have one. */
export function pendingEvent(partition: Partition, eventId: string): WrittenEvent | undefined {
  const entry = entryOf(partition, CellKind.event, eventId)
  const value = entry === undefined ? undefined : partition.own.pendingObject(entry)
  return value && { writer: partition.ownReplica.replica, number: Number.MAX_SAFE_INTEGER, value }
}

/** Returns those of the replicas that are gone, and of whose events no copy is left. */
export function withoutEvents(partition: Partition, replicas: Iterable<ReplicaId>): ReplicaId[] {
  const isDoubtful = (replica: ReplicaId) => {
    if (partition.replica(replica)) return false
    const witness = witnesses.get(partition)?.get(replica)
    return witness === undefined || cellsOfEvent(partition, witness).length === 0
  }
  const doubtful = [...replicas].filter(isDoubtful)
  if (doubtful.length === 0) return []
  const found = new Map<ReplicaId, string>()
  for (const eventId of idsOf(partition, CellKind.foldedEvent)) {
    for (const cell of cellsOfEvent(partition, eventId)) {
      const written = eventInCell(partition, cell)
      if (written) found.set(written.writer, eventId)
    }
  }
  witnesses.set(partition, found)
  return doubtful.filter((replica) => !found.has(replica))
}

function* idsOf({ table }: Partition, kind: number): Iterable<string> {
  for (const entry of table.findNamespace(kind, '')?.entries.values() ?? []) yield table.keyOf(entry)
}

function entryOf({ table }: Partition, kind: number, eventId: string): EntryRow | undefined {
  return table.findNamespace(kind, '')?.entries.get(eventId)
}
