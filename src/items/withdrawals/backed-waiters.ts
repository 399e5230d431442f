import type { Quantity } from '../../state/model/rights.js'
import type { ItemPlace } from './core/effects.js'
import type { MadeWithdrawal } from './withdrawal-driver.js'

interface Waiter {
  readonly resolve: (made: MadeWithdrawal) => void
  readonly reject: (error: Error) => void
  readonly place: ItemPlace
  readonly amount: Quantity
}

/** The callers of backed withdrawals that wait for rights, by the id of the withdrawal. */
export class BackedWaiters {
  private readonly waiters = new Map<string, Waiter>()

  add(id: string, waiter: Waiter): void {
    this.waiters.set(id, waiter)
  }

  /** Ends the wait, if there is one. */
  settle(id: string, settle: (waiter: Waiter) => void): void {
    const waiter = this.waiters.get(id)
    if (!waiter) return
    this.waiters.delete(id)
    settle(waiter)
  }

  rejectAll(error: Error): void {
    for (const { reject } of this.waiters.values()) reject(error)
    this.waiters.clear()
  }
}
