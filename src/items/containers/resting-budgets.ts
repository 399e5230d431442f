import type { TokenBucket } from '../../base/util/token-bucket.js'

/** Beyond so many, the budget that has rested longest is forgotten, which gives its transfer one visit's items early. */
const MAX_RESTING_BUDGETS = 65_536

/** The budgets of the transfers whose containers are detached, so that attaching one again and again does not exceed its rate. */
export class RestingBudgets {
  /** By transfer, oldest first. A budget is removed when its container returns, or once it is full. */
  private readonly budgets = new Map<string, TokenBucket>()

  keep(transferId: string, budget: TokenBucket, nowUs: number): void {
    for (const [id, oldest] of this.budgets) {
      if (this.budgets.size < MAX_RESTING_BUDGETS && !oldest.isFull(nowUs)) break
      this.budgets.delete(id)
    }
    this.budgets.set(transferId, budget)
  }

  resume(transferId: string): TokenBucket | undefined {
    const budget = this.budgets.get(transferId)
    this.budgets.delete(transferId)
    return budget
  }
}
