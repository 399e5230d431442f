import { InvalidArgumentError } from '../../base/model/errors.js'
import type { SyncEvent } from '../../base/model/event.js'
import { type ItemNames, RenamedIds } from '../../base/model/items/item-names.js'
import type { Logger } from '../../base/model/logger.js'
import type { Environment } from '../../base/ports/environment.js'
import { LeasePool } from '../group/lease-pool.js'
import { Locks } from '../group/locks.js'
import { DEFAULT_LEASE_TTL_MS, MIN_LEASE_TTL_MS } from '../group/node-lease.js'
import type { StrongStore } from '../group/strong-store.js'
import { AnchorPlaces } from './anchor-places.js'
import { Anchors, type RegistryParts } from './anchors.js'
import { RegistryFeed } from './feed.js'
import { ItemCycles } from './item-cycles.js'
import { RENAMES_KEY } from './keys.js'
import { RenameStore, readRenames } from './renames.js'
import { StorageDefinitions } from './storages.js'
import { syncEventsOf } from './sync-events.js'
import { TransferHosts } from './transfer-hosts.js'
import { TransferOwnership } from './transfer-ownership.js'
import { Transfers } from './transfers.js'

export interface RegistryOptions {
  readonly store: StrongStore
  readonly environment: Pick<Environment, 'clock' | 'scheduler' | 'random'>
  readonly serverId: string
  /** That of item ids without one; default 'minecraft'. */
  readonly itemNamespace?: string
  /** Follows the renames in the store. */
  readonly names?: RenamedIds
  /** This server knows of other renames than before. */
  readonly onRenamed?: () => void
  /** Ids of the servers that are alive as seen here: between them the transfers are shared out. */
  readonly liveServers: () => Iterable<string>
  /** Ids of those that host a world, sorted. */
  readonly hostsOf: (world: string) => readonly string[]
  /** Gets ANCHOR_* and TRANSFER_* events from `start` on, in order. Must not throw. */
  readonly onEvent: (event: SyncEvent) => void
  readonly logger: Logger
  /** Of the leases for locks and ownership; default `DEFAULT_LEASE_TTL_MS`. */
  readonly leaseTtlMs?: number
}

export interface Registry {
  readonly anchors: Anchors
  readonly transfers: Transfers
  readonly renames: RenameStore
  readonly storages: StorageDefinitions
  /** What items are called since they were renamed. */
  readonly names: ItemNames
  readonly locks: Locks
  /** What anchors and transfers are made from. */
  readonly parts: RegistryParts
  readonly ownership: TransferOwnership
  /** Where transfers bring items back to. */
  readonly cycles: ItemCycles
  /** Changes of anchors and transfers as they come. */
  readonly feed: RegistryFeed
  /** Once the store can be read. */
  start(): void
  /** The strong group has ended: locks and transfers that this server holds are lost. */
  groupEnded(): void
  /** Ends waits and watches, then gives locks and transfers back to the group if it can. Never rejects. */
  stop(): Promise<void>
}

/** The structural things of a mesh on top of its strong store. @throws InvalidArgumentError */
export function createRegistry(options: RegistryOptions): Registry {
  const { store, environment, serverId, itemNamespace, liveServers, onEvent, logger } = options
  const { leaseTtlMs: ttlMs = DEFAULT_LEASE_TTL_MS, names = new RenamedIds() } = options
  if (!(ttlMs >= MIN_LEASE_TTL_MS))
    throw new InvalidArgumentError(`leaseTtlMs: at least ${MIN_LEASE_TTL_MS}, got ${ttlMs}`)
  const leases = new LeasePool({ store, environment, logger, ttlMs })
  const locks = new Locks({ store, environment, leases, logger })
  // Before the feed: a listener can look for an anchor that was just created.
  const places = new AnchorPlaces(store)
  const feed = new RegistryFeed({ store, logger })
  const parts = { store, environment, serverId, itemNamespace, feed, places }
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
  // From the start: a restarted server may know the renames before it takes part in the group again.
  names.replace(readRenames(store))
  const unwatch = store.watch(RENAMES_KEY, () => {
    names.replace(readRenames(store))
    cycles.forget()
    options.onRenamed?.()
  })
  return {
    anchors: new Anchors(parts),
    transfers: new Transfers(parts),
    renames: new RenameStore(parts),
    storages: new StorageDefinitions(parts),
    locks,
    parts,
    ownership,
    names,
    cycles,
    feed,
    start() {
      feed.start()
      ownership.start()
    },
    groupEnded() {
      leases.groupEnded()
      feed.groupEnded()
    },
    async stop() {
      ownership.stop()
      locks.stop()
      feed.stop()
      unwatch()
      await leases.stop()
    },
  }
}
