import type { ReplicaId } from '../../../base/model/identity.js'
import type { Quantity } from '../../../state/model/rights.js'
import type { ProvisionalState, ProvisionalWithdrawal } from '../../../state/partition/provisional.js'

/** Where rights are kept: an item in a storage. */
export interface ItemPlace {
  readonly storage: string
  readonly item: string
}

/**
 * One request for rights. `target` is a total: all that the donor should ever have granted to the asker. So a request
 * that is repeated, reordered or answered before a crash grants once.
 */
export interface BorrowAsk extends ItemPlace {
  readonly target: Quantity
  /** A debt gets all there is; a reserve gets half of what its donor does not need itself. */
  readonly purpose: 'debt' | 'reserve'
  /** The donor's writes that the total includes. Absent: all (from a version that passes no items). */
  readonly known?: number
}

/** The donor's answer: the total ever granted, which may stay below the target when it has no more. */
export interface BorrowAnswer extends ItemPlace {
  readonly purpose: BorrowAsk['purpose']
  readonly total: Quantity
  /** The target of the request that this answers. Absent: from a version that does not repeat it. */
  readonly target?: Quantity
}

/**
 * What the driver does for the settlement core. Effects that others rely on wait until the own writes made before them
 * are durable (invariant J1). So a grant is journalled before the donor answers, and a compensation before the
 * application learns of it.
 */
export type Effect =
  | { readonly type: 'borrow'; readonly to: ReplicaId; readonly asks: readonly BorrowAsk[] }
  | { readonly type: 'answer'; readonly to: ReplicaId; readonly answers: readonly BorrowAnswer[] }
  /** Its cell says so already. `compensated` is reported again after a restart until it is acknowledged. */
  | { readonly type: 'settled'; readonly withdrawal: ProvisionalWithdrawal }
  | { readonly type: 'parked'; readonly withdrawal: ProvisionalWithdrawal }
  /** A waiting `backed` withdrawal has been made, or ended without one. */
  | { readonly type: 'withdrawn'; readonly id: string }
  | { readonly type: 'refused'; readonly id: string; readonly shortage: Shortage }

/** Why a backed withdrawal was refused: what is visible and who holds the rights. */
export interface Shortage {
  readonly quantity: Quantity
  readonly ownRights: Quantity
  readonly rights: ReadonlyMap<ReplicaId, Quantity>
}

/** Asks or answers in one effect, so that one message carries them. */
export const MAX_ASKS_PER_EFFECT = 256

/** Reports of what settlement does, for observers. Nothing depends on them. */
export interface SettlementReports {
  /** This server asks a donor for rights. */
  requested?(to: ReplicaId, ask: BorrowAsk): void
  /** This server was asked for `wanted` more rights than it had granted before, and grants `granted`. */
  granted?(to: ReplicaId, place: ItemPlace, wanted: Quantity, granted: Quantity): void
  received?(from: ReplicaId, answer: BorrowAnswer): void
  /** A withdrawal is about to be brought into the state `after`; its cells are still as before. */
  decided?(withdrawal: ProvisionalWithdrawal, after: ProvisionalState): void
}

/** Effects in the order in which they arose; those for one peer are put together. */
export class EffectQueue {
  constructor(private readonly reports: SettlementReports = {}) {}

  private readonly effects: Effect[] = []
  private readonly asks = new Map<ReplicaId, BorrowAsk[]>()
  private readonly answers = new Map<ReplicaId, BorrowAnswer[]>()

  add(effect: Exclude<Effect, { type: 'borrow' | 'answer' }>): void {
    this.effects.push(effect)
  }

  ask(to: ReplicaId, ask: BorrowAsk): void {
    this.reports.requested?.(to, ask)
    const asks = this.asks.get(to) ?? []
    this.asks.set(to, asks)
    asks.push(ask)
  }

  answer(to: ReplicaId, answer: BorrowAnswer): void {
    const answers = this.answers.get(to) ?? []
    this.answers.set(to, answers)
    answers.push(answer)
  }

  take(): Effect[] {
    // Most ticks have none.
    if (this.effects.length + this.asks.size + this.answers.size === 0) return []
    const taken = this.effects.splice(0)
    for (const [to, asks] of this.asks) {
      for (const part of parts(asks)) taken.push({ type: 'borrow', to, asks: part })
    }
    for (const [to, answers] of this.answers) {
      for (const part of parts(answers)) taken.push({ type: 'answer', to, answers: part })
    }
    this.asks.clear()
    this.answers.clear()
    return taken
  }
}

function parts<Element>(all: readonly Element[]): Element[][] {
  const cut: Element[][] = []
  for (let from = 0; from < all.length; from += MAX_ASKS_PER_EFFECT) {
    cut.push(all.slice(from, from + MAX_ASKS_PER_EFFECT))
  }
  return cut
}

/** Effects that need not wait for the journal: nobody elsewhere relies on them, and a receipt says when it is durable. */
export const URGENT_EFFECTS: ReadonlySet<Effect['type']> = new Set(['borrow', 'refused', 'withdrawn'])
