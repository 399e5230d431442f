import { ConflictError } from '../../base/model/errors.js'
import type { SyncEvent } from '../../base/model/event.js'
import {
  asksForStorageEvents,
  checkEventFilter,
  checkSubscriber,
  type EventFilter,
  type EventStreamOptions,
  passesFilter,
  type SyncSubscriber,
} from '../../base/model/subscriber.js'
import { WatchStream } from '../../consensus/registry/watch-stream.js'
import type { SubscriberRecord } from '../../durable/subscribers/subscriber-log.js'
import { Delivery, type DeliveryOptions } from './delivery.js'
import type { NamedSubscriber, NamedSubscribers } from './named-subscribers.js'

export interface SubscriptionsOptions extends DeliveryOptions {
  /** Reports whether any reader wants STORAGE_DEPOSIT or STORAGE_WITHDRAW events. */
  readonly onStorageReaders: (isWanted: boolean) => void
  readonly named: NamedSubscribers
}

interface Reader {
  readonly filter: EventFilter
  readonly isNamed?: true
  readonly push: (event: SyncEvent) => void
  end(): void
}

/** Dispatches a node's events to its streams and subscribers, each through its own filter. */
export class Subscriptions {
  /** The readers, keyed by their stream or subscriber object. Each is removed when its loop ends, or by `unlisten`. */
  private readonly readers = new Map<object, Reader>()
  /**
   * The named subscribers that currently have a listener attached. There are at most `MAX_SUBSCRIBER_NAMES`, and
   * `unlisten` removes them.
   */
  private readonly listening = new Map<SyncSubscriber, NamedSubscriber>()
  private hasEnded = false

  constructor(private readonly options: SubscriptionsOptions) {}

  /** Restores the named subscribers, whose events are queued from node start even if they attach later. */
  start(): void {
    for (const named of this.options.named.revive()) this.setNamed(named)
  }

  /** See `NamedSubscribers.adopt`. */
  adopt(records: readonly SubscriberRecord[]): void {
    for (const named of this.options.named.adopt(records)) this.setNamed(named)
  }

  push(event: SyncEvent): void {
    for (const reader of this.readers.values()) if (passesFilter(reader.filter, event)) reader.push(event)
  }

  /** An event from before this node's start has arrived, which is news only to the named subscribers. */
  pushEarlier(event: SyncEvent): void {
    for (const { filter, isNamed, push } of this.readers.values())
      if (isNamed && passesFilter(filter, event)) push(event)
  }

  /** Signals a gap to the readers whose filter satisfies `isConcerned`. */
  missed(isConcerned: (filter: EventFilter) => boolean): void {
    const event = this.options.missed()
    for (const { filter, push } of this.readers.values()) if (isConcerned(filter)) push(event)
  }

  /** @throws InvalidArgumentError */
  stream({ signal, ...given }: EventStreamOptions): AsyncIterableIterator<SyncEvent> {
    const filter = checkEventFilter('events.subscribe', given)
    const stream = new WatchStream<SyncEvent>((ended) => this.delete(ended), signal)
    if (this.hasEnded || signal?.aborted) stream.end()
    else this.set(stream, { filter, push: (event) => stream.push(event), end: () => stream.end() })
    return stream
  }

  /** @throws InvalidArgumentError; ConflictError when it listens already */
  add(subscriber: SyncSubscriber): void {
    const filter = checkSubscriber('events.listen', subscriber)
    if (this.readers.has(subscriber) || this.listening.has(subscriber))
      throw new ConflictError('this subscriber is subscribed already')
    if (this.hasEnded) return
    if (subscriber.name !== undefined) {
      this.addNamed(subscriber, subscriber.name, filter)
      return
    }
    const delivery = new Delivery(subscriber, this.options)
    this.set(subscriber, { filter, push: (event) => delivery.push(event), end: () => delivery.end() })
  }

  private addNamed(subscriber: SyncSubscriber, name: string, filter: EventFilter): void {
    const { named } = this.options
    const known = named.of(name, filter)
    for (const outdated of known.outdated) {
      named.forget(outdated)
      this.delete(outdated)
    }
    this.setNamed(known.subscriber)
    this.listening.set(subscriber, known.subscriber)
    known.subscriber.delivery.attach(subscriber)
  }

  private setNamed(named: NamedSubscriber): void {
    const { delivery, filter } = named
    this.set(named, {
      filter,
      isNamed: true,
      push: (event) => delivery.push(event),
      end: () => delivery.end(),
    })
  }

  remove(subscriber: SyncSubscriber): void {
    const named = this.listening.get(subscriber)
    if (named) {
      this.listening.delete(subscriber)
      named.delivery.detach()
      this.options.named.used(named)
      return
    }
    this.readers.get(subscriber)?.end()
    this.delete(subscriber)
  }

  end(): void {
    this.hasEnded = true
    for (const reader of [...this.readers.values()]) reader.end()
    this.readers.clear()
    this.listening.clear()
    this.options.onStorageReaders(false)
  }

  private set(key: object, reader: Reader): void {
    this.readers.set(key, reader)
    if (asksForStorageEvents(reader.filter)) this.options.onStorageReaders(true)
  }

  private delete(key: object): void {
    const reader = this.readers.get(key)
    this.readers.delete(key)
    if (!reader || !asksForStorageEvents(reader.filter)) return
    const others = [...this.readers.values()]
    this.options.onStorageReaders(others.some(({ filter }) => asksForStorageEvents(filter)))
  }
}
