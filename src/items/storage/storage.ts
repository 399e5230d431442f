import { checkAmount } from '../../base/model/checks.js'
import { ConflictError, InsufficientQuantityError, OutcomeUnknownError } from '../../base/model/errors.js'
import type { ItemKey } from '../../base/model/items/item-key.js'
import type { WriteGroup } from '../../durable/commit/write-group.js'
import { CrdtCounter } from '../../state/counter/crdt-counter.js'
import { counterOf } from '../../state/counter/entry-counter.js'
import type { EntryRow } from '../../state/model/rows.js'
import type { Partition } from '../../state/partition/partition.js'
import { ScopedWrites } from '../checkpoints/scoped-writes.js'
import { checkReadOptions, type ReadOptions } from '../levels/fresh-reads.js'
import {
  type CheckedWithdrawOptions,
  checkOperationOptions,
  checkWithdrawOptions,
  type OperationOptions,
  type WithdrawOptions,
} from '../withdrawals/withdraw-options.js'
import { Withdrawal } from '../withdrawals/withdrawal.js'
import type { MadeWithdrawal, WithdrawalDriver } from '../withdrawals/withdrawal-driver.js'
import { type Amount, countOf } from './amounts.js'
import type { BatchOptions, BatchPlace, BatchWrite } from './batch.js'
import { Batches } from './batches.js'
import { IdempotentCalls, type NamedCall, withdrawCall } from './idempotent-calls.js'
import type { ItemFilter } from './item-filter.js'
import type { ItemPage, ItemQuery } from './item-listing.js'
import { ItemLookup } from './item-lookup.js'
import { ItemTransaction } from './item-transaction.js'
import { type ChangeOptions, ItemView } from './item-view.js'
import type { Attribution, LedgerRecorder, Operation } from './ledger-recorder.js'
import { Receipt } from './receipt.js'
import type { ItemQuantity, QuantityChange, StorageHost } from './storage-host.js'
import type { StorageParts } from './storage-parts.js'

/** A named collection of items. All servers that host its partition share it. */
export class Storage {
  /** Name of the storage, unique in its partition. */
  readonly id: string
  /** The world whose partition holds it. Undefined: the partition that all servers share. */
  readonly world: string | undefined
  readonly #partition: Partition
  readonly #host: StorageHost
  readonly #withdrawals: WithdrawalDriver
  readonly #awaitsDisk: boolean
  readonly #recorder: LedgerRecorder | undefined
  readonly #view: ItemView
  readonly #batches: Batches
  readonly #named: IdempotentCalls
  readonly #place: BatchPlace
  readonly #lookup: ItemLookup
  readonly #scoped: ScopedWrites

  /** @internal */
  constructor(parts: StorageParts) {
    const { id, world, partition, host, withdrawals, settings } = parts
    this.id = id
    this.world = world
    this.#partition = partition
    this.#host = host
    this.#withdrawals = withdrawals
    this.#awaitsDisk = parts.awaitsDisk
    this.#recorder = parts.recorder
    this.#place = { partition, entries: withdrawals.entries, world, storage: id, ...settings }
    this.#lookup = new ItemLookup(this.#place)
    this.#view = new ItemView(parts)
    this.#named = new IdempotentCalls(id, partition, host, withdrawals, parts.operations)
    this.#scoped = new ScopedWrites(id, partition, parts.checkpoints, host.environment)
    this.#batches = new Batches(this.#place, parts, this.#named, this.#scoped)
  }

  /**
   * Adds items: at once, and without asking other servers. They see the items when the write is durable here. With an
   * `operationId`, a second call with the same id adds nothing and returns a receipt of the first.
   * @throws InvalidArgumentError, NotRunningError, DiskFullError, JournalFailedError, or ConflictError when the
   * operation id belongs to another operation. Nothing was added.
   */
  deposit(item: string | ItemKey, amount: Amount, options?: OperationOptions): Receipt {
    // What happens nearly always, in few steps: the compiler then makes one piece of it and the caller.
    const known = options === undefined && this.#host.isWritable ? this.#lookup.plain(item) : undefined
    if (known === undefined || typeof amount !== 'number') return this.#depositWith(item, amount, options)
    const quantity = checkAmount(amount)
    this.#partition.own.deposit(known, quantity)
    return this.#deposited(known, quantity, undefined)
  }

  #depositWith(item: string | ItemKey, amount: Amount, options?: OperationOptions): Receipt {
    const quantity = countOf(this.#place, item, amount)
    if (options) checkOperationOptions('deposit', options)
    this.#requireWritable('deposit', item, quantity, options)
    if (options?.operationId !== undefined) return this.#depositOnce(item, quantity, options)
    const entry = this.#lookup.enter(item)
    const { own } = this.#partition
    if (options?.scope === undefined) own.deposit(entry, quantity)
    else own.batch(this.#scoped.noted([{ entry, deposited: quantity }], options))
    return this.#deposited(entry, quantity, options)
  }

  #depositOnce(item: string | ItemKey, quantity: number | bigint, options: OperationOptions): Receipt {
    const call = {
      operationId: options.operationId!,
      content: `deposit ${quantity} ${this.#lookup.key(item)}`,
    }
    const known = this.#named.receipt(call, quantity)
    if (known) return known
    const entry = this.#lookup.enter(item)
    const deposit = this.#scoped.noted([{ entry, deposited: quantity }], options)
    this.#partition.own.batch([...deposit, this.#named.record(call)])
    return this.#deposited(entry, quantity, options)
  }

  /**
   * Takes items if this server has the rights to them. Such a withdrawal is final: nothing takes it back. Returns
   * undefined, and takes nothing, when this server lacks rights; `withdraw` may still succeed then.
   * With an `operationId`, a second call with the same id returns the withdrawal of the first and takes nothing.
   * @throws InvalidArgumentError, ConflictError, NotRunningError, DiskFullError, JournalFailedError. Nothing was
   * taken.
   */
  tryWithdraw(item: string | ItemKey, amount: Amount, options?: OperationOptions): Withdrawal | undefined {
    const known = options === undefined && this.#host.isWritable ? this.#lookup.plain(item) : undefined
    if (known === undefined || typeof amount !== 'number') return this.#tryWithdrawWith(item, amount, options)
    const quantity = checkAmount(amount)
    if (!this.#withdrawals.tryWithdraw(known, quantity)) return undefined
    return this.#withdrawn(known, quantity, this.#host.groupOf(this.#partition), undefined, undefined)
  }

  #tryWithdrawWith(
    item: string | ItemKey,
    amount: Amount,
    options?: OperationOptions,
  ): Withdrawal | undefined {
    const quantity = countOf(this.#place, item, amount)
    if (options) checkOperationOptions('tryWithdraw', options)
    this.#requireWritable('withdraw', item, quantity, options)
    const operationId = options?.operationId
    const call =
      operationId === undefined ? undefined : withdrawCall(operationId, quantity, this.#lookup.key(item))
    const known = this.#named.withdrawal(call, quantity)
    if (known) return known
    const entry = this.#lookup.find(item)
    if (entry === undefined) return undefined
    const record = call && (() => this.#named.record(call))
    const alsoWrite = this.#scoped.alsoWrite(entry, quantity, options, record)
    if (!this.#withdrawals.tryWithdraw(entry, quantity, alsoWrite)) return undefined
    return this.#withdrawn(entry, quantity, this.#host.groupOf(this.#partition), undefined, options)
  }

  /**
   * Takes items. If this server has the rights to them, the withdrawal is backed, and final. Otherwise `mode`
   * decides:
   *
   * - 'optimistic' (default): the withdrawal is provisional. The node borrows the missing rights from other servers.
   *   `Withdrawal.settled` says whether the withdrawal was confirmed or compensated.
   * - 'backed': the node borrows the rights first, for at most `timeoutMs` (default 5,000).
   *
   * With an `operationId`, a second call with the same id returns the withdrawal of the first and takes nothing.
   *
   * The promise resolves as soon as the items are taken. With durability 'sync' it waits until the journal holds the
   * withdrawal, and with a `level` until that level is reached.
   * @throws InvalidArgumentError, InsufficientQuantityError when fewer items can be had,
   * InsufficientRightsError or AbortedError in mode 'backed', ConflictError, OverloadedError, NotRunningError, DiskFullError,
   * JournalFailedError: nothing was taken.
   * @throws OutcomeUnknownError with durability 'sync', and with a `level` what `Receipt.reached` throws: the items
   * are taken. Repeat the call only with the same `operationId`.
   */
  async withdraw(item: string | ItemKey, amount: Amount, options: WithdrawOptions = {}): Promise<Withdrawal> {
    const { clock } = this.#host.environment
    const { level, timeoutMs, signal, ...checked } = checkWithdrawOptions(options)
    const untilMs = clock.monotonicMs() + timeoutMs
    const quantity = countOf(this.#place, item, amount)
    const key = this.#lookup.key(item)
    let withdrawal: Withdrawal
    try {
      this.#host.requireWritable()
      if (checked.simulate) {
        const place = { storage: this.id, item: this.#lookup.presentKey(key) }
        const kind = this.#withdrawals.dryRun(place, quantity, checked.mode)
        return Withdrawal.simulated(this.#host, quantity, kind)
      }
      withdrawal = await this.#take(key, quantity, { ...checked, timeoutMs, signal })
    } catch (error) {
      if (!checked.simulate)
        this.#recorder?.refused([this.#operation('withdraw', key, quantity)], options, error)
      throw error
    }
    if (this.#awaitsDisk) await whenDurable(withdrawal)
    if (level === undefined) return withdrawal
    if (level === 'STRONG' && withdrawal.kind === 'provisional')
      throw new ConflictError(`operation ${options.operationId} was made before, and is not backed`)
    const leftMs = Math.max(0, untilMs - clock.monotonicMs())
    // What is backed is final: a majority is all that STRONG adds.
    await withdrawal.reached(level === 'STRONG' ? 'QUORUM' : level, {
      timeoutMs: leftMs,
      ...(signal && { signal }),
    })
    return withdrawal
  }

  async #take(
    key: string,
    quantity: number | bigint,
    options: Omit<CheckedWithdrawOptions, 'level'>,
  ): Promise<Withdrawal> {
    const { mode, timeoutMs, signal } = options
    const call = withdrawCall(options.operationId, quantity, key)
    const known = this.#named.withdrawal(call, quantity)
    if (known) return known
    if (mode === 'optimistic') return this.#withdrawAtOnce(key, quantity, call, options)
    const entry = this.#knownEntry(key, quantity)
    const id = this.#host.withdrawalId()
    const record = call && (() => this.#named.record(call, id))
    const alsoWrite = this.#scoped.alsoWrite(entry, quantity, options, record, id)
    const place = { storage: this.id, item: this.#partition.table.keyOf(entry) }
    const made = await this.#named.alone(call, () =>
      this.#withdrawals.withdrawBacked(place, quantity, id, { timeoutMs, signal, alsoWrite }),
    )
    return this.#withdrawn(entry, quantity, made.group, made, options)
  }

  /**
   * Takes items at once, like `withdraw` in mode 'optimistic', but synchronously. The withdrawal is backed when this
   * server has the rights, and provisional otherwise.
   * @throws what `withdraw` throws when nothing was taken
   */
  withdrawNow(item: string | ItemKey, amount: Amount, options?: OperationOptions): Withdrawal {
    const quantity = countOf(this.#place, item, amount)
    const taken = this.tryWithdraw(item, quantity, options)
    if (taken) return taken
    const key = this.#lookup.key(item)
    try {
      return this.#withdrawAtOnce(key, quantity, withdrawCall(options?.operationId, quantity, key), options)
    } catch (error) {
      this.#recorder?.refused([this.#operation('withdraw', key, quantity)], options, error)
      throw error
    }
  }

  /**
   * Makes several deposits and withdrawals, or none of them: up to 256 changed items, one in two storages counts twice.
   * They may concern several storages of one partition. All servers and the journal see them as one write. This server must
   * have the rights to all withdrawn items; `withdraw` in mode 'backed' borrows rights.
   * @throws InvalidArgumentError, InsufficientRightsError, ConflictError, NotRunningError, DiskFullError,
   * JournalFailedError. Nothing was changed.
   */
  batch(writes: readonly BatchWrite[], options: BatchOptions = {}): Receipt {
    return this.#batches.write(writes, options)
  }

  /**
   * Begins a transaction: steps that take and put items, and happen together or not at all. Use it within one turn:
   * `using tx = vault.transaction()`. See `ItemTransaction`.
   */
  transaction(): ItemTransaction {
    return new ItemTransaction(this.#batches)
  }

  #withdrawAtOnce(
    key: string,
    quantity: number | bigint,
    call: NamedCall | undefined,
    who: Attribution | undefined,
  ): Withdrawal {
    const entry = this.#knownEntry(key, quantity)
    const id = this.#host.withdrawalId()
    const record = call && (() => this.#named.record(call, id))
    const alsoWrite = this.#scoped.alsoWrite(entry, quantity, who, record, id)
    const place = { storage: this.id, item: this.#partition.table.keyOf(entry) }
    const made = this.#withdrawals.withdrawOptimistic(place, quantity, id, alsoWrite)
    return this.#withdrawn(entry, quantity, made.group, made, who)
  }

  #withdrawn(
    entry: EntryRow,
    quantity: number | bigint,
    group: WriteGroup,
    made: MadeWithdrawal | undefined,
    who: Attribution | undefined,
  ): Withdrawal {
    if (this.#view.isWatched) this.changed(entry)
    if (this.#recorder) this.#recorder.made(this.#operationOn('withdraw', entry, quantity), who, group, made)
    return new Withdrawal(this.#host, group, quantity, made)
  }

  #knownEntry(key: string, quantity: number | bigint): EntryRow {
    const entry = this.#lookup.find(key)
    if (entry === undefined)
      throw new InsufficientQuantityError({ item: key, requested: BigInt(quantity), visible: 0n })
    return entry
  }

  /**
   * How many items are visible here: what this server has seen of all servers' writes. Never negative, and 0 for an
   * unknown item.
   */
  quantity(item: string | ItemKey): bigint {
    const entry = this.#lookup.find(item)
    return entry === undefined ? 0n : this.#view.visible(entry)
  }

  /** How many of `quantity` can be had now: fewer while a former run of a server, ended by a crash, holds rights to them. */
  attainable(item: string | ItemKey): bigint {
    return this.#withdrawals.attainable(this.#lookup.find(item))
  }

  /**
   * What each server has put in and taken out, as a value to keep and to merge with later or older ones. It lacks own writes
   * until they are `durable`, and what an item that was renamed still has under its former name.
   * @throws InvalidArgumentError
   */
  counter(item: string | ItemKey): CrdtCounter {
    const entry = this.#lookup.find(item)
    return entry === undefined ? CrdtCounter.zero() : counterOf(this.#partition, entry)
  }

  /**
   * Reads how many items there are, as fresh as `level` says (see docs/reference/consistency.md).
   * @throws InvalidArgumentError, ReadLevelNotReachedError when too few servers answer in time or this one does not
   * catch up with them, AbortedError, OverloadedError, NotRunningError
   */
  async read(item: string | ItemKey, options: ReadOptions): Promise<bigint> {
    checkReadOptions(options)
    const key = this.#lookup.key(item)
    return this.#host.read(this.#partition, options, () => this.quantity(key))
  }

  /** Reads all items, or those that a filter names, at one moment and as fresh as `level` says. @throws as `read` */
  async readItems(options: ReadOptions & ItemFilter): Promise<ItemQuantity[]> {
    return this.#view.readItems(options)
  }

  /**
   * All items with a visible quantity, or those that a filter names, in no particular order. It walks the live state and
   * makes no copy. @throws InvalidArgumentError
   */
  items(filter: ItemFilter = {}): IterableIterator<ItemQuantity> {
    return this.#view.items(filter)
  }

  /**
   * A page of the items, by key or by quantity. The next page begins where this one ends, whatever changes between them.
   * Each page looks at every kind of item once, and other work goes on meanwhile. docs/guide/items.md says what that costs.
   * @throws InvalidArgumentError, and with a `level` as `read`
   */
  list(query: ItemQuery = {}): Promise<ItemPage> {
    return this.#view.list(query)
  }

  /**
   * Reports changes of quantities from now on, whichever server made them: of all items, or of those that a filter names. A
   * slow reader gets only the latest quantity of each item, so no queue grows. The iteration ends with `signal`, with the
   * node, or when the loop ends. @throws InvalidArgumentError
   */
  changes(options: ChangeOptions = {}): AsyncIterableIterator<QuantityChange> {
    return this.#view.changes(options)
  }

  /** @internal The node saw an entry of this storage change. */
  changed(entry: EntryRow): void {
    this.#view.changed(entry)
  }

  /** @internal */
  end(): void {
    this.#view.end()
  }

  #deposited(entry: EntryRow, quantity: number | bigint, who: Attribution | undefined): Receipt {
    if (this.#view.isWatched) this.changed(entry)
    const group = this.#host.groupOf(this.#partition)
    if (this.#recorder) this.#recorder.made(this.#operationOn('deposit', entry, quantity), who, group)
    return new Receipt(this.#host, group, quantity)
  }

  /** As the host requires it; what is refused is written down. */
  #requireWritable(
    type: Operation['type'],
    item: string | ItemKey,
    amount: number | bigint,
    who: Attribution | undefined,
  ): void {
    try {
      this.#host.requireWritable()
    } catch (error) {
      this.#recorder?.refused([this.#operation(type, this.#lookup.key(item), amount)], who, error)
      throw error
    }
  }

  #operationOn(type: Operation['type'], entry: EntryRow, amount: number | bigint): Operation {
    return this.#operation(type, this.#partition.table.keyOf(entry), amount)
  }

  #operation(type: Operation['type'], item: string, amount: number | bigint): Operation {
    return { type, storage: this.id, world: this.world, item, amount }
  }
}

/** For durability 'sync'. @throws OutcomeUnknownError */
export async function whenDurable(withdrawal: Withdrawal): Promise<void> {
  try {
    await withdrawal.durable
  } catch (error) {
    const detail = `taken, but not on disk yet (${(error as Error).message}); repeat it only with its operationId`
    throw new OutcomeUnknownError(detail, { cause: error })
  }
}
