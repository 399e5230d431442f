import type { ReplicaId } from '../../../base/model/identity.js'
import type { Quantity } from '../../../state/model/rights.js'
import type { ProvisionalState, ProvisionalWithdrawal } from '../../../state/partition/provisional.js'
import type { Unsaved } from './withheld-rights.js'

/** Where rights are kept: an item in a storage. */
export interface ItemPlace {
  readonly storage: string
  readonly item: string
}

/**
 * A request for rights. `target` is the cumulative total that the donor should have granted to the requester. This
 * makes requests idempotent: one that is repeated, reordered or answered before a crash grants only once.
 */
export interface BorrowAsk extends ItemPlace {
  readonly target: Quantity
  /** The rank of the request, from the highest to the lowest. It decides how much the donor spares. */
  readonly purpose: 'debt' | 'claim' | 'reserve'
  /** The claim is that of a waiting call, which outranks the donor's pollers. */
  readonly isAwaited?: boolean
  /** The claim is that of pollers that may leave the rights unused, so it queues behind those that will not. */
  readonly isTentative?: boolean
  /**
   * The sequence number up to which the target includes the donor's writes. Versions that never zero cells omit it,
   * which means all writes.
   */
  readonly known?: number
  /** Makes a reserve a standing claim, which the donor does not answer but serves in turn with others, up to `target`. */
  readonly standing?: Appetite
}

/** What the machines of one server want of a scarce item. */
export interface Appetite {
  /** As how many hungry machines they count. */
  readonly weight: number
  /** The most unspent rights that they can use. */
  readonly level: number
  /** The least amount that any of them can use. */
  readonly batch: number
  /** The least quantity that any of them leaves in the storage. */
  readonly floor: number
  /** The rights on that server that unsaved insertions keep from them, and that therefore do not count against the level. */
  readonly unsaved?: number
}

/** The donor's answer: its cumulative grant, which stays below the target if it has no more to give. */
export interface BorrowAnswer extends ItemPlace {
  readonly purpose: BorrowAsk['purpose']
  readonly total: Quantity
  /** The target of the request being answered. */
  readonly target?: Quantity
  /** What the donor has withheld from a claim that it could not meet. */
  readonly unsaved?: Unsaved
}

/**
 * What the driver does for the settlement core. Effects that others rely on wait until the own writes made before them
 * are durable (invariant J1). So a grant is journalled before the donor answers, and a compensation before the
 * application learns of it.
 */
export type Effect =
  | { readonly type: 'borrow'; readonly to: ReplicaId; readonly asks: readonly BorrowAsk[] }
  | { readonly type: 'answer'; readonly to: ReplicaId; readonly answers: readonly BorrowAnswer[] }
  /** The cell already has the new state. `compensated` is reported again after each restart until acknowledged. */
  | { readonly type: 'settled'; readonly withdrawal: ProvisionalWithdrawal }
  | { readonly type: 'parked'; readonly withdrawal: ProvisionalWithdrawal }
  /** The rights to an item that this owner claims may have changed. */
  | { readonly type: 'claimed'; readonly owner: number }

/** Asks or answers in one effect, so that one message carries them. */
export const MAX_ASKS_PER_EFFECT = 256
/** The characters of their names, of up to three bytes each. The rest of a message's 256 KiB is left for the numbers. */
const MAX_NAMES_PER_EFFECT = 48_000

/** Notifications for observers such as the simulator. The protocol does not depend on them. */
export interface SettlementReports {
  /** This server asks a donor for rights. */
  requested?(to: ReplicaId, ask: BorrowAsk): void
  /** This server was asked for `wanted` more rights than it had granted before, and grants `granted`. */
  granted?(to: ReplicaId, place: ItemPlace, wanted: Quantity, granted: Quantity): void
  received?(from: ReplicaId, answer: BorrowAnswer): void
  /** A withdrawal is about to enter the state `after`. Its cells have not changed yet. */
  decided?(withdrawal: ProvisionalWithdrawal, after: ProvisionalState): void
}

/** Queues effects in order, and combines the requests and the answers for each peer. */
export class EffectQueue {
  constructor(private readonly reports: SettlementReports = {}) {}

  private readonly effects: Effect[] = []
  /** The requests of this turn, by replica. The end of the turn takes them. */
  private readonly asks = new Map<ReplicaId, BorrowAsk[]>()
  /** The answers of this turn, by replica. The end of the turn takes them. */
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

  /** A call that claims many items looks at all of them whenever it is woken, so once in a row is enough. */
  wake(owner: number): void {
    const last = this.effects.at(-1)
    if (last?.type !== 'claimed' || last.owner !== owner) this.add({ type: 'claimed', owner })
  }

  get isEmpty(): boolean {
    return this.effects.length + this.asks.size + this.answers.size === 0
  }

  take(): Effect[] {
    // Most ticks have none.
    if (this.isEmpty) return []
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

function parts<Element extends ItemPlace>(all: readonly Element[]): Element[][] {
  const cut: Element[][] = []
  let room = 0
  for (const element of all) {
    const length = element.storage.length + element.item.length
    if (cut.length === 0 || length > room || cut.at(-1)!.length === MAX_ASKS_PER_EFFECT) {
      cut.push([])
      room = MAX_NAMES_PER_EFFECT
    }
    cut.at(-1)!.push(element)
    room -= length
  }
  return cut
}

/**
 * The effects that need not wait for the journal. No other server relies on them, and callers learn of durability
 * from their receipt.
 */
export const URGENT_EFFECTS: ReadonlySet<Effect['type']> = new Set(['borrow', 'claimed'])
