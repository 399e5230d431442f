import { SeededRandom } from '../../base/util/seeded-random.js'
import type { GameFault } from './definition.js'
import type { GameTestSettings } from './settings.js'

interface StepBase {
  /** The time since the previous step. */
  readonly afterMs: number
  readonly player: string
  readonly partner: string
  /** The index of the server at which the player logs in, if need be. */
  readonly host: number
  /** Seeds the game's random numbers in this step, so that removing another step leaves them as they were. */
  readonly seed: number
}

export interface ActionStep extends StepBase {
  readonly action: string
}

export interface FaultStep extends StepBase {
  readonly fault: GameFault
  readonly forMs: number
}

export type Step = ActionStep | FaultStep

/** All that happens in one run. */
export interface Plan {
  readonly seed: number
  readonly databaseMs: number
  readonly steps: readonly Step[]
}

const FAULT_SHARE = 0.04
const DOUBLE_CLICK_SHARE = 0.1
/** One seed in so many outlasts the minute after which a silent server's players are taken over. */
const LONG_FAULT_EVERY = 10

/** Each seed uses only some of the actions and faults, which makes their rare combinations common. */
export function planOf(test: GameTestSettings, seed: number, uses?: 'all actions'): Plan {
  const random = new SeededRandom(`plan ${seed}`)
  const some = <Value>(all: readonly Value[]) =>
    all.filter((_, at) => random.chance(2 / 3) || at === seed % all.length || uses)
  const [actions, faults] = [some(Object.keys(test.actions)), some(test.faults)]
  const base = (afterMs: number, player = random.pick(test.players)): StepBase => ({
    afterMs,
    player,
    partner: random.pick(test.players),
    host: random.integer(0, test.servers - 1),
    seed: random.word(),
  })
  // The first action of a player who is not connected is a login.
  const steps: Step[] = test.players.map((player) => ({ ...base(0, player), action: actions[0]! }))
  while (steps.length < test.steps) {
    const last = steps.at(-1)!
    if (faults.length > 0 && random.chance(FAULT_SHARE)) {
      // Faults strike where somebody has just acted, since only unsaved changes can go wrong.
      const step = base(random.pick([2, 10, 50, 300]), random.pick([last.player, last.player, last.partner]))
      steps.push({
        ...step,
        fault: random.pick(faults),
        forMs: random.pick([200, 200, 500, 1_000, 3_000, 6_000]),
      })
    } else if ('action' in last && random.chance(DOUBLE_CLICK_SHARE)) steps.push({ ...last, afterMs: 0 })
    else steps.push({ ...base(random.pick([0, 5, 20, 50, 100, 300])), action: random.pick(actions) })
  }
  if (seed % LONG_FAULT_EVERY === 0 && test.faults.includes('switch')) {
    const at = random.integer(1, steps.length)
    const { player } = steps[at - 1]!
    const lasting: Step = { ...base(5, player), fault: random.pick(faults), forMs: 90_000 }
    steps.splice(at, 0, lasting, { ...base(62_000, player), fault: 'switch', forMs: 0 })
  }
  return { seed, databaseMs: random.pick([2, 10, 80]), steps }
}

/** Removes the steps from `from` to before `to`. The others keep their times. */
export function withoutSteps(plan: Plan, from: number, to: number): Plan {
  const [next, ...rest] = plan.steps.slice(to)
  const afterMs = durationOf(plan.steps.slice(from, to + 1))
  return { ...plan, steps: [...plan.steps.slice(0, from), ...(next ? [{ ...next, afterMs }] : []), ...rest] }
}

export function durationOf(steps: readonly Step[]): number {
  return steps.reduce((sum, { afterMs }) => sum + afterMs, 0)
}
