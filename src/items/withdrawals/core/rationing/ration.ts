import type { EntryRow } from '../../../../state/model/rows.js'
import { Dealer, type Turn } from './dealer.js'
import { MAX_LEVEL, type Machine, type Want } from './machine.js'
import { Machines } from './machines.js'
import type { RationingPorts } from './rationing-ports.js'
import { Scarcity } from './scarcity.js'
import { StandingClaims } from './standing-claims.js'
import { PRODUCTION_MS, Suppliers } from './suppliers.js'

/** A server gets this much of its share at once, since a grant and a move cost the same whatever their amount. */
const LUMP_MS = 3_000
/** Producers that serve no standing claims may make up to this part of the production. Their items then come as reserves. */
const MOST_UNSERVED = 0.25
/** How long an item is followed that has run out and was never seen to be deposited. Most such items are unique. */
const UNPRODUCED_MS = 120_000
/** The largest amount that a transaction may collect before it takes any: so many items, or so much of the whole production. */
const RECIPE = { items: 256, productionMs: 30_000 } as const
/** A machine that has just asked does not make the server read all cells again. */
const SURVEY_GAP_MS = 100
/** The first deposits that a server sees count as the production of at least this time. */
const LEAST_WATCHED_MS = 1_000

/** Divides one item between the machines of this server and the standing claims of others. */
export class Ration {
  readonly machines = new Machines()
  readonly scarcity = new Scarcity()
  readonly suppliers: Suppliers
  readonly claims: StandingClaims
  private readonly dealer = new Dealer()
  private readonly ownTurn: Turn = { served: 0, credit: 0 }
  /** What this server has deposited, decayed by `LUMP_MS`. */
  private ownProduction = 0
  /** This server's deposits that have yet to go round. All other rights here are first of all for its own machines. */
  private ownDeposits = 0
  /** The rights for which nobody had room at the latest deal, and which any machine may therefore take. */
  private rest = 0
  /** When the stock was last too small. */
  private lackedMs: number
  private readonly followedMs: number
  private surveyedMs = Number.NEGATIVE_INFINITY
  private needsSurvey = false
  private needsDeal = false

  constructor(
    private readonly ports: RationingPorts,
    private readonly entry: EntryRow,
    private lookedMs: number,
  ) {
    this.suppliers = new Suppliers(ports.partition, entry)
    this.claims = new StandingClaims(ports, entry)
    this.lackedMs = this.followedMs = lookedMs
  }

  /**
   * Whether machines get their dues and nothing else, and fetch no rights by themselves. Otherwise they poll like any caller: amid
   * plenty, where reserves are cheaper; when nothing is produced, so that the remainders come together; and beside large producers
   * that serve no standing claims.
   */
  isDealt(nowMs: number): boolean {
    const { scarcity } = this
    // The first deposit after a pause must not wait for the next look, or the machines would borrow each other's dues.
    if (!scarcity.isProduced(nowMs) && nowMs - this.surveyedMs >= SURVEY_GAP_MS) this.survey(nowMs)
    if (!scarcity.isProduced(nowMs) || scarcity.isPlentiful || !this.ports.isCertain()) return false
    if (!scarcity.isShort) return this.claims.size > 0
    return this.suppliers.unservedProduction(nowMs) <= MOST_UNSERVED * scarcity.production
  }

  /** Whether any machine, here or elsewhere, is waiting for the next deposit. */
  get isAwaited(): boolean {
    return this.scarcity.isShort || this.claims.size > 0
  }

  /** Whether a claim should go out before the next round. */
  get isPressing(): boolean {
    return this.scarcity.isShort && this.suppliers.hasNewcomer
  }

  /** Another server has written to the item. */
  changed(): void {
    this.needsSurvey = this.needsDeal = true
  }

  deposited(amount: number, nowMs: number): void {
    this.ownDeposits += amount
    this.ownProduction += amount
    this.produced(amount, nowMs)
  }

  /**
   * How many of the `held` rights a machine may take now. It grants nothing, because a grant can close the generation of own writes
   * between a request's move and the record of its outcome.
   */
  allow(want: Want, held: number, nowMs: number): { machine: Machine; allowed: number } {
    const machine = this.machines.asked(want, nowMs)
    machine.mayBeRecipe =
      want.amount <= Math.max(RECIPE.items, (this.scarcity.production * RECIPE.productionMs) / PRODUCTION_MS)
    let [earned, allowed] = [held, held]
    // The items of a save that fails are of no use to anybody but the machines in that save.
    if (held > 0 && this.isDealt(nowMs) && !this.ownsFailingInsertion(want, held)) {
      const spare = this.spare(nowMs)
      earned = Math.min(held, machine.due + spare)
      allowed = Math.max(earned, Math.min(held, machine.advanceAt(nowMs, this.share(nowMs))))
    }
    machine.answered(allowed, earned, nowMs)
    if (allowed < want.amount) {
      this.scarcity.wentShort(nowMs)
      this.needsDeal = true
    }
    return { machine, allowed }
  }

  /** The rights that a machine may fetch from other servers, because it has just arrived and no deal here has provided for it. */
  borrowable(machine: Machine, nowMs: number): number {
    return machine.borrowableAt(nowMs, this.share(nowMs))
  }

  /**
   * A machine's part of one lump of the production. The machines of other servers are unknown here, so they count as one. That
   * errs on the generous side, which costs the others nothing in the end, because real turns pay an advance back.
   */
  private share(nowMs: number): number {
    const { machines, scarcity } = this
    if (!scarcity.isProduced(nowMs)) return 0
    const watchedMs = Math.max(LEAST_WATCHED_MS, nowMs - this.followedMs)
    const summedMs = PRODUCTION_MS * (1 - Math.exp(-watchedMs / PRODUCTION_MS))
    const lump = (scarcity.production * LUMP_MS) / summedMs
    return Math.min(MAX_LEVEL, Math.ceil(lump / (Math.max(1, machines.distinct) + 1)))
  }

  took(machine: Machine, amount: number, nowMs: number): void {
    this.rest = Math.max(0, this.rest - Math.max(0, amount - machine.due))
    this.machines.took(machine, amount, nowMs)
  }

  /** The rights that no machine wants. */
  spare(nowMs: number): number {
    const { common, own } = this.freeRights(nowMs)
    const free = common + this.machines.dealIfDue(own, nowMs)
    return this.claims.size > 0 ? Math.min(free, this.rest) : free
  }

  /** Deals all free rights, here and to other servers. */
  deal(nowMs: number): void {
    const { claims, entry, ports } = this
    this.needsDeal = false
    if (!ports.isCertain()) return
    const { common, own } = this.freeRights(nowMs)
    const free = common + this.machines.deal(own, nowMs)
    this.rest = free > 0 && claims.size > 0 ? this.dealRound(free, nowMs) : free
    const unsaved = this.rest === 0 && this.isDealt(nowMs) ? ports.withheld.from(entry, this.spender) : 0
    if (unsaved <= 0) return
    ports.withheld.hasten(entry, unsaved, false)
    // A save that is not yet due has to be asked for again.
    this.needsDeal = true
  }

  /** Deals among this server and its claimants, and returns what nobody has room for. */
  private dealRound(free: number, nowMs: number): number {
    const { claims, entry, machines, ports } = this
    const { level, ...appetite } = machines.appetite(nowMs)
    const own = { ...appetite, turn: this.ownTurn, held: machines.due, room: level - machines.due }
    const others = claims.hands(nowMs)
    // Machines that leave a floor must be able to take all that they have been dealt, or they would race for the surplus. With 1,030
    // items, a floor of 1,000 and 20 dealt already, only 10 more are dealt.
    const undealt = others.reduce(
      (left, { held }) => left - held,
      Number(ports.entries.total(entry)) - own.held,
    )
    const above = (floor: number) => (floor > 0 ? Math.max(0, undealt - floor) : Number.POSITIVE_INFINITY)
    const leastFloor = Math.min(claims.floor, level > 0 ? own.floor : MAX_LEVEL)
    const amount = Math.min(free, above(leastFloor))
    const hands = [own, ...others].map((hand) =>
      hand.floor > leastFloor ? { ...hand, room: Math.min(hand.room, above(hand.floor)) } : hand,
    )
    const [forOwn = 0, ...forOthers] = this.dealer.deal(hands, amount, this.ownProduction)
    let dealt = forOwn - machines.deal(forOwn, nowMs)
    for (const [place, granted] of forOthers.entries()) {
      if (granted > 0) others[place]!.grant(granted)
      dealt += granted
    }
    this.ownDeposits = Math.max(0, this.ownDeposits - dealt)
    return amount - dealt
  }

  /** Ages the dues and renews the claims. Returns false once there is nothing left to remember. */
  look(nowMs: number): boolean {
    const { claims, entry, machines, ports, scarcity, suppliers } = this
    const elapsedMs = nowMs - this.lookedMs
    this.lookedMs = nowMs
    scarcity.age(elapsedMs)
    this.ownProduction *= Math.exp(-elapsedMs / LUMP_MS)
    const hasLapsed = machines.age(elapsedMs, nowMs, this.share(nowMs))
    this.survey(nowMs)
    this.judgeStock(nowMs)
    claims.expire(scarcity.isPlentiful, nowMs)
    if (scarcity.isPlentiful) scarcity.isShort = false
    else if (scarcity.isShort) {
      if (scarcity.isProduced(nowMs) && ports.entries.total(entry) > 0)
        suppliers.findIdlers(ports.reachable(), nowMs)
      this.claim(nowMs)
    }
    if (this.needsDeal || hasLapsed) this.deal(nowMs)
    return this.isWorthFollowing(nowMs)
  }

  private isWorthFollowing(nowMs: number): boolean {
    const { claims, entry, machines, ports, scarcity } = this
    if (claims.size > 0) return true
    const calmMs = nowMs - Math.max(this.lackedMs, scarcity.shortMs)
    // The verdict of plenty may be premature until the rate of production is known.
    if (scarcity.isPlentiful) return calmMs < PRODUCTION_MS
    if (!scarcity.wasEverProduced && ports.entries.total(entry) <= 0) return calmMs < UNPRODUCED_MS
    this.lackedMs = nowMs
    return machines.size > 0
  }

  /** Sends the claims that are due. */
  claim(nowMs: number, appetite = this.machines.appetite(nowMs)): void {
    const { entry, ports, suppliers } = this
    const { table } = ports.partition
    const unsaved = Math.min(MAX_LEVEL, Number(ports.withheld.from(entry)))
    for (const [to, ask] of suppliers.claims({ ...appetite, unsaved }, ports.reachable(), nowMs))
      ports.ask(to, {
        storage: table.namespaceOf(entry).name,
        item: table.keyOf(entry),
        purpose: 'reserve',
        ...ask,
      })
  }

  /** Divides the rights beyond the dues into those that go round, and those that the machines here get first. */
  private freeRights(nowMs: number): { common: number; own: number } {
    const { claims, entry, machines, ports } = this
    const spender = this.spender
    const rights = Math.min(Number.MAX_SAFE_INTEGER, Math.max(0, Number(ports.unclaimed(entry, spender))))
    machines.trimTo(rights)
    const free = rights - machines.due
    const unsaved = Number(ports.withheld.from(entry, spender))
    this.ownDeposits = Math.min(this.ownDeposits, free + unsaved)
    if (claims.size === 0) return { common: 0, own: free }
    // Unless its rights come from other producers, a holder also keeps the floor out of its own machines' dues.
    const floor = this.ownProduction >= 1 || !this.scarcity.isProduced(nowMs) ? claims.floor : 0
    const common = Math.min(free, floor + Math.max(0, this.ownDeposits - unsaved))
    return { common, own: free - common }
  }

  /** Machines that share one save and have no other rival need not wait until it is stored. */
  private get spender(): string | undefined {
    return this.claims.size === 0 ? this.machines.soleSpender : undefined
  }

  private ownsFailingInsertion({ spender }: Want, held: number): boolean {
    const { entry, ports } = this
    if (spender === undefined) return false
    const own =
      Number(ports.withheld.unsaved(entry).failing) - Number(ports.withheld.unsaved(entry, spender).failing)
    return own >= held
  }

  private survey(nowMs: number): void {
    if (!this.needsSurvey) return
    this.needsSurvey = false
    this.surveyedMs = nowMs
    const produced = this.suppliers.survey(nowMs)
    if (produced > 0) this.produced(produced, nowMs)
  }

  private produced(amount: number, nowMs: number): void {
    const isResumed = !this.scarcity.isProduced(nowMs)
    this.scarcity.produced(amount, nowMs)
    if (isResumed) this.judgeStock(nowMs)
  }

  private judgeStock(nowMs: number): void {
    const { claims, entry, machines, ports } = this
    const servers = ports.partition.replicas().length
    const capacity = ports.capacityOf(entry)
    // Slow machines' dues would otherwise fill a small storage, which holds up the producers and so all other machines.
    machines.space = Math.min(MAX_LEVEL, capacity / (2 * servers))
    const { batch, floor, level } = machines.appetite(nowMs)
    const total = Number(ports.entries.total(entry))
    // Reading all rights is costly, and a stock below the production is small wherever it lies.
    const withinReach = total < this.scarcity.production ? total : Number(ports.withinReach(entry))
    const surplus = withinReach - (level > 0 ? floor : claims.size > 0 ? claims.floor : 0)
    const isJammed = batch > 1 && total >= capacity
    this.scarcity.judge({ surplus, levels: level * servers + claims.level, isJammed }, nowMs)
  }
}
