import { SeededRandom } from '../../../src/base/util/seeded-random.js'
import { Farm, type Floor, Machine, type Site, type Trick } from './floor.js'

/** What the machines of one recipe are like. */
interface Layout {
  /** How many of each ingredient a craft needs. */
  readonly amounts: readonly number[]
  /** The speeds of the machines on a server, as multiples of the usual one. The servers take these lists in turn. */
  readonly speeds: readonly (readonly number[])[]
  readonly isOnProducers?: boolean
  /** The first machine of each kind on the first two servers that consume does this. One of them has a neighbour. */
  readonly trick?: Trick['kind']
}

export const LAYOUTS = {
  equal: { amounts: [1], speeds: [[1]] },
  everywhere: { amounts: [1], speeds: [[1]], isOnProducers: true },
  unequal: { amounts: [1], speeds: [[0.1], [1], [3]] },
  crowded: { amounts: [1], speeds: [[1], Array<number>(10).fill(1)] },
  recipes: { amounts: [1, 2, 3], speeds: [[1]] },
  batches: { amounts: [64], speeds: [[1]] },
  pulsing: { amounts: [1], speeds: [[1], [1, 1]], trick: 'pulses' },
  renaming: { amounts: [1], speeds: [[1], [1, 1]], trick: 'renames' },
} as const satisfies Record<string, Layout>

/** Production as a share of demand, and the stock of each kind at the start. */
export const SUPPLIES = {
  scarce: { ofDemand: 0.5, stock: 0 },
  plenty: { ofDemand: 1, stock: 1_000_000 },
} as const

export interface FloorSettings {
  readonly servers: number
  readonly kinds: number
  readonly machines: keyof typeof LAYOUTS
  readonly supply: keyof typeof SUPPLIES
  readonly seed: number
}

const MOST_PRODUCERS = 3
/** The kinds take these periods of a trick in turn. They lie on both sides of the time after which a due lapses. */
const TRICK_CYCLES = [1, 2, 4, 7, 10]
/** A usual machine uses between these numbers of items in a cycle, depending on its recipe. */
const USE = { least: 10, most: 90 }

export function producersAmong(servers: number): number {
  return Math.min(MOST_PRODUCERS, Math.ceil(servers / 4))
}

/** The same settings give the same floor. Kinds differ in name, use and supply, or compression would look better than it is. */
export function buildFloor(settings: FloorSettings): Floor {
  const { amounts, isOnProducers, speeds, trick }: Layout = LAYOUTS[settings.machines]
  const { ofDemand, stock } = SUPPLIES[settings.supply]
  const random = new SeededRandom(settings.seed)
  const sites = Array.from({ length: settings.servers }, (_, number) => newSite(number, random))
  const producers = sites.slice(0, producersAmong(sites.length))
  const consumers = isOnProducers ? sites : sites.slice(producers.length)
  const items: string[] = []

  while (items.length < settings.kinds) {
    const recipe = amounts.map((amount, index) => ({ item: itemName(items.length + index, random), amount }))
    const usualCrafts = random.integer(USE.least, USE.most) / Math.max(...amounts)
    let demandPerMs = 0
    for (const [number, { cycleMs, id, machines }] of consumers.entries()) {
      for (const [place, speed] of speeds[number % speeds.length]!.entries()) {
        const cycles = TRICK_CYCLES[items.length % TRICK_CYCLES.length]!
        const itsTrick = trick && number < 2 && place === 0 ? { kind: trick, cycles } : undefined
        machines.push(new Machine(`${id}-m${machines.length}`, recipe, speed * usualCrafts, itsTrick))
        demandPerMs += (speed * usualCrafts) / cycleMs
      }
    }
    const supplyPerMs = demandPerMs * ofDemand * (0.8 + 0.4 * random.uniform())
    for (const { amount, item } of recipe) {
      const { cycleMs, farms } = producers[items.length % producers.length]!
      farms.push(new Farm(item, amount * supplyPerMs * cycleMs))
      items.push(item)
    }
  }
  return { sites, items, stock }
}

function newSite(number: number, random: SeededRandom): Site {
  return {
    id: `s${number}`,
    cycleMs: random.integer(1_000, 1_080),
    phaseMs: random.integer(0, 999),
    farms: [],
    machines: [],
  }
}

function itemName(number: number, random: SeededRandom): string {
  return `factory:${random.word().toString(36)}_${number}`
}
