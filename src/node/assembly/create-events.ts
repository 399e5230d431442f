import { asksForStorageEvents } from '../../base/model/subscriber.js'
import { NamedSubscribers } from '../../items/events/named-subscribers.js'
import { StorageEvents } from '../../items/events/storage-events.js'
import { Subscriptions } from '../../items/events/subscriptions.js'
import { Publications } from '../../items/shared/publications.js'
import type { StorageHost } from '../../items/storage/storage-host.js'
import { ServerEvents } from '../server-events.js'
import type { NodeParts } from './node-parts.js'

/** The producers and consumers of a node's events. */
export interface EventParts {
  readonly publications: Publications
  readonly server: ServerEvents
  readonly storage: StorageEvents
  readonly subscriptions: Subscriptions
  /** Flushes the last events and journals the subscribers' positions. It must run before the journal closes. */
  stop(): Promise<void>
}

export function createEvents(
  parts: Pick<NodeParts, 'config' | 'durableState' | 'emitter' | 'environment' | 'names'>,
  host: StorageHost,
  mayHaveMissedFolds: boolean,
): EventParts {
  const { config, durableState, emitter, environment, names } = parts
  const { logger, serverId } = config
  const server = new ServerEvents(emitter, environment, serverId, (awayMs) => {
    if (awayMs > config.retentionMs) subscriptions.missed(() => true)
  })
  const storage = new StorageEvents({
    environment,
    names,
    partitions: durableState.partitions.byName,
    deliver: (event) => subscriptions.push(event),
    missed: () => subscriptions.missed(asksForStorageEvents),
  })
  const missed = () => server.missed()
  const named = new NamedSubscribers({ ...config, environment, durableState, mayHaveMissedFolds, missed })
  const subscriptions: Subscriptions = new Subscriptions({
    scheduler: environment.scheduler,
    logger,
    missed,
    named,
    onStorageReaders: (isWanted) => storage.follow(isWanted),
  })
  emitter.on('event', (event) => subscriptions.push(event))
  emitter.on('stopped', () => subscriptions.end())
  subscriptions.start()
  const publications = new Publications({
    ...config,
    environment,
    durableState,
    host,
    deliver: (event) => emitter.emit('event', event),
  })
  const stop = () => {
    storage.flush()
    return named.close()
  }
  return { publications, server, stop, storage, subscriptions }
}
