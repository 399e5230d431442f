/**
 * Decides which copies of a save go when it has too many. Routine copies and those with a reason are thinned apart, and the latter
 * have at most half of the places, so that neither kind can push out the other.
 *
 * Overdue copies go first, then those in the middle of a run of equal ones, and then the one whose removal
 * leaves the smallest gap for its age. Copies are equal if their states, debts and carried marks are the same
 * JSON. The newest copy of each kind always stays, and with two places the oldest stays until it expires. The
 * test of this file checks the gaps that the manual promises.
 */
import type { Retention } from './retention.js'

/** Below this age the copies get no denser, so a burst of them cannot take the places of the older ones. */
const FINEST_AGE_MS = 60_000
/** The weight of the scale's linear part. By the logarithm alone, the last days of a week would share one copy. */
const EVEN_SPREAD = 5
/** A copy is overdue at this multiple of the time for which it is kept. Until then, `expiredBefore` needs it as a step. */
const OVERDUE_FACTOR = 2

export interface ThinnedCopy {
  readonly id: string
  readonly timeMs: number
  /** The same for copies of equal states. Undefined if it is not known. */
  readonly fingerprint: string | undefined
  /** Whether a game or a player's restore has asked for it. */
  readonly hasReason: boolean
}

interface Placed extends ThinnedCopy {
  /** The copy's age, on a scale along which the copies should be evenly spaced. */
  readonly position: number
  readonly isOverdue: boolean
}

/** Returns the ids of the copies to remove. `added` has just been kept, and stays even if the clock of its server is behind. */
export function surplusOf(
  copies: readonly ThinnedCopy[],
  added: Pick<ThinnedCopy, 'id'>,
  { forMs, most }: Pick<Retention, 'forMs' | 'most'>,
  surelyPassedMs: number,
): string[] {
  const isAdded = ({ id }: ThinnedCopy) => Number(id === added.id)
  const oldestFirst = copies.toSorted(
    (one, other) =>
      one.timeMs - other.timeMs || isAdded(one) - isAdded(other) || (one.id < other.id ? -1 : 1),
  )
  const placed = oldestFirst.map(({ fingerprint, hasReason, id, timeMs }): Placed => {
    const ageMs = oldestFirst.at(-1)!.timeMs - timeMs
    const position = Math.log(ageMs + FINEST_AGE_MS) + (EVEN_SPREAD * ageMs) / forMs
    const isOverdue = surelyPassedMs - timeMs > OVERDUE_FACTOR * forMs
    return { id, timeMs, fingerprint, hasReason, position, isOverdue }
  })
  const surplus: string[] = []
  const thin = (hasReason: boolean, places: number): number => {
    const kept = placed.filter((copy) => copy.hasReason === hasReason)
    while (kept.length > places) surplus.push(kept.splice(leastNeeded(kept, added.id), 1)[0]!.id)
    return kept.length
  }
  thin(false, most - thin(true, Math.floor(most / 2)))
  return surplus
}

/** Among the copies that can best be done without, finds the one whose removal leaves the smallest gap. */
function leastNeeded(oldestFirst: readonly Placed[], spared: string): number {
  let least = { at: -1, need: Number.POSITIVE_INFINITY, gap: 0 }
  for (const [at, copy] of oldestFirst.entries()) {
    if (copy.id === spared) continue
    const [older, newer] = [oldestFirst[at - 1], oldestFirst[at + 1]]
    const need = needFor(copy, older, newer)
    const gap = older && newer ? older.position - newer.position : 0
    if (need < least.need || (need === least.need && gap < least.gap)) least = { at, need, gap }
  }
  return least.at
}

/**
 * Ranks a copy, and the lowest rank is removed first. The oldest outranks those in between, since it decides how far
 * back a player's restore can go.
 */
function needFor({ fingerprint, isOverdue }: Placed, older?: Placed, newer?: Placed): number {
  if (!newer) return 4
  if (isOverdue) return 0
  if (!older) return 3
  return fingerprint !== undefined && fingerprint === older.fingerprint && fingerprint === newer.fingerprint
    ? 1
    : 2
}
