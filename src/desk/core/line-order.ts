/** Decides whether a ledger line of a player comes after one of that player's saves. */
import { type MarkFacts, parseMark } from '../../durable/checkpoints/mark.js'
import type { LedgerLine } from '../../durable/ledger/entry.js'
import { MAX_CLOCK_STEP_MS, type Opening } from '../../saves/core/openings.js'
import { isNear, type SaveTime } from './save-time.js'

/** Within this time of a save, marks order the lines of its replica even against the clock, which may have been set. */
export const SAVE_TIME_SLACK_MS = MAX_CLOCK_STEP_MS

export interface SaveToOrder {
  readonly mark: MarkFacts
  /** The processes that had opened the save by then, and those that have opened it since. Either may be unknown. */
  readonly before: readonly Opening[] | undefined
  readonly since: readonly Opening[] | undefined
}

export interface LineToOrder extends Pick<LedgerLine, 'marks' | 'timeMs'> {
  /** The tag of its replica, if that is known. */
  readonly replica: string | undefined
  /** Whether the same replica has written the save. Only then do the running times in their marks count from the same start. */
  readonly isOfSaver: boolean
}

/** `time` is that of the save, by the clock of the line's server. */
export function orderOf(
  line: LineToOrder,
  save: SaveToOrder,
  time: SaveTime,
): { follows: boolean; isGuess: boolean } {
  const { timeMs } = line
  const isLater = timeMs >= time.likelyMs
  const byMark = line.isOfSaver ? followsByMark(line, save.mark) : undefined
  // A clock that is set to a time before 1970 dates every line and every session alike.
  if (timeMs === 0) return { follows: byMark ?? isLater, isGuess: byMark === undefined }
  if (timeMs > time.latestMs + SAVE_TIME_SLACK_MS || timeMs < time.earliestMs - SAVE_TIME_SLACK_MS)
    return { follows: isLater, isGuess: false }
  const known = byMark ?? followsByOpenings(line, save)
  if (isNear(timeMs, time)) return { follows: known ?? isLater, isGuess: known === undefined }
  // A line without marks, such as a compensation, may lie between two sessions, so the openings do not overrule its time.
  const isAgainstClock = known === !isLater && Boolean(line.marks?.length)
  return { follows: isAgainstClock ? !isLater : isLater, isGuess: isAgainstClock }
}

function followsByMark({ marks }: LineToOrder, { madeMs, scope }: MarkFacts): boolean | undefined {
  const followed = marks?.map(parseMark).find((each) => each?.facts.scope === scope)
  return followed && followed.facts.madeMs >= madeMs
}

/** Sessions follow each other, so a replica's own clock tells whether it has moved items in one before the save or in one after it. */
function followsByOpenings(
  { replica, timeMs }: LineToOrder,
  { before, since }: SaveToOrder,
): boolean | undefined {
  if (!since) return undefined
  const last = before?.findLast((each) => each.replica === replica)
  if (last?.untilMs !== undefined && timeMs <= last.untilMs) return false
  if (last && last.untilMs === undefined) return undefined
  return since.some((each) => each.replica === replica && each.sinceMs <= timeMs) || undefined
}
