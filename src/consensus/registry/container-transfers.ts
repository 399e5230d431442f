import { checkWorldId } from '../../base/model/names.js'
import { type OptionNames, requireKnownOptions } from '../../base/model/options.js'
import { checkPosition, type Position } from '../../base/model/world-position.js'
import { uuidV7 } from '../../base/util/uuid.js'
import type { StrongOptions } from '../group/strong-keys.js'
import type { KeyValue } from '../kv/key-value-store.js'
import type { RegistryParts, VersionOptions } from './anchors.js'
import { readBarrier, type StrongReadOptions } from './attempts.js'
import {
  type ContainerTransfer,
  checkContainerContent,
  containerContentToWire,
  containerTransferOf,
  hasFilter,
  hasStockLevel,
  removeContainerTransfer,
} from './container-transfer.js'
import { checkEntityId } from './entity.js'
import { EntityCalls, STRONG_OPTIONS, withChanges } from './entity-calls.js'
import type { ItemPattern } from './item-patterns.js'
import { containerAtKey, containerOfAnchorKey, lastSegment, linksKey } from './keys.js'
import type { Metadata } from './metadata.js'
import { checkPageOptions, type Page, type PageOptions, readPage } from './pages.js'
import { CONTAINER_TRANSFERS } from './transfer-records.js'
import { requireAnchor } from './transfers.js'
import { NO_VALUE, put, sameWire } from './values.js'

/** Where a container stands. */
export interface ContainerPlace {
  /** The id of its world. */
  readonly world: string
  /** Its block. */
  readonly position: Position
}

/** The fields of a container transfer that can change. An absent field stays as it is, or gets its default. */
export interface ContainerTransferChanges {
  /** 'input' moves items from the container into the storage, and 'output' from the storage into the container. */
  readonly direction?: 'input' | 'output'
  /** Whether `items` lists what is moved, or what is not. A first list is a whitelist by default, and a later one keeps the kind. */
  readonly filter?: 'whitelist' | 'blacklist'
  /**
   * Item keys and patterns. By default everything is moved.
   * An output finds exact items at once, and searches the storage for a pattern at a thousand kinds a second.
   */
  readonly items?: readonly ItemPattern[]
  /** The most items per second, a whole number from 1 to 1,000,000,000. The default is 64. */
  readonly rate?: number
  /**
   * The stock of each kind in the container: an output fills it up to this many, and an input leaves this many in it.
   * The default, null, sets no level.
   */
  readonly keepInContainer?: number | null
  /** How many of each kind an output leaves in the storage, as its server sees it. The default, null, leaves none. */
  readonly leaveInStorage?: number | null
  /** False pauses the transfer. The default is true. */
  readonly enabled?: boolean
  /** The application's own data. */
  readonly metadata?: Metadata
}

/** A container transfer to create. */
export interface NewContainerTransfer extends ContainerPlace, ContainerTransferChanges {
  /** A UUID that makes the creation idempotent: a repeat with the same content changes nothing. The default is a new one. */
  readonly id?: string
  /** The id of the anchor whose storage it fills or empties. */
  readonly anchor: string
  /** 'input' moves items from the container into the storage, and 'output' from the storage into the container. */
  readonly direction: 'input' | 'output'
}

/** Which container transfers to list. */
export interface ContainerTransferFilter extends PageOptions, StrongReadOptions {
  /** Only those of the anchor with this id. */
  readonly anchor?: string
}

const CHANGES: OptionNames<ContainerTransferChanges> = {
  direction: true,
  filter: true,
  items: true,
  rate: true,
  keepInContainer: true,
  leaveInStorage: true,
  enabled: true,
  metadata: true,
}

/**
 * The transfers between containers in worlds and the storages of anchors. Their changes are strong operations with the
 * same errors as those of `Anchors`. They move items only while the game has attached the container with
 * `node.containers.attach()`.
 */
export class ContainerTransfers {
  readonly #parts: RegistryParts
  readonly #calls: EntityCalls<ContainerTransfer>
  /**
   * Every attached container asks for its transfers several times a second. A decoded transfer goes with its stored entry.
   */
  readonly #decoded = new WeakMap<KeyValue, ContainerTransfer>()

  /** @internal */
  constructor(parts: RegistryParts) {
    this.#parts = parts
    this.#calls = new EntityCalls(parts, {
      api: 'containerTransfers',
      noun: 'container transfer',
      checkId: (id) => checkEntityId(id, 'id'),
      find: (id) => this.find(id),
      keyOf: (id) => CONTAINER_TRANSFERS.keyIn(parts.store, id),
    })
  }

  /** Creates a transfer. @throws NotFoundError if the anchor does not exist, ConflictError if the id has other content */
  async create(input: NewContainerTransfer, options: StrongOptions = {}): Promise<ContainerTransfer> {
    const fields = { ...CHANGES, id: true, anchor: true, world: true, position: true } as const
    requireKnownOptions('containerTransfers.create', input, fields)
    const { environment, itemNamespace, store } = this.#parts
    const content = checkContainerContent(input, itemNamespace)
    const { anchor, position, world } = content
    const id = input.id === undefined ? uuidV7(environment) : checkEntityId(input.id, 'id')
    const wire = containerContentToWire(content, input.filter !== undefined)
    const isSame = (existing: ContainerTransfer) =>
      sameWire(containerContentToWire(existing), containerContentToWire(content))
    return this.#calls.create(id, options, isSame, (author) => {
      const comparisons = [...CONTAINER_TRANSFERS.absent(id), requireAnchor(store, anchor)]
      const indexes = [
        containerAtKey(world, position, id),
        containerOfAnchorKey(anchor, id),
        linksKey(anchor),
      ]
      const written = CONTAINER_TRANSFERS.write(store, id, author, wire, hasStockLevel(content))
      return {
        comparisons,
        operations: [...written.operations, ...indexes.map((index) => put(index, NO_VALUE))],
        result: (modRevision) => containerTransferOf({ ...written, modRevision }),
      }
    })
  }

  /** Changes the given fields. @throws NotFoundError, or ConflictError if `expectedVersion` is outdated */
  async update(
    id: string,
    changes: ContainerTransferChanges,
    options: VersionOptions = {},
  ): Promise<ContainerTransfer> {
    requireKnownOptions('containerTransfers.update', changes, CHANGES)
    const { itemNamespace, store } = this.#parts
    return this.#calls.change('update', id, options, (before, { author }) => {
      const isFilterChosen = changes.filter !== undefined || hasFilter(CONTAINER_TRANSFERS.find(store, id)!)
      const checked = checkContainerContent(withChanges(before, changes), itemNamespace)
      const isFirstList = !isFilterChosen && checked.items.length > 0
      const content = isFirstList ? { ...checked, filter: 'whitelist' as const } : checked
      const wire = containerContentToWire(content, isFilterChosen)
      const written = CONTAINER_TRANSFERS.write(store, id, author, wire, hasStockLevel(content))
      return {
        operations: written.operations,
        result: (modRevision) => containerTransferOf({ ...written, modRevision }),
      }
    })
  }

  /** Deletes a transfer. @throws NotFoundError, or ConflictError if `expectedVersion` is outdated */
  async delete(id: string, options: VersionOptions = {}): Promise<void> {
    await this.#calls.change('delete', id, options, (transfer, { key }) => ({
      operations: removeContainerTransfer(transfer, key),
    }))
  }

  /** Reads one transfer, or undefined if there is none. */
  async get(id: string, options: StrongReadOptions = {}): Promise<ContainerTransfer | undefined> {
    return this.#calls.get(id, options)
  }

  /** Reads one transfer from this server's copy, synchronously. @throws InvalidArgumentError, NotLoadedError */
  peek(id: string): ContainerTransfer | undefined {
    this.#parts.requireLoaded?.()
    return this.find(id)
  }

  private find(id: string): ContainerTransfer | undefined {
    const entry = CONTAINER_TRANSFERS.find(this.#parts.store, checkEntityId(id, 'id'))
    if (!entry) return undefined
    const transfer = this.#decoded.get(entry) ?? containerTransferOf(entry)
    this.#decoded.set(entry, transfer)
    return transfer
  }

  /** The transfers of one container, from this server's copy, synchronously. @throws InvalidArgumentError, NotLoadedError */
  at(place: ContainerPlace): ContainerTransfer[] {
    this.#parts.requireLoaded?.()
    return this.findAt(place)
  }

  /** @internal As `at`, also before the first load, for a caller that looks again whenever the strong keys change. */
  findAt({ world, position }: ContainerPlace): ContainerTransfer[] {
    const prefix = containerAtKey(checkWorldId(world), checkPosition(position), '')
    return this.#parts.store.list(prefix).flatMap(({ key }) => this.find(lastSegment(key)) ?? [])
  }

  /** Lists transfers page by page, in the order of their ids. */
  async list(filter: ContainerTransferFilter = {}): Promise<Page<ContainerTransfer>> {
    const known = { ...STRONG_OPTIONS, linearizable: true, anchor: true, limit: true, after: true } as const
    requireKnownOptions('containerTransfers.list', filter, known)
    checkPageOptions(filter)
    const { anchor, limit: _limit, after: _after, ...read } = filter
    const prefix =
      anchor === undefined
        ? CONTAINER_TRANSFERS.prefixes
        : containerOfAnchorKey(checkEntityId(anchor, 'anchor'), '')
    await readBarrier(this.#parts, read)
    return readPage(this.#parts.store, prefix, filter, ({ key }) => this.find(lastSegment(key)))
  }
}
