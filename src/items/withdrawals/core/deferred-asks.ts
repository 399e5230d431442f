import type { ReplicaId } from '../../../base/model/identity.js'
import type { BorrowAsk, ItemPlace } from './effects.js'

/** How long a donor remembers a request that unsaved insertions have cut short, and the asker what it has heard of them. */
export const DEFERRED_MS = 1_000
/** The requests for further items are not remembered, which only leaves it to their askers to repeat them. */
const MAX_ITEMS = 4_096

export interface DeferredAsk {
  readonly from: ReplicaId
  readonly ask: BorrowAsk
  readonly untilMs: number
}

/** The requests that a donor answers once more when a save frees rights, so that their askers need not wait for their next attempt. */
export class DeferredAsks {
  /** For at most `MAX_ITEMS` items, the latest request of each asker and purpose, oldest first. `expire` removes them. */
  private readonly byItem = new Map<string, readonly DeferredAsk[]>()
  /** Those of the items whose rights have been freed, until `takeDue` removes them. */
  private readonly due = new Set<string>()

  get areDue(): boolean {
    return this.due.size > 0
  }

  add(from: ReplicaId, ask: BorrowAsk, nowMs: number): void {
    const before = this.byItem.get(keyOf(ask))
    if (!before && this.byItem.size >= MAX_ITEMS) return
    const others = before?.filter((each) => each.from !== from || each.ask.purpose !== ask.purpose) ?? []
    this.byItem.set(keyOf(ask), [...others, { from, ask, untilMs: nowMs + DEFERRED_MS }])
  }

  freed(place: ItemPlace): void {
    if (this.byItem.has(keyOf(place))) this.due.add(keyOf(place))
  }

  /** Debts come first, and then waiting calls. A request names a cumulative total, so it may stay for the next save without being granted twice. */
  takeDue(nowMs: number): DeferredAsk[] {
    const asks = [...this.due].flatMap((key) => this.byItem.get(key) ?? [])
    this.due.clear()
    const rankOf = ({ ask }: DeferredAsk) =>
      ask.purpose === 'debt' ? 0 : ask.isAwaited ? 1 : ask.purpose === 'claim' ? 2 : 3
    return asks.filter(({ untilMs }) => untilMs > nowMs).sort((one, other) => rankOf(one) - rankOf(other))
  }

  expire(nowMs: number): void {
    for (const [key, asks] of this.byItem) if (asks.at(-1)!.untilMs <= nowMs) this.byItem.delete(key)
  }
}

function keyOf({ item, storage }: ItemPlace): string {
  return `${storage}\n${item}`
}
