import type { EntryRow } from '../../../../state/model/rows.js'
import { Dealer, type Turn } from './dealer.js'
import { MAX_LEVEL, type Machine, Machines, type Want } from './machines.js'
import type { RationingPorts } from './rationing-ports.js'
import { StandingClaims } from './standing-claims.js'
import { DRIED_UP_MS, PRODUCTION_MS, Suppliers } from './suppliers.js'

/** A server gets this much of its share at once, since a grant and a move cost the same whatever their amount. */
const LUMP_MS = 3_000
/** Producers that serve no standing claims may make up to this part of the production. Their items then come as reserves. */
const MOST_UNSERVED = 0.25
/** Machines that keep going short for `lastsMs`, with no pause of `endsMs`, lack the item however large its stock is. */
const FAMINE = { lastsMs: 3_000, endsMs: 6_000 } as const
/** How long an item is followed that has run out and was never seen to be deposited. Most such items are unique. */
const UNPRODUCED_MS = 120_000
/** The largest amount that a transaction may collect before it takes any: so many items, or so much of the whole production. */
const RECIPE = { items: 256, productionMs: 30_000 } as const
/** A machine that has just asked does not make the server read all cells again. */
const SURVEY_GAP_MS = 100

/** Divides one item between the machines of this server and the standing claims of others. */
export class Ration {
  readonly machines = new Machines()
  readonly suppliers: Suppliers
  readonly claims: StandingClaims
  private readonly dealer = new Dealer()
  private readonly ownTurn: Turn = { served: 0, credit: 0 }
  /** Whether a machine here has gone short since the item was last plentiful. */
  private isShort = false
  private readonly shortage = { sinceMs: Number.NEGATIVE_INFINITY, lastMs: Number.NEGATIVE_INFINITY }
  private isPlentiful = false
  /** What all servers have deposited, decayed by `PRODUCTION_MS`, and what this one has, decayed by `LUMP_MS`. */
  private readonly recent = { everywhere: 0, here: 0 }
  /** This server's deposits that have yet to go round. All other rights here are first of all for its own machines. */
  private ownDeposits = 0
  /** The rights for which nobody had room at the latest deal, and which any machine may therefore take. */
  private rest = 0
  /** When a machine last went short, or the stock was last too small. */
  private lackedMs: number
  private producedMs = Number.NEGATIVE_INFINITY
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
    this.lackedMs = lookedMs
  }

  /**
   * Whether machines get their dues and nothing else, and fetch no rights by themselves. Otherwise they poll like any caller: amid
   * plenty, where reserves are cheaper; when nothing is produced, so that the remainders come together; and beside large producers
   * that serve no standing claims.
   */
  isDealt(nowMs: number): boolean {
    if (!this.isProduced(nowMs) && nowMs - this.surveyedMs >= SURVEY_GAP_MS) this.survey(nowMs)
    if (!this.isProduced(nowMs) || this.isPlentiful || !this.ports.isCertain()) return false
    if (!this.isShort) return this.claims.size > 0
    return this.suppliers.unservedProduction(nowMs) <= MOST_UNSERVED * this.recent.everywhere
  }

  /** Whether the item has been deposited within that time. */
  isProduced(nowMs: number, withinMs = DRIED_UP_MS): boolean {
    return nowMs - this.producedMs < withinMs
  }

  /** Whether any machine, here or elsewhere, is waiting for the next deposit. */
  get isAwaited(): boolean {
    return this.isShort || this.claims.size > 0
  }

  get wasEverProduced(): boolean {
    return this.producedMs > Number.NEGATIVE_INFINITY
  }

  /** Whether a claim should go out before the next round. */
  get isPressing(): boolean {
    return this.isShort && this.suppliers.hasNewcomer
  }

  /** Another server has written to the item. */
  changed(): void {
    this.needsSurvey = this.needsDeal = true
  }

  deposited(amount: number, nowMs: number): void {
    this.ownDeposits += amount
    this.recent.here += amount
    this.produced(amount, nowMs)
  }

  /**
   * How many of the `held` rights a machine may take now. It grants nothing, because a grant can close the generation of own writes
   * between a request's move and the record of its outcome.
   */
  allow(want: Want, held: number, nowMs: number): { machine: Machine; allowed: number } {
    const machine = this.machines.asked(want, nowMs)
    machine.mayBeRecipe =
      want.amount <= Math.max(RECIPE.items, (this.recent.everywhere * RECIPE.productionMs) / PRODUCTION_MS)
    let allowed = held
    // The items of a save that fails are of no use to anybody but the machines in that save.
    if (held > 0 && this.isDealt(nowMs) && !this.ownsFailingShare(want, held)) {
      const spare = this.spare(nowMs)
      allowed = Math.min(held, machine.due + spare)
    }
    machine.answered(allowed, nowMs)
    if (allowed < want.amount) {
      this.isShort = this.needsDeal = true
      if (nowMs - this.shortage.lastMs >= FAMINE.endsMs) this.shortage.sinceMs = nowMs
      this.lackedMs = this.shortage.lastMs = nowMs
    }
    return { machine, allowed }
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
    // Machines that leave a floor in the storage must be able to take all that they have been dealt, or they would race for the surplus.
    const unowned = others.reduce(
      (left, { held }) => left - held,
      Number(ports.entries.total(entry)) - own.held,
    )
    const above = (floor: number) => (floor > 0 ? Math.max(0, unowned - floor) : Number.POSITIVE_INFINITY)
    const leastFloor = Math.min(claims.floor, level > 0 ? own.floor : MAX_LEVEL)
    const amount = Math.min(free, above(leastFloor))
    const hands = [own, ...others].map((hand) =>
      hand.floor > leastFloor ? { ...hand, room: Math.min(hand.room, above(hand.floor)) } : hand,
    )
    const [forOwn = 0, ...forOthers] = this.dealer.deal(hands, amount, this.recent.here)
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
    const { claims, entry, machines, ports, recent, suppliers } = this
    const elapsedMs = nowMs - this.lookedMs
    this.lookedMs = nowMs
    recent.everywhere *= Math.exp(-elapsedMs / PRODUCTION_MS)
    recent.here *= Math.exp(-elapsedMs / LUMP_MS)
    const hasLapsed = machines.age(elapsedMs, nowMs)
    this.survey(nowMs)
    this.judgeStock(nowMs)
    claims.expire(this.isPlentiful, nowMs)
    if (this.isPlentiful) this.isShort = false
    else if (this.isShort) {
      if (this.isProduced(nowMs) && ports.entries.total(entry) > 0)
        suppliers.findIdlers(ports.reachable(), nowMs)
      this.claim(nowMs)
    }
    if (this.needsDeal || hasLapsed) this.deal(nowMs)
    if (claims.size > 0) return true
    // The verdict of plenty may be premature until the rate of production is known.
    if (this.isPlentiful) return nowMs - this.lackedMs < PRODUCTION_MS
    if (!this.wasEverProduced && ports.entries.total(entry) <= 0) return nowMs - this.lackedMs < UNPRODUCED_MS
    this.lackedMs = nowMs
    return machines.size > 0
  }

  /** Sends the claims that are due. */
  claim(nowMs: number, appetite = this.machines.appetite(nowMs)): void {
    const { entry, ports, suppliers } = this
    const { table } = ports.partition
    // A holder counts all of this server's rights against the level, also those that a failing save keeps from its machines.
    const useless = appetite.level > 0 ? Number(ports.withheld.unsaved(entry).failing) : 0
    const level = Math.min(MAX_LEVEL, appetite.level + useless)
    for (const [to, ask] of suppliers.claims({ ...appetite, level }, ports.reachable(), nowMs))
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
    const floor = this.recent.here >= 1 || !this.isProduced(nowMs) ? claims.floor : 0
    const common = Math.min(free, floor + Math.max(0, this.ownDeposits - unsaved))
    return { common, own: free - common }
  }

  /** Machines that share one save and have no other rival need not wait until it is stored. */
  private get spender(): string | undefined {
    return this.claims.size === 0 ? this.machines.soleSpender : undefined
  }

  private ownsFailingShare({ spender }: Want, held: number): boolean {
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
    const isResumed = !this.isProduced(nowMs)
    this.recent.everywhere += amount
    this.producedMs = nowMs
    if (isResumed) this.judgeStock(nowMs)
  }

  /**
   * The stock has to cover every server that is like this one, and also much of the production. The second test gives a server
   * with few machines the same verdict as one with many.
   */
  private judgeStock(nowMs: number): void {
    const { claims, entry, machines, ports, recent } = this
    const servers = ports.partition.replicas().length
    const capacity = ports.capacityOf(entry)
    // Slow machines' dues would otherwise fill a small storage, which holds up the producers and so all other machines.
    machines.space = Math.min(MAX_LEVEL, capacity / (2 * servers))
    const { batch, floor, level } = machines.appetite(nowMs)
    const total = Number(ports.entries.total(entry))
    const stock = total - (level > 0 ? floor : claims.size > 0 ? claims.floor : 0)
    // No deposit can complete a batch in a full storage, so polls have to bring its parts together.
    const isJammed = batch > 1 && total >= capacity
    // A stock is of no use if its server is away, or if it belongs to a save that fails.
    const { lastMs, sinceMs } = this.shortage
    const isFamine = nowMs - lastMs < FAMINE.endsMs && lastMs - sinceMs >= FAMINE.lastsMs
    const isLarge = stock > 0 && stock >= recent.everywhere && stock >= level * servers + claims.level
    this.isPlentiful = isJammed || (isLarge && !isFamine)
  }
}
