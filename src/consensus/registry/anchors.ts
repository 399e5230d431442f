import { ConflictError, InvalidArgumentError } from '../../base/model/errors.js'
import { checkStorageId, checkWorldId } from '../../base/model/names.js'
import { requireKnownOptions } from '../../base/model/options.js'
import { checkPosition, type Position, type WorldPosition } from '../../base/model/world-position.js'
import type { Environment } from '../../base/ports/environment.js'
import { uuidV7 } from '../../base/util/uuid.js'
import { restOf, type StrongKeys, type StrongOptions } from '../group/strong-keys.js'
import type { Comparison, Operation } from '../kv/commands.js'
import {
  type Anchor,
  type AnchorContent,
  anchorContentToWire,
  anchorOf,
  checkAnchorContent,
} from './anchor.js'
import { prepareDeletion } from './anchor-deletion.js'
import type { AnchorPlaces } from './anchor-places.js'
import { AnchorSearch, type NearestOptions, type WorldBox } from './anchor-search.js'
import { readBarrier, type StrongReadOptions } from './attempts.js'
import { checkEntityId, checkExpectedVersion, encodeEntity } from './entity.js'
import { EntityCalls, STRONG_OPTIONS, withChanges } from './entity-calls.js'
import type { EntityChange, RegistryFeed } from './feed.js'
import {
  ANCHOR_PREFIX,
  anchorKey,
  lastSegment,
  positionKey,
  storageKey,
  storagePrefix,
  worldPrefix,
} from './keys.js'
import type { Metadata } from './metadata.js'
import { checkPageOptions, type Page, type PageOptions, readPage } from './pages.js'
import type { Tombstones } from './tombstones.js'
import { Turn } from './turns.js'
import { NO_VALUE, put, putText, remove, sameWire, text } from './values.js'

/** An anchor to create. */
export interface NewAnchor {
  /**
   * A UUID that the caller chooses. With the same id and content, a retry after OutcomeUnknownError creates
   * no second anchor. Default: a new UUID.
   */
  readonly id?: string
  /** The id of the storage that the anchor opens. */
  readonly storage: string
  /**
   * If true, the storage belongs to the anchor's world and only that world's hosts hold it. The default, false,
   * means a shared storage.
   */
  readonly ownWorld?: boolean
  /** The world that contains the anchor's block. */
  readonly world: string
  /** The position of the anchor's block, which no other anchor may occupy. */
  readonly position: Position
  /** Application-defined data. Default: none. */
  readonly metadata?: Metadata
}

/** Fields of an anchor to change. Absent fields stay as they are. */
export type AnchorChanges = Partial<Omit<NewAnchor, 'id'>>

/** Which anchors to list. Several conditions must all hold. */
export interface AnchorFilter extends PageOptions, StrongReadOptions {
  /** Only anchors in this world. */
  readonly world?: string
  /** Only anchors that open a storage with this id, whether it is shared or belongs to a world. */
  readonly storage?: string
  /** Only the anchor at this place; needs `world`. */
  readonly position?: Position
}

/** Options for updating or deleting an existing entity. */
export interface VersionOptions extends StrongOptions {
  /** The call throws ConflictError when the current `version` differs. Default: any version. */
  readonly expectedVersion?: number
}

/** Options of `node.anchors.delete()`. */
export interface AnchorDeletionOptions extends VersionOptions {
  /**
   * Also deletes the transfers at this anchor. Default false: the call throws ConflictError when there are
   * any.
   */
  readonly cascade?: boolean
}

export interface RegistryParts {
  readonly store: StrongKeys
  readonly environment: Pick<Environment, 'clock' | 'random' | 'scheduler'>
  readonly serverId: string
  /** The namespace given to item ids that have none. */
  readonly itemNamespace: string | undefined
  readonly feed: RegistryFeed
  readonly places: AnchorPlaces
  readonly tombstones: Tombstones
  /** See `RegistryOptions`. */
  readonly requireLoaded?: (() => void) | undefined
  /** Whether creating an entity fails if one with its id has been deleted, as it must for the rows of an old table. */
  readonly refusesDeleted?: boolean
}

/**
 * The anchors of the mesh. A change is a strong operation: it happens on all servers or on none. Every change can
 * throw:
 *
 * - InvalidArgumentError, NotFoundError, ConflictError, NoQuorumError, NotRunningError, OverloadedError: nothing was
 *   changed.
 * - OutcomeUnknownError, AbortedError: the change may have happened, or may still happen.
 */
export class Anchors {
  readonly #parts: RegistryParts
  readonly #calls: EntityCalls<Anchor>
  readonly #search: AnchorSearch

  /** @internal */
  constructor(parts: RegistryParts) {
    this.#parts = parts
    this.#calls = new EntityCalls(parts, {
      api: 'anchors',
      noun: 'anchor',
      checkId: (id) => checkEntityId(id, 'id'),
      find: (id) => this.find(id),
      keyOf: anchorKey,
    })
    this.#search = new AnchorSearch(parts.places)
  }

  /** Creates an anchor. @throws ConflictError when the position is taken, or another anchor has the id */
  async create(input: NewAnchor, options: StrongOptions = {}): Promise<Anchor> {
    requireKnownOptions('anchors.create', input, {
      id: true,
      storage: true,
      ownWorld: true,
      world: true,
      position: true,
      metadata: true,
    })
    const content = checkAnchorContent(input)
    const id = input.id === undefined ? uuidV7(this.#parts.environment) : checkEntityId(input.id, 'id')
    const key = anchorKey(id)
    const wire = anchorContentToWire(content)
    const isSame = (existing: Anchor) => sameWire(anchorContentToWire(existing), wire)
    return this.#calls.create(id, options, isSame, (author) => {
      const value = encodeEntity(author, wire)
      return {
        comparisons: [{ key, target: 'exists', exists: false }, this.requireFree(content)],
        operations: [put(key, value), ...putIndex(id, content)],
        result: (modRevision) => anchorOf({ key, value, modRevision }),
      }
    })
  }

  /**
   * Changes the given fields; `metadata` is replaced as a whole. Without `expectedVersion` the change applies to the
   * anchor's latest version.
   * @throws NotFoundError, or ConflictError for another version or a taken position
   */
  async update(id: string, changes: AnchorChanges, options: VersionOptions = {}): Promise<Anchor> {
    requireKnownOptions('anchors.update', changes, {
      storage: true,
      ownWorld: true,
      world: true,
      position: true,
      metadata: true,
    })
    return this.#calls.change('update', id, options, (before, { author, key }) => {
      const content = checkAnchorContent(withChanges(before, changes))
      const value = encodeEntity(author, anchorContentToWire(content))
      const moved =
        positionKey(before.world, before.position) !== positionKey(content.world, content.position)
      return {
        comparisons: moved ? [this.requireFree(content)] : [],
        operations: [
          put(key, value),
          ...(moved ? [remove(positionKey(before.world, before.position))] : []),
          ...(before.storage === content.storage ? [] : [remove(storageKey(before.storage, id))]),
          ...(moved || before.storage !== content.storage ? putIndex(id, content) : []),
        ],
        result: (modRevision) => anchorOf({ key, value, modRevision }),
      }
    })
  }

  /**
   * Deletes an anchor. With `cascade` and many transfers, this takes several transactions and the anchor goes last.
   * After a failure some transfers may already be gone; call again to continue.
   * @throws NotFoundError, or ConflictError if the version differs or transfers use the anchor
   */
  async delete(id: string, options: AnchorDeletionOptions = {}): Promise<void> {
    checkEntityId(id, 'id')
    requireKnownOptions('anchors.delete', options, {
      ...STRONG_OPTIONS,
      expectedVersion: true,
      cascade: true,
    })
    checkExpectedVersion(options.expectedVersion)
    const rest = restOf(this.#parts.environment.clock, options)
    let finished = false
    while (!finished) {
      await this.#parts.tombstones.commit(`delete of anchor ${id}`, rest(), () => {
        const anchor = this.#calls.require(id, options)
        const deletion = prepareDeletion(this.#parts, anchor, options.cascade ?? false)
        finished = deletion.last
        return { ...deletion, turn: new Turn(this.#parts, id) }
      })
    }
  }

  /**
   * Reads one anchor, or undefined if there is none. Without `linearizable` it reads this server's copy as of
   * `revision`.
   */
  async get(id: string, options: StrongReadOptions = {}): Promise<Anchor | undefined> {
    return this.#calls.get(id, options)
  }

  /**
   * Reads one anchor from this server's copy, synchronously.
   * @throws NotLoadedError; FrameError when a later version of silo-mesh wrote it
   */
  peek(id: string): Anchor | undefined {
    this.#parts.requireLoaded?.()
    return this.find(id)
  }

  /**
   * Returns the anchor at a block, synchronously, from this server's copy. The first search in a world indexes all
   * of its anchors, which takes tens of milliseconds for 20,000. Later searches cost in proportion to their results.
   * @throws InvalidArgumentError, NotLoadedError
   */
  at(place: WorldPosition): Anchor | undefined {
    this.#parts.requireLoaded?.()
    return this.#search.at(place)
  }

  /** Returns the anchors in a box, in no particular order. It reads as `at` does. @throws InvalidArgumentError */
  inBox(box: WorldBox): Anchor[] {
    this.#parts.requireLoaded?.()
    return this.#search.inBox(box)
  }

  /** Returns the anchors nearest to a block, nearest first. It reads as `at` does. @throws InvalidArgumentError */
  nearest(place: WorldPosition, options: NearestOptions = {}): Anchor[] {
    this.#parts.requireLoaded?.()
    return this.#search.nearest(place, options)
  }

  /** Revision of this server's copy of the strong keys. */
  get revision(): number {
    return this.#parts.store.revision
  }

  /** Lists the anchors that match all conditions, page by page. */
  async list(filter: AnchorFilter = {}): Promise<Page<Anchor>> {
    const { position, limit: _limit, after: _after, ...options } = filter
    requireKnownOptions('anchors.list', options, {
      ...STRONG_OPTIONS,
      linearizable: true,
      world: true,
      storage: true,
    })
    checkPageOptions(filter)
    const world = filter.world === undefined ? undefined : checkWorldId(filter.world)
    const storage = filter.storage === undefined ? undefined : checkStorageId(filter.storage)
    if (position !== undefined && world === undefined)
      throw new InvalidArgumentError('a position needs its world')
    const at = position && checkPosition(position)
    await readBarrier(this.#parts, options)
    if (at !== undefined) return this.listAt({ world: world!, position: at, storage })
    const { store } = this.#parts
    if (storage !== undefined) {
      return readPage(store, storagePrefix(storage), filter, ({ key }) => {
        const anchor = this.find(lastSegment(key))
        return world === undefined || anchor?.world === world ? anchor : undefined
      })
    }
    if (world !== undefined) {
      return readPage(store, worldPrefix(world), filter, ({ value }) => this.find(text(value)))
    }
    return readPage(store, ANCHOR_PREFIX, filter, anchorOf)
  }

  /**
   * Reports changes from now on, in order. The iteration ends when `signal` fires, the node stops or the loop exits.
   * @throws OverloadedError from the iteration, if the reader falls too far behind
   */
  watch(options: { readonly signal?: AbortSignal } = {}): AsyncIterableIterator<EntityChange<Anchor>> {
    requireKnownOptions('anchors.watch', options, { signal: true })
    return this.#parts.feed.watchAnchors(options.signal)
  }

  /** @internal As `peek`, also before the first load, for a caller that looks again whenever the strong keys change. */
  find(id: string): Anchor | undefined {
    const found = this.#parts.store.get(anchorKey(id))
    return found && anchorOf(found)
  }

  /** Returns the comparison that keeps the position free until the commit. */
  private requireFree({ world, position }: AnchorContent): Comparison {
    const key = positionKey(world, position)
    const taken = this.#parts.store.get(key)
    if (taken === undefined) return { key, target: 'exists', exists: false }
    const { x, y, z } = position
    throw new ConflictError(`${world} ${x},${y},${z} is taken by anchor ${text(taken.value)}`)
  }

  private listAt(place: { world: string; position: Position; storage: string | undefined }): Page<Anchor> {
    const { world, position, storage } = place
    const { store } = this.#parts
    const found = store.get(positionKey(world, position))
    const anchor = found && this.find(text(found.value))
    const fits = anchor !== undefined && (storage === undefined || anchor.storage === storage)
    return { entries: fits ? [anchor] : [], revision: store.revision, next: undefined }
  }
}

function putIndex(id: string, { world, position, storage }: AnchorContent): Operation[] {
  return [putText(positionKey(world, position), id), put(storageKey(storage, id), NO_VALUE)]
}
