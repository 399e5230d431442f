import { grouped } from '../../../base/util/grouped.js'
import type { LedgerLine } from '../entry.js'
import { LINE_LAG_MS } from './reversals.js'

/** The most ranges in one list. */
export const MAX_UNSURE = 512
/** Of a longer list so many ranges stay as they are, and the rest become at most so many of all scopes. */
const KEPT_RANGES = 384
const JOINED_RANGES = 64

/**
 * Moves that a save may have undone although no line says so, because lines are missing. A rollback must leave them alone,
 * or it would reverse them a second time.
 */
export interface UnsureMoves {
  /** Undefined for the moves of all scopes. */
  readonly scope?: string | undefined
  /** The wall times of the first move and of the last. */
  readonly sinceMs: number
  readonly untilMs: number
}

/**
 * A range of all scopes takes in every player's moves, so it must be short. The longest ranges therefore keep their scopes, and
 * the others are not joined across the longest pauses, such as the time between two crashes.
 */
export function bounded(all: readonly UnsureMoves[]): readonly UnsureMoves[] {
  if (all.length <= MAX_UNSURE) return all
  const byLength = all.toSorted(
    (left, right) => right.untilMs - right.sinceMs - (left.untilMs - left.sinceMs),
  )
  const rest = byLength.splice(KEPT_RANGES).sort((left, right) => left.sinceMs - right.sinceMs)
  let reachedMs = Number.NEGATIVE_INFINITY
  const pauses = rest.map(({ sinceMs, untilMs }, index) => {
    const pauseMs = sinceMs - reachedMs
    reachedMs = Math.max(reachedMs, untilMs)
    return { index, pauseMs }
  })
  const starts = pauses
    .filter(({ pauseMs }) => pauseMs > LINE_LAG_MS)
    .sort((left, right) => right.pauseMs - left.pauseMs)
    .slice(0, JOINED_RANGES)
    .map(({ index }) => index)
    .sort((left, right) => left - right)
  const join = (start: number, index: number) =>
    rest.slice(start, starts[index + 1]).reduce((left, right) => joined(left, right, undefined))
  return [...byLength, ...starts.map(join)]
}

export function joined(left: UnsureMoves, right: UnsureMoves, scope: string | undefined): UnsureMoves {
  const sinceMs = Math.min(left.sinceMs, right.sinceMs)
  return { scope, sinceMs, untilMs: Math.max(left.untilMs, right.untilMs) }
}

/** The move that this line undoes, if it is the line of an undo. */
export function undoneBy({ scopes, undoes }: LedgerLine): UnsureMoves | undefined {
  return undoes && { scope: scopes?.[0], sinceMs: undoes.timeMs, untilMs: undoes.timeMs }
}

/** Returns a function that finds a range which holds a line. Only a move that follows a mark can be undone. */
export function finderOf(all: readonly UnsureMoves[]): (line: LedgerLine) => UnsureMoves | undefined {
  const byScope = grouped(all, ({ scope }) => scope)
  return ({ marks, scopes = [], timeMs }) => {
    if (marks === undefined || byScope.size === 0) return undefined
    return [undefined, ...scopes]
      .flatMap((scope) => byScope.get(scope) ?? [])
      .find(({ sinceMs, untilMs }) => sinceMs <= timeMs && timeMs <= untilMs + LINE_LAG_MS)
  }
}

/** Leaves out the ranges that can still be undone as a whole, which shows that nothing has undone them yet. */
export function withoutUndoable(
  ranges: readonly UnsureMoves[],
  undoable: readonly UnsureMoves[],
): UnsureMoves[] {
  const present = new Map(undoable.map((moves) => [moves.scope, moves]))
  return ranges.filter(({ scope, sinceMs, untilMs }) => {
    const moves = present.get(scope)
    return !moves || moves.sinceMs > sinceMs || moves.untilMs < untilMs
  })
}
