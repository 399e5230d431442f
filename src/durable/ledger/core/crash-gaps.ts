/**
 * Tells whether a crash has cost a session of a game in another process any line (invariant G9). The next start finds the moves in the
 * journal that have no line, and lists them in the crash's gap, beside the moves whose undos may have none.
 */

import { grouped } from '../../../base/util/grouped.js'
import type { StoredLine } from '../entry.js'
import { isLineOf, LINE_LAG_MS } from './reversals.js'
import { joined, type UnsureMoves } from './unsure.js'

/** A move of such a session, as the journal has it. */
export interface JournalledMove {
  readonly scope: string
  readonly operation: number
  readonly timeMs: number
  readonly lineCount: number
}

/** One range for each scope. `written` has the lines since the earliest of the moves. */
export function movesWithoutLines(
  moves: readonly JournalledMove[],
  written: readonly StoredLine[],
): UnsureMoves[] {
  const originals = written.filter(({ place, undoes }) => place && !undoes)
  const linesOf = grouped(originals, ({ place, scopes }) => `${place!.operation} ${scopes![0]}`)
  const lost = moves.filter(({ lineCount, operation, scope, timeMs }) => {
    const lines = linesOf.get(`${operation} ${scope}`) ?? []
    return lines.filter((line) => isLineOf(line, timeMs)).length < lineCount
  })
  return [...grouped(lost, ({ scope }) => scope)].map(([scope, ofScope]) =>
    ofScope
      .map(({ timeMs }): UnsureMoves => ({ scope, sinceMs: timeMs, untilMs: timeMs }))
      .reduce((left, right) => joined(left, right, scope)),
  )
}

/** Whether the lines of one scope on one server show that all moves of a range were undone, so that none of their lines is missing. */
export function showsUndone({ sinceMs, untilMs }: UnsureMoves, lines: readonly StoredLine[]): boolean {
  const undos = lines.filter(({ undoes }) => undoes && sinceMs <= undoes.timeMs && undoes.timeMs <= untilMs)
  const last = undos.reduce((most, { place }) => Math.max(most, place?.operation ?? 0), 0)
  const moves = lines.filter(
    ({ place, timeMs, undoes }) =>
      !undoes && sinceMs <= timeMs && timeMs <= untilMs + LINE_LAG_MS && (place?.operation ?? 0) <= last,
  )
  const sumOf = (some: readonly StoredLine[]) =>
    some.reduce((sum, { amount, type }) => sum + (type === 'deposit' ? amount : -amount), 0n)
  const byOperation = grouped([...moves, ...undos], ({ item, place }) => `${place?.operation} ${item}`)
  return (
    undos.some(({ undoes }) => undoes!.timeMs === untilMs) &&
    [...byOperation.values()].every((some) => sumOf(some) === 0n)
  )
}
