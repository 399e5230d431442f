/**
 * Chooses the line for the save of an engine that has no number to follow. The line begins with a hash of the save's *origin*,
 * which is its mark, or the scope of a player without a stamp. The rest is a hash of the lines that the scope has had. Two
 * logins from that save are therefore twins although their servers have not heard of each other, whereas a later use of the same
 * origin gets another line (invariant U22).
 */

import { contentHash } from '../../base/util/content-hash.js'
import { SESSION_ID_BYTES } from './save-mark.js'
import { NUMBER_KEPT_MS, type SaveNumber } from './save-number.js'

/**
 * For this long after the first save of a line, a login elsewhere may have read the save before it. A correction reads the
 * ledgers from `MAX_CLOCK_STEP_MS` before that login, which must include all moves of the first session.
 */
const SAME_SAVE_MS = 3 * 60_000
const ORIGIN_DIGITS = 8
const USE_DIGITS = 2 * SESSION_ID_BYTES - ORIGIN_DIGITS

export interface RecordedNumber extends SaveNumber {
  /** The wall time of its server, rounded down to a minute. */
  readonly recordedMs: number
  readonly isOwn: boolean
}

export interface Origin {
  readonly scope: string
  /** The text of the save's checkpoint, unless it has no stamp. */
  readonly checkpoint: string | undefined
  /** An accepted copy replaces the sessions that have begun from it before, so it must not become a twin of the first. */
  readonly isAccepted?: boolean
}

export function freshLine(origin: Origin, recorded: readonly SaveNumber[], nowMs: number): string {
  // A line whose numbers have expired must not begin again, or the saves of two lives of a player would correct each other.
  const period = Math.floor(nowMs / NUMBER_KEPT_MS)
  // The first use of a mark does without the lines, since two servers may not have heard of the same ones yet.
  const isFirstUse =
    origin.checkpoint !== undefined && !origin.isAccepted && linesFrom(origin, recorded).length === 0
  const lines = isFirstUse ? [] : [...new Set(recorded.map(({ line }) => line))].sort()
  for (let attempt = 0; ; attempt++) {
    const line = prefixOf(origin) + contentHash(`${period} ${attempt} ${lines}`).slice(0, USE_DIGITS)
    if (!lines.includes(line)) return line
  }
}

export function linesFrom(origin: Origin, recorded: readonly SaveNumber[]): string[] {
  const prefix = prefixOf(origin)
  return recorded.map(({ line }) => line).filter((line) => line.startsWith(prefix))
}

/** The line that other servers have just begun from this origin, if it has had only first sessions. */
export function lineJustBegun(
  origin: Origin,
  recorded: readonly RecordedNumber[],
  nowMs: number,
): string | undefined {
  const hasJustBegunElsewhere = ({ isOwn, number, recordedMs }: RecordedNumber) =>
    number === 1 && !isOwn && nowMs - recordedMs < SAME_SAVE_MS
  const latestFirst = recorded.toSorted((one, other) => other.recordedMs - one.recordedMs)
  return linesFrom(origin, latestFirst).find((line) =>
    recorded.filter((each) => each.line === line).every(hasJustBegunElsewhere),
  )
}

function prefixOf({ checkpoint, isAccepted = false, scope }: Origin): string {
  return contentHash(`${isAccepted} ${checkpoint ?? scope}`).slice(0, ORIGIN_DIGITS)
}
