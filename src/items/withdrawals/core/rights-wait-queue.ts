import { addQuantities } from '../../../state/model/quantity.js'
import type { Quantity } from '../../../state/model/rights.js'
import type { EntryRow } from '../../../state/model/rows.js'
import type { Partition } from '../../../state/partition/partition.js'
import type { ActiveItems } from './active-items.js'
import type { EffectQueue, Shortage } from './effects.js'
import type { ItemState, WaitingWithdrawal } from './item-state.js'
import type { AlsoWrite } from './withdraw-request.js'

/** Backed withdrawals waiting for rights, per partition. */
export const MAX_WAITING = 10_000

/** Queues backed withdrawals that wait for rights. They run in FIFO order as rights arrive, or time out. */
export class RightsWaitQueue {
  /** Items with waiting withdrawals. */
  private readonly waited = new Set<EntryRow>()
  private count = 0

  constructor(
    private readonly partition: Partition,
    private readonly items: ActiveItems,
    private readonly effects: EffectQueue,
  ) {}

  get isFull(): boolean {
    return this.count >= MAX_WAITING
  }

  add(entry: EntryRow, state: ItemState, withdrawal: WaitingWithdrawal): void {
    state.waiting.push(withdrawal)
    this.waited.add(entry)
    this.count += 1
  }

  /** Returns the total amount of the item that the waiting withdrawals need. */
  sum(entry: EntryRow): Quantity {
    let sum: Quantity = 0
    for (const { amount } of this.items.get(entry)?.waiting ?? []) sum = addQuantities(sum, amount)
    return sum
  }

  /** Executes the waiting withdrawals that this server's rights now cover. */
  make(entry: EntryRow, takeOut: (amount: Quantity, alsoWrite: AlsoWrite | undefined) => void): void {
    const waiting = this.items.get(entry)?.waiting
    while (waiting && waiting.length > 0 && this.partition.own.rights(entry) >= waiting[0]!.amount) {
      const { id, amount, alsoWrite } = waiting.shift()!
      this.count -= 1
      takeOut(amount, alsoWrite)
      this.effects.add({ type: 'withdrawn', id })
    }
  }

  /** Moves the waiting withdrawals of a renamed item to its new entry. */
  rename(from: EntryRow, to: EntryRow, nowMs: number): void {
    const waiting = this.items.get(from)?.waiting.splice(0) ?? []
    if (waiting.length === 0) return
    this.items.of(to, nowMs).waiting.push(...waiting)
    this.waited.add(to)
  }

  /** Drops all waiting withdrawals without producing effects. */
  cancel(): void {
    for (const entry of this.waited) this.items.get(entry)!.waiting.length = 0
    this.waited.clear()
    this.count = 0
  }

  /** Refuses the withdrawals that have timed out, and returns the items that still have waiters. */
  refuseLate(nowMs: number, shortageOf: (entry: EntryRow) => Shortage): EntryRow[] {
    for (const entry of this.waited) {
      const { waiting } = this.items.get(entry)!
      for (let place = waiting.length - 1; place >= 0; place--) {
        if (waiting[place]!.untilMs > nowMs) continue
        const { id } = waiting[place]!
        waiting.splice(place, 1)
        this.count -= 1
        this.effects.add({ type: 'refused', id, shortage: shortageOf(entry) })
      }
      if (waiting.length === 0) this.waited.delete(entry)
    }
    return [...this.waited]
  }
}
