import type { Appetite } from '../effects.js'
import { Dealer } from './dealer.js'
import { MAX_LEVEL, Machine, REMEMBERED_MS, type Want } from './machine.js'
import { Succession } from './succession.js'

export const NO_APPETITE: Appetite = { weight: 0, level: 0, batch: 1, floor: 0 }
/** The deals that visits cause lie a millisecond further apart for each so many machines. */
const MACHINES_PER_DEAL_GAP_MS = 16

/** The machines of this server that want one item, and the rights that are set aside for each. */
export class Machines {
  /** `age` removes those that have not asked for `REMEMBERED_MS`, and `Rationing` bounds their number. */
  private readonly all = new Map<string, Machine>()
  private readonly dealer = new Dealer()
  private readonly succession = new Succession()
  /** The sum of the dues. */
  due = 0
  /** The part of the storage's capacity that the dues may fill. */
  space = MAX_LEVEL
  /** The scope that all of them belong to, if there is one. */
  soleSpender: string | undefined
  /** How many are dealt nothing any more, and have never asked a second time. */
  oneOffs = 0
  /** How many of them were not replaced at the latest look. */
  distinct = 0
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
    const known = this.all.get(want.machine)
    const machine = known ?? new Machine(want, nowMs)
    const appearedMs = known ? known.replacedMs : nowMs
    if (this.all.size === 0) this.soleSpender = want.spender
    else if (want.spender !== this.soleSpender) this.soleSpender = undefined
    this.all.set(want.machine, machine)
    machine.asked(want, nowMs)
    machine.mayBorrow ||= !known
    this.succession.asked(machine, appearedMs, nowMs)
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
    const before = this.due
    const left = () => amount - (this.due - before)
    // What debtors pay back is for the others, and returns to the debtors only if nobody else has room for it.
    const debtors = new Set(machines.filter(({ debt }) => debt > 0))
    this.dealAmong(machines, amount, nowMs, true)
    if (debtors.size > 0) {
      const others = machines.filter((machine) => !debtors.has(machine))
      this.dealAmong(others, left(), nowMs, false)
      this.dealAmong(machines, left(), nowMs, false)
    }
    this.unwanted = left()
    return this.unwanted
  }

  private dealAmong(
    machines: readonly Machine[],
    amount: number,
    nowMs: number,
    collectsDebts: boolean,
  ): void {
    if (amount === 0 || machines.length === 0) return
    const owed = ({ debt }: Machine) => (collectsDebts ? debt : 0)
    const hands = machines.map((machine) => ({
      turn: machine,
      weight: machine.want.weight ?? 1,
      batch: owed(machine) > 0 ? 1 : machine.batch,
      held: machine.due,
      room: this.levelOf(machine, nowMs) - machine.due,
    }))
    for (const [place, given] of this.dealer.deal(hands, amount).entries()) {
      const machine = machines[place]!
      const repaid = Math.min(given, owed(machine))
      machine.debt -= repaid
      if (given > repaid) machine.dealt(given - repaid, nowMs)
      this.due += given - repaid
    }
  }

  /**
   * As `deal`, for the visit of one machine. A deal at each visit would cost the square of their number, so many machines share
   * one. In between, new rights wait for the next deal, unless the last one has left some over.
   */
  dealIfDue(amount: number, nowMs: number): number {
    const isDue = nowMs - this.dealtMs >= Math.floor(this.all.size / MACHINES_PER_DEAL_GAP_MS)
    return isDue ? this.deal(amount, nowMs) : this.unwanted > 0 ? amount : 0
  }

  /**
   * A caller of a higher rank or an advance has taken some of the dues, and all machines bear that in proportion. Each part is
   * rounded up, which spares the last in line, so those come last who have lost most to the rounding.
   */
  trimTo(rights: number): void {
    if (this.due <= rights) return
    const lost = 1 - rights / this.due
    const line = [...this.all.values()].filter(({ due }) => due > 0)
    for (const machine of line.sort((one, other) => one.lostToRounding - other.lostToRounding)) {
      const part = lost * machine.due
      const borne = Math.min(this.due - rights, Math.ceil(part))
      machine.lostToRounding += borne - part
      this.lower(machine, borne)
    }
  }

  /** Returns whether a due has lapsed. An absent machine keeps up to `share`. */
  age(elapsedMs: number, nowMs: number, share: number): boolean {
    const before = this.due
    const fitting = Math.min(share, this.space / this.all.size)
    for (const [name, machine] of this.all) {
      machine.age(elapsedMs, fitting)
      const isGone = nowMs - machine.askedMs > REMEMBERED_MS
      this.lower(machine, isGone ? machine.due : machine.lapse(nowMs))
      if (!isGone) continue
      this.all.delete(name)
      this.succession.forget(machine)
    }
    this.review(nowMs)
    return this.due < before
  }

  private review(nowMs: number): void {
    const spenders = new Set<string | undefined>()
    this.oneOffs = this.distinct = 0
    for (const machine of this.all.values()) {
      if (machine.replacedMs === undefined) this.distinct += 1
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
