import type { Appetite } from '../effects.js'
import { Dealer, type Turn, wholeBatches } from './dealer.js'

/** What a machine asks for at one visit. */
export interface Want {
  /** Tells the machine from the others on its server. */
  readonly machine: string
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
export const NO_APPETITE: Appetite = { weight: 0, level: 0, batch: 1, floor: 0 }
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
const VISIT_MS = 20
/** A pause of this length ends a series of questions. */
const SERIES_GAP_MS = 3_000
/** A machine whose series lasts this long can wait for its due, and so needs none between its series. */
const STEADY_MS = 15_000
/** So many pauses cover two periods of a machine whose recipes take different times. */
const PAUSES_REMEMBERED = 8
/** The deals that visits cause lie a millisecond further apart for each so many machines. */
const MACHINES_PER_DEAL_GAP_MS = 16

/** One machine's hunger for one item. */
export class Machine implements Turn {
  served = 0
  credit = 0
  /** The rights that are set aside for it. */
  due = 0
  /** What it has taken, decayed by `RECENT_MS`. */
  recent = 0
  /** The highest `recent` at a look, decayed by `PEAK_MS`. */
  private peak = 0
  hasReturned = false
  /** Whether its amount is small enough to be a recipe's. A transaction that declines part of a larger one is taken to be blocked. */
  mayBeRecipe = false
  /** It has left its due and stopped asking, so it is full or gone. */
  private isAbsent = false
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
    this.unusedMs = this.seriesMs = askedMs
  }

  /** The least amount that it can use. */
  get batch(): number {
    const { amount, takes } = this.want
    return takes === 'whole' || (this.declinesParts && this.mayBeRecipe) ? amount : 1
  }

  get isHungry(): boolean {
    return this.askedMs - this.shortMs < HUNGRY_MS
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
    if (this.isAbsent || this.want.weight === 0 || nowMs < this.passedOverUntilMs) return 0
    const { batch, peak, recent, want } = this
    const ahead = Math.ceil(AHEAD.recent * Math.max(recent, peak))
    // A satisfied machine with a large batch may be busy for minutes, and needs only those of its next series.
    const visits = batch > 1 && !this.isHungry ? Math.min(AHEAD.visits, this.visits.earlier) : AHEAD.visits
    return Math.max(want.amount, wholeBatches(Math.min(limit, Math.max(visits * want.amount, ahead)), batch))
  }

  asked(want: Want, nowMs: number): void {
    if (nowMs - this.askedMs > VISIT_MS) {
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
  }

  answered(allowed: number, nowMs: number): void {
    const { amount, takes } = this.want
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
    this.declinesParts &&= amount >= this.want.amount
    this.hasPartOnOffer = false
    this.passedOverUntilMs = Number.NEGATIVE_INFINITY
    this.unusedMs = nowMs
  }

  dealt(amount: number, nowMs: number): void {
    if (this.due === 0) this.unusedMs = nowMs
    this.due += amount
  }

  age(elapsedMs: number): void {
    this.recent *= Math.exp(-elapsedMs / RECENT_MS)
    this.peak = Math.max(this.recent, this.peak * Math.exp(-elapsedMs / PEAK_MS))
  }

  /** Returns whether it has left its due for too long, and is dealt no more for the time being. */
  lapses(nowMs: number): boolean {
    const { patienceMs = this.patienceMs } = this.want
    if (this.due === 0 || nowMs - this.unusedMs <= patienceMs) return false
    if (nowMs - this.askedMs < patienceMs / 2) this.passedOverUntilMs = nowMs + PASSED_OVER_MS
    else this.isAbsent = true
    return true
  }
}

/** The machines of this server that want one item, and the rights that are set aside for each. */
export class Machines {
  /** `age` removes those that have not asked for `REMEMBERED_MS`, and `Rationing` bounds their number. */
  private readonly all = new Map<string, Machine>()
  private readonly dealer = new Dealer()
  /** The sum of the dues. */
  due = 0
  /** The part of the storage's capacity that the dues may fill. */
  space = MAX_LEVEL
  /** The scope that all of them belong to, if there is one. */
  soleSpender: string | undefined
  /** How many have let a due lapse without having asked a second time, and have not returned since. */
  oneOffs = 0
  /** What they had no room for at the latest deal. */
  private unwanted = 0
  private dealtMs = Number.NEGATIVE_INFINITY

  get size(): number {
    return this.all.size
  }

  get(name: string): Machine | undefined {
    return this.all.get(name)
  }

  asked(want: Want, nowMs: number): Machine {
    const machine = this.all.get(want.machine) ?? new Machine(want, nowMs)
    if (this.all.size === 0) this.soleSpender = want.spender
    else if (want.spender !== this.soleSpender) this.soleSpender = undefined
    this.all.set(want.machine, machine)
    machine.asked(want, nowMs)
    return machine
  }

  took(machine: Machine, amount: number, nowMs: number): void {
    this.lower(machine, amount)
    machine.took(amount, nowMs)
  }

  /** A satisfied machine weighs only the part of a hungry one's rate that it uses, or its neighbours would inherit the rest. */
  appetite(nowMs: number): Appetite {
    let top = 0
    for (const { recent } of this.all.values()) top = Math.max(top, recent)
    let [weight, level, batch, floor] = [0, 0, MAX_LEVEL, MAX_LEVEL]
    for (const machine of this.all.values()) {
      const itsLevel = this.levelOf(machine, nowMs)
      if (itsLevel === 0) continue
      weight += (machine.want.weight ?? 1) * (machine.isHungry || top === 0 ? 1 : machine.recent / top)
      level = Math.min(MAX_LEVEL, level + itsLevel)
      batch = Math.min(batch, machine.batch)
      floor = Math.min(floor, machine.want.floor ?? 0)
    }
    return level === 0 ? NO_APPETITE : { weight, level, batch, floor }
  }

  /** Returns what they have no room for. */
  deal(amount: number, nowMs: number): number {
    this.unwanted = 0
    if (amount <= 0) return 0
    this.dealtMs = nowMs
    const machines = [...this.all.values()]
    const hands = machines.map((machine) => ({
      turn: machine,
      weight: machine.want.weight ?? 1,
      batch: machine.batch,
      held: machine.due,
      room: this.levelOf(machine, nowMs) - machine.due,
    }))
    const before = this.due
    for (const [place, given] of this.dealer.deal(hands, amount).entries()) {
      if (given > 0) machines[place]!.dealt(given, nowMs)
      this.due += given
    }
    this.unwanted = amount - (this.due - before)
    return this.unwanted
  }

  /**
   * As `deal`, for the visit of one machine. A deal at each visit would cost the square of their number, so many machines share
   * one. In between, new rights wait for the next deal, unless the last one has left some over.
   */
  dealIfDue(amount: number, nowMs: number): number {
    const isDue = nowMs - this.dealtMs >= Math.floor(this.all.size / MACHINES_PER_DEAL_GAP_MS)
    return isDue ? this.deal(amount, nowMs) : this.unwanted > 0 ? amount : 0
  }

  /** A caller of a higher rank has taken some of the dues, and all machines bear that in proportion. */
  trimTo(rights: number): void {
    if (this.due <= rights) return
    const lost = 1 - rights / this.due
    for (const machine of this.all.values())
      this.lower(machine, Math.min(this.due - rights, Math.ceil(lost * machine.due)))
  }

  /** Returns whether a due has lapsed. */
  age(elapsedMs: number, nowMs: number): boolean {
    const before = this.due
    for (const [name, machine] of this.all) {
      machine.age(elapsedMs)
      const isGone = nowMs - machine.askedMs > REMEMBERED_MS
      if (isGone || machine.lapses(nowMs)) this.lower(machine, machine.due)
      if (isGone) this.all.delete(name)
    }
    this.review(nowMs)
    return this.due < before
  }

  private review(nowMs: number): void {
    const spenders = new Set<string | undefined>()
    this.oneOffs = 0
    for (const machine of this.all.values()) {
      if (machine.levelAt(nowMs) > 0) spenders.add(machine.want.spender)
      else if (!machine.hasReturned && machine.want.weight === undefined) this.oneOffs += 1
    }
    this.soleSpender = spenders.size === 1 ? [...spenders][0] : undefined
  }

  private levelOf(machine: Machine, nowMs: number): number {
    return machine.levelAt(nowMs, this.space / this.all.size)
  }

  private lower(machine: Machine, most: number): void {
    const amount = Math.min(most, machine.due)
    machine.due -= amount
    this.due -= amount
  }
}
