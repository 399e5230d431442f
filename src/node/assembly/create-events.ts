import { asksForStorageEvents } from '../../base/model/subscriber.js'
import { Absences } from '../../items/events/absences.js'
import { NamedSubscribers } from '../../items/events/named-subscribers.js'
import { StartLine } from '../../items/events/start-line.js'
import { StorageEvents } from '../../items/events/storage-events.js'
import { Subscriptions } from '../../items/events/subscriptions.js'
import { Publications } from '../../items/shared/publications.js'
import type { StorageHost } from '../../items/storage/storage-host.js'
import type { GossipDriver } from '../../mesh/gossip/gossip-driver.js'
import type { MemberDirectory } from '../../mesh/membership/members.js'
import { ServerEvents } from '../server-events.js'
import type { NodeParts } from './node-parts.js'

/** The producers and consumers of a node's events. */
export interface EventParts {
  readonly absences: Absences
  readonly publications: Publications
  readonly server: ServerEvents
  readonly startLine: StartLine
  readonly storage: StorageEvents
  readonly subscriptions: Subscriptions
  membersChanged(): void
  /** Flushes the last events and journals the subscribers' positions. It must run before the journal closes. */
  stop(): Promise<void>
}

export function createEvents(
  parts: Pick<NodeParts, 'config' | 'durableState' | 'emitter' | 'environment' | 'names'> & {
    readonly directory: MemberDirectory
    readonly hasDeparted: (server: string) => boolean
    readonly hasLoaded: () => boolean
    readonly isReady: () => boolean
  },
  host: StorageHost,
  mayHaveMissedFolds: boolean,
  gossip: () => Pick<GossipDriver, 'membership' | 'time'>,
): EventParts {
  const { config, directory, durableState, emitter, environment, names } = parts
  const { logger, serverId } = config
  const isMember = (other: string) => {
    const record = directory.get(other)
    return other !== serverId && record !== undefined && !record.departed
  }
  const absences = new Absences({
    clock: environment.clock,
    retentionMs: config.retentionMs,
    members: [...directory.all()].map(([other]) => other).filter(isMember),
    isMember,
    runOf: (other) => ({
      starts: gossip().membership.startsOf(other) ?? 0,
      // This is an estimate, which assumes the same interval there. An edge sees the heartbeats of only a few servers.
      uptimeMs: (gossip().membership.signOf(other)?.beat ?? 0) * config.heartbeatIntervalMs,
    }),
  })
  const membersChanged = () => {
    if (absences.forgetDeparted(parts.hasDeparted)) subscriptions.missed(() => true)
  }
  const server = new ServerEvents(emitter, environment, serverId, (other, presence) => {
    if (presence !== 'here') absences.left(other, presence === 'left')
    else if (absences.returned(other)) subscriptions.missed(() => true)
    if (presence !== 'here') membersChanged()
    named.absencesChanged()
  })
  const storage = new StorageEvents({
    environment,
    names,
    partitions: durableState.partitions.byName,
    deliver: (event) => subscriptions.push(event),
    missed: () => subscriptions.missed(asksForStorageEvents),
  })
  const missed = () => server.missed()
  const named: NamedSubscribers = new NamedSubscribers({
    ...config,
    absences,
    environment,
    durableState,
    hasLoaded: parts.hasLoaded,
    mayHaveMissedFolds,
    missed,
  })
  const subscriptions: Subscriptions = new Subscriptions({
    scheduler: environment.scheduler,
    logger,
    missed,
    named,
    onStorageReaders: (isWanted) => storage.follow(isWanted),
  })
  emitter.on('event', (event) => subscriptions.push(event))
  emitter.on('earlierEvent', (event) => subscriptions.pushEarlier(event))
  emitter.on('stopped', () => subscriptions.end())
  subscriptions.start()
  const meshTimeMs = () => gossip().time.nowMs()
  const { shared } = durableState.partitions
  const startLine = new StartLine({ clock: environment.clock, shared, meshTimeMs, isReady: parts.isReady })
  const publications = new Publications({
    ...config,
    environment,
    durableState,
    host,
    meshTimeMs,
    deliver: (event) => emitter.emit('event', event),
    deliverArrived: (event) => emitter.emit(startLine.isEarlier(event) ? 'earlierEvent' : 'event', event),
  })
  const stop = () => {
    storage.flush()
    return named.close()
  }
  return { absences, membersChanged, publications, server, startLine, stop, storage, subscriptions }
}
