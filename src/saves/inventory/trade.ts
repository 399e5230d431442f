import { InvalidArgumentError, TradeRefusedError } from '../../base/model/errors.js'
import type { ItemKey, PreparedItem } from '../../base/model/items/item-key.js'
import { checkStorageId } from '../../base/model/names.js'
import { requireKnownOptions } from '../../base/model/options.js'
import type { GuardedContainer, Method } from '../../items/containers/guarded-container.js'
import type { Tally } from '../../items/containers/tally.js'
import { type Amount, countOf } from '../../items/storage/amounts.js'
import type { BatchWrite } from '../../items/storage/batch.js'
import type { ItemTransaction } from '../../items/storage/item-transaction.js'
import type { Receipt } from '../../items/storage/receipt.js'
import type { Storage } from '../../items/storage/storage.js'
import type { OperationOptions } from '../../items/withdrawals/withdraw-options.js'
import { MAX_BATCH_CHANGES } from '../../state/model/limits.js'
import type { SaveParts } from '../save-parts.js'

/** One item of a trade. Exactly one of `insert` and `take` must be set. */
export interface TradeStep {
  /** The item, in any form that `insert` accepts. */
  readonly item: string | ItemKey
  /** How many move from the inventory into the storage. */
  readonly insert?: Amount
  /** How many move from the storage into the inventory. */
  readonly take?: Amount
  /** The id of another storage of the same world, or another shared one. The default is the handle's storage. */
  readonly storage?: string
  /** With `insert`, the id of a storage that gives the items in place of the inventory, such as the player's bank. */
  readonly from?: string
}

interface Step {
  readonly item: PreparedItem
  readonly amount: number
  readonly storage: string
}

/**
 * Several moves between one container and the storages of one partition, which happen together or not at all. Each side
 * must own what it gives before it receives anything, so a player cannot pay with what the same trade pays out.
 */
export class Trade {
  private readonly inserts: Step[] = []
  private readonly takes: Step[] = []
  /** The storages' side, which also has the steps that bypass the container. */
  private readonly deposits: Step[] = []
  private readonly removals: Step[] = []

  /** @throws InvalidArgumentError */
  constructor(
    private readonly parts: Pick<SaveParts, 'prepare' | 'renamed' | 'settings' | 'storage'>,
    private readonly defaultStorage: Storage,
    steps: readonly TradeStep[],
  ) {
    if (!Array.isArray(steps) || steps.length === 0)
      throw new InvalidArgumentError(
        "trade: a list of steps expected, such as [{ item: 'emerald', insert: 5 }]",
      )
    if (steps.length > MAX_BATCH_CHANGES)
      throw new InvalidArgumentError(
        `trade: ${steps.length} steps, but one atomic write holds at most ${MAX_BATCH_CHANGES}; use several trades`,
      )
    for (const step of steps as readonly TradeStep[]) {
      requireKnownOptions('trade', step, { item: true, insert: true, take: true, storage: true, from: true })
      const { from, insert, storage = defaultStorage.id, take } = step
      if ((insert === undefined) === (take === undefined))
        throw new InvalidArgumentError('trade: each step has exactly one of insert and take')
      if (from !== undefined && (insert === undefined || from === storage))
        throw new InvalidArgumentError(
          'trade: from goes with insert, and must differ from the storage that receives the items',
        )
      const item = parts.prepare(step.item)
      const amount = Number(countOf(parts.settings, item, (insert ?? take)!))
      if (!Number.isSafeInteger(amount))
        throw new InvalidArgumentError(`trade: an inventory cannot count ${amount} of ${item.key}`)
      const checked = { item, amount, storage: checkStorageId(storage) }
      const [ofContainer, ofStorages] =
        insert === undefined ? [this.takes, this.removals] : [this.inserts, this.deposits]
      ofStorages.push(checked)
      if (from === undefined) ofContainer.push(checked)
      else this.removals.push({ item, amount, storage: checkStorageId(from) })
    }
  }

  /** The withdrawals whose rights this server needs. */
  get withdrawals(): BatchWrite[] {
    return this.removals.map(({ amount, item, storage }) => ({ item, storage, withdraw: amount }))
  }

  /**
   * Returns what has to leave the container, under the names by which it holds renamed items.
   * @throws TradeRefusedError; TypeError if the container's amount of any of the items cannot be counted exactly
   */
  requirePayment(contents: Tally): Step[] {
    for (const { item } of this.takes) contents.requireExact(item.key)
    const { renamed } = this.parts
    const promised = new Map<string, number>()
    return this.inserts.flatMap((step) => {
      let left = step.amount
      const parts = contents.namesOf(step.item, renamed).flatMap((item) => {
        const before = promised.get(item.key) ?? 0
        const amount = Math.min(left, contents.requireHeld(item.key, 0) - before)
        promised.set(item.key, before + amount)
        left -= amount
        return amount > 0 ? [{ ...step, item, amount }] : []
      })
      if (left === 0) return parts
      const { key } = step.item
      const ofKind = this.inserts.filter(({ item }) => renamed(item).key === renamed(step.item).key)
      const due = ofKind.reduce((sum, { amount }) => sum + amount, 0)
      const held = contents
        .namesOf(step.item, renamed)
        .reduce((sum, name) => sum + contents.requireHeld(name.key, due), 0)
      throw new TradeRefusedError('inventory-lacks', key, `the inventory has ${held} of ${due} ${key}`)
    })
  }

  /**
   * Plans the storages' side, changes the container, and commits, all in one turn. Only the container can say whether
   * the goods fit once the payment has left it, so its moves are made and, if need be, reversed.
   * @throws TradeRefusedError, what the container throws, and what a batch throws. Nothing has moved.
   */
  execute(container: GuardedContainer, options: OperationOptions): Receipt {
    this.defaultStorage.requireWritable(options)
    const before = container.count()
    const payment = this.requirePayment(before)
    const transaction = this.plan(options)
    const putBack = container.remember()
    let now = before
    const moved: PreparedItem[] = []
    const move = (method: Method, step: Step) => {
      const { amount: most, item } = step
      if (method === 'insert') requireSpace(container, step)
      const { after, amount = 0, error } = container.attempt({ method, item, most }, now)
      now = after
      moved.push(item)
      if (error !== undefined) throw error
      requireWhole(method, step, amount)
    }
    try {
      for (const step of payment) move('extract', step)
      for (const step of this.takes) move('insert', step)
      return transaction.commit(options)
    } catch (error) {
      container.reverse(before, putBack?.() ?? now, moved, error)
      throw error
    }
  }

  /** Makes only the storages' side, for a game in another process. @throws TradeRefusedError, and what a batch throws */
  commit(options: OperationOptions): Receipt {
    return this.plan(options).commit(options)
  }

  private removedInAll(storage: string, { key }: PreparedItem): number {
    const steps = this.removals.filter((step) => step.storage === storage && step.item.key === key)
    return steps.reduce((sum, { amount }) => sum + amount, 0)
  }

  /** Extractions come first, because they make the space that an insertion may need. @throws TradeRefusedError */
  private plan(options: OperationOptions): ItemTransaction {
    const transaction = this.defaultStorage.transactionFor(options)
    for (const { amount, item, storage } of this.removals) {
      const missing = BigInt(amount) - transaction.extract(item, amount, { storage })
      if (missing === 0n) continue
      const { loading, locked, message } = this.parts
        .storage(storage, this.defaultStorage.world)
        .shortfall(item, options)
      if (loading)
        throw new TradeRefusedError('rights-unreachable', item.key, `${message}; try again`, {
          loading,
          locked,
          storage,
        })
      throw locked && locked.amount >= missing
        ? new TradeRefusedError(
            'rights-unreachable',
            item.key,
            `the rights to ${missing} ${item.key} in ${storage} are missing (${locked.message}); try again`,
            { locked, storage },
          )
        : new TradeRefusedError(
            'storage-lacks',
            item.key,
            `${storage} has fewer than ${this.removedInAll(storage, item)} ${item.key}`,
            { storage },
          )
    }
    for (const { amount, item, storage } of this.deposits) {
      const fitting = transaction.insert(item, amount, { storage })
      if (fitting < amount)
        throw new TradeRefusedError(
          'storage-full',
          item.key,
          `${storage} has space for only ${fitting} of ${amount} ${item.key}`,
          { storage },
        )
    }
    return transaction
  }
}

/** @throws TradeRefusedError */
function requireSpace(container: GuardedContainer, step: Step): void {
  const { amount, item } = step
  const space = container.space(item, amount)
  if (space === 0 && container.refuses(item))
    throw new TradeRefusedError('inventory-full', item.key, `the inventory does not accept ${item.key}`, {
      unaccepted: true,
    })
  requireWhole('insert', step, space)
}

/** @throws TradeRefusedError */
function requireWhole(method: Method, { amount, item }: Step, possible: number): void {
  if (possible === amount) return
  const portion = `only ${possible} of ${amount} ${item.key}`
  throw method === 'extract'
    ? new TradeRefusedError('inventory-lacks', item.key, `the inventory gave ${portion}`)
    : new TradeRefusedError('inventory-full', item.key, `the inventory has space for ${portion}`)
}
