/**
 * Chooses the line for the save of an engine that has no number to follow. The line is a hash of the save's *origin*, which is its
 * mark, or the scope of a player without a stamp. Two logins from that save are therefore twins, whether or not their servers
 * have heard of each other (invariant U22).
 */

import { contentHash } from '../../base/util/content-hash.js'
import { SESSION_ID_BYTES } from './save-mark.js'
import { NUMBER_KEPT_MS, type SaveNumber } from './save-number.js'

/**
 * For this long after the first save of a line, a login elsewhere may have read the save before it. A correction reads the
 * ledgers from `MAX_CLOCK_STEP_MS` before that login, which must include all moves of the first session.
 */
const SAME_SAVE_MS = 3 * 60_000
/** A server keeps only two lines of a scope, so this many uses of an origin may have been forgotten while a later one is known. */
const FORGOTTEN_USES = 8

export interface RecordedNumber extends SaveNumber {
  /** The wall time of its server, rounded down to a minute. */
  readonly recordedMs: number
  readonly isOwn: boolean
  readonly isClosed: boolean
}

export interface FirstLine {
  readonly line: string
  /** Whether an earlier line has begun from this origin, and the session cannot be a twin of its first one. */
  readonly isFurtherUse: boolean
}

export interface Origin {
  readonly scope: string
  /** The text of the save's checkpoint, unless it has no stamp. */
  readonly checkpoint: string | undefined
  /** An accepted copy replaces the sessions that have begun from it before, so it must not become a twin of the first. */
  readonly isAccepted?: boolean
}

export function firstLine(
  { checkpoint, isAccepted = false, scope }: Origin,
  recorded: readonly RecordedNumber[],
  nowMs: number,
): FirstLine {
  // A line whose numbers have expired must not begin again, or the saves of two lives of a player would correct each other.
  const period = Math.floor(nowMs / NUMBER_KEPT_MS)
  const lineOf = (when: number, use: number) =>
    contentHash(`${when} ${use} ${isAccepted} ${checkpoint ?? scope}`).slice(0, 2 * SESSION_ID_BYTES)
  if (recorded.length === 0) return { line: lineOf(period, 0), isFurtherUse: false }

  const linesIn = (when: number) =>
    Array.from({ length: recorded.length + FORGOTTEN_USES }, (_, use) => lineOf(when, use))
  const numbersOf = (line: string) => recorded.filter((each) => each.line === line)
  const hasJustBegunElsewhere = ({ isOwn, number, recordedMs }: RecordedNumber) =>
    number === 1 && !isOwn && nowMs - recordedMs < SAME_SAVE_MS
  const used = [period - 1, period, period + 1].flatMap(linesIn).filter((line) => numbersOf(line).length > 0)
  // After a logout, a player without a stamp may have been reset, and a correction would take from a save that is up to date.
  const isSameSave = (numbers: readonly RecordedNumber[]) =>
    numbers.every(hasJustBegunElsewhere) &&
    (checkpoint !== undefined || numbers.some(({ isClosed }) => !isClosed))
  const ofTwin = used.find((line) => isSameSave(numbersOf(line)))
  if (ofTwin) return { line: ofTwin, isFurtherUse: false }
  // An earlier use may be free merely because it is forgotten, so those come last.
  const lines = linesIn(period)
  const later = lines.slice(lines.findLastIndex((line) => used.includes(line)) + 1)
  return { line: [...later, ...lines].find((line) => !used.includes(line))!, isFurtherUse: used.length > 0 }
}
