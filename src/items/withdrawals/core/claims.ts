import type { ReplicaId } from '../../../base/model/identity.js'
import { addQuantities } from '../../../state/model/quantity.js'
import { lesser, notNegative, type Quantity } from '../../../state/model/rights.js'
import type { EntryRow } from '../../../state/model/rows.js'
import type { Reachable } from './settlement-conditions.js'

/** How long a refused synchronous call keeps attracting rights, so that its caller's next poll finds them here. */
export const POLL_CLAIM_MS = 1_000
/** A refused poll also asks for a reserve of this many polls, a second of game ticks, so that the next ones succeed. */
export const POLLS_AHEAD = 20
/** Claims per partition. Beyond it, refused polls attract no rights and asynchronous calls are refused. */
export const MAX_CLAIMS = 10_000
/** The owner of the claim that stands for all of an item's pollers. Other owners are positive numbers. */
export const POLLERS = 0

/** A caller's wish to hold the rights to some items. */
export interface Claim {
  readonly amount: Quantity
  /** The caller can use fewer than `amount`. Otherwise the claim attracts rights only while all of them are in reach. */
  readonly acceptsFewer: boolean
  /**
   * Once met, the claim is kept against every other server's claim. A caller that needs several items must not set
   * this, because two such callers could each hold what the other one lacks.
   */
  readonly keepsWhenMet?: boolean
  /** When the claim lapses by itself. Absent: its owner releases it. */
  readonly untilMs?: number
}

/**
 * The rights that callers on this server want but have not spent yet. Unlike a waiting withdrawal, a claim writes
 * nothing when it is met: its owner polls again, or is woken and writes. That is what lets one caller collect the
 * rights to several items before it commits to any of them.
 */
export class Claims {
  private readonly byItem = new Map<EntryRow, Map<number, Claim>>()
  private count = 0

  /** Whether `more` further claims stay within `MAX_CLAIMS`. */
  hasRoom(more: number): boolean {
    return this.count + more <= MAX_CLAIMS
  }

  get isEmpty(): boolean {
    return this.count === 0
  }

  has(entry: EntryRow): boolean {
    return this.byItem.has(entry)
  }

  get(entry: EntryRow, owner: number): Claim | undefined {
    return this.byItem.get(entry)?.get(owner)
  }

  /** The owners and claims of one item, which has several entries while it is being renamed. */
  *of(entries: readonly EntryRow[]): Iterable<readonly [owner: number, claim: Claim]> {
    for (const entry of entries) yield* this.byItem.get(entry) ?? []
  }

  set(entry: EntryRow, owner: number, claim: Claim): void {
    const claims = this.byItem.get(entry) ?? new Map<number, Claim>()
    if (!claims.has(owner)) this.count += 1
    this.byItem.set(entry, claims.set(owner, claim))
  }

  release(entry: EntryRow, owner: number): void {
    const claims = this.byItem.get(entry)
    if (!claims?.delete(owner)) return
    this.count -= 1
    if (claims.size === 0) this.byItem.delete(entry)
  }

  /** The rights that would meet the item's claims, oldest first, as far as `withinReach` allows. */
  target(entries: readonly EntryRow[], withinReach: Quantity): Quantity {
    let target: Quantity = 0
    for (const [, { acceptsFewer, amount }] of this.of(entries)) {
      const sum = addQuantities(target, amount)
      if (acceptsFewer || sum <= withinReach) target = lesser(sum, withinReach)
    }
    return target
  }

  /** Drops the claims that have lapsed, and returns the items that still have some. */
  expire(nowMs: number): Iterable<EntryRow> {
    for (const [entry, claims] of this.byItem) {
      for (const [owner, { untilMs }] of claims)
        if (untilMs !== undefined && untilMs <= nowMs) this.release(entry, owner)
    }
    return this.byItem.keys()
  }
}

/** The rights that `self` could hold after borrowing from every reachable replica. A debt of its own counts against it. */
export function rightsWithinReach(
  rights: ReadonlyMap<ReplicaId, Quantity>,
  self: ReplicaId,
  reachable: Reachable,
): Quantity {
  let sum: Quantity = 0
  for (const [replica, held] of rights) {
    if (replica === self || (held > 0 && reachable.has(replica))) sum = addQuantities(sum, held)
  }
  return notNegative(sum)
}
