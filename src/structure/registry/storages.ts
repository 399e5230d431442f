import { expectString, expectTuple } from '../../base/codec/expect.js'
import type { WireValue } from '../../base/codec/wire-value.js'
import { ConflictError } from '../../base/model/errors.js'
import {
  checkStorageId,
  checkWorldId,
  MAX_STORAGE_ID_LENGTH,
  MAX_WORLD_ID_LENGTH,
} from '../../base/model/names.js'
import { requireKnownOptions } from '../../base/model/options.js'
import { keySegment } from '../../base/model/world-position.js'
import type { StrongOptions } from '../group/strong-store.js'
import type { RegistryParts, VersionOptions } from './anchors.js'
import { change, readBarrier, type StrongReadOptions } from './attempts.js'
import {
  checkExpectedVersion,
  decodeEntity,
  type Entity,
  encodeEntity,
  requireVersion,
  type StoredEntity,
} from './entity.js'
import { STORAGE_PREFIX } from './keys.js'
import { checkMetadata, type Metadata, metadataFromWire, metadataToWire } from './metadata.js'
import { checkPageOptions, type Page, type PageOptions, readPage } from './pages.js'
import { put, remove, sameWire } from './values.js'

/** The definition of a storage, with application-defined metadata. Its `id` is the storage's id, not a UUID. */
export interface StorageDefinition extends Entity {
  /** The world whose partition holds the storage, or undefined if all servers share it. */
  readonly world: string | undefined
  /** Application-defined data. Empty by default. */
  readonly metadata: Metadata
}

/** A storage to define. */
export interface NewStorageDefinition {
  /** Id of the storage, as for `node.storage()`. */
  readonly id: string
  /** The world whose partition holds the storage. Default: all servers share it. */
  readonly world?: string
  /** Application-defined data, such as a display name. Default: none. */
  readonly metadata?: Metadata
}

const OPTIONS = { timeoutMs: true, signal: true } as const

/**
 * Definitions of storages. A storage needs none to hold items: a definition is for what an application wants all servers to know
 * about it. Changes are strong operations with the same errors as those of `Anchors`.
 */
export class StorageDefinitions {
  readonly #parts: RegistryParts

  /** @internal */
  constructor(parts: RegistryParts) {
    this.#parts = parts
  }

  /**
   * Defines a storage. Repeating the call with the same content changes nothing.
   * @throws ConflictError if the storage is already defined differently
   */
  async create(input: NewStorageDefinition, options: StrongOptions = {}): Promise<StorageDefinition> {
    requireKnownOptions('storages.create', input, { id: true, world: true, metadata: true })
    requireKnownOptions('storages.create', options, OPTIONS)
    const id = checkStorageId(input.id)
    const key = definitionKey(id)
    const wire = contentToWire({
      id,
      world: input.world === undefined ? undefined : checkWorldId(input.world),
      metadata: checkMetadata(input.metadata),
    })
    const value = encodeEntity(this.#author(), wire)
    let existing: StorageDefinition | undefined
    const committed = await change(this.#parts, `definition of storage ${id}`, options, () => {
      existing = this.peek(id)
      if (existing === undefined)
        return { comparisons: [{ key, target: 'exists', exists: false }], operations: [put(key, value)] }
      if (sameWire(contentToWire(existing), wire)) return undefined
      throw new ConflictError(`storage ${id} is defined with other content`)
    })
    return committed === undefined ? existing! : definitionOf({ key, value, modRevision: committed.revision })
  }

  /** Replaces the metadata. @throws NotFoundError, or ConflictError if the version differs */
  async update(
    id: string,
    changes: { readonly metadata: Metadata },
    options: VersionOptions = {},
  ): Promise<StorageDefinition> {
    requireKnownOptions('storages.update', changes, { metadata: true })
    requireKnownOptions('storages.update', options, { ...OPTIONS, expectedVersion: true })
    checkExpectedVersion(options.expectedVersion)
    const key = definitionKey(checkStorageId(id))
    const metadata = checkMetadata(changes.metadata)
    let value: Uint8Array = new Uint8Array(0)
    const committed = await change(this.#parts, `change of storage ${id}`, options, () => {
      const before = requireVersion(this.peek(id), `definition of storage ${id}`, options.expectedVersion)
      const { createdBy, createdAtMs } = before
      value = encodeEntity(
        { ...this.#author(), createdBy, createdAtMs },
        contentToWire({ ...before, metadata }),
      )
      return { comparisons: [unchanged(key, before)], operations: [put(key, value)] }
    })
    return definitionOf({ key, value, modRevision: committed!.revision })
  }

  /** Removes a definition. The storage and its items stay. @throws NotFoundError, or ConflictError for another version */
  async delete(id: string, options: VersionOptions = {}): Promise<void> {
    requireKnownOptions('storages.delete', options, { ...OPTIONS, expectedVersion: true })
    checkExpectedVersion(options.expectedVersion)
    const key = definitionKey(checkStorageId(id))
    await change(this.#parts, `deletion of the definition of storage ${id}`, options, () => {
      const before = requireVersion(this.peek(id), `definition of storage ${id}`, options.expectedVersion)
      return { comparisons: [unchanged(key, before)], operations: [remove(key)] }
    })
  }

  /** Reads one definition; undefined when there is none. */
  async get(id: string, options: StrongReadOptions = {}): Promise<StorageDefinition | undefined> {
    requireKnownOptions('storages.get', options, { ...OPTIONS, linearizable: true })
    await readBarrier(this.#parts.store, options)
    return this.peek(id)
  }

  /** Reads one definition from this server's copy, synchronously. @throws InvalidArgumentError */
  peek(id: string): StorageDefinition | undefined {
    const found = this.#parts.store.get(definitionKey(checkStorageId(id)))
    return found && definitionOf(found)
  }

  /** Lists all definitions, page by page. */
  async list(options: PageOptions & StrongReadOptions = {}): Promise<Page<StorageDefinition>> {
    const { limit, after, ...rest } = options
    requireKnownOptions('storages.list', rest, { ...OPTIONS, linearizable: true })
    checkPageOptions(options)
    await readBarrier(this.#parts.store, rest)
    const page = { ...(limit !== undefined && { limit }), ...(after !== undefined && { after }) }
    return readPage(this.#parts.store, STORAGE_PREFIX, page, definitionOf)
  }

  #author() {
    const { environment, serverId } = this.#parts
    const nowMs = Math.floor(environment.clock.wallMs())
    return { createdBy: serverId, createdAtMs: nowMs, updatedBy: serverId, updatedAtMs: nowMs }
  }
}

function definitionKey(id: string): string {
  return STORAGE_PREFIX + keySegment(id)
}

function unchanged(key: string, { version }: StorageDefinition) {
  return { key, target: 'mod-revision', operator: '=', operand: version } as const
}

function contentToWire({
  id,
  world,
  metadata,
}: Pick<StorageDefinition, 'id' | 'world' | 'metadata'>): WireValue {
  return [id, world ?? '', metadataToWire(metadata)]
}

/** @throws FrameError */
export function definitionOf({ modRevision, value }: StoredEntity): StorageDefinition {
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
