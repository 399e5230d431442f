import { NotFoundError } from '../../base/model/errors.js'
import { requireKnownOptions } from '../../base/model/options.js'
import { uuidV7 } from '../../base/util/uuid.js'
import type { StrongOptions } from '../group/strong-keys.js'
import type { Comparison } from '../kv/commands.js'
import { putDeletion, removeTransfer } from './anchor-deletion.js'
import type { RegistryParts, VersionOptions } from './anchors.js'
import type { StrongReadOptions } from './attempts.js'
import { checkEntityId } from './entity.js'
import { EntityCalls, withChanges } from './entity-calls.js'
import type { EntityChange } from './feed.js'
import type { ItemPattern } from './item-patterns.js'
import { anchorKey, lastSegment, linksKey, transferAtKey, transfersAtPrefix } from './keys.js'
import type { Metadata } from './metadata.js'
import { checkPageOptions, type Page, type PageOptions, readPage } from './pages.js'
import { checkTransferContent, type Transfer, transferContentToWire, transferOf } from './transfer.js'
import { TRANSFERS } from './transfer-records.js'
import { NO_VALUE, put, sameWire } from './values.js'

/** A transfer to create. */
export interface NewTransfer {
  /**
   * A UUID that the caller chooses. With the same id and content, a retry after OutcomeUnknownError creates
   * no second transfer. Default: a new UUID.
   */
  readonly id?: string
  /** Id of the anchor whose storage it takes items from. */
  readonly from: string
  /** Id of the anchor whose storage it puts them into. */
  readonly to: string
  /** Item keys, or patterns of item ids with `*`. An entry that begins with `!` excludes. */
  readonly items: readonly ItemPattern[]
  /** The maximum number of items moved per second, a whole number from 1 to 1,000,000,000. Default 64. */
  readonly rate?: number
  /**
   * How many of each kind to leave in the source, as the server that runs the transfer sees it. The default, null, leaves
   * none.
   */
  readonly leaveInStorage?: number | null
  /** While false, the transfer moves nothing. Default true. */
  readonly enabled?: boolean
  /** Application-defined data. Default: none. */
  readonly metadata?: Metadata
}

/**
 * Fields of a transfer to change. Absent fields stay as they are. Its anchors cannot change: create another
 * transfer.
 */
export type TransferChanges = Partial<
  Pick<NewTransfer, 'items' | 'rate' | 'leaveInStorage' | 'enabled' | 'metadata'>
>

/** Which transfers to list. */
export interface TransferFilter extends PageOptions, StrongReadOptions {
  /** Only transfers from or to the anchor with this id. */
  readonly anchor?: string
}

/** The transfers of the mesh. Their changes are strong operations with the same errors as those of `Anchors`. */
export class Transfers {
  readonly #parts: RegistryParts
  readonly #calls: EntityCalls<Transfer>

  /** @internal */
  constructor(parts: RegistryParts) {
    this.#parts = parts
    this.#calls = new EntityCalls(parts, {
      api: 'transfers',
      noun: 'transfer',
      checkId: (id) => checkEntityId(id, 'id'),
      find: (id) => this.find(id),
      keyOf: (id) => TRANSFERS.keyIn(parts.store, id),
    })
  }

  /**
   * Creates a transfer. @throws NotFoundError when an anchor does not exist, or ConflictError when another transfer
   * has the id
   */
  async create(input: NewTransfer, options: StrongOptions = {}): Promise<Transfer> {
    requireKnownOptions('transfers.create', input, {
      id: true,
      from: true,
      to: true,
      items: true,
      rate: true,
      leaveInStorage: true,
      enabled: true,
      metadata: true,
    })
    const { environment, itemNamespace, store } = this.#parts
    const content = checkTransferContent(input, itemNamespace)
    const id = input.id === undefined ? uuidV7(environment) : checkEntityId(input.id, 'id')
    const anchors = [content.from, content.to]
    const wire = transferContentToWire(content)
    const isSame = (existing: Transfer) => sameWire(transferContentToWire(existing), wire)
    return this.#calls.create(id, options, isSame, (author) => {
      const comparisons = [...TRANSFERS.absent(id), ...anchors.map((anchor) => requireAnchor(store, anchor))]
      const written = TRANSFERS.write(store, id, author, wire, content.leaveInStorage !== undefined)
      const indexes = anchors.flatMap((anchor) => [transferAtKey(anchor, id), linksKey(anchor)])
      return {
        comparisons,
        operations: [...written.operations, ...indexes.map((index) => put(index, NO_VALUE))],
        result: (modRevision) => transferOf({ ...written, modRevision }),
      }
    })
  }

  /**
   * Changes the given fields; `items` and `metadata` are replaced as a whole. @throws NotFoundError, or ConflictError
   * for another version
   */
  async update(id: string, changes: TransferChanges, options: VersionOptions = {}): Promise<Transfer> {
    requireKnownOptions('transfers.update', changes, {
      items: true,
      rate: true,
      leaveInStorage: true,
      enabled: true,
      metadata: true,
    })
    return this.#calls.change('update', id, options, (before, { author }) => {
      const checked = checkTransferContent(withChanges(before, changes), this.#parts.itemNamespace)
      // Checking stored patterns again would give a namespace to those that were stored without one.
      const content = changes.items === undefined ? { ...checked, items: before.items } : checked
      const hasStock = content.leaveInStorage !== undefined
      const written = TRANSFERS.write(this.#parts.store, id, author, transferContentToWire(content), hasStock)
      return {
        operations: written.operations,
        result: (modRevision) => transferOf({ ...written, modRevision }),
      }
    })
  }

  /**
   * Deletes a transfer. Items that it has moved stay where they are, and those in transit that their target cannot take
   * return to the source. @throws NotFoundError, or ConflictError for another version
   */
  async delete(id: string, options: VersionOptions = {}): Promise<void> {
    await this.#calls.change('delete', id, options, (transfer, { key }) => ({
      operations: [putDeletion(this.#parts), ...removeTransfer(transfer, key)],
    }))
  }

  /**
   * Reads one transfer, or undefined if there is none. Without `linearizable` it reads this server's copy as of
   * `revision`.
   */
  async get(id: string, options: StrongReadOptions = {}): Promise<Transfer | undefined> {
    return this.#calls.get(id, options)
  }

  /** Revision of this server's copy of the strong keys. */
  get revision(): number {
    return this.#parts.store.revision
  }

  /** Lists all transfers, or those at one anchor, by id and page by page. */
  async list(filter: TransferFilter = {}): Promise<Page<Transfer>> {
    const { anchor, limit: _limit, after: _after, ...options } = filter
    checkPageOptions(filter)
    if (anchor !== undefined) checkEntityId(anchor, 'anchor')
    await this.#calls.catchUp('list', options)
    const { store } = this.#parts
    if (anchor === undefined) return readPage(store, TRANSFERS.prefixes, filter, transferOf)
    return readPage(store, transfersAtPrefix(anchor), filter, ({ key }) => this.find(lastSegment(key)))
  }

  /** Reports changes from now on, as `Anchors.watch` does. */
  watch(options: { readonly signal?: AbortSignal } = {}): AsyncIterableIterator<EntityChange<Transfer>> {
    requireKnownOptions('transfers.watch', options, { signal: true })
    return this.#parts.feed.watchTransfers(options.signal)
  }

  private find(id: string): Transfer | undefined {
    const found = TRANSFERS.find(this.#parts.store, id)
    return found && transferOf(found)
  }
}

/** Returns the comparison that keeps the anchor there until the commit. @throws NotFoundError */
export function requireAnchor(store: RegistryParts['store'], anchor: string): Comparison {
  const key = anchorKey(anchor)
  if (store.get(key) === undefined) throw new NotFoundError(`no anchor ${anchor}`)
  return { key, target: 'exists', exists: true }
}
