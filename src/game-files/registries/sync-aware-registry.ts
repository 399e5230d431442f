import { AbortedError, InvalidArgumentError, OutcomeUnknownError } from '../../base/model/errors.js'
import { requireKnownOptions } from '../../base/model/options.js'
import type { SyncProvider } from '../../base/model/sync-provider.js'
import { whenAborted } from '../../base/util/abort.js'
import { armLimit } from '../../base/util/deadline.js'
import { DEFAULT_STRONG_TIMEOUT_MS, type StrongOptions } from '../../consensus/group/strong-keys.js'
import type { Anchor } from '../../consensus/registry/anchor.js'
import {
  type AnchorDeletionOptions,
  Anchors,
  type NewAnchor,
  type VersionOptions,
} from '../../consensus/registry/anchors.js'
import type { ContainerTransfer } from '../../consensus/registry/container-transfer.js'
import {
  ContainerTransfers,
  type NewContainerTransfer,
} from '../../consensus/registry/container-transfers.js'
import type { Entity as StoredEntity } from '../../consensus/registry/entity.js'
import { ANCHOR, CONTAINER_TRANSFER, STORAGE, TRANSFER } from '../../consensus/registry/entity-types.js'
import {
  type NewStorageDefinition,
  type StorageDefinition,
  StorageDefinitions,
} from '../../consensus/registry/storages.js'
import type { Transfer } from '../../consensus/registry/transfer.js'
import { type NewTransfer, Transfers } from '../../consensus/registry/transfers.js'
import { WatchStream } from '../../consensus/registry/watch-stream.js'
import { registryAccess } from '../../node/access/registry.js'
import { MeshNode } from '../../node/mesh-node.js'
import { MeshSyncProvider } from '../../node/provider/mesh-sync-provider.js'
import { type MirroredTable, openMirror } from './open-mirror.js'
import type { RegistryChange, RegistryDelegate } from './registry-delegate.js'
import type { RegistryMirror } from './registry-mirror.js'
import { checkRegistryOptions, type RegistryOptions } from './registry-options.js'
import { contentOf } from './table-adoption.js'

/**
 * By delegate, the registry that has followed its provider to a new node. A game may instead wrap its table anew after each
 * `connect`, and the new registry then takes the place of that one.
 */
const reconnected = new WeakMap<object, { readonly type: unknown; close(): Promise<void> }>()

interface CallLimit {
  restMs(): number
  /** `soFar` begins the message of the error with which the limit ends the work. */
  wait<Result>(soFar: string, work: (signal: AbortSignal) => Promise<Result>): Promise<Result>
}

/**
 * A host's own registry, kept in step with the mesh on every server. Changes go through the strong keys, so all servers have them in
 * one order, and no two servers can register the same thing.
 */
export abstract class SyncAwareRegistry<Entity extends { readonly id: string; readonly version: number }>
  implements AsyncDisposable
{
  readonly #table: MirroredTable<Entity & StoredEntity>
  #node!: MeshNode
  #mirror!: RegistryMirror<Entity & StoredEntity>
  /** Each is removed when its loop ends. */
  readonly #streams = new Set<WatchStream<RegistryChange<Entity>>>()
  /** By id, the end of the calls that `#inOrder` has queued. The last of them removes it. */
  readonly #queues = new Map<string, Promise<void>>()
  readonly #leaveProvider: (() => void) | undefined
  readonly #onStopped = (): void => void this.#stopMirror()

  /** @internal */
  constructor(mesh: MeshNode | SyncProvider, table: MirroredTable<Entity & StoredEntity>) {
    const { delegate, options, type } = table
    const node = nodeOf(mesh)
    checkRegistryOptions(options)
    this.#table = table
    const former = reconnected.get(delegate)
    this.#follow(node, former?.type === type ? former.close() : undefined)
    if (!(mesh instanceof MeshSyncProvider)) return
    this.#leaveProvider = mesh.onConnected((next) => {
      if (next === this.#node) return
      reconnected.set(delegate, { type, close: () => this.close() })
      this.#follow(next, this.#stopMirror())
    })
  }

  /**
   * Resolves when the delegate has all that this server knows of at present. After a start, it first waits a few seconds for a
   * majority. Without one it resolves all the same, and rows are adopted and removed later.
   * A table without rows to adopt then gets what the server's own copy has. The registry brings back no row whose
   * removal the table has stored, and follows a provider that connects again.
   * @throws NotRunningError after `close`, and while the node is stopped
   */
  caughtUp(): Promise<void> {
    return this.#mirror.caughtUp()
  }

  /**
   * Iterates over the changes applied to the delegate from now on, until `signal` fires, the node stops, `close` is called or the
   * loop exits. The iteration throws OverloadedError if the reader falls too far behind.
   */
  changes(options: { readonly signal?: AbortSignal } = {}): AsyncIterableIterator<RegistryChange<Entity>> {
    requireKnownOptions('changes', options, { signal: true })
    const stream = new WatchStream<RegistryChange<Entity>>(
      (ended) => this.#streams.delete(ended),
      options.signal,
    )
    this.#streams.add(stream)
    return stream
  }

  /** Stops mirroring once the delegate's current call returns. The mesh's data is unaffected. Idempotent. */
  async close(): Promise<void> {
    this.#leaveProvider?.()
    await this.#stopMirror()
  }

  /** Closes the registry; for `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /** @internal Creates an entity, and waits until the delegate has it. */
  protected async taken(
    row: { readonly id?: string | undefined },
    options: StrongOptions,
    write: (node: MeshNode, options: StrongOptions) => Promise<Entity & StoredEntity>,
  ): Promise<Entity> {
    const mirror = this.#mirror
    const limit = this.#limitOf(options)
    return this.#inOrder({ id: row?.id, limit, options }, async (rest) => {
      const entity = await write(this.#node, rest)
      await limit.wait(`the mesh has ${this.#table.type.name} ${entity.id}`, (signal) =>
        mirror.registered(entity, signal),
      )
      return entity
    })
  }

  /** @internal Deletes an entity, and waits until the delegate has removed it. */
  protected async gone<Options extends VersionOptions>(
    id: string,
    options: Options,
    write: (node: MeshNode, options: Options) => Promise<void>,
  ): Promise<void> {
    const mirror = this.#mirror
    const limit = this.#limitOf(options)
    const what = `${this.#table.type.name} ${id}`
    const discard = (signal: AbortSignal) =>
      mirror.discardIfRefused(id, options.expectedVersion !== undefined, signal)
    return this.#inOrder({ id, limit, options }, async (rest) => {
      const mayBeRefused = mirror.mayBeRefused(id)
      if (mayBeRefused && (await limit.wait(`${what} is not adopted`, discard))) return
      await write(this.#node, mayBeRefused ? { ...options, timeoutMs: limit.restMs() } : rest)
      await limit.wait(`the mesh has deleted ${what}`, (signal) => mirror.unregistered(id, signal))
    })
  }

  /** A call for a row that may be refused can wait for the adoption, and later calls for that id must not overtake it. */
  #inOrder<Options extends StrongOptions, Result>(
    {
      id,
      limit,
      options,
    }: { readonly id: string | undefined; readonly limit: CallLimit; readonly options: Options },
    call: (options: Options) => Promise<Result>,
  ): Promise<Result> {
    const queues = this.#queues
    if (id === undefined || !(queues.has(id) || this.#mirror.mayBeRefused(id))) return call(options)
    const earlier = queues.get(id)
    const afterEarlier = async () => {
      await limit.wait(`an earlier call for ${this.#table.type.name} ${id} is under way`, (signal) =>
        Promise.race([earlier, whenAborted(signal)]).then(() => signal.throwIfAborted()),
      )
      return call({ ...options, timeoutMs: limit.restMs() })
    }
    const result = earlier ? afterEarlier() : call(options)
    const over: Promise<void> = Promise.allSettled([earlier, result]).then(() => {
      if (queues.get(id) === over) queues.delete(id)
    })
    queues.set(id, over)
    return result
  }

  /** The write and the waits for the delegate share the call's time limit. */
  #limitOf({ signal, timeoutMs = DEFAULT_STRONG_TIMEOUT_MS }: StrongOptions): CallLimit {
    const { clock, scheduler } = registryAccess(this.#node).environment
    const endMs = clock.monotonicMs() + timeoutMs
    const restMs = () => Math.max(0, endMs - clock.monotonicMs())
    const wait: CallLimit['wait'] = (soFar, work) => {
      const patience = new AbortController()
      const disarm = armLimit(scheduler, { signal, timeoutMs: restMs() }, (why) =>
        patience.abort(
          why === 'aborted'
            ? new AbortedError(`${soFar}, and the signal fired before the game's table had the change`)
            : new OutcomeUnknownError(
                `${soFar}, and the game's table has not got the change within ${timeoutMs} ms. The log says whether the table throws or the majority is away`,
              ),
        ),
      )
      return work(patience.signal).finally(disarm)
    }
    return { restMs, wait }
  }

  #follow(node: MeshNode, after: Promise<void> | undefined): void {
    this.#node = node
    this.#mirror = openMirror(node, this.#table, (change) => {
      for (const stream of this.#streams) stream.push(change)
    })
    this.#mirror.start(after)
    node.on('stopped', this.#onStopped)
  }

  async #stopMirror(): Promise<void> {
    const streams = [...this.#streams]
    this.#node.off('stopped', this.#onStopped)
    await this.#mirror.stop()
    for (const stream of streams) stream.end()
  }
}

/** Keeps a host's registry of anchors in step with the mesh. Errors are those of `node.anchors`. */
export class SyncAwareAnchorRegistry extends SyncAwareRegistry<Anchor> {
  /** Starts mirroring into the delegate. @throws InvalidArgumentError */
  constructor(
    mesh: MeshNode | SyncProvider,
    delegate: RegistryDelegate<Anchor>,
    options: RegistryOptions<NewAnchor> = {},
  ) {
    super(mesh, { type: ANCHOR, Calls: Anchors, delegate, options })
  }

  /**
   * Creates an anchor for all servers. Resolves when the delegate here has it; other servers follow. On the block of a refused row, it
   * resolves with a warning, and the delegate gets it once that row is unregistered.
   * @throws as `node.anchors.create`, and OutcomeUnknownError if the delegate has not taken it in time. After AbortedError it may exist.
   */
  register(anchor: NewAnchor, options: StrongOptions = {}): Promise<Anchor> {
    return this.taken(anchor, options, (node, rest) => node.anchors.create(contentOf(anchor), rest))
  }

  /** Deletes an anchor for all servers. Resolves when the delegate here has removed it. @throws as `node.anchors.delete` */
  unregister(id: string, options: AnchorDeletionOptions = {}): Promise<void> {
    return this.gone(id, options, (node, rest) => node.anchors.delete(id, rest))
  }
}

/** Keeps a host's registry of transfers in step with the mesh. Errors are those of `node.transfers`. */
export class SyncAwareTransferRegistry extends SyncAwareRegistry<Transfer> {
  /** Starts mirroring into the delegate. @throws InvalidArgumentError */
  constructor(
    mesh: MeshNode | SyncProvider,
    delegate: RegistryDelegate<Transfer>,
    options: RegistryOptions<NewTransfer> = {},
  ) {
    super(mesh, { type: TRANSFER, Calls: Transfers, delegate, options })
  }

  /** Creates a transfer for all servers; otherwise as `SyncAwareAnchorRegistry.register`. */
  register(transfer: NewTransfer, options: StrongOptions = {}): Promise<Transfer> {
    return this.taken(transfer, options, (node, rest) => node.transfers.create(contentOf(transfer), rest))
  }

  /** Deletes a transfer for all servers. @throws as `node.transfers.delete` */
  unregister(id: string, options: VersionOptions = {}): Promise<void> {
    return this.gone(id, options, (node, rest) => node.transfers.delete(id, rest))
  }
}

/** Keeps a host's registry of container transfers, such as hoppers, in step with the mesh. Errors are those of `node.containerTransfers`. */
export class SyncAwareContainerTransferRegistry extends SyncAwareRegistry<ContainerTransfer> {
  /** Starts mirroring into the delegate. @throws InvalidArgumentError */
  constructor(
    mesh: MeshNode | SyncProvider,
    delegate: RegistryDelegate<ContainerTransfer>,
    options: RegistryOptions<NewContainerTransfer> = {},
  ) {
    super(mesh, { type: CONTAINER_TRANSFER, Calls: ContainerTransfers, delegate, options })
  }

  /** Creates a container transfer for all servers; otherwise as `SyncAwareAnchorRegistry.register`. */
  register(transfer: NewContainerTransfer, options: StrongOptions = {}): Promise<ContainerTransfer> {
    return this.taken(transfer, options, (node, rest) =>
      node.containerTransfers.create(contentOf(transfer), rest),
    )
  }

  /** Deletes a container transfer for all servers. @throws as `node.containerTransfers.delete` */
  unregister(id: string, options: VersionOptions = {}): Promise<void> {
    return this.gone(id, options, (node, rest) => node.containerTransfers.delete(id, rest))
  }
}

/** Keeps a host's registry of storages in step with the mesh. Errors are those of `node.storages`. */
export class SyncAwareStorageRegistry extends SyncAwareRegistry<StorageDefinition> {
  /** Starts mirroring into the delegate. @throws InvalidArgumentError */
  constructor(
    mesh: MeshNode | SyncProvider,
    delegate: RegistryDelegate<StorageDefinition>,
    options: RegistryOptions<NewStorageDefinition | StorageDefinition> = {},
  ) {
    super(mesh, { type: STORAGE, Calls: StorageDefinitions, delegate, options })
  }

  /** Defines a storage for all servers; otherwise as `SyncAwareAnchorRegistry.register`. */
  register(storage: NewStorageDefinition, options: StrongOptions = {}): Promise<StorageDefinition> {
    return this.taken(storage, options, (node, rest) => node.storages.create(contentOf(storage), rest))
  }

  /** Removes the definition of a storage for all servers. Its items stay. @throws as `node.storages.delete` */
  unregister(id: string, options: VersionOptions = {}): Promise<void> {
    return this.gone(id, options, (node, rest) => node.storages.delete(id, rest))
  }
}

/** @throws InvalidArgumentError, or NotConnectedError for a provider that is not connected */
function nodeOf(mesh: MeshNode | SyncProvider): MeshNode {
  if (mesh instanceof MeshNode) return mesh
  if (mesh instanceof MeshSyncProvider) return mesh.node
  throw new InvalidArgumentError(
    'a registry needs a MeshNode, or a connected provider from node.provider or createSyncProvider()',
  )
}
