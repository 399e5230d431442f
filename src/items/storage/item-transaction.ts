import { InvalidArgumentError, StorageFullError } from '../../base/model/errors.js'
import type { ItemKey } from '../../base/model/items/item-key.js'
import { definitionHash } from '../../base/model/items/large-item.js'
import { checkStorageId } from '../../base/model/names.js'
import { requireKnownOptions } from '../../base/model/options.js'
import { CellKind } from '../../state/model/cell.js'
import { MAX_BATCH_CHANGES } from '../../state/model/limits.js'
import { narrowQuantity } from '../../state/model/quantity.js'
import type { Quantity } from '../../state/model/rights.js'
import type { EntryRow } from '../../state/model/rows.js'
import type { Rationer } from '../withdrawals/rationer.js'
import type { OperationOptions } from '../withdrawals/withdraw-options.js'
import { type Amount, countOf } from './amounts.js'
import type { BatchPlace, BatchWrite } from './batch.js'
import type { Receipt } from './receipt.js'
import type { Room } from './room.js'
import { storedKey } from './stored-key.js'

/** Options of one step of a transaction. */
export interface StepOptions {
  /** Id of another storage in the same partition. Default: the storage whose transaction it is. */
  readonly storage?: string
}

/** A point in a transaction to which `rollBack` can return. */
export interface Savepoint {
  /** The number of items that the transaction had changed at that point. */
  readonly changes: number
}

interface Change {
  readonly storage: string
  readonly item: string
  /** The amount inserted minus the amount extracted. */
  readonly net: bigint
  /** The item as it was inserted. The key of a large item that no storage holds yet is not enough to write it. */
  readonly inserted?: string | ItemKey
}

/** What a transaction needs of its storage. */
export interface TransactionPorts {
  readonly place: BatchPlace
  /** Rights that may be spent now. */
  readonly spendable: (entry: EntryRow, spender: string | undefined) => Quantity
  /** A step wanted `amount` rights and found fewer. */
  lacks(entry: EntryRow, amount: Quantity): void
  roomIn(storage: string): Room
  /** Whether an operation with this id has already taken effect. */
  isRepeat(options: OperationOptions): boolean
  /** Writes one atomic batch. */
  write(writes: readonly BatchWrite[], options: OperationOptions): Receipt
  writeNothing(): Receipt
}

/**
 * Collects steps that take effect atomically. Each step returns the amount that it can move, and nothing changes
 * until `commit` writes all steps as one batch. Use a transaction within one turn of the event loop; `using tx =
 * vault.transaction()` aborts it unless it was committed.
 */
export class ItemTransaction implements Disposable {
  readonly #ports: TransactionPorts
  /** The key of the scope whose share it may extract. */
  readonly #spender: string | undefined
  /** Set if it is a machine's. */
  readonly #rationer: Rationer | undefined
  /**
   * The net changes by storage and item. Changes that cancel out are removed. A transaction has at most
   * `MAX_BATCH_CHANGES`.
   */
  #changes = new Map<string, Change>()
  /** The changes at each savepoint, for as long as the caller keeps it. */
  readonly #savepoints = new WeakMap<Savepoint, ReadonlyMap<string, Change>>()
  #isOpen = true

  /** @internal */
  constructor(ports: TransactionPorts, spender?: string, rationer?: Rationer) {
    this.#rationer = rationer
    this.#spender = spender
    this.#ports = ports
  }

  /** False after `commit` and `abort`. */
  get isOpen(): boolean {
    return this.#isOpen
  }

  /**
   * Takes up to `most` items and returns the amount taken, which may be 0. The limit is this server's rights plus
   * the transaction's own net change. If other servers hold the rights to more, the node fetches them for next time.
   * @throws InvalidArgumentError, also when the transaction has ended
   */
  extract(item: string | ItemKey, most: Amount, options: StepOptions = {}): bigint {
    const { key, change, entry } = this.#find(item, options)
    const wanted = BigInt(countOf(this.#ports.place, item, most))
    const needed = narrowQuantity(wanted - change.net)
    const rights = entry === undefined ? 0n : BigInt(this.#rightsTo(entry, needed))
    const possible = rights + change.net
    const taken = possible < wanted ? possible : wanted
    if (taken < wanted && entry !== undefined && !this.#rationer?.isDealt(entry))
      this.#ports.lacks(entry, needed)
    if (taken <= 0n) return 0n
    this.#set(key, { ...change, net: change.net - taken })
    return taken
  }

  #rightsTo(entry: EntryRow, needed: Quantity): Quantity {
    return this.#rationer && needed > 0
      ? this.#rationer.allowance(entry, needed, 'undecided')
      : this.#ports.spendable(entry, this.#spender)
  }

  /**
   * Inserts as many of `amount` as the storage's capacity admits after the earlier steps, and returns how many, which
   * may be 0. A storage without a capacity takes all of them.
   * @throws InvalidArgumentError, also when the transaction has ended
   */
  insert(item: string | ItemKey, amount: Amount, options: StepOptions = {}): bigint {
    const { key, change } = this.#find(item, options)
    const offered = BigInt(countOf(this.#ports.place, item, amount))
    const room = this.#ports.roomIn(change.storage)
    for (const each of room.capacity ? this.#changes.values() : [])
      if (each.storage === change.storage) room.add(each.item, each.net)
    const put = room.fits(change.item, offered)
    if (put > 0n) this.#set(key, { ...change, net: change.net + put, inserted: item })
    return put
  }

  /** Creates a savepoint, so that the steps that follow can be rolled back on their own. */
  savepoint(): Savepoint {
    this.#requireOpen()
    const savepoint = Object.freeze({ changes: this.#changes.size })
    this.#savepoints.set(savepoint, new Map(this.#changes))
    return savepoint
  }

  /** Undoes all steps since the savepoint. @throws InvalidArgumentError for a savepoint of another transaction */
  rollBack(to: Savepoint): void {
    this.#requireOpen()
    const changes = this.#savepoints.get(to)
    if (!changes) throw new InvalidArgumentError('rollBack: a savepoint of this transaction expected')
    this.#changes = new Map(changes)
  }

  /**
   * Writes all steps as one batch and returns its receipt, as `Storage.batch()` does.
   * @throws whatever `batch` throws, in which case nothing has changed and the transaction stays open.
   * InsufficientRightsError means that the items were taken by someone else after `extract`, and
   * StorageFullError that the space was filled after `insert`.
   */
  commit(options: OperationOptions = {}): Receipt {
    this.#requireOpen()
    const isRepeat = this.#ports.isRepeat(options)
    if (!isRepeat) this.#requireRoom()
    const writes = [...this.#changes.values()].map(({ storage, item, net, inserted = item }) =>
      net > 0n
        ? { storage, item: definitionHash(item) === undefined ? item : inserted, deposit: net }
        : { storage, item, withdraw: -net },
    )
    const receipt = writes.length > 0 ? this.#ports.write(writes, options) : this.#ports.writeNothing()
    if (this.#rationer && !isRepeat) this.#reportTaken(this.#rationer)
    this.#isOpen = false
    return receipt
  }

  #reportTaken(rationer: Rationer): void {
    for (const { item, net, storage } of this.#changes.values()) {
      const entry = net < 0n ? this.#find(item, { storage }).entry : undefined
      if (entry !== undefined) rationer.took(entry, narrowQuantity(-net))
    }
  }

  /** Ends the transaction and discards its steps. It does nothing if the transaction has already ended. */
  abort(): void {
    this.#isOpen = false
    this.#changes.clear()
  }

  /** Calls `abort`; for `using`. */
  [Symbol.dispose](): void {
    this.abort()
  }

  /** Extractions count first, since they make the space that an insertion may have relied on. */
  #requireRoom(): void {
    const rooms = new Map<string, Room>()
    const changes = [...this.#changes.values()].sort(
      (left, right) => Number(left.net > 0n) - Number(right.net > 0n),
    )
    for (const { storage, item, net } of changes) {
      const room = rooms.get(storage) ?? this.#ports.roomIn(storage)
      rooms.set(storage, room)
      if (!room.capacity) continue
      const fitting = net > 0n ? room.fits(item, net) : net
      if (fitting < net)
        throw new StorageFullError(
          `storage ${storage} now has space for only ${fitting} of ${net} ${item}; nothing was changed, so begin a new transaction`,
        )
      room.add(item, net)
    }
  }

  #find(item: string | ItemKey, options: StepOptions) {
    this.#requireOpen()
    requireKnownOptions('transaction', options, { storage: true })
    const { entries, itemNamespace, partition, storage: own } = this.#ports.place
    const storage = options.storage === undefined ? own : checkStorageId(options.storage)
    const namespace = partition.table.findNamespace(CellKind.counter, storage)
    const name = entries.presentKey(storage, storedKey(namespace?.entries, item, itemNamespace))
    const key = `${storage}\n${name}`
    const change = this.#changes.get(key) ?? { storage, item: name, net: 0n }
    return { key, change, entry: namespace && entries.find(namespace, name) }
  }

  #set(key: string, change: Change): void {
    if (change.net === 0n) this.#changes.delete(key)
    else if (this.#changes.size < MAX_BATCH_CHANGES || this.#changes.has(key)) this.#changes.set(key, change)
    else
      throw new InvalidArgumentError(
        `transaction: it changes ${MAX_BATCH_CHANGES} items, more are not possible`,
      )
  }

  #requireOpen(): void {
    if (!this.#isOpen) throw new InvalidArgumentError('transaction: it has ended')
  }
}
