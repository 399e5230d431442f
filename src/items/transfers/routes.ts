import { FrameError } from '../../base/model/errors.js'
import type { ReplicaId } from '../../base/model/identity.js'
import { placeText, type StoragePlace } from '../../base/model/storage-place.js'
import { partitionOfWorld, SHARED_PARTITION } from '../../durable/commit/partitions.js'
import { CellKind } from '../../state/model/cell.js'
import type { Partition } from '../../state/partition/partition.js'
import { transitTo } from '../../state/table/namespace.js'
import { storageOf } from '../../structure/registry/anchor.js'
import { matchesUnderAnyName } from '../../structure/registry/item-patterns.js'
import type { Registry } from '../../structure/registry/registry.js'
import type { Transfer } from '../../structure/registry/transfer.js'
import type { Room } from '../storage/room.js'
import type { Route } from './core/transfer-run.js'
import type { Crossings } from './crossings.js'

/** Why there is no route: see `PauseReason`. */
type NoRoute = 'same-storage' | 'no-anchor' | 'no-host'

/** A route, and the partition in which it begins. */
export interface FoundRoute {
  readonly source: Partition
  readonly route: Route
}

export interface RoutesOptions {
  readonly partitions: ReadonlyMap<string, Partition>
  readonly registry: Pick<Registry, 'anchors' | 'names' | 'storages'>
  readonly roomIn: (partition: Partition, place: StoragePlace) => Room
  readonly crossings: Crossings
  /** Returns a reachable server that hosts the world and can deliver items there, if there is one. */
  readonly receiver: (world: string) => ReplicaId | undefined
}

/** Works out how a transfer's items get from this server to their target. */
export class Routes {
  constructor(private readonly options: RoutesOptions) {}

  of({ from, items, rate, to }: Transfer): FoundRoute | NoRoute {
    const { names } = this.options.registry
    const start = this.placeOf(from)
    const end = this.placeOf(to)
    if (start === undefined || end === undefined) return 'no-anchor'
    if (placeText(start) === placeText(end)) return 'same-storage'
    const source = this.partitionOf(start)
    if (!source) return 'no-host'
    const ends = {
      source: start.storage,
      sourceWorld: start.world,
      target: end.storage,
      targetWorld: end.world,
    }
    const route = { ...ends, rate, matches: (item: string) => matchesUnderAnyName(items, item, names) }
    const target = this.partitionOf(end)
    if (!target) return this.handOver(source, route, end)
    const fits = (item: string, most: number) =>
      Number(this.options.roomIn(target, end).fits(names.current(item), BigInt(most)))
    if (target === source) {
      const mayClose = start.world !== undefined
      return { source, route: { ...route, fits, ...(mayClose && { isOpen: () => this.isHere(source) }) } }
    }
    const { crossings } = this.options
    return {
      source,
      route: {
        ...route,
        fits,
        carry: (entry, _, amount) => crossings.move(source, entry, amount, target, end.storage),
        isOpen: () => this.isHere(source) && this.isHere(target),
      },
    }
  }

  /** Whether this server has the partition and takes writes there. */
  isHere(partition: Partition): boolean {
    return partition.takes === 'everything' && this.options.partitions.get(partition.name) === partition
  }

  /** The partition that a storage is in, if this server takes writes there. */
  partitionOf({ world }: Pick<StoragePlace, 'world'>): Partition | undefined {
    const name = world === undefined ? SHARED_PARTITION : partitionOfWorld(world)
    const partition = this.options.partitions.get(name)
    return partition && this.isHere(partition) ? partition : undefined
  }

  /** Builds a route that hands the items to another server. The receiver is chosen anew on each visit. */
  private handOver(source: Partition, route: Route, { storage, world }: StoragePlace): FoundRoute | NoRoute {
    const { crossings, receiver } = this.options
    const to = { storage, world: world! }
    let next = receiver(to.world)
    if (next === undefined) return 'no-host'
    const carry: Route['carry'] = (entry, _, amount) => crossings.send(source, entry, amount, to, next!)
    const isOpen = () => {
      next = receiver(to.world)
      return next !== undefined && this.isHere(source) && !this.partitionOf(to)
    }
    // This server cannot see how full the target is. The receiver leaves what does not fit in transit, so a backlog
    // of one second's rate there is the sign to stop.
    const fits = (item: string, most: number) =>
      this.options.registry.storages.capacityOf(to)
        ? Math.max(0, Math.min(most, route.rate - this.inTransit(to, item)))
        : most
    return { source, route: { ...route, carry, fits, isHandOver: true, isOpen } }
  }

  private inTransit({ storage, world }: { storage: string; world: string }, item: string): number {
    const { table } = this.options.partitions.get(SHARED_PARTITION)!
    const entry = table.findNamespace(CellKind.counter, transitTo(world, storage))?.entries.get(item)
    return entry === undefined ? 0 : Number(table.total(entry))
  }

  private placeOf(anchor: string): StoragePlace | undefined {
    try {
      const found = this.options.registry.anchors.peek(anchor)
      return found && storageOf(found)
    } catch (error) {
      if (error instanceof FrameError) return undefined
      throw error
    }
  }
}
