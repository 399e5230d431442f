import type { ReplicaId } from '../../../base/model/identity.js'
import { addQuantities, subtractQuantities } from '../../../state/model/quantity.js'
import { lesser, notNegative, type Quantity } from '../../../state/model/rights.js'
import type { EntryRow } from '../../../state/model/rows.js'
import type { Reachable } from './settlement-conditions.js'

/** How long a refused synchronous call keeps attracting rights, so that its caller's next poll finds them here. */
export const POLL_CLAIM_MS = 1_000
/** A refused poll also asks for a reserve of this many polls, a second of game ticks, so that the next ones succeed. */
export const POLLS_AHEAD = 20
/** Claims of waiting calls per partition, one for each item of a call. Beyond it, calls that would wait are refused. */
export const MAX_CLAIMS = 20_000
/** Items per partition that pollers may claim. Beyond it, refused polls attract rights only as a reserve. */
export const MAX_POLL_CLAIMS = 10_000

/** A caller's wish to hold the rights to some items. */
export interface Claim {
  readonly amount: Quantity
  /** The caller can use fewer than `amount`. Otherwise the claim attracts rights only while all of them are in reach. */
  readonly acceptsFewer: boolean
  /** The caller waits, but is a machine, and so has only the rank of a poller. */
  readonly isMachine?: boolean
}

/** The claim of a synchronous call that was refused, and whose caller is expected to ask again. */
export interface Poll extends Claim {
  /**
   * Once met, the claim is kept against every other server's pollers. A caller that needs several items must not set
   * this, because two such callers could each hold what the other one lacks.
   */
  readonly keepsWhenMet?: boolean
  /** The caller only asked how much it could take, so it may leave the rights unused, as a full hopper does. */
  readonly isTentative?: boolean
}

/** The one claim that stands for all pollers of an item. */
export interface PollClaim extends Poll {
  readonly untilMs: number
  /** The rights have been here, so the pollers have had their chance to spend them. */
  wasMet: boolean
}

/**
 * The rights that callers on this server want but have not spent yet. A claim writes nothing when it is met: its owner
 * polls again, or is woken and writes. That is what lets one caller collect the rights to several items before it
 * commits to any of them.
 *
 * Methods that take several entries take those of one item, which has more than one while it is being renamed.
 */
export class Claims {
  /**
   * The claims of waiting calls by item and owner, oldest first. Their owners release them. Beyond `MAX_CLAIMS`, a call
   * that would wait is refused.
   */
  private readonly calls = new Map<EntryRow, Map<number, Claim>>()
  private callCount = 0
  /** The pollers' claims, at most `MAX_POLL_CLAIMS`. Each is spent, or expires a second after the last poll. */
  private readonly polls = new Map<EntryRow, PollClaim>()

  /** Whether `more` further claims of waiting calls stay within `MAX_CLAIMS`. */
  hasRoom(more: number): boolean {
    return this.callCount + more <= MAX_CLAIMS
  }

  get isEmpty(): boolean {
    return this.callCount === 0 && this.polls.size === 0
  }

  has(entry: EntryRow): boolean {
    return this.calls.has(entry) || this.polls.has(entry)
  }

  /** The entries that have a claim. */
  entries(): EntryRow[] {
    return [...this.calls.keys(), ...this.polls.keys()]
  }

  owners(entries: readonly EntryRow[]): number[] {
    return entries.flatMap((entry) => [...(this.calls.get(entry)?.keys() ?? [])])
  }

  add(entry: EntryRow, owner: number, claim: Claim): void {
    const claims = this.calls.get(entry) ?? new Map<number, Claim>()
    if (!claims.has(owner)) this.callCount += 1
    this.calls.set(entry, claims.set(owner, claim))
  }

  release(entry: EntryRow, owner: number): void {
    const claims = this.calls.get(entry)
    if (!claims?.delete(owner)) return
    this.callCount -= 1
    if (claims.size === 0) this.calls.delete(entry)
  }

  polled(entry: EntryRow): PollClaim | undefined {
    return this.polls.get(entry)
  }

  /** Places or renews the pollers' claim, unless it stands for a poll that comes first. */
  poll(entry: EntryRow, poll: Poll, nowMs: number): void {
    const before = this.polls.get(entry)
    if (before ? replaces(poll, before) : this.polls.size < MAX_POLL_CLAIMS)
      this.polls.set(entry, { ...poll, untilMs: nowMs + POLL_CLAIM_MS, wasMet: false })
  }

  /** Ends the pollers' claim if a withdrawal of `amount` has used it, and returns whether it has. */
  spent(entry: EntryRow, amount: Quantity): boolean {
    const polled = this.polls.get(entry)
    const isUsed = polled && (amount >= polled.amount || (polled.wasMet && polled.isTentative))
    return isUsed ? this.polls.delete(entry) : false
  }

  /** Drops the pollers' claims that have lapsed, and returns the items whose tentative pollers left the rights unused. */
  expire(nowMs: number): EntryRow[] {
    const unused: EntryRow[] = []
    for (const [entry, { isTentative, untilMs, wasMet }] of this.polls) {
      if (untilMs > nowMs) continue
      this.polls.delete(entry)
      if (isTentative && wasMet) unused.push(entry)
    }
    return unused
  }

  /** The rights that would meet the item's waiting calls, and its pollers as well, as far as `withinReach` allows. */
  targets(entries: readonly EntryRow[], withinReach: Quantity): { calls: Quantity; all: Quantity } {
    const raise = (target: Quantity, claim: Claim | undefined) => {
      const sum = addQuantities(target, claim?.amount ?? 0)
      return claim?.acceptsFewer || sum <= withinReach ? lesser(sum, withinReach) : target
    }
    const waiting = entries.flatMap((entry) => [...(this.calls.get(entry)?.values() ?? [])])
    const calls = waiting.filter(({ isMachine }) => !isMachine).reduce(raise, 0)
    const lower = [
      ...waiting.filter(({ isMachine }) => isMachine),
      ...entries.map((entry) => this.polls.get(entry)),
    ]
    return { calls, all: lower.reduce(raise, calls) }
  }
}

/**
 * The larger poll stands for all, except that a tentative one never hides a caller that will spend. The rights for
 * that caller would otherwise leave again, as an incomplete part of the larger claim.
 */
function replaces(poll: Poll, before: Poll): boolean {
  const willSpend = ({ isTentative, keepsWhenMet }: Poll) => keepsWhenMet && !isTentative
  if (before.isTentative && willSpend(poll)) return true
  if (poll.isTentative && willSpend(before)) return false
  return poll.amount >= before.amount
}

/**
 * The rights that `self` could hold after borrowing from every reachable replica. A debt of its own counts against it.
 * `total` is the item's quantity, which limits the result.
 */
export function rightsWithinReach(
  total: Quantity,
  rights: ReadonlyMap<ReplicaId, Quantity>,
  self: ReplicaId,
  reachable: Reachable,
): Quantity {
  // Counting down from the total keeps a grant that this server is still journalling, which no replica holds yet.
  let sum = total
  for (const [replica, held] of rights) {
    if (replica !== self && (held < 0 || !reachable.has(replica))) sum = subtractQuantities(sum, held)
  }
  return notNegative(lesser(sum, total))
}
