import { expectString, expectTuple } from '../../base/codec/expect.js'
import type { WireValue } from '../../base/codec/wire-value.js'
import {
  checkStorageId,
  checkWorldId,
  MAX_STORAGE_ID_LENGTH,
  MAX_WORLD_ID_LENGTH,
} from '../../base/model/names.js'
import { requireKnownOptions } from '../../base/model/options.js'
import type { StoragePlace } from '../../base/model/storage-place.js'
import { keySegment } from '../../base/model/world-position.js'
import type { StrongKeys, StrongOptions } from '../group/strong-keys.js'
import type { Operation } from '../kv/commands.js'
import type { KeyValue } from '../kv/key-value-store.js'
import type { RegistryParts, VersionOptions } from './anchors.js'
import type { StrongReadOptions } from './attempts.js'
import {
  checkCapacity,
  decodeCapacity,
  encodeCapacity,
  type NewStorageCapacity,
  type StorageCapacity,
  sameCapacity,
} from './capacity.js'
import type { Authorship } from './entity.js'
import { decodeEntity, type Entity, encodeEntity, type StoredEntity } from './entity.js'
import { EntityCalls } from './entity-calls.js'
import { CAPACITY_PREFIX, STORAGE_PREFIX } from './keys.js'
import { checkMetadata, type Metadata, metadataFromWire, metadataToWire } from './metadata.js'
import { checkPageOptions, type Page, type PageOptions, readPage } from './pages.js'
import { put, remove, sameWire } from './values.js'

/** The definition of a storage, with application-defined metadata. Its `id` is the storage's id, not a UUID. */
export interface StorageDefinition extends Entity {
  /** The world whose partition holds the storage, or undefined if all servers share it. */
  readonly world: string | undefined
  /** Application-defined data. Empty by default. */
  readonly metadata: Metadata
  /** The limits that `insert`, transactions and transfers respect. It is absent when the storage has none. */
  readonly capacity?: StorageCapacity
}

/** A storage to define. */
export interface NewStorageDefinition {
  /** Id of the storage, as for `node.storage()`. */
  readonly id: string
  /** The world whose partition holds the storage. Default: all servers share it. */
  readonly world?: string
  /** Application-defined data, such as a display name. Default: none. */
  readonly metadata?: Metadata
  /** The limits that `insert`, transactions and transfers respect. By default there are none. */
  readonly capacity?: NewStorageCapacity
}

/** Fields of a definition to change. Each is replaced as a whole, and an absent one stays as it is. */
export interface StorageChanges {
  /** The application's own data. */
  readonly metadata?: Metadata
  /** The new limits, or null for none. A limit below the present content removes nothing: it only stops insertions. */
  readonly capacity?: NewStorageCapacity | null
}

/**
 * Definitions of storages. A storage needs none to hold items: a definition is for what an application wants all servers to know
 * about it. Changes are strong operations with the same errors as those of `Anchors`.
 */
export class StorageDefinitions {
  readonly #parts: RegistryParts
  readonly #calls: EntityCalls<StorageDefinition>
  /**
   * Decoded definitions by their stored entry. Every change of a capacity also rewrites that entry. The decoded form goes
   * with the entry.
   */
  readonly #decoded = new WeakMap<KeyValue, StorageDefinition>()
  #capacitiesAt = { revision: -1, exist: false }

  /** @internal */
  constructor(parts: RegistryParts) {
    this.#parts = parts
    this.#calls = new EntityCalls(parts, {
      api: 'storages',
      noun: 'definition of storage',
      checkId: checkStorageId,
      find: (id) => this.peek(id),
      keyOf: definitionKey,
    })
  }

  /**
   * Defines a storage. Repeating the call with the same content changes nothing.
   * @throws ConflictError if the storage is already defined differently
   */
  async create(input: NewStorageDefinition, options: StrongOptions = {}): Promise<StorageDefinition> {
    requireKnownOptions('storages.create', input, { id: true, world: true, metadata: true, capacity: true })
    const id = checkStorageId(input.id)
    const key = definitionKey(id)
    const wire = contentToWire({
      id,
      world: input.world === undefined ? undefined : checkWorldId(input.world),
      metadata: checkMetadata(input.metadata),
    })
    const capacity = checkCapacity(input.capacity)
    const isSame = (existing: StorageDefinition) =>
      sameWire(contentToWire(existing), wire) && sameCapacity(existing.capacity, capacity)
    return this.#calls.create(id, options, isSame, (author) => {
      const value = encodeEntity(author, wire)
      return {
        comparisons: [{ key, target: 'exists', exists: false }],
        operations: [put(key, value), writeCapacity(id, capacity, author)],
        result: (modRevision) => withCapacity(definitionOf({ key, value, modRevision }), capacity),
      }
    })
  }

  /** Changes the metadata or the capacity. @throws NotFoundError, or ConflictError if `expectedVersion` is outdated */
  async update(
    id: string,
    changes: StorageChanges,
    options: VersionOptions = {},
  ): Promise<StorageDefinition> {
    requireKnownOptions('storages.update', changes, { metadata: true, capacity: true })
    const changesCapacity = changes.capacity !== undefined
    const metadata = changes.metadata === undefined ? undefined : checkMetadata(changes.metadata)
    const given = checkCapacity(changes.capacity)
    return this.#calls.change('update', id, options, (before, { author, key }) => {
      const value = encodeEntity(author, contentToWire({ ...before, metadata: metadata ?? before.metadata }))
      const capacity = changesCapacity ? given : before.capacity
      return {
        operations: [put(key, value), ...(changesCapacity ? [writeCapacity(id, capacity, before)] : [])],
        result: (modRevision) => withCapacity(definitionOf({ key, value, modRevision }), capacity),
      }
    })
  }

  /** Removes a definition. The storage and its items stay. @throws NotFoundError, or ConflictError for another version */
  async delete(id: string, options: VersionOptions = {}): Promise<void> {
    await this.#calls.change('delete', id, options, (_, { key }) => ({
      operations: [remove(key), remove(capacityKey(id))],
    }))
  }

  /** Reads one definition; undefined when there is none. */
  async get(id: string, options: StrongReadOptions = {}): Promise<StorageDefinition | undefined> {
    return this.#calls.get(id, options)
  }

  /** Reads one definition from this server's copy, synchronously. @throws InvalidArgumentError */
  peek(id: string): StorageDefinition | undefined {
    const found = this.#parts.store.get(definitionKey(checkStorageId(id)))
    if (!found) return undefined
    const definition = this.#decoded.get(found) ?? readDefinition(this.#parts.store, found)
    this.#decoded.set(found, definition)
    return definition
  }

  /** @internal Whether any storage has a capacity. Every merged write asks, so the answer is kept for each revision. */
  get hasCapacities(): boolean {
    const { store } = this.#parts
    if (this.#capacitiesAt.revision !== store.revision)
      this.#capacitiesAt = {
        revision: store.revision,
        exist: store.list(CAPACITY_PREFIX, { limit: 1 }).length > 0,
      }
    return this.#capacitiesAt.exist
  }

  /** @internal The limits of a storage, if its definition is for that world. */
  capacityOf({ storage, world }: StoragePlace): StorageCapacity | undefined {
    if (this.#parts.store.get(capacityKey(storage)) === undefined) return undefined
    const definition = this.peek(storage)
    return definition?.world === world ? definition?.capacity : undefined
  }

  /** Lists all definitions, page by page. */
  async list(options: PageOptions & StrongReadOptions = {}): Promise<Page<StorageDefinition>> {
    const { limit: _limit, after: _after, ...rest } = options
    checkPageOptions(options)
    await this.#calls.catchUp('list', rest)
    const { store } = this.#parts
    return readPage(store, STORAGE_PREFIX, options, (entry) => readDefinition(store, entry))
  }
}

function definitionKey(id: string): string {
  return STORAGE_PREFIX + keySegment(id)
}

function capacityKey(id: string): string {
  return CAPACITY_PREFIX + keySegment(id)
}

function writeCapacity(id: string, capacity: StorageCapacity | undefined, definition: Authorship): Operation {
  return capacity ? put(capacityKey(id), encodeCapacity(capacity, definition)) : remove(capacityKey(id))
}

function withCapacity(
  definition: StorageDefinition,
  capacity: StorageCapacity | undefined,
): StorageDefinition {
  return capacity ? Object.freeze({ ...definition, capacity }) : definition
}

/** A stored definition together with its capacity, which has a key of its own. @throws FrameError */
export function readDefinition(store: Pick<StrongKeys, 'get'>, entry: StoredEntity): StorageDefinition {
  const definition = definitionOf(entry)
  const limits = store.get(capacityKey(definition.id))
  return withCapacity(definition, limits && decodeCapacity(limits.value, definition))
}

function contentToWire({
  id,
  world,
  metadata,
}: Pick<StorageDefinition, 'id' | 'world' | 'metadata'>): WireValue {
  return [id, world ?? '', metadataToWire(metadata)]
}

/** @throws FrameError */
function definitionOf({ modRevision, value }: StoredEntity): StorageDefinition {
  const { entity, content } = decodeEntity('', modRevision, value)
  const [id, world, metadata] = expectTuple(content, 3, 'storage')
  const worldId = expectString(world, MAX_WORLD_ID_LENGTH, 'storage.world')
  return Object.freeze({
    ...entity,
    id: expectString(id, MAX_STORAGE_ID_LENGTH, 'storage.id'),
    world: worldId === '' ? undefined : worldId,
    metadata: metadataFromWire(metadata),
  })
}
