import { WorldNotHostedError } from '../base/model/errors.js'
import { checkStorageId, checkWorldId } from '../base/model/names.js'
import { WeakValues } from '../base/util/weak-values.js'
import { partitionOfWorld, SHARED_PARTITION, worldOfPartition } from '../durable/commit/partitions.js'
import type { ItemSettings } from '../items/storage/amounts.js'
import { SearchIndex } from '../items/storage/search-index.js'
import { Storage } from '../items/storage/storage.js'
import type { PartitionParts } from '../items/storage/storage-parts.js'
import { UnscopedMoves } from '../items/storage/unscoped-moves.js'
import type { Partition } from '../state/partition/partition.js'
import type { NodeCore } from './node-core.js'
import { worldStorageHost } from './worlds/world-storage-host.js'

/** The most storage handles of a partition that the node keeps alive. An older one lasts while the application holds it. */
export const MAX_HELD_HANDLES = 131_072

interface PartitionHandles {
  readonly parts: PartitionParts
  /** By id. Those that are watched are pinned. */
  readonly storages: WeakValues<Storage>
}

/** Gives the application one handle for each storage. */
export class StorageHandles {
  readonly unscoped = new UnscopedMoves()
  /** The handles of each hosted partition, removed when it is dropped. */
  private readonly byPartition = new Map<Partition, PartitionHandles>()
  private ofShared: WeakValues<Storage> | undefined

  constructor(
    private readonly core: NodeCore,
    private readonly settings: ItemSettings,
    private readonly awaitsDisk: boolean,
  ) {}

  /** Games call this for every operation, so the id is checked only when it is new. @throws InvalidArgumentError */
  shared(id: string): Storage {
    return this.ofShared?.get(id) ?? this.of(this.core.partition(SHARED_PARTITION)!, checkStorageId(id))
  }

  /** @throws InvalidArgumentError, WorldNotHostedError */
  open(id: string, worldId: string | undefined): Storage {
    if (worldId === undefined) return this.shared(id)
    checkStorageId(id)
    const world = checkWorldId(worldId)
    const partition = this.core.partition(partitionOfWorld(world))
    if (!partition || !this.core.durableState.partitions.worlds().includes(world))
      throw new WorldNotHostedError(world)
    return this.of(partition, id)
  }

  of(partition: Partition, id: string): Storage {
    const { parts, storages } = this.byPartition.get(partition) ?? this.add(partition)
    let storage = storages.get(id)
    if (!storage) {
      storage = new Storage(id, parts)
      storages.set(id, storage)
    }
    return storage
  }

  /** Returns the storage's handle if it has an open change stream. */
  watched(partition: Partition, id: string): Storage | undefined {
    return this.byPartition.get(partition)?.storages.getPinned(id)
  }

  /** Tells the change streams that the names of items have changed. */
  renamed(): void {
    for (const { storages } of this.byPartition.values())
      for (const storage of storages.pinnedValues()) storage.renamed()
  }

  /** Ends the change streams of a partition that this server no longer hosts. */
  dropped(partition: Partition): void {
    const storages = this.byPartition.get(partition)?.storages
    this.byPartition.delete(partition)
    for (const storage of storages?.values() ?? []) storage.end()
  }

  /** Ends all change streams. */
  end(): void {
    for (const { storages } of this.byPartition.values())
      for (const storage of storages.values()) storage.end()
  }

  private add(partition: Partition): PartitionHandles {
    const { core, settings } = this
    const { disposable } = core
    const world = worldOfPartition(partition.name)
    const storages = new WeakValues<Storage>(MAX_HELD_HANDLES)
    const search = new SearchIndex(settings.itemNamespace, partition.definitions.textOf)
    partition.table.holders.add(search)
    const parts: PartitionParts = {
      world,
      partition,
      host: world === undefined ? core : worldStorageHost(core, partition, world),
      fetchFromKeepers: (storage, signal) => core.keepers.fetch(partition, storage, signal),
      played: (entry, taken, ending) => core.keepers.played(partition, entry, taken, ending),
      withdrawals: core.settlements.of(partition),
      operations: core.operations(partition),
      holdUntilChecked: (entry, amount) => core.duplicates.checks.hold(partition, entry, amount),
      disk: core.disk,
      admitWithdrawal: disposable && ((scope) => disposable.requireSession(scope)),
      movedUnscoped: (group) => this.unscoped.note(partition, group),
      moveGate: core.moveGate,
      awaitsDisk: this.awaitsDisk,
      recorder: core.recorder,
      settings,
      search,
      capacityOf: (storage) => core.registry.storages.capacityOf({ storage, world }),
      returningTo: (storage) => core.transfers.returningTo({ storage, world }),
      checkpoints: core.durableState.checkpoints,
      awaitedWithScope: (call, scope) => core.saves.awaitedWithScope(call, scope),
      requireLoaded: () => core.requireLoaded(world === undefined ? undefined : partition),
      hasLoaded: () => core.hasCopyOf(partition),
      hasEnded: () => Boolean(core.stopping) || this.byPartition.get(partition)?.parts !== parts,
      onWatched: (storage, isWatched) => storages.setPinned(storage, isWatched),
    }
    this.byPartition.set(partition, { parts, storages })
    if (world === undefined) this.ofShared = storages
    return { parts, storages }
  }
}
