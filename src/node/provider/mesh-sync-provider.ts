import type { ConsistencyLevel } from '../../base/model/consistency.js'
import {
  ConfigError,
  ConflictError,
  InvalidArgumentError,
  NotConnectedError,
  NotRunningError,
} from '../../base/model/errors.js'
import type { SyncEvent } from '../../base/model/event.js'
import type { ServerIdentity } from '../../base/model/identity.js'
import type { Lock, LockOptions } from '../../base/model/lock.js'
import {
  checkSubscriber,
  type EventStreamOptions,
  type SyncListener,
  type SyncSubscriber,
  subscriberOf,
} from '../../base/model/subscriber.js'
import type {
  EventDraft,
  LevelOptions,
  SetStateOptions,
  SyncProvider,
} from '../../base/model/sync-provider.js'
import { checkStateKey } from '../../items/shared/shared-state.js'
import type { MeshNode } from '../mesh-node.js'
import { checkDelta, checkLevelOptions } from './call-options.js'
import { Connection } from './connection.js'

/** The defaults and limits for a provider's calls. */
export interface ProviderDefaults {
  readonly level: ConsistencyLevel
  /** The most events in one `publishBatch`. */
  readonly maxBatchSize: number
}

/** Where the node of a provider comes from. */
export interface NodeSource {
  /** The identity under which the node takes part in the mesh. */
  readonly identity: ServerIdentity
  /** Returns a running node. */
  open(): Promise<MeshNode>
  /** Called when the provider no longer needs the node. */
  close(node: MeshNode): Promise<void>
}

export const DEFAULT_BATCH_SIZE = 1_000
export const DEFAULT_LEVEL: ConsistencyLevel = 'EVENTUAL'

/**
 * The `SyncProvider` implementation on top of a node. `MeshNode.provider` is connected as long as its node runs; its
 * `disconnect` suspends the provider's subscriptions and leaves the node running. A provider from `createSyncProvider`
 * starts and stops a node of its own.
 */
export class MeshSyncProvider implements SyncProvider {
  readonly #source: NodeSource
  readonly #defaults: ProviderDefaults
  #connection: Connection | undefined
  /** One for each registry on this provider, removed when that is closed. */
  readonly #onConnected = new Set<(node: MeshNode) => void>()
  /** They listen whenever the provider is connected. Each is removed by `unsubscribe`. */
  readonly #subscribers = new Set<SyncSubscriber>()
  /** Serialises `connect` and `disconnect`. */
  #last: Promise<unknown> = Promise.resolve()

  /** @internal */
  constructor(source: NodeSource, defaults: ProviderDefaults) {
    this.#source = source
    this.#defaults = defaults
  }

  /** @internal The provider of a node that runs. */
  static of(node: MeshNode): MeshSyncProvider {
    let hasStopped = false
    node.on('stopped', () => {
      hasStopped = true
    })
    const source: NodeSource = {
      get identity() {
        return node.identity
      },
      open: async () => {
        if (hasStopped) throw new NotRunningError('the node of this provider has stopped')
        return node
      },
      close: () => node.flush(),
    }
    const provider = new MeshSyncProvider(source, { level: DEFAULT_LEVEL, maxBatchSize: DEFAULT_BATCH_SIZE })
    provider.#connection = new Connection(node)
    return provider
  }

  /**
   * The node behind this provider, for storages and other features outside `SyncProvider`. @throws NotConnectedError
   */
  get node(): MeshNode {
    return this.#connected().node
  }

  get connected(): boolean {
    return this.#connection?.isOpen ?? false
  }

  connect(identity: ServerIdentity): Promise<void> {
    return this.#inTurn(async () => {
      requireSame(identity, this.#source.identity)
      if (this.connected) return
      const node = await this.#source.open()
      await this.#attach(node)
      for (const listener of [...this.#onConnected]) listener(node)
    })
  }

  /** The node may refuse a subscriber's name. `connect` then fails as a whole, rather than leave that one deaf. */
  async #attach(node: MeshNode): Promise<void> {
    const connection = new Connection(node)
    try {
      for (const subscriber of this.#subscribers) connection.subscribe(subscriber)
      this.#connection = connection
    } catch (error) {
      connection.end()
      await this.#source.close(node)
      throw error
    }
  }

  /** @internal Calls the listener at each later `connect`, until the returned function is called. */
  onConnected(listener: (node: MeshNode) => void): () => void {
    this.#onConnected.add(listener)
    return () => this.#onConnected.delete(listener)
  }

  disconnect(): Promise<void> {
    return this.#inTurn(async () => {
      const connection = this.#connection
      this.#connection = undefined
      if (!connection?.isOpen) return
      connection.end()
      await this.#source.close(connection.node)
    })
  }

  async publish(event: EventDraft, options: LevelOptions = {}): Promise<SyncEvent> {
    const { node } = this.#connected()
    const { level, patience } = checkLevelOptions('publish', options, this.#defaults.level)
    const publication = node.events.publish(event)
    await publication.receipt.reached(level, patience)
    return publication.event
  }

  async publishBatch(events: readonly EventDraft[], options: LevelOptions = {}): Promise<SyncEvent[]> {
    const { node } = this.#connected()
    const { level, patience } = checkLevelOptions('publishBatch', options, this.#defaults.level)
    const { maxBatchSize } = this.#defaults
    if (!Array.isArray(events) || events.length > maxBatchSize)
      throw new InvalidArgumentError(`publishBatch: a list of at most ${maxBatchSize} events`)
    const publications = node.events.publishAll(events)
    // The writes of one world are committed and replicated in order, so the last one covers them all.
    const lastOfWorld = new Map(publications.map(({ event, receipt }) => [event.world, receipt]))
    await Promise.all([...lastOfWorld.values()].map((receipt) => receipt.reached(level, patience)))
    return publications.map(({ event }) => event)
  }

  subscribe(given: SyncSubscriber | SyncListener): void {
    const subscriber = subscriberOf(given)
    if (this.#subscribers.has(subscriber)) return
    checkSubscriber('subscribe', subscriber)
    const { name } = subscriber
    if (name !== undefined && [...this.#subscribers].some((other) => other.name === name))
      throw new ConflictError(`somebody listens as ${JSON.stringify(name)} already`)
    if (this.connected) this.#connected().subscribe(subscriber)
    this.#subscribers.add(subscriber)
  }

  unsubscribe(given: SyncSubscriber | SyncListener): void {
    const subscriber = subscriberOf(given)
    this.#subscribers.delete(subscriber)
    this.#connection?.unsubscribe(subscriber)
  }

  events(options: EventStreamOptions = {}): AsyncIterableIterator<SyncEvent> {
    return this.#connected().events(options)
  }

  async executeAtomic<Value>(
    lockKey: string,
    operation: (lock: Lock) => Promise<Value> | Value,
    options: LockOptions = {},
  ): Promise<Value> {
    return this.#connected().node.locks.executeAtomic(lockKey, operation, options)
  }

  async incrementCounter(key: string, delta: number | bigint, options: LevelOptions = {}): Promise<bigint> {
    const { counters } = this.#connected()
    // The provider's default level does not apply, since any weaker one would give numbers twice.
    const { level, patience } = checkLevelOptions('incrementCounter', options, 'STRONG')
    const amount = checkDelta(delta)
    if (level === 'STRONG') return counters.addStrongly(key, amount, patience)
    const { receipt, value } = counters.addWeakly(key, amount)
    await receipt.reached(level, patience)
    return value
  }

  async getState(key: string, options: LevelOptions = {}): Promise<Uint8Array | undefined> {
    const connection = this.#connected()
    const { level, patience } = checkLevelOptions('getState', options, this.#defaults.level)
    checkStateKey(key)
    return connection.read(level === 'EVENTUAL' ? 'LOCAL' : level, patience, () =>
      connection.node.state.get(key),
    )
  }

  async setState(key: string, value: Uint8Array | undefined, options: SetStateOptions = {}): Promise<void> {
    const { node } = this.#connected()
    const { level, patience } = checkLevelOptions('setState', options, this.#defaults.level, {
      level: true,
      timeoutMs: true,
      signal: true,
      timeToLiveMs: true,
    })
    const { timeToLiveMs } = options
    const receipt = node.state.set(key, value, timeToLiveMs === undefined ? {} : { timeToLiveMs })
    await receipt.reached(level, patience)
  }

  #connected(): Connection {
    if (this.#connection?.isOpen) return this.#connection
    throw new NotConnectedError('this provider is not connected: call connect first')
  }

  #inTurn(step: () => Promise<void>): Promise<void> {
    const result = this.#last.then(step)
    this.#last = result.catch(() => undefined)
    return result
  }
}

/** @throws ConfigError */
function requireSame(given: ServerIdentity, own: ServerIdentity): void {
  for (const field of ['serverId', 'clusterId', 'hostname', 'port'] as const) {
    if (given?.[field] === own[field]) continue
    throw new ConfigError(
      `connect: ${field} is ${JSON.stringify(given?.[field])}, and this provider is configured with ${JSON.stringify(own[field])}`,
    )
  }
}
