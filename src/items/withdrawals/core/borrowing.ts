import type { ReplicaId } from '../../../base/model/identity.js'
import { BORROW_TIMEOUT_MS } from '../../../base/model/timings.js'
import { addQuantities, subtractQuantities } from '../../../state/model/quantity.js'
import { lesser, notNegative, type Quantity } from '../../../state/model/rights.js'
import type { EntryRow } from '../../../state/model/rows.js'
import type { Partition } from '../../../state/partition/partition.js'
import { DEFERRED_MS } from './deferred-asks.js'
import type { BorrowAnswer, BorrowAsk, EffectQueue, ItemPlace } from './effects.js'
import { grantedInAll, shownHere } from './granted-in-all.js'
import type { LateDonors } from './late-donors.js'
import type { Reachable } from './settlement-conditions.js'
import { NOTHING_UNSAVED, type Unsaved } from './withheld-rights.js'

/**
 * How long to back off from a donor that granted less than it was asked for. Reserves use the long pause: they are
 * not urgent, and when every server is short, retries would be pure overhead. A donor that granted something gets
 * the short pause, because it gave only half of its surplus and still has more.
 */
const DONOR_PAUSE_MS = { debt: 500, claim: 200, reserve: 5_000 } as const

interface OpenAsk {
  readonly target: Quantity
  /** The donor's cumulative grant at the time of the request. */
  readonly before: Quantity
  /** The sequence number up to which both totals include the donor's writes. */
  readonly known: number
  readonly untilMs: number
  readonly isAwaited: boolean
}

/** Tracks the outstanding requests for rights to one item for one purpose. */
export class Borrowing {
  /** At most one request for each replica, removed by its answer or its timeout. */
  private readonly asked = new Map<ReplicaId, OpenAsk>()
  /** The refused requests, whose donors are not asked again for a while. Each is removed when that time is over. */
  private readonly paused = new Map<ReplicaId, OpenAsk>()
  /** What each donor has said that it withholds, removed by its next answer or after `DEFERRED_MS`. */
  private readonly withheld = new Map<ReplicaId, Unsaved & { readonly untilMs: number }>()

  constructor(
    private readonly partition: Partition,
    private readonly entry: EntryRow,
    private readonly place: ItemPlace,
    private readonly purpose: BorrowAsk['purpose'],
    private readonly late: LateDonors,
  ) {}

  get isIdle(): boolean {
    return this.asked.size === 0 && this.paused.size === 0 && this.withheld.size === 0
  }

  /** What the reachable donors have lately withheld, as far as they still have those rights. */
  unsaved(reachable: Reachable, nowMs: number): Unsaved {
    let { amount, failing } = NOTHING_UNSAVED
    for (const [donor, said] of this.withheld) {
      if (said.untilMs <= nowMs || !reachable.has(donor)) continue
      const held = notNegative(this.partition.rightsOf(this.entry).get(donor) ?? 0)
      amount = addQuantities(amount, lesser(said.amount, held))
      failing = addQuantities(failing, lesser(said.failing, held))
    }
    return { amount, failing }
  }

  /** Asks the richest reachable holders for `need`, minus what outstanding requests may still deliver. */
  ask(
    need: Quantity,
    reachable: Reachable,
    nowMs: number,
    effects: EffectQueue,
    claimant: Pick<BorrowAsk, 'isAwaited' | 'isTentative'> = {},
  ): void {
    let missing = subtractQuantities(need, this.underWay(nowMs))
    if (missing <= 0) return
    const isAwaited = claimant.isAwaited === true
    for (const [donor, held] of this.donors(reachable, isAwaited, nowMs)) {
      const amount = lesser(held, missing)
      const known = this.knownOf(donor)
      const before = this.grantedBy(donor, known)
      const target = addQuantities(before, amount)
      this.asked.set(donor, { target, before, known, untilMs: nowMs + BORROW_TIMEOUT_MS, isAwaited })
      effects.ask(donor, {
        ...this.place,
        target,
        purpose: this.purpose,
        known,
        ...claimant,
      })
      missing = subtractQuantities(missing, amount)
      // A reserve is only an optimisation, so one donor at a time is enough.
      if (missing <= 0 || this.purpose === 'reserve') return
    }
  }

  /** Handles a donor's answer. If its cumulative grant falls short of the target, other donors may be asked now. */
  answered(donor: ReplicaId, { target, total, unsaved }: BorrowAnswer, nowMs: number): void {
    if (unsaved) this.withheld.set(donor, { ...unsaved, untilMs: nowMs + DEFERRED_MS })
    else this.withheld.delete(donor)
    const ask = this.asked.get(donor)
    if (!ask || total >= ask.target) return
    // A grant can overtake its answer, which then arrives during the next request and must not count as a refusal.
    if (target !== undefined && target < ask.target) return
    this.asked.delete(donor)
    const purpose = total > ask.before && this.purpose === 'reserve' ? 'debt' : this.purpose
    this.paused.set(donor, { ...ask, untilMs: nowMs + DONOR_PAUSE_MS[purpose] })
  }

  /** Drops the requests that were fulfilled or timed out, and the pauses that have ended. */
  expire(nowMs: number): void {
    if (this.isIdle) return
    for (const [donor, { known, target, untilMs }] of this.asked) {
      if (this.grantedBy(donor, known) >= target) this.late.granted(donor)
      else if (untilMs <= nowMs) this.late.timedOut(donor, untilMs)
      else continue
      this.asked.delete(donor)
    }
    for (const [donor, { untilMs }] of this.paused) {
      if (untilMs <= nowMs) this.paused.delete(donor)
    }
    for (const [donor, { untilMs }] of this.withheld) {
      if (untilMs <= nowMs) this.withheld.delete(donor)
    }
  }

  private underWay(nowMs: number): Quantity {
    this.expire(nowMs)
    let sum: Quantity = 0
    for (const [donor, { known, target }] of this.asked) {
      sum = addQuantities(sum, subtractQuantities(target, this.grantedBy(donor, known)))
    }
    return sum
  }

  private donors(reachable: Reachable, isAwaited: boolean, nowMs: number): [ReplicaId, Quantity][] {
    const self = this.partition.ownReplica.replica
    const donors = [...this.partition.rightsOf(this.entry)].filter(
      ([replica, held]) =>
        held > 0 &&
        replica !== self &&
        reachable.has(replica) &&
        !this.asked.has(replica) &&
        !this.isPaused(replica, isAwaited),
    )
    const lateness = (donor: ReplicaId) => Number(this.late.has(donor, nowMs))
    return donors.sort(
      ([one, left], [other, right]) =>
        lateness(one) - lateness(other) || (left > right ? -1 : left < right ? 1 : 0),
    )
  }

  /** A waiting call ranks above the pollers that were refused, and a refusal is void once a save has let the donor grant after all. */
  private isPaused(donor: ReplicaId, isAwaited: boolean): boolean {
    const refused = this.paused.get(donor)
    if (!refused || !isAwaited) return refused !== undefined
    return refused.isAwaited && this.grantedBy(donor, refused.known) < refused.target
  }

  private knownOf(donor: ReplicaId): number {
    const state = this.partition.replica(donor)
    return state ? shownHere(this.partition, this.entry, state) : 0
  }

  /** The total granted to this server by a donor, as far as it has been merged here. */
  private grantedBy(donor: ReplicaId, known: number): Quantity {
    const { partition } = this
    const state = partition.replica(donor)
    return state ? grantedInAll(partition, this.entry, state, partition.ownReplica.replica, known) : 0
  }
}
