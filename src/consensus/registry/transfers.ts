import { ConflictError, NotFoundError } from '../../base/model/errors.js'
import { requireKnownOptions } from '../../base/model/options.js'
import { uuidV7 } from '../../base/util/uuid.js'
import type { StrongOptions } from '../group/strong-store.js'
import { putDeletion, removeTransfer } from './anchor-deletion.js'
import type { RegistryParts, VersionOptions } from './anchors.js'
import { change, readBarrier, type StrongReadOptions } from './attempts.js'
import { checkEntityId, checkExpectedVersion, requireVersion } from './entity.js'
import type { EntityChange } from './feed.js'
import type { ItemPattern } from './item-patterns.js'
import { anchorKey, lastSegment, linksKey, ownerKey, transferAtKey, transfersAtPrefix } from './keys.js'
import type { Metadata } from './metadata.js'
import { checkPageOptions, type Page, type PageOptions, readPage } from './pages.js'
import { checkTransferContent, type Transfer, transferContentToWire, transferOf } from './transfer.js'
import { TRANSFERS, type TransferWrite } from './transfer-records.js'
import { NO_VALUE, put, remove, sameWire } from './values.js'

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

const OPTIONS = { timeoutMs: true, signal: true } as const

/** The transfers of the mesh. Their changes are strong operations with the same errors as those of `Anchors`. */
export class Transfers {
  readonly #parts: RegistryParts

  /** @internal */
  constructor(parts: RegistryParts) {
    this.#parts = parts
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
    requireKnownOptions('transfers.create', options, OPTIONS)
    const content = checkTransferContent(input, this.#parts.itemNamespace)
    const { environment, serverId, store } = this.#parts
    const id = input.id === undefined ? uuidV7(environment) : checkEntityId(input.id, 'id')
    const nowMs = Math.floor(environment.clock.wallMs())
    const author = { createdBy: serverId, createdAtMs: nowMs, updatedBy: serverId, updatedAtMs: nowMs }
    const { from, to } = content
    const wire = transferContentToWire(content)
    let written!: TransferWrite
    let existing: Transfer | undefined
    const committed = await change(this.#parts, `create of transfer ${id}`, options, () => {
      existing = this.find(id)
      if (existing !== undefined) {
        if (sameWire(transferContentToWire(existing), wire)) return undefined
        throw new ConflictError(`transfer ${id} exists with other content`)
      }
      for (const anchor of [from, to]) {
        if (store.get(anchorKey(anchor)) === undefined) throw new NotFoundError(`no anchor ${anchor}`)
      }
      written = TRANSFERS.write(store, id, author, wire, content.leaveInStorage !== undefined)
      return {
        comparisons: [
          ...TRANSFERS.absent(id),
          { key: anchorKey(from), target: 'exists', exists: true },
          { key: anchorKey(to), target: 'exists', exists: true },
        ],
        operations: [
          ...written.operations,
          ...[from, to].flatMap((anchor) => [
            put(transferAtKey(anchor, id), NO_VALUE),
            put(linksKey(anchor), NO_VALUE),
          ]),
        ],
      }
    })
    if (committed === undefined) return existing!
    return transferOf({ ...written, modRevision: committed.revision })
  }

  /**
   * Changes the given fields; `items` and `metadata` are replaced as a whole. @throws NotFoundError, or ConflictError
   * for another version
   */
  async update(id: string, changes: TransferChanges, options: VersionOptions = {}): Promise<Transfer> {
    checkEntityId(id, 'id')
    requireKnownOptions('transfers.update', changes, {
      items: true,
      rate: true,
      leaveInStorage: true,
      enabled: true,
      metadata: true,
    })
    requireKnownOptions('transfers.update', options, { ...OPTIONS, expectedVersion: true })
    checkExpectedVersion(options.expectedVersion)
    const { environment, serverId, store } = this.#parts
    let written!: TransferWrite
    const committed = await change(this.#parts, `update of transfer ${id}`, options, () => {
      const before = this.require(id, options.expectedVersion)
      const checked = checkTransferContent({ ...before, ...changes }, this.#parts.itemNamespace)
      // Checking stored patterns again would give a namespace to those that were stored without one.
      const content = changes.items === undefined ? { ...checked, items: before.items } : checked
      const updatedAtMs = Math.floor(environment.clock.wallMs())
      const author = { ...before, updatedBy: serverId, updatedAtMs }
      const key = TRANSFERS.keyIn(store, id)
      const hasStock = content.leaveInStorage !== undefined
      written = TRANSFERS.write(store, id, author, transferContentToWire(content), hasStock)
      return {
        comparisons: [{ key, target: 'mod-revision', operator: '=', operand: before.version }],
        // The owner may be an older server, which loses sight of a record that moves.
        operations: [...written.operations, ...(written.key === key ? [] : [remove(ownerKey(id))])],
      }
    })
    return transferOf({ ...written, modRevision: committed!.revision })
  }

  /**
   * Deletes a transfer. Items that it has moved stay where they are, and those in transit that their target cannot take
   * return to the source. @throws NotFoundError, or ConflictError for another version
   */
  async delete(id: string, options: VersionOptions = {}): Promise<void> {
    checkEntityId(id, 'id')
    requireKnownOptions('transfers.delete', options, { ...OPTIONS, expectedVersion: true })
    checkExpectedVersion(options.expectedVersion)
    await change(this.#parts, `delete of transfer ${id}`, options, () => {
      const transfer = this.require(id, options.expectedVersion)
      const key = TRANSFERS.keyIn(this.#parts.store, id)
      return {
        comparisons: [{ key, target: 'mod-revision', operator: '=', operand: transfer.version }],
        operations: [putDeletion(this.#parts), ...removeTransfer(transfer, key)],
      }
    })
  }

  /**
   * Reads one transfer, or undefined if there is none. Without `linearizable` it reads this server's copy as of
   * `revision`.
   */
  async get(id: string, options: StrongReadOptions = {}): Promise<Transfer | undefined> {
    checkEntityId(id, 'id')
    requireKnownOptions('transfers.get', options, { ...OPTIONS, linearizable: true })
    await readBarrier(this.#parts.store, options)
    return this.find(id)
  }

  /** Revision of this server's copy of the strong store. */
  get revision(): number {
    return this.#parts.store.revision
  }

  /** Lists all transfers, or those at one anchor, by id and page by page. */
  async list(filter: TransferFilter = {}): Promise<Page<Transfer>> {
    const { anchor, limit, after, ...options } = filter
    requireKnownOptions('transfers.list', options, { ...OPTIONS, linearizable: true })
    checkPageOptions(filter)
    if (anchor !== undefined) checkEntityId(anchor, 'anchor')
    await readBarrier(this.#parts.store, options)
    const page = { ...(limit !== undefined && { limit }), ...(after !== undefined && { after }) }
    const { store } = this.#parts
    if (anchor === undefined) return readPage(store, TRANSFERS.prefixes, page, transferOf)
    return readPage(store, transfersAtPrefix(anchor), page, ({ key }) => this.find(lastSegment(key)))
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

  private require(id: string, expectedVersion: number | undefined): Transfer {
    return requireVersion(this.find(id), `transfer ${id}`, expectedVersion)
  }
}
