import { POLL_CLAIM_MS } from '../claims.js'
import { type Turn, wholeBatches } from './dealer.js'

/** What a machine asks for at one visit. */
export interface Want {
  /** Tells the machine from the others on its server. */
  readonly machine: string
  /** Set if the game has chosen that name, and so may use another at the next visit. */
  readonly isNamedByGame?: boolean
  readonly amount: number
  /** Whether it takes any part of the amount, only the whole, or decides after it has heard the answer, as a transaction does. */
  readonly takes: 'any' | 'whole' | 'undecided'
  /** The key of the scope whose unsaved insertions it may take. */
  readonly spender?: string | undefined
  /** How many it leaves in the storage. The default is 0. */
  readonly floor?: number | undefined
  /** As how many machines it counts. The default is 1. */
  readonly weight?: number
  /** How long it may leave its due unused, if that is not to follow from its pauses. */
  readonly patienceMs?: number
}

/** Keeps all sums of amounts exact. A machine that wants more gets it in several turns. */
export const MAX_LEVEL = 2 ** 40
/** A machine is not visited while its storage is empty, so it is remembered for the next deposit. */
export const REMEMBERED_MS = 600_000
/** The time constant with which the sum of a machine's takes decays. That sum is therefore four seconds of a steady rate. */
const RECENT_MS = 4_000
/**
 * A machine is dealt at most so many visits ahead, or twice what it has recently taken. Those eight seconds span the saves of a
 * producer's chunk and the turns of other servers, so a slow machine never runs dry.
 */
const AHEAD = { visits: 4, recent: 2 } as const
/** The time constant with which a machine's highest level decays. It would otherwise begin from nothing after each pause of its supply. */
const PEAK_MS = 20_000
/** A machine that has gone short within this time before its latest visit is hungry. */
const HUNGRY_MS = 6_000
/** How long a machine may leave its due unused: at least so long, and for two of its pauses if it asks only now and then. */
const PATIENCE_MS = 6_000
/** A machine that keeps asking and has left its due unused is dealt nothing for this long, in which others find those rights. */
const PASSED_OVER_MS = 15_000
/** Questions that follow each other so closely belong to one visit. */
export const VISIT_MS = 20
/** A pause of this length ends a series of questions. */
const SERIES_GAP_MS = 3_000
/** A machine whose series lasts this long can wait for its due, and so needs none between its series. */
const STEADY_MS = 15_000
/** So many pauses cover two periods of a machine whose recipes take different times. */
const PAUSES_REMEMBERED = 8
/** For so long after it has arrived, a machine may fetch the rights to an advance from other servers. */
const BORROWING_MS = 1_000
/** It may take the advance for as long as its last poll keeps those rights out of the deals. */
const ADVANCE_MS = BORROWING_MS + POLL_CLAIM_MS

/** One machine's hunger for one item. */
export class Machine implements Turn {
  served = 0
  credit = 0
  /** The rights that are set aside for it. */
  due = 0
  /** What it has taken ahead of its turns, and pays back from the next ones. */
  debt = 0
  /** By how much the cuts of its due have exceeded its exact parts of them. It is negative if they were smaller. */
  lostToRounding = 0
  /** How much of the latest allowance was no advance. */
  private earned = 0
  /** When it was new, or came back from an absence. */
  private arrivedMs: number
  /** Whether nothing here can have been set aside for that arrival, so that the rights may come from other servers. */
  mayBorrow = false
  /** Its part of one lump of the production, as of the latest look. */
  private share = 0
  /** The part of its due that it has kept when it became absent. */
  private kept = 0
  /** Set while a newer name may be its own, to the time at which that name appeared. */
  replacedMs: number | undefined
  /** Whether it has ever asked again after a newer name had replaced it. */
  hasProvedName = false
  /** The time between its latest two visits. */
  gapMs = VISIT_MS
  /** What it has taken, decayed by `RECENT_MS`. */
  recent = 0
  /** The highest `recent` at a look, decayed by `PEAK_MS`. */
  private peak = 0
  hasReturned = false
  /** Whether its amount is small enough to be a recipe's. A transaction that declines part of a larger one is taken to be blocked. */
  mayBeRecipe = false
  /** It has left its due and stopped asking, so it is full or gone. */
  isAbsent = false
  private passedOverUntilMs = Number.NEGATIVE_INFINITY
  /** Whether it has been offered a part of its amount and has not taken it so far. */
  private hasPartOnOffer = false
  private declinesParts = false
  private shortMs = Number.NEGATIVE_INFINITY
  /** Since when it could have spent its due. */
  private unusedMs: number
  private seriesMs: number
  /** The pauses before its latest series of questions, at most `PAUSES_REMEMBERED`. */
  private readonly pausesMs: number[] = []
  /** The second longest of them, because a single long one may only mean that it was full or unloaded. */
  private usualPauseMs = 0
  /** Its visits in the present series, and in the one before. */
  private visits = { present: 1, earlier: 1 }

  constructor(
    public want: Want,
    public askedMs: number,
  ) {
    this.unusedMs = this.seriesMs = this.arrivedMs = askedMs
  }

  /** The least amount that it can use. */
  get batch(): number {
    const { amount, takes } = this.want
    return takes === 'whole' || (this.declinesParts && this.mayBeRecipe) ? amount : 1
  }

  get isHungry(): boolean {
    return this.debt > 0 || this.askedMs - this.shortMs < HUNGRY_MS
  }

  private get patienceMs(): number {
    const isSteady = this.askedMs - this.seriesMs >= STEADY_MS
    return isSteady ? PATIENCE_MS : Math.max(PATIENCE_MS, 2 * this.usualPauseMs)
  }

  /** For how long it has kept asking, or undefined if it has paused. */
  askingForMs(nowMs: number): number | undefined {
    return nowMs - this.askedMs < SERIES_GAP_MS ? nowMs - this.seriesMs : undefined
  }

  /** The most that may be set aside for it. That exceeds `limit` only as far as its next visit needs. */
  levelAt(nowMs: number, limit = MAX_LEVEL): number {
    if (this.isAbsent || this.replacedMs !== undefined) return 0
    if (this.want.weight === 0 || nowMs < this.passedOverUntilMs) return 0
    const { batch, peak, recent, want } = this
    const ahead = Math.ceil(AHEAD.recent * Math.max(recent, peak))
    // A satisfied machine with a large batch may be busy for minutes, and needs only those of its next series.
    const visits = batch > 1 && !this.isHungry ? Math.min(AHEAD.visits, this.visits.earlier) : AHEAD.visits
    const wanted = Math.max(visits * want.amount, Math.min(AHEAD.visits * want.amount, this.share), ahead)
    return Math.max(want.amount, wholeBatches(Math.min(limit, wanted), batch))
  }

  /** What it may take at once although it has not been dealt that much. A machine that has stayed in the deal has had its turns. */
  advanceAt(nowMs: number, share: number): number {
    const isPoller = this.want.weight !== undefined
    return isPoller || nowMs - this.arrivedMs >= ADVANCE_MS ? 0 : Math.max(0, share - this.debt)
  }

  /** How much of that advance it may fetch from other servers. */
  borrowableAt(nowMs: number, share: number): number {
    const advance = this.mayBorrow && nowMs - this.arrivedMs < BORROWING_MS ? this.advanceAt(nowMs, share) : 0
    return advance < this.batch ? 0 : Math.min(this.want.amount, advance)
  }

  asked(want: Want, nowMs: number): void {
    if (this.isAbsent || this.replacedMs !== undefined) {
      this.arrivedMs = nowMs
      this.mayBorrow = this.isAbsent && this.due < this.kept
    }
    if (nowMs - this.askedMs > VISIT_MS) {
      this.gapMs = nowMs - this.askedMs
      this.declinesParts ||= this.hasPartOnOffer
      this.hasReturned = true
    }
    if (this.askingForMs(nowMs) === undefined) {
      if (this.pausesMs.push(nowMs - this.askedMs) > PAUSES_REMEMBERED) this.pausesMs.shift()
      this.usualPauseMs = this.pausesMs.toSorted((left, right) => right - left)[1] ?? 0
      this.seriesMs = nowMs
      this.visits = { present: 1, earlier: this.visits.present }
    } else if (nowMs - this.askedMs > VISIT_MS) this.visits.present += 1
    this.want = want
    this.askedMs = nowMs
    this.isAbsent = false
    this.replacedMs = undefined
  }

  answered(allowed: number, earned: number, nowMs: number): void {
    const { amount, takes } = this.want
    this.earned = earned
    if (allowed < amount) this.shortMs = nowMs
    this.hasPartOnOffer = takes === 'undecided' && allowed > 0 && allowed < amount
    if (this.due < this.batch) this.unusedMs = nowMs
  }

  /** It lacks another ingredient, which is on its way, and so keeps its due of this one. */
  waited(nowMs: number): void {
    if (this.want.takes === 'whole' || this.mayBeRecipe) this.unusedMs = nowMs
  }

  took(amount: number, nowMs: number): void {
    this.recent += amount
    this.debt += Math.max(0, amount - this.earned)
    this.declinesParts &&= amount >= this.want.amount
    this.hasPartOnOffer = false
    this.passedOverUntilMs = Number.NEGATIVE_INFINITY
    this.unusedMs = nowMs
  }

  dealt(amount: number, nowMs: number): void {
    if (this.due === 0) this.unusedMs = nowMs
    this.due += amount
  }

  age(elapsedMs: number, share: number): void {
    this.share = share
    this.recent *= Math.exp(-elapsedMs / RECENT_MS)
    this.peak = Math.max(this.recent, this.peak * Math.exp(-elapsedMs / PEAK_MS))
  }

  /**
   * Returns how much of its due it loses. One that has left its due for too long is dealt no more for the time being. If it has
   * stopped asking, it keeps up to its share for its return, which a caller that cannot wait could not get from another server.
   */
  lapse(nowMs: number): number {
    const { patienceMs = this.patienceMs, weight } = this.want
    if (this.due === 0 || nowMs - this.unusedMs <= patienceMs) return 0
    if (nowMs - this.askedMs < patienceMs / 2) {
      this.passedOverUntilMs = nowMs + PASSED_OVER_MS
      return this.due
    }
    const mayKeep = weight === undefined && this.replacedMs === undefined
    this.kept = mayKeep
      ? wholeBatches(Math.min(this.isAbsent ? this.kept : this.due, this.share), this.batch)
      : 0
    this.isAbsent = true
    return Math.max(0, this.due - this.kept)
  }
}
