import { ConflictError, NotFoundError } from '../../base/model/errors.js'
import { checkWorldId } from '../../base/model/names.js'
import { type OptionNames, requireKnownOptions } from '../../base/model/options.js'
import { checkPosition, type Position } from '../../base/model/world-position.js'
import { uuidV7 } from '../../base/util/uuid.js'
import type { StrongOptions } from '../group/strong-store.js'
import type { KeyValue } from '../kv/key-value-store.js'
import type { RegistryParts, VersionOptions } from './anchors.js'
import { change, readBarrier, type StrongReadOptions } from './attempts.js'
import {
  type ContainerTransfer,
  checkContainerContent,
  containerContentToWire,
  containerTransferOf,
  hasStockLevel,
  removeContainerTransfer,
} from './container-transfer.js'
import { checkEntityId, checkExpectedVersion, requireVersion } from './entity.js'
import type { ItemPattern } from './item-patterns.js'
import { anchorKey, containerAtKey, containerOfAnchorKey, lastSegment, linksKey } from './keys.js'
import type { Metadata } from './metadata.js'
import { checkPageOptions, type Page, type PageOptions, readPage } from './pages.js'
import { CONTAINER_TRANSFERS, type TransferWrite } from './transfer-records.js'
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
  /** Whether `items` lists what is moved, or what is not. The default is 'whitelist' when `items` is given. */
  readonly filter?: 'whitelist' | 'blacklist'
  /** Item keys and patterns. By default everything is moved. */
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

const OPTIONS = { timeoutMs: true, signal: true } as const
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
  /**
   * Every attached container asks for its transfers several times a second. A decoded transfer goes with its stored entry.
   */
  readonly #decoded = new WeakMap<KeyValue, ContainerTransfer>()

  /** @internal */
  constructor(parts: RegistryParts) {
    this.#parts = parts
  }

  /** Creates a transfer. @throws NotFoundError if the anchor does not exist, ConflictError if the id has other content */
  async create(input: NewContainerTransfer, options: StrongOptions = {}): Promise<ContainerTransfer> {
    const fields = { ...CHANGES, id: true, anchor: true, world: true, position: true } as const
    requireKnownOptions('containerTransfers.create', input, fields)
    requireKnownOptions('containerTransfers.create', options, OPTIONS)
    const { environment, itemNamespace, serverId, store } = this.#parts
    const content = checkContainerContent(input, itemNamespace)
    const { anchor, position, world } = content
    const id = input.id === undefined ? uuidV7(environment) : checkEntityId(input.id, 'id')
    const nowMs = Math.floor(environment.clock.wallMs())
    const wire = containerContentToWire(content)
    const author = { createdBy: serverId, createdAtMs: nowMs, updatedBy: serverId, updatedAtMs: nowMs }
    let written!: TransferWrite
    let existing: ContainerTransfer | undefined
    const committed = await change(this.#parts, `creation of container transfer ${id}`, options, () => {
      existing = this.peek(id)
      if (existing) {
        if (sameWire(containerContentToWire(existing), wire)) return undefined
        throw new ConflictError(`container transfer ${id} exists with other content`)
      }
      if (store.get(anchorKey(anchor)) === undefined) throw new NotFoundError(`no anchor ${anchor}`)
      const indexes = [
        containerAtKey(world, position, id),
        containerOfAnchorKey(anchor, id),
        linksKey(anchor),
      ]
      written = CONTAINER_TRANSFERS.write(store, id, author, wire, hasStockLevel(content))
      return {
        comparisons: [
          ...CONTAINER_TRANSFERS.absent(id),
          { key: anchorKey(anchor), target: 'exists', exists: true },
        ],
        operations: [...written.operations, ...indexes.map((index) => put(index, NO_VALUE))],
      }
    })
    return committed ? containerTransferOf({ ...written, modRevision: committed.revision }) : existing!
  }

  /** Changes the given fields. @throws NotFoundError, or ConflictError if `expectedVersion` is outdated */
  async update(
    id: string,
    changes: ContainerTransferChanges,
    options: VersionOptions = {},
  ): Promise<ContainerTransfer> {
    requireKnownOptions('containerTransfers.update', changes, CHANGES)
    const { environment, itemNamespace, serverId, store } = this.#parts
    let written!: TransferWrite
    const revision = await this.#changeExisting('update', id, options, (before) => {
      const content = checkContainerContent({ ...before, ...changes }, itemNamespace)
      const updatedAtMs = Math.floor(environment.clock.wallMs())
      const author = { ...before, updatedBy: serverId, updatedAtMs }
      const wire = containerContentToWire(content)
      written = CONTAINER_TRANSFERS.write(store, id, author, wire, hasStockLevel(content))
      return [...written.operations]
    })
    return containerTransferOf({ ...written, modRevision: revision })
  }

  /** Deletes a transfer. @throws NotFoundError, or ConflictError if `expectedVersion` is outdated */
  async delete(id: string, options: VersionOptions = {}): Promise<void> {
    await this.#changeExisting('delete', id, options, removeContainerTransfer)
  }

  /** Reads one transfer, or undefined if there is none. */
  async get(id: string, options: StrongReadOptions = {}): Promise<ContainerTransfer | undefined> {
    requireKnownOptions('containerTransfers.get', options, { ...OPTIONS, linearizable: true })
    await readBarrier(this.#parts.store, options)
    return this.peek(id)
  }

  /** Reads one transfer from this server's copy, synchronously. @throws InvalidArgumentError */
  peek(id: string): ContainerTransfer | undefined {
    const entry = CONTAINER_TRANSFERS.find(this.#parts.store, checkEntityId(id, 'id'))
    if (!entry) return undefined
    const transfer = this.#decoded.get(entry) ?? containerTransferOf(entry)
    this.#decoded.set(entry, transfer)
    return transfer
  }

  /** The transfers of one container, from this server's copy, synchronously. @throws InvalidArgumentError */
  at({ world, position }: ContainerPlace): ContainerTransfer[] {
    const prefix = containerAtKey(checkWorldId(world), checkPosition(position), '')
    return this.#parts.store.list(prefix).flatMap(({ key }) => this.peek(lastSegment(key)) ?? [])
  }

  /** Lists transfers page by page, in the order of their ids. */
  async list(filter: ContainerTransferFilter = {}): Promise<Page<ContainerTransfer>> {
    const known = { ...OPTIONS, linearizable: true, anchor: true, limit: true, after: true } as const
    requireKnownOptions('containerTransfers.list', filter, known)
    checkPageOptions(filter)
    const { anchor, limit: _limit, after: _after, ...read } = filter
    const prefix =
      anchor === undefined
        ? CONTAINER_TRANSFERS.prefixes
        : containerOfAnchorKey(checkEntityId(anchor, 'anchor'), '')
    await readBarrier(this.#parts.store, read)
    return readPage(this.#parts.store, prefix, filter, ({ key }) => this.peek(lastSegment(key)))
  }

  async #changeExisting(
    call: string,
    id: string,
    options: VersionOptions,
    operationsOf: typeof removeContainerTransfer,
  ): Promise<number> {
    checkEntityId(id, 'id')
    requireKnownOptions(`containerTransfers.${call}`, options, { ...OPTIONS, expectedVersion: true })
    checkExpectedVersion(options.expectedVersion)
    const what = `container transfer ${id}`
    const committed = await change(this.#parts, `${call} of ${what}`, options, () => {
      const before = requireVersion(this.peek(id), what, options.expectedVersion)
      const key = CONTAINER_TRANSFERS.keyIn(this.#parts.store, id)
      return {
        comparisons: [{ key, target: 'mod-revision', operator: '=', operand: before.version }],
        operations: operationsOf(before, key),
      }
    })
    return committed!.revision
  }
}
