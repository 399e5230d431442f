import { AbortedError } from '../../base/model/errors.js'
import type { ItemKey, PreparedItem } from '../../base/model/items/item-key.js'
import { requireKnownOptions } from '../../base/model/options.js'
import {
  INVENTORY_FULL,
  MOVE_LIMIT,
  NOT_ACCEPTED,
  RATIONED,
  SESSION_ENDED,
  type Shortfall,
  STORAGE_FULL,
} from '../../base/model/shortfall.js'
import { eitherSignal, onAbort } from '../../base/util/abort.js'
import type { GuardedContainer, Move } from '../../items/containers/guarded-container.js'
import type { Tally } from '../../items/containers/tally.js'
import { type Amount, countOf } from '../../items/storage/amounts.js'
import { whenSynced } from '../../items/storage/awaited-withdrawal.js'
import type { WritesWanted } from '../../items/storage/batches.js'
import type { ItemFilter } from '../../items/storage/item-filter.js'
import type { ItemPage, ItemQuery } from '../../items/storage/item-listing.js'
import type { WatchOptions } from '../../items/storage/page-watch.js'
import { type PreloadOptions, signalOf } from '../../items/storage/preload-options.js'
import { Receipt } from '../../items/storage/receipt.js'
import type { StorageTotals } from '../../items/storage/room.js'
import type { Storage } from '../../items/storage/storage.js'
import type { ItemQuantity } from '../../items/storage/storage-host.js'
import { namedMachine } from '../../items/withdrawals/rationer.js'
import {
  checkBorrowOptions,
  checkOperationOptions,
  type MachineOption,
  type OperationOptions,
  splitMachine,
} from '../../items/withdrawals/withdraw-options.js'
import type { InheritedMarks } from '../handover/inherited-marks.js'
import type { SessionGate } from '../hold/session-gate.js'
import type { SaveParts } from '../save-parts.js'
import type { SessionDriver } from '../session/session-driver.js'
import type { SessionInventory } from './session-inventory.js'
import { Trade, type TradeStep } from './trade.js'

/** Options of `SaveSession.storage()`. */
export interface SessionStorageOptions {
  /** The world whose partition holds the storage. By default all servers share it. */
  readonly world?: string | undefined
  /**
   * Who the ledger names for the moves. The default is the session's scope, such as `player:steve`. If the inventory is a
   * map of containers, this is required and selects one of them.
   */
  readonly by?: string | undefined
}

/** How long a call waits for the rights that other servers hold. */
export interface WaitOptions {
  /** In milliseconds. The default is 5,000. */
  readonly timeoutMs?: number
  /** Ends the wait. The call then rejects with AbortedError, and nothing has moved. */
  readonly signal?: AbortSignal
}

/**
 * A storage as one session sees it. Each move changes the inventory and the storage in the same turn of the event loop
 * and carries the session's scope. A save therefore contains both sides of a move or neither, and after a crash the
 * storage's side of the moves that it lacks is undone. What the game changes synchronously when an awaited move resolves is in
 * every save that has the move, unless the session closes first.
 *
 * A move may have to wait while the session takes a snapshot, so await it before `save()`, or before a move that
 * depends on it.
 */
export class SessionStorage {
  /** The id of the storage. */
  readonly id: string
  /** The world whose partition holds the storage, or undefined if all servers share it. */
  readonly world: string | undefined
  readonly #parts: SaveParts
  readonly #ending: AbortSignal
  readonly #gate: SessionGate
  readonly #inherited: InheritedMarks
  readonly #inventory: SessionInventory
  readonly #by: string | undefined
  readonly #operation: OperationOptions

  /** @internal */
  constructor(
    parts: SaveParts,
    session: Pick<SessionDriver, 'gate' | 'inherited' | 'scope' | 'signal'>,
    inventory: SessionInventory,
    id: string,
    options: SessionStorageOptions,
  ) {
    requireKnownOptions('session.storage', options, { world: true, by: true })
    const storage = parts.storage(id, options.world)
    this.id = storage.id
    this.world = storage.world
    this.#parts = parts
    this.#ending = session.signal
    this.#gate = session.gate
    this.#inherited = session.inherited
    this.#inventory = inventory
    this.#by = options.by
    this.#operation = { scope: session.scope, by: options.by ?? inventory.defaultName }
    checkOperationOptions('session.storage', this.#operation)
    inventory.require(options.by)
  }

  /** The storage is looked up for each call, because the server may stop hosting its world and begin again. */
  get #storage(): Storage {
    return this.#parts.storage(this.id, this.world)
  }

  /**
   * Moves up to `most` items from the inventory into the storage, at once: what the inventory has, and what the storage's
   * capacity admits. The receipt's `amount` says how many moved, and may be 0. `Infinity` moves all. If the capacity has
   * cut the move, the receipt has a `shortfall`.
   * @throws InvalidArgumentError, ScopeClosedError, NotRunningError, DiskFullError, JournalFailedError, OverloadedError:
   * nothing has moved.
   * @throws TypeError if the inventory's amount of the item cannot be counted exactly: nothing has moved.
   * @throws what the inventory throws. Whatever left it before that is in the storage.
   */
  insert(item: string | ItemKey, most: Amount): Receipt {
    const offered = this.#parts.prepare(item)
    const limit = this.#count(offered, most)
    const receipt = this.#moving((whole, storage) => {
      const container = this.#sourceOf(whole, offered, limit, typeof item === 'string' ? item : undefined)
      let contents = container.count()
      const names = contents.namesOf(offered, this.#parts.renamed)
      const held = names.map(({ key }) => contents.requireHeld(key, names.length === 1 ? 1 : 0))
      let sum: Receipt | undefined
      let isFull = false
      for (const [index, name] of names.entries()) {
        const due = Math.min(limit - Number(sum?.amount ?? 0), held[index]!)
        if (due === 0) continue
        if (sum) contents = container.count()
        const fitting = storage.fitting(name, due)
        isFull ||= fitting < due
        const part = this.#exchange(
          container,
          { method: 'extract', item: name, most: fitting },
          contents,
          (amount) => storage.deposit(name, amount, this.#operation),
        )
        sum = sum ? part.after(sum) : part
      }
      if (sum) storage.played(offered, 0, this.#ending)
      sum ??= Receipt.ofNothing(this.#parts.host)
      return isFull ? sum.withShortfall(STORAGE_FULL) : sum
    })
    return this.#withLimitShortfall(receipt, offered, most)
  }

  /** The whole inventory has to be counted only if it may hold the item under a name that the move does not know. */
  #sourceOf(whole: GuardedContainer, item: PreparedItem, limit: number, spelling?: string): GuardedContainer {
    const narrowed = whole.narrowedTo(item, spelling)
    if (narrowed === whole) return whole
    return narrowed.count().held(item.key) >= (this.#parts.hasRenames() ? limit : 1) ? narrowed : whole
  }

  /**
   * Moves everything from the inventory into the storage, at once, as far as the capacity admits it. A stack whose item or amount a storage
   * cannot hold stays where it is. For slots and records of counts, the cost grows only with the number of stacks.
   * A `Container` of the game's own is counted again for each kind.
   * @throws as `insert`. Some kinds may have moved by then.
   */
  insertAll(): Receipt {
    return this.#moving((container, storage) => {
      let sum = Receipt.ofNothing(this.#parts.host)
      let shortfall: Shortfall | undefined
      const fitting = (item: PreparedItem, held: number) => {
        const amount = held > 0 ? storage.fitting(item, held) : 0
        if (amount < held) shortfall = STORAGE_FULL
        else if (held === Number.MAX_SAFE_INTEGER) shortfall ??= MOVE_LIMIT
        return amount
      }
      const deposit = (item: PreparedItem, amount: number) => {
        sum = storage.deposit(item, amount, this.#operation).after(sum)
        return sum
      }
      const isDone = container.emptyInto((item, held) => {
        const amount = fitting(item, held)
        if (amount > 0) deposit(item, amount)
        return amount
      })
      for (const { item } of isDone ? [] : container.count().kinds.values()) {
        const contents = container.count()
        const most = fitting(item, contents.held(item.key))
        this.#exchange(container, { method: 'extract', item, most }, contents, (amount) =>
          deposit(item, amount),
        )
      }
      return shortfall ? sum.withShortfall(shortfall) : sum
    })
  }

  /**
   * Moves up to `most` items from the storage into the inventory: what there is, and what fits. It borrows the rights
   * from other servers if necessary, so only a crash before its save undoes the move. The receipt's `amount` says how many moved. It is 0 if the
   * session ends meanwhile, and items whose rights do not arrive in time stay in the storage. Its `shortfall` says why
   * fewer than `most` moved. A `machine` gets its share of a scarce item at once, or nothing.
   * @throws AbortedError, and as `insert`
   * @throws OutcomeUnknownError with durability 'sync': the items have moved, and the disk has yet to accept that.
   */
  async take(
    item: string | ItemKey,
    most: Amount,
    given: WaitOptions & MachineOption = {},
  ): Promise<Receipt> {
    const { machine, others: options } = splitMachine(given)
    const wanted = this.#parts.prepare(item)
    const limit = this.#count(wanted, most)
    this.#inventory.noteItemSpelling(item)
    while (this.#gate.isHeld)
      if (!(await this.#gate.waitForHoldEnd(options.signal))) return this.#counted(undefined, machine)
    const space = this.#moving((container) => container.space(wanted, limit))
    if (space > 0 && machine === undefined) this.#storage.played(wanted, space, this.#ending)
    const writes = space === 0 ? [] : [{ item: wanted, withdraw: space }]
    const receipt = await this.#withRights(
      'take',
      { writes, acceptsFewer: true, scope: this.#operation.scope, machine },
      options,
      (container, storage) =>
        this.#takeHeld(
          container.narrowedTo(wanted, typeof item === 'string' ? item : undefined),
          storage,
          wanted,
          limit,
          machine,
        ),
    )
    return this.#counted(receipt && this.#withLimitShortfall(receipt, wanted, most), machine)
  }

  /** Counts a take for the metrics. It has no receipt yet if the session has ended meanwhile. */
  #counted(taken: Receipt | undefined, machine: string | undefined): Receipt {
    const { host } = this.#parts
    const receipt = taken ?? Receipt.ofNothing(host).withShortfall(SESSION_ENDED)
    host.playerCounts.took(receipt.shortfall, machine !== undefined)
    return receipt
  }

  /** Adds a shortfall if the move was truncated to the largest safe integer, which is all that `#count` asks of a container. */
  #withLimitShortfall(receipt: Receipt, item: PreparedItem, most: Amount): Receipt {
    if (receipt.amount < Number.MAX_SAFE_INTEGER) return receipt
    const isTruncated =
      most === Number.POSITIVE_INFINITY || countOf(this.#parts.settings, item, most) > receipt.amount
    return isTruncated ? receipt.withShortfall(MOVE_LIMIT) : receipt
  }

  #takeHeld(
    container: GuardedContainer,
    storage: Storage,
    item: PreparedItem,
    limit: number,
    machine: string | undefined,
  ): Receipt {
    const space = container.space(item, limit)
    const operation = this.#operation
    const rationer =
      machine === undefined
        ? undefined
        : storage.rationerFor(namedMachine(machine, operation.scope), operation)
    const backed =
      rationer?.allowance(item, space) ?? Math.min(space, Number(storage.takeable(item, operation)))
    const receipt = this.#exchange(
      container,
      { method: 'insert', item, most: backed },
      container.count(),
      (amount) => {
        const withdrawal = storage.tryWithdraw(item, amount, this.#operation)
        if (!withdrawal)
          throw new TypeError(`insert() added ${amount} ${item.key}, which ${this.id} does not have`)
        rationer?.took(item, amount)
        return withdrawal
      },
    )
    if (receipt.amount >= limit) return receipt
    // A container that cannot predict its space shows that it is full by taking fewer than it was offered.
    const isFull = receipt.amount >= space || receipt.amount < backed
    const isEmpty = storage.visible(item) <= 0n
    if (!isFull && !isEmpty && rationer?.isDealt(item)) return receipt.withShortfall(RATIONED)
    if (!isFull || isEmpty) return receipt.withShortfall(storage.shortfall(item, operation))
    return receipt.withShortfall(space === 0 && container.refuses(item) ? NOT_ACCEPTED : INVENTORY_FULL)
  }

  /**
   * Moves several items between the inventory and storages, all of them in full or none. It borrows rights, and respects
   * the capacity of the storages and the space in the inventory. A trade has at most 256 steps.
   *
   * ```ts
   * await shop.trade([{ item: 'emerald', insert: 5 }, { item: 'diamond', take: 1 }])
   * ```
   *
   * A step cannot pass on items that another step brings. After a refusal, slots and counts are exactly as they were,
   * even a stack above its limit.
   * @throws TradeRefusedError, whose `reason` says what is missing; ScopeClosedError, also if the session ends meanwhile;
   * what the inventory throws; and as `take`. Nothing has moved, except after an OutcomeUnknownError. If the inventory
   * could not be put back as it was, the error's `owed` lists the new debts.
   */
  async trade(steps: readonly TradeStep[], options: WaitOptions = {}): Promise<Receipt> {
    const trade = new Trade(this.#parts, this.#storage, steps)
    for (const { item } of steps) this.#inventory.noteItemSpelling(item)
    while (this.#gate.isHeld) await this.#gate.waitForHoldEnd(options.signal)
    this.#moving((container) => trade.requirePayment(container.count()))
    const wanted = { writes: trade.withdrawals, acceptsFewer: false, scope: this.#operation.scope }
    const receipt = await this.#withRights('trade', wanted, options, (container) =>
      trade.execute(container, this.#operation),
    )
    if (!receipt) throw this.#ending.reason
    return receipt
  }

  /** How many of an item this server sees in the storage. @throws InvalidArgumentError */
  quantity(item: string | ItemKey): bigint {
    return this.#storage.quantity(item)
  }

  /** As `Storage.totals()`. */
  totals(): StorageTotals {
    return this.#storage.totals()
  }

  /** As `Storage.items()`. */
  items(filter?: ItemFilter): IterableIterator<ItemQuantity> {
    return this.#storage.items(filter)
  }

  /** As `Storage.list()`. */
  list(query?: ItemQuery): Promise<ItemPage> {
    return this.#storage.list(query)
  }

  /** As `Storage.watch()`. The iteration also ends with the session. */
  async *watch(options: WatchOptions = {}): AsyncIterableIterator<ItemPage> {
    const { signal, release } = eitherSignal(this.#ending, options.signal)
    try {
      yield* this.#storage.watch({ ...options, signal })
    } finally {
      release()
    }
  }

  /** As `Storage.preload()`. A preload with a signal also ends with the session. */
  preload(options?: PreloadOptions): Promise<void> {
    const given = signalOf(options)
    if (!given) return this.#storage.preload()
    const { signal, release } = eitherSignal(this.#ending, given)
    onAbort(signal, release)
    return this.#storage.preload({ signal })
  }

  /** As `Storage.requestRights()`. */
  requestRights(item: string | ItemKey, most: Amount): void {
    this.#storage.requestRights(item, most)
  }

  /** Converts a limit to the number in which an inventory counts. Unlike a deposit, it allows 0 and `Infinity`. */
  #count(item: PreparedItem, most: Amount): number {
    const isBoundary = most === 0 || most === 0n || most === Number.POSITIVE_INFINITY
    return Math.min(
      Number(isBoundary ? most : countOf(this.#parts.settings, item, most)),
      Number.MAX_SAFE_INTEGER,
    )
  }

  /** Checks that the storage will accept a write, before the inventory is touched. */
  #moving<Result>(move: (container: GuardedContainer, storage: Storage) => Result): Result {
    this.#ending.throwIfAborted()
    const storage = this.#storage
    storage.requireWritable(this.#operation)
    return this.#inventory.moving(this.#by, (container) => move(container, storage))
  }

  #exchange(
    container: GuardedContainer,
    move: Move,
    before: Tally,
    write: (amount: number) => Receipt,
  ): Receipt {
    if (move.most === 0) return Receipt.ofNothing(this.#parts.host)
    let receipt: Receipt | undefined
    const { error } = container.exchange(move, before, (amount) => {
      receipt = write(amount)
    })
    if (error !== undefined) throw error
    return receipt ?? Receipt.ofNothing(this.#parts.host)
  }

  /**
   * Borrows rights, and moves in the very turn in which they are here or out of reach. Nothing is in flight before that,
   * so no save has to wait. Resolves with undefined if the session ends first.
   */
  async #withRights(
    call: string,
    wanted: WritesWanted,
    options: WaitOptions,
    move: (container: GuardedContainer, storage: Storage) => Receipt,
  ): Promise<Receipt | undefined> {
    requireKnownOptions(call, options, { timeoutMs: true, signal: true })
    const { limit } = checkBorrowOptions(call, options)
    return this.#gate.move(async (moving) => {
      // Most calls bring no signal of their own, and a new one is costly.
      const either = limit.signal && eitherSignal(this.#ending, limit.signal)
      const signal = either?.signal ?? this.#ending
      const write = () => {
        if (this.#ending.aborted) return undefined
        moving()
        return this.#moving(move)
      }
      let correcting: Promise<void> | undefined
      const writeUnlessCorrecting = () => {
        correcting = this.#inherited.catchUp()
        return correcting ? undefined : write()
      }
      const requireWanted = () => {
        if (signal.aborted) throw new AbortedError(`${call}: the signal has fired; nothing has moved`)
      }
      let receipt: Receipt | undefined
      try {
        requireWanted()
        receipt =
          wanted.writes.length === 0
            ? await this.#parts.moveGate.whileOpen(signal, write)
            : await this.#storage.withRights(wanted, { ...limit, signal }, writeUnlessCorrecting)
        if (correcting) {
          await correcting
          requireWanted()
          // Rights that arrive later could be those of an insertion that has yet to be taken back.
          receipt = await this.#storage.withRights(wanted, { signal, timeoutMs: 0 }, write)
        }
      } catch (error) {
        if (!(error instanceof AbortedError && this.#ending.aborted)) throw error
      } finally {
        either?.release()
      }
      return receipt && whenSynced(this.#parts, receipt, `The items have moved, so do not repeat the ${call}`)
    })
  }
}
