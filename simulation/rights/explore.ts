/**
 * Explores who holds the rights to one item, in many short histories of three to five servers. The search is random and guided
 * by novelty, and one seed determines it. See docs/internals/explorer.md.
 */

import { SeededRandom } from '../../src/base/util/seeded-random.js'
import { shrink } from '../shrink.js'
import type { Circumstance } from './circumstances.js'
import { EXCUSES, type Excuses } from './excuses.js'
import { type History, parseHistory, type StepKind } from './history.js'
import type { Mesh } from './mesh.js'
import { type Outcome, play } from './play.js'
import { RandomSteps } from './random-steps.js'
import { situationOf } from './situation.js'

const STARTS = ['deposit a 2; round', 'deposit b 2; grant b a 2; round', 'deposit a 2; grant a b 1; round']
/** Healing costs more than the rest of a history, so only this share of them ends with it. */
const HEALED = 1 / 3
/** An excuse can hide a further defect, so at most this share of the histories begins with one. */
const EXCUSED_SHARE = 1 / 4
/** Longer histories are not continued. */
const MAX_PREFIX = 250
/** The most situations that are kept for one set of circumstances. */
const MAX_SITUATIONS = 2_000
const MAX_SHRINK_TRIES = 1_500
/** These steps hardly ever lead to a new situation. */
const UNEVENTFUL: ReadonlySet<StepKind> = new Set(['tell', 'collect', 'report', 'link', 'cut', 'wait'])

export interface ExploreOptions {
  readonly seed: number
  readonly histories: number
  readonly excuses?: Excuses
  /** The search ends after so many findings that differ in their check or their circumstances. The default is 1. */
  readonly maxFindings?: number
  /** Whether histories also recover the Raft group from an older copy of its log. */
  readonly losesLog?: boolean
}

export interface Exploration {
  histories: number
  /** The histories with a known hole, whose counts may be off by what that has overlooked. */
  withHole: number
  /** The histories whose total was compared at rest, and those of them with a known hole. */
  readonly totals: { all: number; withHole: number }
  /** By excuse, how many histories have failed, and the number of the first. */
  readonly excused: Map<Circumstance, { readonly count: number; readonly first: number }>
  /** The failures without an excuse, each with the number of its history. */
  readonly findings: (Outcome & { readonly number: number })[]
}

export async function explore({
  excuses = EXCUSES,
  histories,
  losesLog = false,
  maxFindings = 1,
  seed,
}: ExploreOptions): Promise<Exploration> {
  const random = new SeededRandom(seed)
  const frontier = new Frontier(excuses)
  const result: Exploration = {
    histories: 0,
    withHole: 0,
    totals: { all: 0, withHole: 0 },
    excused: new Map(),
    findings: [],
  }
  const { excused, findings } = result
  while (result.histories < histories && findings.length < maxFindings) {
    const number = ++result.histories
    const prefix = frontier.choose(random)
    const afterStep = (history: History, mesh: Mesh) => {
      if (
        history.length <= prefix.length ||
        history.length > MAX_PREFIX ||
        UNEVENTFUL.has(history.at(-1)!.kind)
      )
        return
      frontier.offer(history, mesh)
    }
    const source = function* (mesh: Mesh) {
      yield* prefix
      yield* new RandomSteps(mesh, random, losesLog)
    }
    const heals = random.chance(HEALED)
    const outcome = await play(source, { afterStep, excuses, heals })
    const hasHole = outcome.mesh.circumstances.oversights.length > 0
    if (hasHole) result.withHole += 1
    if (heals && !outcome.mesh.books.hasLostSeenMoves) {
      result.totals.all += 1
      if (hasHole) result.totals.withHole += 1
    }
    for (const excuse of outcome.excused) {
      const { count, first } = excused.get(excuse) ?? { count: 0, first: number }
      excused.set(excuse, { count: count + 1, first })
    }
    if (outcome.failure && !findings.some((other) => kindOf(other) === kindOf(outcome)))
      findings.push({ ...outcome, number })
  }
  return result
}

export function kindOf({ circumstances, failure }: Outcome): string {
  return `${failure?.check ?? 'right'} [${circumstances.join(' ')}]`
}

/** Deletes steps for as long as the same check fails under no further circumstance. */
export async function shrunk(found: Outcome, excuses = EXCUSES): Promise<Outcome> {
  const heals = (await play(() => found.history, { excuses, heals: false })).failure === undefined
  const stillFails = async (history: History) => {
    const { circumstances, failure } = await play(() => history, { excuses, heals })
    return (
      failure?.check === found.failure?.check &&
      circumstances.every((each) => found.circumstances.includes(each))
    )
  }
  const { kept } = await shrink(found.history, stillFails, MAX_SHRINK_TRIES)
  return play(() => kept, { excuses, heals })
}

/** The shortest history that has led to each situation, grouped by circumstances so that rare ones get their share. */
class Frontier {
  private readonly groups = new Map([
    ['start', new Map(STARTS.map((text) => [text, { history: parseHistory(text), visits: 0 }]))],
  ])

  constructor(private readonly excuses: Excuses) {}

  choose(random: SeededRandom): History {
    const mayBeExcused = random.chance(EXCUSED_SHARE)
    const groups = [...this.groups].filter(
      ([key]) => mayBeExcused || !key.split(',').some((name) => name in this.excuses),
    )
    // Of two groups the one that was found first wins, since it has the simpler histories.
    const place = Math.min(random.integer(0, groups.length - 1), random.integer(0, groups.length - 1))
    const group = [...groups[place]![1].values()]
    const drawn = [random.pick(group), random.pick(group), random.pick(group)]
    const chosen = drawn.reduce((least, other) => (other.visits < least.visits ? other : least))
    chosen.visits += 1
    return chosen.history
  }

  offer(history: History, mesh: Mesh): void {
    const key = [...mesh.circumstances.found].sort().join()
    if (!this.groups.has(key)) this.groups.set(key, new Map())
    const group = this.groups.get(key)!
    const situation = situationOf(mesh)
    const before = group.get(situation)
    if (before ? history.length < before.history.length : group.size < MAX_SITUATIONS)
      group.set(situation, { history: [...history], visits: before?.visits ?? 0 })
  }
}
