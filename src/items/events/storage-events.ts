import type { SyncEvent } from '../../base/model/event.js'
import type { ItemNames } from '../../base/model/items/item-names.js'
import type { Environment } from '../../base/ports/environment.js'
import { worldOfPartition } from '../../durable/commit/partitions.js'
import type { Partition } from '../../state/partition/partition.js'
import { type StorageChange, StorageChanges } from './core/storage-changes.js'
import { storageEventsOf } from './storage-event.js'

/** Changes of items that wait to become events. Beyond that they are dropped, and STORAGE_SYNC_FULL follows. */
export const MAX_STORAGE_CHANGES_WAITING = 100_000
/** Changes that become events in one turn: about two milliseconds. */
const CHANGES_PER_TURN = 200

export interface StorageEventsOptions {
  readonly environment: Pick<Environment, 'clock' | 'scheduler'>
  readonly partitions: ReadonlyMap<string, Partition>
  readonly names: ItemNames
  readonly deliver: (event: SyncEvent) => void
  /** Called when changes had to be dropped. */
  readonly missed: () => void
}

/** STORAGE_DEPOSIT and STORAGE_WITHDRAW, computed from the cells of all servers while somebody listens. */
export class StorageEvents {
  /** The partitions whose changes somebody reads, until nobody does. */
  private readonly followed = new Map<Partition, StorageChanges>()
  private waiting: { readonly change: StorageChange; readonly world: string | undefined }[] = []
  private isWanted = false
  private isScheduled = false

  constructor(private readonly options: StorageEventsOptions) {}

  /** Follows all partitions, or none. */
  follow(isWanted: boolean): void {
    this.isWanted = isWanted
    this.hostingChanged()
  }

  /** Follows the partitions that are hosted now. The existing contents of a new partition produce no events. */
  hostingChanged(): void {
    const { isWanted } = this
    const partitions = new Set(isWanted ? this.options.partitions.values() : [])
    for (const [partition, changes] of this.followed) {
      if (partitions.has(partition)) continue
      changes.close()
      this.followed.delete(partition)
    }
    for (const partition of partitions) {
      if (this.followed.has(partition)) continue
      const world = worldOfPartition(partition.name)
      const changes = new StorageChanges(
        partition,
        this.options.names,
        (more) => this.take(more, world),
        this.options.missed,
      )
      this.followed.set(partition, changes)
    }
  }

  /** Emits events for all pending changes immediately. */
  flush(): void {
    for (const changes of this.followed.values()) changes.settle()
    this.give(this.waiting.length)
  }

  private take(changes: readonly StorageChange[], world: string | undefined): void {
    if (this.waiting.length + changes.length > MAX_STORAGE_CHANGES_WAITING) {
      this.waiting = []
      this.options.missed()
      return
    }
    for (const change of changes) this.waiting.push({ change, world })
    this.schedule()
  }

  private schedule(): void {
    if (this.isScheduled) return
    this.isScheduled = true
    this.options.environment.scheduler.soon(() => {
      this.isScheduled = false
      this.give(CHANGES_PER_TURN)
      if (this.waiting.length > 0) this.schedule()
    })
  }

  private give(most: number): void {
    const atMs = Math.floor(this.options.environment.clock.wallMs())
    for (const { change, world } of this.waiting.splice(0, most))
      for (const event of storageEventsOf(change, { atMs, world })) this.options.deliver(event)
  }
}
