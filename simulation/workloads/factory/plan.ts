import type { SeededRandom } from '../../../src/base/util/seeded-random.js'
import type { Run } from '../../run/run.js'

export const TICK_MS = 250
export const TICKS_A_SECOND = 1_000 / TICK_MS

/**
 * How a machine gets its items:
 * - 'hopper': by a container transfer, into a container that is never saved
 * - 'chunk': the same into a container of a chunk's session
 * - 'anchor': by a transfer between anchors, into a storage of its server's world
 * - 'extract', 'take': as many as there are, by the game's own loop
 * - 'try': a whole batch or nothing, by `tryWithdraw`
 * - 'recipe': a whole batch of every item or nothing, by a transaction
 */
export type Way = 'hopper' | 'chunk' | 'anchor' | 'extract' | 'take' | 'try' | 'recipe'

/** A machine uses up to `amount` of each of its items once in `ticks`. */
interface Pace {
  readonly amount: number
  readonly ticks: number
}

export interface MachinePlan extends Pace {
  readonly name: string
  readonly server: number
  readonly way: Way
  readonly items: readonly string[]
  /** Set if it runs only for a moment in each cycle. A hopper is attached just for that tick. */
  readonly isPulsed?: true
  /** Set if the game gives it a new name after each so many ticks. */
  readonly renamedTicks?: number
}

/** A farm makes `amount` of its item once a second. */
export interface FarmPlan {
  readonly name: string
  readonly server: number
  readonly way: 'hopper' | 'chunk' | 'deposit'
  readonly item: string
  readonly amount: number
}

export interface Plan {
  readonly machines: readonly MachinePlan[]
  readonly farms: readonly FarmPlan[]
  /** The server whose machines stop in the calm. It has no farm, and the items are scarce even without it. */
  readonly victim: number
}

const HUNGRY: Pace = { amount: 20, ticks: 4 }
const SLOW: Pace = { amount: 2, ticks: 4 }
const BATCHES: readonly Pace[] = [
  { amount: 5, ticks: 1 },
  { amount: 16, ticks: 3 },
  { amount: 64, ticks: 12 },
]
/** Their pauses lie on both sides of the time after which a due lapses. */
const PULSES: readonly Pace[] = [
  { amount: 4, ticks: 14 },
  { amount: 6, ticks: 34 },
]
const PULSED_WAYS: readonly Way[] = ['extract', 'take', 'hopper']
const RENAMED_TICKS = [4, 20, 48]
const RECIPE: Pace = { amount: 4, ticks: 1 }
const OWN_LOOPS: readonly Way[] = ['extract', 'take', 'try']
const IN_WORLDS: readonly Way[] = ['hopper', 'chunk', 'anchor']
const MOST_FURTHER_MACHINES = 2

/** A server without a world has only the game's own loops. */
export function drawPlan(run: Run, random: SeededRandom): Plan {
  const servers = [...run.options.names.keys()]
  const hasWorld = (server: number) => run.options.worlds[server]!.length > 0
  const victim = random.pick(servers.slice(1).filter(hasWorld))
  const others = servers.filter((server) => server !== victim)
  const machines: MachinePlan[] = []
  const add = (server: number, way: Way, items: readonly string[], pace: Pace & Partial<MachinePlan>) =>
    machines.push({ name: `machine-${machines.length}`, server, way, items, ...pace })
  const addPlain = (server: number, item: string, pace: Pace) => {
    const way = random.pick(hasWorld(server) ? [...OWN_LOOPS, ...IN_WORLDS] : OWN_LOOPS)
    add(server, way, [item], way === 'try' && pace === HUNGRY ? random.pick(BATCHES) : pace)
  }

  for (const item of run.items)
    for (const server of [victim, ...random.shuffle(others).slice(0, 2)]) addPlain(server, item, HUNGRY)
  for (const server of servers)
    for (let left = random.integer(0, MOST_FURTHER_MACHINES); left > 0; left--) {
      if (random.chance(0.2)) add(server, 'recipe', run.items, RECIPE)
      else addPlain(server, random.pick(run.items), random.pick([HUNGRY, HUNGRY, SLOW]))
    }

  const farms = run.items.flatMap((item, number) => {
    const demand = machines
      .filter(({ items, server, way }) => server !== victim && way !== 'recipe' && items.includes(item))
      .reduce((sum, machine) => sum + perSecond(machine), 0)
    const producers = random.shuffle(others).slice(0, random.integer(1, 2))
    const amount = Math.ceil((demand * random.pick([0.4, 0.6])) / producers.length)
    return producers.map((server): FarmPlan => {
      const way = hasWorld(server) ? random.pick(['hopper', 'chunk', 'chunk', 'deposit'] as const) : 'deposit'
      return { name: `farm-${number}-${server}`, server, way, item, amount }
    })
  })
  const odd = random.fork('odd machines')
  for (const item of run.items) {
    const server = odd.pick(servers)
    const way = odd.pick(PULSED_WAYS.filter((each) => hasWorld(server) || each !== 'hopper'))
    add(server, way, [item], { ...odd.pick(PULSES), isPulsed: true })
    if (odd.chance(0.5))
      add(odd.pick(others), odd.pick(['extract', 'take']), [item], {
        ...HUNGRY,
        renamedTicks: odd.pick(RENAMED_TICKS),
      })
  }
  return { machines, farms, victim }
}

/** How many of each of its items a machine can use. */
export function perSecond({ amount, ticks }: Pace): number {
  return (amount * TICKS_A_SECOND) / ticks
}

export function producedPerSecond({ farms }: Plan, item: string): number {
  return farms.reduce((sum, farm) => sum + (farm.item === item ? farm.amount : 0), 0)
}

/** The games go on using an item's first name, while the mesh may give it another. */
export function namesOfItem(run: Run, item: string): string[] {
  const renamed = run.renamed.get(item)
  return renamed === undefined ? [item] : [item, renamed]
}
