import { ifReadable } from '../../base/codec/readable.js'
import { FrameError } from '../../base/model/errors.js'
import type { ReplicaId } from '../../base/model/identity.js'
import { placeText, type StoragePlace } from '../../base/model/storage-place.js'
import { storageOf } from '../../consensus/registry/anchor.js'
import { matchesUnderAnyName } from '../../consensus/registry/item-patterns.js'
import type { Registry } from '../../consensus/registry/registry.js'
import { type Transfer, transferOf } from '../../consensus/registry/transfer.js'
import { TRANSFERS } from '../../consensus/registry/transfer-records.js'
import { partitionOfWorld, SHARED_PARTITION } from '../../durable/commit/partitions.js'
import { CellKind } from '../../state/model/cell.js'
import type { Partition } from '../../state/partition/partition.js'
import { type Transit, transitName } from '../../state/table/namespace.js'
import type { Room } from '../storage/room.js'
import type { Route } from './core/transfer-run.js'
import type { Crossings } from './crossings.js'

/** A transfer has at most this many seconds of its rate in transit, of all kinds together (invariant T5). */
export const MAX_SECONDS_IN_TRANSIT = 2

/** Why there is no route: see `PauseReason`. */
type NoRoute = 'same-storage' | 'no-anchor' | 'no-host'

/** A route, and the partition in which it begins. */
export interface FoundRoute {
  readonly source: Partition
  readonly route: Route
}

export interface RoutesOptions {
  readonly partitions: ReadonlyMap<string, Partition>
  readonly registry: Pick<Registry, 'anchors' | 'names' | 'parts'>
  readonly roomIn: (partition: Partition, place: StoragePlace) => Room
  readonly crossings: Crossings
  /** Returns a reachable server that hosts the world and can deliver items there, if there is one. */
  readonly receiver: (world: string) => ReplicaId | undefined
}

/** Works out how a transfer's items get from this server to their target. */
export class Routes {
  constructor(private readonly options: RoutesOptions) {}

  of({ from, id, items, leaveInStorage, rate, to }: Transfer): FoundRoute | NoRoute {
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
    const matches = (item: string) => matchesUnderAnyName(items, item, names)
    const route = { ...ends, rate, leave: leaveInStorage, matches }
    const target = this.partitionOf(end)
    if (!target) {
      const origin = { transferId: id, source: start }
      return this.handOver(source, route, { target: { ...end, world: end.world! }, origin })
    }
    const fits = (item: string, most: number) =>
      Number(this.options.roomIn(target, end).fits(names.confirmed.current(item), BigInt(most)))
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

  /** Whether the transfer that sent these items still connects the same storages, in this server's copy. */
  stillLeads({ origin, target }: Required<Pick<Transit, 'origin' | 'target'>>): boolean {
    try {
      const { anchors, parts } = this.options.registry
      const stored = TRANSFERS.find(parts.store, origin.transferId)
      const transfer = stored && transferOf(stored)
      const opens = (id: string, place: StoragePlace) => {
        const anchor = anchors.find(id)
        return anchor !== undefined && placeText(storageOf(anchor)) === placeText(place)
      }
      return transfer !== undefined && opens(transfer.from, origin.source) && opens(transfer.to, target)
    } catch (error) {
      // A record of a later version cannot be read here, so assume that it still leads to the target.
      if (error instanceof FrameError) return true
      throw error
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
  private handOver(source: Partition, route: Route, transit: Transit): FoundRoute | NoRoute {
    const { crossings, receiver } = this.options
    const to = transit.target
    let next = receiver(to.world)
    if (next === undefined) return 'no-host'
    const carry: Route['carry'] = (entry, _, amount) => crossings.send(source, entry, amount, transit, next!)
    const isOpen = () => {
      next = receiver(to.world)
      return next !== undefined && this.isHere(source) && !this.partitionOf(to)
    }
    const name = transitName(transit)
    const bound = MAX_SECONDS_IN_TRANSIT * route.rate
    const fits = (item: string, most: number) => Math.min(most, this.roomInTransit(name, bound, item, next!))
    return { source, route: { ...route, carry, fits, isHandOver: true, isOpen } }
  }

  /**
   * This server cannot see how full the target is. The receiver leaves what does not fit in transit, so a backlog is
   * the sign to stop. One kind at one receiver gets half of the room that the rest leaves. Otherwise a single kind that
   * the target refuses, or a receiver that is cut off, would hold up everything else.
   */
  private roomInTransit(name: string, bound: number, item: string, receiver: ReplicaId): number {
    const shared = this.options.partitions.get(SHARED_PARTITION)!
    const namespace = shared.table.findNamespace(CellKind.counter, name)
    const entry = namespace?.entries.get(item)
    const waiting = entry === undefined ? 0 : Math.max(0, Number(shared.rightsOf(entry).get(receiver) ?? 0))
    const rest = Math.max(0, Number(namespace?.totalItems ?? 0) - waiting)
    return Math.max(0, Math.ceil((bound - rest) / 2) - waiting)
  }

  private placeOf(anchor: string): StoragePlace | undefined {
    const found = ifReadable(() => this.options.registry.anchors.find(anchor))
    return found && storageOf(found)
  }
}
