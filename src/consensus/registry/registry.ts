import { InvalidArgumentError } from '../../base/model/errors.js'
import type { SyncEvent } from '../../base/model/event.js'
import { type ItemNames, RenamedIds } from '../../base/model/items/item-names.js'
import type { Logger } from '../../base/model/logger.js'
import { DEFAULT_LEASE_TTL_MS } from '../../base/model/timings.js'
import type { Environment } from '../../base/ports/environment.js'
import { LeasePool } from '../group/lease-pool.js'
import type { GuardedWrites } from '../group/lock-records.js'
import { Locks } from '../group/locks.js'
import { MIN_LEASE_TTL_MS } from '../group/node-lease.js'
import type { StrongKeys } from '../group/strong-keys.js'
import { AnchorPlaces } from './anchor-places.js'
import { Anchors, type RegistryParts } from './anchors.js'
import { ContainerTransfers } from './container-transfers.js'
import { CONTAINERS, RegistryFeed } from './feed.js'
import { ItemCycles } from './item-cycles.js'
import { RENAMES_KEY } from './keys.js'
import { RenameStore, readRenames, readUpperCaseNamespace } from './renames.js'
import { StorageDefinitions } from './storages.js'
import { syncEventsOf } from './sync-events.js'
import { Tombstones } from './tombstones.js'
import { TransferHosts } from './transfer-hosts.js'
import { TransferOwnership } from './transfer-ownership.js'
import { Transfers } from './transfers.js'

export interface RegistryOptions {
  readonly store: StrongKeys
  readonly environment: Pick<Environment, 'clock' | 'scheduler' | 'random'>
  readonly serverId: string
  /** The namespace given to item ids that have none. Default 'minecraft'. */
  readonly itemNamespace?: string
  /** The registry keeps this object in step with the renames in the strong keys. */
  readonly names?: RenamedIds
  /** @throws NotLoadedError if this server has never loaded its mesh, so that its copy of the strong keys says nothing */
  readonly requireLoaded?: () => void
  /** Called when the set of renames has changed. */
  readonly onRenamed?: () => void
  /** The ids of the servers that this server considers alive, among which transfers are distributed. */
  readonly liveServers: () => Iterable<string>
  /** The sorted ids of the servers that host a world. */
  readonly hostsOf: (world: string) => readonly string[]
  /** Gets ANCHOR_* and TRANSFER_* events from `start` on, in order. Must not throw. */
  readonly onEvent: (event: SyncEvent) => void
  /** The replicated data that locks order. */
  readonly writes: GuardedWrites
  readonly logger: Logger
  /** The time to live of the leases behind locks and transfer ownership. Default `DEFAULT_LEASE_TTL_MS`. */
  readonly leaseTtlMs?: number
}

export interface Registry {
  readonly anchors: Anchors
  readonly transfers: Transfers
  readonly containerTransfers: ContainerTransfers
  /** The changes of container transfers, for games that run them through the game API. */
  readonly containerFeed: RegistryFeed
  readonly renames: RenameStore
  readonly storages: StorageDefinitions
  /** Maps renamed items to their current names. */
  readonly names: ItemNames
  readonly locks: Locks
  /** The dependencies shared by anchors and transfers. */
  readonly parts: RegistryParts
  readonly ownership: TransferOwnership
  /** Detects transfers that return items to where they came from. */
  readonly cycles: ItemCycles
  /** Changes of anchors and transfers as they come. */
  readonly feed: RegistryFeed
  /** Must be called once the strong keys can be read. */
  start(): void
  /** The strong group has ended: locks and transfers that this server holds are lost. */
  groupEnded(): void
  /** Ends waits and watches, then gives locks and transfers back to the group if it can. Never rejects. */
  stop(): Promise<void>
}

/**
 * Builds anchors, transfers, renames, storage definitions and locks on top of the strong keys.
 * @throws InvalidArgumentError
 */
export function createRegistry(options: RegistryOptions): Registry {
  const { store, environment, serverId, itemNamespace, liveServers, onEvent, logger } = options
  const { leaseTtlMs: ttlMs = DEFAULT_LEASE_TTL_MS, names = new RenamedIds() } = options
  if (!(ttlMs >= MIN_LEASE_TTL_MS))
    throw new InvalidArgumentError(`leaseTtlMs: at least ${MIN_LEASE_TTL_MS}, got ${ttlMs}`)
  const leases = new LeasePool({ store, environment, logger, ttlMs })
  const locks = new Locks({ store, environment, leases, writes: options.writes, logger })
  // The index must watch the strong keys before the feed does, so that a listener can find a newly created anchor.
  const places = new AnchorPlaces(store)
  const feed = new RegistryFeed({ store, logger })
  const containerFeed = new RegistryFeed({ store, logger }, CONTAINERS)
  const tombstones = new Tombstones({ store, environment, logger })
  const { requireLoaded } = options
  const parts = { store, environment, serverId, itemNamespace, feed, places, tombstones, requireLoaded }
  const hosts = new TransferHosts(store, feed, options.hostsOf)
  const ownership = new TransferOwnership({
    store,
    environment,
    leases,
    feed,
    serverId,
    liveServers,
    hosts,
    logger,
  })
  feed.listen((change) => {
    for (const event of syncEventsOf(change)) onEvent(event)
  })
  const cycles = new ItemCycles(store, feed, names)
  // Read the renames right away, because a restarted server may have them before it rejoins the group.
  names.replace(readRenames(store), readUpperCaseNamespace(store))
  const unwatch = store.watch(RENAMES_KEY, () => {
    names.replace(readRenames(store), readUpperCaseNamespace(store))
    cycles.forget()
    options.onRenamed?.()
  })
  return {
    anchors: new Anchors(parts),
    transfers: new Transfers(parts),
    containerTransfers: new ContainerTransfers(parts),
    renames: new RenameStore(parts, names),
    storages: new StorageDefinitions(parts),
    containerFeed,
    locks,
    parts,
    ownership,
    names,
    cycles,
    feed,
    start() {
      feed.start()
      containerFeed.start()
      ownership.start()
      locks.start()
    },
    groupEnded() {
      leases.groupEnded()
      feed.groupEnded()
      containerFeed.groupEnded()
    },
    async stop() {
      ownership.stop()
      locks.stop()
      feed.stop()
      containerFeed.stop()
      unwatch()
      await leases.stop()
    },
  }
}
