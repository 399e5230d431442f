import { SaveDamagedError } from '../../base/model/errors.js'
import { ANCESTRY_TEXT, type Ancestry, parseAncestry, printAncestry } from './ancestry.js'
import type { Openings } from './openings.js'
import type { SaveMark } from './save-mark.js'

/** How long the mesh keeps the number of a save after its last login, and an operator's acceptance of an older copy. */
export const NUMBER_KEPT_MS = 30 * 24 * 60 * 60 * 1000
const TEXT = new RegExp(
  String.raw`^([0-9a-f]{12}):([1-9]\d{0,14})(?::(\d{1,15})(?::(${ANCESTRY_TEXT.source}))?)?$`,
)

/** Says which session of a save has written it. */
export interface SaveNumber {
  /** Numbers of different lines say nothing about each other. */
  readonly line: string
  readonly number: number
  /** In the save of an engine, the wall time at which its server began the session. The ledgers are read from there. */
  readonly openedMs?: number
  /** Only the save of an engine has one, from the second session of its line on. */
  readonly ancestry?: Ancestry | undefined
}

/** The last save of a session, which its store has acknowledged. */
export interface StoredLogout extends SaveNumber {
  readonly mark: SaveMark
}

export function numberOfOpenings(openings: Openings | undefined): SaveNumber | undefined {
  return openings && { line: openings.id, number: openings.entries.at(-1)!.number }
}

/** Whether a later session of the same line has stored a save. One without a number never is behind. */
export function isBehind(own: SaveNumber | undefined, recorded: readonly SaveNumber[]): boolean {
  return own !== undefined && recorded.some(({ line, number }) => line === own.line && number > own.number)
}

/** Whether the save's own session has stored a logout since. */
export function precedesLogout(
  { checkpoint, owner }: SaveMark,
  own: SaveNumber | undefined,
  logouts: readonly StoredLogout[],
): boolean {
  return logouts
    .filter(({ line, number }) => line === own?.line && number === own.number)
    .some(({ mark }) => mark.owner === owner && mark.checkpoint.madeMs > checkpoint.madeMs)
}

/** The form in which a game in another process stores the number. */
export function printSaveNumber({ ancestry, line, number, openedMs }: SaveNumber): string {
  const fields = [line, number, openedMs, ancestry && printAncestry(ancestry)]
  return fields.filter((field) => field !== undefined).join(':')
}

/** @throws SaveDamagedError */
export function parseSaveNumber(scope: string, text: string): SaveNumber {
  const [, line, number, openedMs, ancestry] = TEXT.exec(text) ?? []
  if (line === undefined) throw new SaveDamagedError(scope, 'its number is truncated or altered')
  return {
    line,
    number: Number(number),
    ...(openedMs !== undefined && { openedMs: Number(openedMs) }),
    ...(ancestry !== undefined && { ancestry: parseAncestry(ancestry) }),
  }
}
