import type { ReadLevel } from '../../base/model/consistency.js'
import type { SyncEvent } from '../../base/model/event.js'
import { requireKnownOptions } from '../../base/model/options.js'
import type { EventStreamOptions, SyncSubscriber } from '../../base/model/subscriber.js'
import { WatchStream } from '../../consensus/registry/watch-stream.js'
import { type WriteAccess, writeAccess } from '../access/writes.js'
import type { MeshNode } from '../mesh-node.js'
import type { Patience } from './call-options.js'
import { Counters } from './counters.js'

/** A provider's session with a node, which lasts from `connect` until `disconnect` or until the node stops. */
export class Connection {
  readonly counters: Counters
  readonly #core: WriteAccess
  /**
   * The active subscribers, each with the stream that it feeds, if any. Each is removed by `unsubscribe`, the end of its
   * loop, or `disconnect`.
   */
  readonly #listening = new Map<SyncSubscriber, WatchStream<SyncEvent> | undefined>()
  #isOpen = true

  constructor(readonly node: MeshNode) {
    this.#core = writeAccess(node)
    this.counters = new Counters(node)
    node.on('stopped', this.end)
  }

  get isOpen(): boolean {
    return this.#isOpen
  }

  readonly end = (): void => {
    this.#isOpen = false
    this.node.off('stopped', this.end)
    for (const [subscriber, stream] of [...this.#listening]) {
      if (stream) stream.end()
      else this.unsubscribe(subscriber)
    }
  }

  subscribe(subscriber: SyncSubscriber): void {
    this.node.events.listen(subscriber)
    this.#listening.set(subscriber, undefined)
  }

  unsubscribe(subscriber: SyncSubscriber): void {
    if (this.#listening.delete(subscriber)) this.node.events.unlisten(subscriber)
  }

  events(options: EventStreamOptions): AsyncIterableIterator<SyncEvent> {
    requireKnownOptions('events', options, {
      types: true,
      entityType: true,
      entityId: true,
      world: true,
      signal: true,
    })
    const { signal, ...filter } = options
    const subscriber: SyncSubscriber = { ...filter, onEvent: (event) => stream.push(event) }
    this.subscribe(subscriber)
    const stream = new WatchStream<SyncEvent>(() => this.unsubscribe(subscriber), signal)
    if (this.#listening.has(subscriber)) this.#listening.set(subscriber, stream)
    return stream
  }

  read<Value>(level: ReadLevel, patience: Patience, take: () => Value): Promise<Value> {
    return this.#core.read(this.#core.durableState.partitions.shared, { level, ...patience }, take)
  }
}
