import type { ItemKey, PreparedItem } from '../../base/model/items/item-key.js'
import type { ItemNames } from '../../base/model/items/item-names.js'
import { TokenBucket } from '../../base/util/token-bucket.js'
import type { ContainerTransfer } from '../../structure/registry/container-transfer.js'
import { matchesUnderAnyName } from '../../structure/registry/item-patterns.js'
import type { Storage } from '../storage/storage.js'
import { Candidates } from '../transfers/core/candidates.js'
import { budgetRate } from '../transfers/core/transfer-run.js'
import type { OperationOptions } from '../withdrawals/withdraw-options.js'
import type { GuardedContainer } from './container.js'

/** Kinds of items in the storage that an output examines in one visit. */
const LOOKS_PER_VISIT = 256

/** What a visit found. */
export type RunState = 'moving' | 'idle' | 'waiting-for-rights' | 'target-full'

export interface ContainerRunParts {
  readonly transfer: ContainerTransfer
  readonly storage: Storage
  readonly container: GuardedContainer
  /** The attribution of every write. */
  readonly options: OperationOptions
  readonly names: ItemNames
  readonly prepare: (item: string | ItemKey) => PreparedItem
}

/**
 * One container transfer at work. Each move asks the storage how much is possible, changes the container, and then
 * writes the amount that the container reported, all in one turn. The container goes first because only it can say how
 * much it takes or gives. A crash is repaired by the write's scope: the game's save either contains the whole move, or
 * the storage's half is undone (invariant T4).
 */
export class ContainerRun {
  moved = 0n
  private readonly budget: TokenBucket
  private readonly candidates: Candidates<string>
  private readonly stopped = new AbortController()

  /** `before` is the run of the transfer's previous version, whose budget continues so that an update gives no burst. */
  constructor(
    readonly parts: ContainerRunParts,
    nowUs: number,
    before: ContainerRun | undefined,
  ) {
    const rate = budgetRate(parts.transfer.rate)
    this.budget = before?.budget ?? new TokenBucket({ ...rate, tokens: 0, nowUs })
    this.budget.setRate(rate, nowUs)
    this.moved = before?.moved ?? 0n
    this.candidates = new Candidates(() => this.storedKeys())
    if (parts.transfer.direction === 'output') void this.followStorage()
  }

  stop(): void {
    this.stopped.abort()
  }

  /** Moves what the rate allows. @throws what the container or the storage throws, after settling any partial move */
  visit(nowUs: number): RunState {
    const before = this.moved
    const state =
      this.parts.transfer.direction === 'input' ? this.fillStorage(nowUs) : this.fillContainer(nowUs)
    return this.moved > before ? 'moving' : state
  }

  private fillStorage(nowUs: number): RunState {
    const { container, options, storage } = this.parts
    const { kinds, error } = container.kinds()
    let state: RunState = 'idle'
    for (const { item, amount } of kinds.values()) {
      if (amount === 0 || !this.matches(item.key)) continue
      const due = Math.min(amount, this.budget.available(nowUs))
      if (due === 0) return 'moving'
      const fitting = Number(storage.transaction().insert(item, due))
      if (fitting < due) state = 'target-full'
      if (fitting > 0)
        this.move('extract', item, fitting, amount, (moved) => storage.deposit(item, moved, options))
    }
    if (error !== undefined) throw error
    return state
  }

  private fillContainer(nowUs: number): RunState {
    const { container, options, prepare, storage } = this.parts
    let kinds: ReturnType<GuardedContainer['kinds']>['kinds'] | undefined
    let state: RunState = 'idle'
    this.candidates.retry()
    for (let looks = 0; looks < LOOKS_PER_VISIT; looks++) {
      const credit = this.budget.available(nowUs)
      if (credit === 0) return 'moving'
      const key = this.candidates.next()
      if (key === undefined) break
      if (!this.matches(key) || storage.quantity(key) === 0n) continue
      // The kind stays a candidate for as long as the storage has some.
      this.candidates.wait(key)
      // An uncommitted extraction says how much is backed, and makes the node fetch the rights to the rest.
      const backed = Number(storage.transaction().extract(key, credit))
      if (backed === 0) {
        state = 'waiting-for-rights'
        continue
      }
      const item = prepare(key)
      kinds ??= container.kinds().kinds
      const moved = this.move('insert', item, backed, kinds.get(key)?.amount ?? 0, (amount) => {
        if (!storage.tryWithdraw(item, amount, options))
          throw new Error(
            'insert() has itself withdrawn the items from the storage; a container must only change its own slots',
          )
      })
      if (moved < backed) state = 'target-full'
    }
    return state
  }

  private move(
    method: 'extract' | 'insert',
    item: PreparedItem,
    most: number,
    held: number,
    write: (amount: number) => unknown,
  ): number {
    const { container, options, storage } = this.parts
    if (this.stopped.signal.aborted) return 0
    storage.requireWritable(options)
    const { amount, error } = container.exchange(method, item, most, held, write)
    this.budget.take(Math.min(amount, most))
    this.moved += BigInt(amount)
    if (error !== undefined) throw error
    return amount
  }

  private matches(key: string): boolean {
    const { names, transfer } = this.parts
    return matchesUnderAnyName(transfer.items, key, names) === (transfer.filter === 'whitelist')
  }

  private *storedKeys(): IterableIterator<string> {
    for (const { item } of this.parts.storage.items()) yield item
  }

  private async followStorage(): Promise<void> {
    for await (const { item, quantity } of this.parts.storage.changes({ signal: this.stopped.signal }))
      if (quantity > 0n && this.matches(item)) this.candidates.mark(item)
  }
}
