import { type Claim, sum } from './fairness.js'
import type { Farm, Floor, Ingredient, Machine } from './floor.js'

/** One ingredient of one machine. */
interface Consumer {
  readonly machine: Machine
  readonly ingredient: Ingredient
  readonly wantedPerMs: number
}

interface Account {
  readonly farms: Farm[]
  readonly consumers: Consumer[]
}

/** The game's own record of what has gone into the pool and come out of it. It never asks the system under test. */
export class Books {
  private readonly accounts: Map<string, Account>

  constructor(private readonly floor: Floor) {
    this.accounts = new Map(floor.items.map((item) => [item, { farms: [], consumers: [] }]))
    for (const { cycleMs, farms, machines } of floor.sites) {
      for (const farm of farms) this.accounts.get(farm.item)!.farms.push(farm)
      for (const machine of machines) {
        for (const ingredient of machine.recipe) {
          const wantedPerMs = (machine.craftsPerCycle * ingredient.amount) / cycleMs
          this.accounts.get(ingredient.item)!.consumers.push({ machine, ingredient, wantedPerMs })
        }
      }
    }
  }

  /** The items of all kinds that the farms have put in, and that the machines have got. */
  totals(): { deposited: number; received: number } {
    const accounts = [...this.accounts.values()]
    return { deposited: sum(accounts.map(depositedIn)), received: sum(accounts.map(receivedFrom)) }
  }

  /** How many of an item must be in the pool, once nothing is under way. */
  expected(item: string): number {
    const account = this.accounts.get(item)!
    return this.floor.stock + depositedIn(account) - receivedFrom(account)
  }

  /** Begins a period. The result ends it, and returns for each kind what its machines wanted and got meanwhile. */
  beginPeriod(): (elapsedMs: number) => Claim[][] {
    const starts = [...this.accounts.values()].map(({ consumers }) =>
      consumers.map((consumer) => ({ consumer, before: receivedBy(consumer) })),
    )
    return (elapsedMs) =>
      starts.map((rivals) =>
        rivals.map(({ before, consumer }) => ({
          wanted: consumer.wantedPerMs * elapsedMs,
          got: receivedBy(consumer) - before,
          isTricky: consumer.machine.trick !== undefined,
        })),
      )
  }
}

function receivedBy({ ingredient, machine }: Consumer): number {
  return machine.received(ingredient)
}

function depositedIn({ farms }: Account): number {
  return sum(farms.map(({ deposited }) => deposited))
}

function receivedFrom({ consumers }: Account): number {
  return sum(consumers.map(receivedBy))
}
