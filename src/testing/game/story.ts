import { SiloMeshError } from '../../base/model/errors.js'
import { SeededRandom } from '../../base/util/seeded-random.js'
import type { GameFault, GameHost } from './definition.js'

export interface Problem {
  /** Shrinking keeps a run only if it still has a problem of the same kind. */
  readonly kind: 'duplicated' | 'lost' | 'debt' | 'overdrawn' | 'uncountable' | 'check' | 'threw' | 'stuck'
  readonly text: string
  readonly cause?: unknown
}

/** A line grows as its step unfolds. */
export interface Line {
  readonly atMs: number
  text: string
}

/** Ends an action that has nobody or nothing to act on. */
export class NothingThere extends Error {}

/** Errors of silo-mesh that show a mistake of the caller. A game meets all others on a bad day. */
const MISTAKES: ReadonlySet<string> = new Set(['CONFIG_INVALID', 'INVALID_ARGUMENT', 'INVARIANT_VIOLATED'])

/** What has happened in one run. Its size is bounded by the plan. */
export class Story {
  readonly lines: Line[] = []
  readonly problems: Problem[] = []
  /** An entry for each time that an action changed a save, or a fault struck. */
  readonly actions: string[] = []
  readonly faults: GameFault[] = []

  constructor(private readonly nowMs: () => number) {}

  tell(text: string): Line {
    const line = { atMs: this.nowMs(), text }
    this.lines.push(line)
    return line
  }

  fail(kind: Problem['kind'], text: string, cause?: unknown): void {
    if (!this.problems.some((known) => known.text === text)) this.problems.push({ kind, text, cause })
  }

  /** Notes what the game's code has thrown, which fails the run unless it is a refusal. */
  caught(line: Line, what: string, error: unknown): void {
    if (error instanceof NothingThere) line.text += `, but ${error.message}`
    else if (error instanceof SiloMeshError && !MISTAKES.has(error.code))
      line.text += `, refused with ${error.code}`
    else {
      line.text += ', which throws'
      this.fail('threw', `${what} threw ${String(error)}`, error)
    }
  }

  toString(): string {
    const lines = this.lines.map(({ atMs, text }) => `${(atMs / 1_000).toFixed(3).padStart(9)} s  ${text}`)
    return [...this.problems.map(({ text }) => text), '', ...lines].join('\n')
  }
}

export type Dice = Pick<GameHost<unknown, unknown, unknown>, 'int' | 'pick'>

export function diceOf(seed: number | string): Dice {
  const random = new SeededRandom(seed)
  return {
    int: (least, most) => least + Math.floor(random.uniform() * (most - least + 1)),
    pick(values) {
      const all = [...values]
      if (all.length === 0) throw new NothingThere('there is nothing to pick')
      return random.pick(all)
    },
  }
}
