import { AbortedError, InvalidArgumentError } from '../../base/model/errors.js'
import { requireKnownOptions } from '../../base/model/options.js'
import type { SyncProvider } from '../../base/model/sync-provider.js'
import { onAbort } from '../../base/util/abort.js'
import type { StrongOptions } from '../../consensus/group/strong-store.js'
import type { KeyValue } from '../../consensus/kv/key-value-store.js'
import { type Anchor, anchorOf } from '../../consensus/registry/anchor.js'
import type { AnchorDeletionOptions, NewAnchor, VersionOptions } from '../../consensus/registry/anchors.js'
import { ANCHOR_PREFIX, STORAGE_PREFIX } from '../../consensus/registry/keys.js'
import {
  type NewStorageDefinition,
  readDefinition,
  type StorageDefinition,
} from '../../consensus/registry/storages.js'
import { type Transfer, transferOf } from '../../consensus/registry/transfer.js'
import { TRANSFERS } from '../../consensus/registry/transfer-records.js'
import type { NewTransfer } from '../../consensus/registry/transfers.js'
import { WatchStream } from '../../consensus/registry/watch-stream.js'
import { strongStoreAccess } from '../../node/access/strong-store.js'
import { MeshNode } from '../../node/mesh-node.js'
import { MeshSyncProvider } from '../../node/provider/mesh-sync-provider.js'
import type { RegistryChange, RegistryDelegate } from './registry-delegate.js'
import { RegistryMirror } from './registry-mirror.js'

interface Source<Entity> {
  readonly prefix: string
  readonly decode: (entry: KeyValue) => Entity
}

/**
 * A host's own registry, kept in step with the mesh on every server. Changes go through the strong store. So all servers have them in one
 * order, and no two servers can register the same thing.
 */
export abstract class SyncAwareRegistry<Entity extends { readonly id: string; readonly version: number }>
  implements AsyncDisposable
{
  readonly #mirror: RegistryMirror<Entity>
  /** Each is removed when its loop ends. */
  readonly #streams = new Set<WatchStream<RegistryChange<Entity>>>()

  /** @internal */
  constructor(node: MeshNode, delegate: RegistryDelegate<Entity>, source: Source<Entity>) {
    const { environment, logger, store } = strongStoreAccess(node)
    this.#mirror = new RegistryMirror({
      ...source,
      delegate,
      store,
      scheduler: environment.scheduler,
      logger,
      onChange: (change) => {
        for (const stream of this.#streams) stream.push(change)
      },
    })
    this.#mirror.start()
    node.on('stopped', () => void this.close())
  }

  /**
   * Resolves when the delegate has all that this server knows of at present. @throws NotRunningError after `close`
   */
  caughtUp(): Promise<void> {
    return this.#mirror.caughtUp()
  }

  /**
   * Iterates over the changes applied to the delegate from now on, until `signal` fires, `close` is called or the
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
    await this.#mirror.stop()
    for (const stream of [...this.#streams]) stream.end()
  }

  /** Closes the registry; for `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /** @internal Waits until the delegate has the entity that was just written. */
  protected async taken<Result extends Entity>(
    entity: Result,
    signal: AbortSignal | undefined,
  ): Promise<Result> {
    await unlessAborted(this.#mirror.registered(entity.id, entity.version), signal)
    return entity
  }

  /** @internal */
  protected gone(id: string, signal: AbortSignal | undefined): Promise<void> {
    return unlessAborted(this.#mirror.unregistered(id), signal)
  }
}

/** Keeps a host's registry of anchors in step with the mesh. Errors are those of `node.anchors`. */
export class SyncAwareAnchorRegistry extends SyncAwareRegistry<Anchor> {
  readonly #node: MeshNode

  /** Starts mirroring into the delegate. */
  constructor(mesh: MeshNode | SyncProvider, delegate: RegistryDelegate<Anchor>) {
    const node = nodeOf(mesh)
    super(node, delegate, { prefix: ANCHOR_PREFIX, decode: anchorOf })
    this.#node = node
  }

  /**
   * Creates an anchor for all servers. Resolves when the delegate here has it; other servers follow. @throws as
   * `node.anchors.create`. After AbortedError it may exist.
   */
  async register(anchor: NewAnchor, options: StrongOptions = {}): Promise<Anchor> {
    return this.taken(await this.#node.anchors.create(anchor, options), options.signal)
  }

  /** Deletes an anchor for all servers. Resolves when the delegate here has removed it. @throws as `node.anchors.delete` */
  async unregister(id: string, options: AnchorDeletionOptions = {}): Promise<void> {
    await this.#node.anchors.delete(id, options)
    await this.gone(id, options.signal)
  }
}

/** Keeps a host's registry of transfers in step with the mesh. Errors are those of `node.transfers`. */
export class SyncAwareTransferRegistry extends SyncAwareRegistry<Transfer> {
  readonly #node: MeshNode

  /** Starts mirroring into the delegate. */
  constructor(mesh: MeshNode | SyncProvider, delegate: RegistryDelegate<Transfer>) {
    const node = nodeOf(mesh)
    super(node, delegate, { prefix: TRANSFERS.stem, decode: transferOf })
    this.#node = node
  }

  /** Creates a transfer for all servers; otherwise as `SyncAwareAnchorRegistry.register`. */
  async register(transfer: NewTransfer, options: StrongOptions = {}): Promise<Transfer> {
    return this.taken(await this.#node.transfers.create(transfer, options), options.signal)
  }

  /** Deletes a transfer for all servers. @throws as `node.transfers.delete` */
  async unregister(id: string, options: VersionOptions = {}): Promise<void> {
    await this.#node.transfers.delete(id, options)
    await this.gone(id, options.signal)
  }
}

/** Keeps a host's registry of storages in step with the mesh. Errors are those of `node.storages`. */
export class SyncAwareStorageRegistry extends SyncAwareRegistry<StorageDefinition> {
  readonly #node: MeshNode

  /** Starts mirroring into the delegate. */
  constructor(mesh: MeshNode | SyncProvider, delegate: RegistryDelegate<StorageDefinition>) {
    const node = nodeOf(mesh)
    super(node, delegate, {
      prefix: STORAGE_PREFIX,
      decode: (entry) => readDefinition(strongStoreAccess(node).store, entry),
    })
    this.#node = node
  }

  /** Defines a storage for all servers; otherwise as `SyncAwareAnchorRegistry.register`. */
  async register(storage: NewStorageDefinition, options: StrongOptions = {}): Promise<StorageDefinition> {
    return this.taken(await this.#node.storages.create(storage, options), options.signal)
  }

  /** Removes the definition of a storage for all servers. Its items stay. @throws as `node.storages.delete` */
  async unregister(id: string, options: VersionOptions = {}): Promise<void> {
    await this.#node.storages.delete(id, options)
    await this.gone(id, options.signal)
  }
}

async function unlessAborted(work: Promise<void>, signal: AbortSignal | undefined): Promise<void> {
  let unlisten: () => void = () => undefined
  const aborted = new Promise<never>((_, reject) => {
    unlisten = onAbort(signal, () =>
      reject(new AbortedError('the signal fired before the registry of the host had the change')),
    )
  })
  try {
    await Promise.race([work, aborted])
  } finally {
    unlisten()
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
