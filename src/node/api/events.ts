import type { SyncEvent } from '../../base/model/event.js'
import { type OptionNames, requireKnownOptions } from '../../base/model/options.js'
import type { EventStreamOptions, SyncSubscriber } from '../../base/model/subscriber.js'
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

/** `node.events`: what happens in the mesh, and events of the application's own. */
export class Events {
  readonly #core: NodeCore

  /** @internal */
  constructor(core: NodeCore) {
    this.#core = core
  }

  /**
   * Publishes an event to all servers, or to those that host its world. It is kept for `retentionMs`. This server delivers it
   * at once, the others when it is durable here.
   * @throws InvalidArgumentError, WorldNotHostedError, and as `Storage.deposit` when the node takes no writes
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
   * Events from now on that pass the filter: published ones, changes of anchors and transfers, and SERVER_JOIN,
   * SERVER_LEAVE and STORAGE_SYNC_FULL as this server sees them. Ends with `signal`, with the node, or when the loop
   * ends. The iteration throws OverloadedError when the reader lets too many events wait.
   * @throws InvalidArgumentError
   */
  subscribe(options: EventStreamOptions = {}): AsyncIterableIterator<SyncEvent> {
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
   * Calls the subscriber for the same events, until `unlisten` or the end of the node. It may be slow, throw or reject: the
   * node and other subscribers go on.
   * @throws InvalidArgumentError; ConflictError when it listens already
   */
  listen(subscriber: SyncSubscriber): void {
    this.#core.events.subscriptions.add(subscriber)
  }

  /** The subscriber gets no further event. Nothing happens when it does not listen. */
  unlisten(subscriber: SyncSubscriber): void {
    this.#core.events.subscriptions.remove(subscriber)
  }
}
