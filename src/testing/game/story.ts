import { SiloMeshError } from '../../base/model/errors.js'
import { SeededRandom } from '../../base/util/seeded-random.js'
import type { Deed } from './deed.js'
import type { GameFault, GameHost } from './definition.js'
import { ItemSums } from './item-sums.js'
import { PriceCoverage } from './price-coverage.js'

export interface Problem {
  /** Shrinking keeps a run only if it still has a problem of the same kind. */
  readonly kind:
    | 'duplicated'
    | 'lost'
    | 'debt'
    | 'overdrawn'
    | 'uncountable'
    | 'profit'
    | 'check'
    | 'threw'
    | 'stuck'
  readonly text: string
  readonly cause?: unknown
}

/** A line grows as its step unfolds. */
export interface Line {
  readonly atMs: number
  text: string
  /** By place, what has moved. The acting player's place is ''. */
  readonly moves: Map<string, ItemSums>
}

/** Ends an action that has nobody or nothing to act on. */
export class NothingThere extends Error {}

/** Errors of silo-mesh that show a mistake of the caller. A game meets all others on a bad day. */
const MISTAKES: ReadonlySet<string> = new Set(['CONFIG_INVALID', 'INVALID_ARGUMENT', 'INVARIANT_VIOLATED'])

const MAX_PROBLEMS = 100
const LONGEST_WORD = 400
const LONG_WORD = new RegExp(`(?<!\\S)\\S{${LONGEST_WORD}}\\S+`, 'g')

/** What has happened in one run. Its size is bounded by the plan. */
export class Story {
  readonly lines: Line[] = []
  readonly problems: Problem[] = []
  /** An entry for each action that has begun, and each fault that has struck. */
  readonly deeds: Deed[] = []
  readonly faults: GameFault[] = []
  /** The places in the game's source that have started real timers. */
  timers: readonly string[] = []
  /** Where the items have ended, if the run has got that far. */
  ending: string | undefined
  readonly prices = new PriceCoverage()
  /** By heading, the lines of ticks and resumed actions since the last step. They sum up, so that a busy tick does not drown the story. */
  private readonly sinceStep = new Map<string, Line>()

  constructor(private readonly nowMs: () => number) {}

  tell(text: string): Line {
    this.sinceStep.clear()
    return this.addLine(text)
  }

  moved({ action, heading }: Deed, place: string, change: ItemSums): void {
    let line = action?.line
    if (line?.atMs !== this.nowMs()) {
      line = this.sinceStep.get(heading) ?? this.addLine(heading)
      this.sinceStep.set(heading, line)
    }
    line.moves.set(place, new ItemSums(line.moves.get(place)).add(change))
  }

  fail(kind: Problem['kind'], text: string, cause?: unknown): void {
    if (this.problems.length < MAX_PROBLEMS && !this.problems.some((known) => known.text === text))
      this.problems.push({ kind, text, cause })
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
    const lines = this.lines.map(
      ({ atMs, moves, text }) => `${(atMs / 1_000).toFixed(3).padStart(9)} s  ${text}${describeMoves(moves)}`,
    )
    return [...this.problems.map(({ text }) => text), '', ...lines].map(printable).join('\n')
  }

  private addLine(text: string): Line {
    const line = { atMs: this.nowMs(), text, moves: new Map() }
    this.lines.push(line)
    return line
  }
}

function describeMoves(moves: Line['moves']): string {
  const own = moves.get('')?.isEmpty === false ? ` (${moves.get('')!.describe('+')})` : ''
  const others = [...moves].filter(([place, change]) => place !== '' && !change.isEmpty)
  return own + others.map(([place, change]) => `, ${place} (${change.describe('+')})`).join('')
}

/** Names and items come from the game, and must neither flood a terminal nor reverse its lines. */
export function printable(text: string): string {
  return text
    .replace(LONG_WORD, (word) => `${word.slice(0, LONGEST_WORD)}…`)
    .replace(
      /[\p{Cc}\p{Cf}\p{Cs}](?<!\n)/gu,
      (hidden) => `\\u${hidden.codePointAt(0)!.toString(16).padStart(4, '0')}`,
    )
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
