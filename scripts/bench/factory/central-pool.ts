import { encode } from 'cbor-x'
import { fairShares } from '../../../simulation/checkers/fair-shares.js'
import { TestTime } from '../../../src/testing/test-time.js'
import { deflate } from './deflate.js'
import type { Floor, Machine, Site } from './floor.js'
import type { Logistics, Traffic } from './logistics.js'

const DIVIDE_EVERY_MS = 1_000
/** The mean round trip of a `TestMesh` that is given none. */
const LOCAL_ROUND_TRIP_MS = 5

export const POOL_SETTINGS =
  'one more server, to which each game server reports its deposits and orders once a cycle, and which divides its stock evenly ' +
  `every ${DIVIDE_EVERY_MS} ms; messages are deflated CBOR with numbers for names; it has no journal, replica, heartbeat or ` +
  'encryption, survives no crash, and shows its stock to nobody'

/** One ingredient of one machine. */
interface Inlet {
  readonly machine: Machine
  readonly item: string
  /** What the game server has ordered and not yet received. */
  ordered: number
  /** What the pool knows to be ordered, and has not yet sent. */
  owed: number
  /** What the pool is to send in this round. */
  granted: number
}

/** The design that a factory game would otherwise use: one server owns all items, and the others send it their orders. */
export class CentralPool implements Logistics {
  readonly traffic: Traffic = { frames: 0, bytes: 0 }
  private readonly time = new TestTime(1, false)
  private readonly stock: Map<string, number>
  private readonly inletsAt = new Map<Site, Inlet[]>()
  /** By item, its inlets, beginning with those that are next to get what an even division leaves over. */
  private readonly rivals: Map<string, Inlet[]>

  constructor(
    floor: Floor,
    private readonly roundTripMs = LOCAL_ROUND_TRIP_MS,
  ) {
    this.stock = new Map(floor.items.map((item) => [item, floor.stock]))
    this.rivals = new Map(floor.items.map((item) => [item, []]))
    for (const site of floor.sites) {
      const inlets = site.machines.flatMap((machine) =>
        machine.recipe.map(({ item }) => ({ machine, item, ordered: 0, owed: 0, granted: 0 })),
      )
      this.inletsAt.set(site, inlets)
      for (const inlet of inlets) this.rivals.get(inlet.item)!.push(inlet)
    }
    void this.divideRegularly()
  }

  pass(ms: number): Promise<void> {
    return this.time.pass(ms)
  }

  after(ms: number): Promise<void> {
    return this.time.after(ms)
  }

  serve(site: Site): void {
    const inlets = this.inletsAt.get(site)!
    const deposits = site.farms.map((farm) => farm.harvest())
    const orders = inlets.map(({ item, machine, ordered }) => machine.spaceFor(item) - ordered)
    for (const [index, inlet] of inlets.entries()) inlet.ordered += orders[index]!
    this.send([deposits, orders], () => {
      for (const [index, { item }] of site.farms.entries()) this.addStock(item, deposits[index]!)
      for (const [index, inlet] of inlets.entries()) inlet.owed += orders[index]!
    })
  }

  pooled(item: string): number[] {
    return [this.stock.get(item)!]
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.time.end()
  }

  /** Ends with the virtual time. */
  private async divideRegularly(): Promise<never> {
    for (;;) {
      await this.after(DIVIDE_EVERY_MS)
      for (const [item, rivals] of this.rivals) this.divide(item, rivals)
      for (const inlets of this.inletsAt.values()) this.deliver(inlets)
    }
  }

  private divide(item: string, rivals: Inlet[]): void {
    const shares = fairShares(
      rivals.map(({ owed }) => owed),
      this.stock.get(item)!,
    )
    for (const [index, inlet] of rivals.entries()) this.grant(inlet, Math.floor(shares[index]!))
    for (let turn = 0; turn < rivals.length && this.stock.get(item)! > 0; turn++) {
      const next = rivals.shift()!
      rivals.push(next)
      this.grant(next, Math.min(1, next.owed))
    }
  }

  private grant(inlet: Inlet, amount: number): void {
    inlet.owed -= amount
    inlet.granted += amount
    this.addStock(inlet.item, -amount)
  }

  private deliver(inlets: readonly Inlet[]): void {
    const amounts = inlets.map(({ granted }) => granted)
    if (amounts.every((amount) => amount === 0)) return
    for (const inlet of inlets) inlet.granted = 0
    this.send(amounts, () => {
      for (const [index, inlet] of inlets.entries()) {
        inlet.ordered -= amounts[index]!
        inlet.machine.box.add(inlet.item, amounts[index]!)
      }
    })
  }

  private addStock(item: string, amount: number): void {
    this.stock.set(item, this.stock.get(item)! + amount)
  }

  private send(message: unknown, arrive: () => void): void {
    const plain = encode(message)
    this.traffic.frames += 1
    this.traffic.bytes += Math.min(plain.length, deflate(plain).length)
    void this.after(this.roundTripMs / 2).then(arrive)
  }
}
