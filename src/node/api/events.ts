import { InvalidArgumentError } from '../../base/model/errors.js'
import type { SyncEvent } from '../../base/model/event.js'
import { type OptionNames, requireKnownOptions } from '../../base/model/options.js'
import {
  type EventStreamOptions,
  type SyncListener,
  type SyncSubscriber,
  subscriberOf,
} from '../../base/model/subscriber.js'
import type { EventDraft } from '../../base/model/sync-provider.js'
import type { Publication } from '../../items/shared/publications.js'
import type { NodeCore } from '../node-core.js'

const EVENT_DRAFT: OptionNames<EventDraft> = {
  type: true,
  entityType: true,
  entityId: true,
  payload: true,
  world: true,
}

/** `node.events`: subscribes to the mesh's events and publishes the application's own. */
export class Events {
  readonly #core: NodeCore

  /** @internal */
  constructor(core: NodeCore) {
    this.#core = core
  }

  /**
   * Publishes an event to all servers, or to those that host its world, and retains it for `retentionMs`. This
   * server delivers it immediately; it is sent to the others once it is durable here.
   * A crash just then therefore keeps it from all others.
   * @throws InvalidArgumentError, WorldNotHostedError, and as `Storage.deposit` when the node refuses writes
   */
  publish(event: EventDraft): Publication {
    requireKnownOptions('events.publish', event, EVENT_DRAFT)
    return this.#core.events.publications.publish(event)
  }

  /** Publishes several events in this order. When one is refused, none is published. @throws as `publish` */
  publishAll(events: readonly EventDraft[]): Publication[] {
    for (const event of events) requireKnownOptions('events.publishAll', event, EVENT_DRAFT)
    return this.#core.events.publications.publishAll(events)
  }

  /**
   * Iterates over future events that match the filter: published events, changes of anchors and transfers, and
   * SERVER_JOIN, SERVER_LEAVE and STORAGE_SYNC_FULL as this server sees them. The iteration ends when `signal`
   * fires, the node stops or the loop exits. It throws OverloadedError if the reader falls too far behind.
   * @throws InvalidArgumentError
   */
  subscribe(options: EventStreamOptions = {}): AsyncIterableIterator<SyncEvent> {
    if (typeof options === 'function')
      throw new InvalidArgumentError(
        'events.subscribe is for a `for await` loop; give a function to events.listen',
      )
    requireKnownOptions('events.subscribe', options, {
      types: true,
      entityType: true,
      entityId: true,
      world: true,
      signal: true,
    })
    return this.#core.events.subscriptions.stream(options)
  }

  /**
   * Delivers the same events as `subscribe` to a callback, until `unlisten` is called or the node stops. A
   * subscriber that is slow, throws or rejects affects neither the node nor other subscribers.
   * @throws InvalidArgumentError; ConflictError if the subscriber is already listening
   */
  listen(subscriber: SyncSubscriber | SyncListener): void {
    this.#core.events.subscriptions.add(subscriberOf(subscriber))
  }

  /** Stops delivering events to the subscriber. It does nothing if the subscriber is not listening. */
  unlisten(subscriber: SyncSubscriber | SyncListener): void {
    this.#core.events.subscriptions.remove(subscriberOf(subscriber))
  }
}
