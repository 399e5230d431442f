import type { JournalPosition } from '../base/model/brand.js'
import type { SiloMeshError } from '../base/model/errors.js'
import { HOME_CELL } from '../consensus/home/store-migrator.js'
import { TalliedTexts } from '../durable/checkpoints/tallied-texts.js'
import { HEADER, renamedSlot } from '../durable/checkpoints/tally-cells.js'
import type { EncodedDelta } from '../durable/commit/committer.js'
import type { DurableStateOwner } from '../durable/commit/durable-state.js'
import { worldOfPartition } from '../durable/commit/partitions.js'
import type { JournalStatus } from '../durable/journal/journal.js'
import type { CapacityAlarm } from '../items/storage/capacity-alarm.js'
import { CellKind } from '../state/model/cell.js'
import type { EntryRow } from '../state/model/rows.js'
import type { Generation } from '../state/partition/own-writes.js'
import type { Partition, ReplicaState } from '../state/partition/partition.js'
import { createCapacityAlarm } from './assembly/create-capacity-alarm.js'
import type { NodeCore } from './node-core.js'

/** Passes each change of the replicated state and of the journal on to the parts of the node that depend on it. */
export class StateChanges implements DurableStateOwner {
  private readonly capacityAlarm: CapacityAlarm
  readonly talliedTexts: TalliedTexts
  /** Is called when this server has written a tally with the former key of an item, as an heir does. */
  onOutdatedTally = () => {}

  constructor(private readonly core: NodeCore) {
    this.capacityAlarm = createCapacityAlarm(core)
    this.talliedTexts = new TalliedTexts(core.durableState.partitions.definitions)
    for (const partition of core.partitions()) this.talliedTexts.scan(partition)
  }

  /** Whether anybody has to be told of the changes in a storage. */
  isFollowed(partition: Partition, storage: string): boolean {
    return (
      this.core.storages.watched(partition, storage) !== undefined || this.hasCapacity(partition, storage)
    )
  }

  entryChanged(partition: Partition, entry: EntryRow, writer?: ReplicaState): void {
    switch (partition.table.namespaceOf(entry).kind) {
      case CellKind.counter:
        this.core.settlements.changed(partition, entry)
        this.core.transfers.changed(partition, entry)
        this.changedHere(partition, entry)
        return
      case CellKind.provisional:
        this.core.settlements.changed(partition, entry)
        return
      case CellKind.duplicate:
        this.operationContested(
          partition,
          partition.table.namespaceOf(entry).name,
          partition.table.keyOf(entry),
        )
        return
      case CellKind.member:
        this.core.directory.changed(entry, writer)
        this.membersChanged()
        return
      case CellKind.tally:
        this.talliedTexts.changed(partition, entry)
        if (this.isOutdatedTally(partition, entry)) this.onOutdatedTally()
        return
      case CellKind.register:
        if (partition.table.keyOf(entry) === HOME_CELL) this.core.home.changed()
        return
      case CellKind.event:
      case CellKind.foldedEvent:
        this.core.events.publications.arrived(partition, entry)
        return
    }
  }

  private isOutdatedTally(partition: Partition, entry: EntryRow): boolean {
    const names = this.core.itemNames.confirmed
    if (names.isEmpty || partition.table.keyOf(entry) === HEADER) return false
    return renamedSlot(partition, entry, (item) => names.current(item)) !== undefined
  }

  /** Tells the watchers of a storage that the quantity of an item has changed. */
  changedHere(partition: Partition, entry: EntryRow): void {
    const { name: storage } = partition.table.namespaceOf(entry)
    this.core.storages.watched(partition, storage)?.changed(entry)
    if (this.hasCapacity(partition, storage))
      this.capacityAlarm.itemChanged(
        { storage, world: worldOfPartition(partition.name) },
        partition.table.keyOf(entry),
      )
  }

  private hasCapacity({ name }: Partition, storage: string): boolean {
    const { storages } = this.core.registry
    return (
      storages.hasCapacities && storages.capacityOf({ storage, world: worldOfPartition(name) }) !== undefined
    )
  }

  operationContested(partition: Partition, storage: string, operationId: string): void {
    this.core.duplicates.changed({ partition, storage, operationId })
  }

  membersChanged(): void {
    this.core.reachable.ask()
    this.core.overlay.membersChanged()
    this.core.gossip.peerQueries.membersChanged()
    this.core.startupCheck.membersChanged()
    this.core.events.membersChanged()
  }

  committed(partition: Partition, deltas: readonly EncodedDelta[], generation: Generation): void {
    this.core.gossip.replicator.ownAdvanced(partition, deltas, generation)
    this.core.transfers.committed(partition, deltas)
  }

  durable(position: JournalPosition): void {
    this.core.gossip.replicator.durable(position)
    this.core.strong.durable(position)
  }

  beatBegan(position: JournalPosition): void {
    this.core.gossip.replicator.beatBegan(position)
  }

  journalStatus(status: JournalStatus, error: SiloMeshError | undefined): void {
    if (status === 'ok') this.core.writerIdentity.journalRecovered()
    this.core.emitter.emit('journal', { status, error })
  }
}
