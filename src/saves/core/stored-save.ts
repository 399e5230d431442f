/**
 * Tells a session from a read of its store whether its write has taken effect, or another session has replaced the
 * save.
 *
 * A save's *mark* identifies its session and snapshot, and is *clean* after a logout. A session that takes a save over
 * keeps the former mark in it, where it is said to be *carried*.
 */

import { alternateMarkOf, isOfSession, MOVED, parseSaveMark, type SaveMark } from './save-mark.js'

/** What a session knows when it reads its store before a write. */
export interface WriterKnowledge {
  readonly session: string
  /** The mark of the save that the session loaded. */
  readonly loaded: SaveMark | undefined
  /** The mark of a write whose outcome is unknown. */
  readonly sent: SaveMark | undefined
}

/** Another session has replaced the save, with the mark `by`. */
export type Replacement =
  | { readonly kind: 'overwritten'; readonly by: SaveMark }
  /** That save carries a mark of this session, whose server will be asked to reconcile it. */
  | { readonly kind: 'taken-over'; readonly by: SaveMark; readonly carried: SaveMark }
  /** The other session has loaded the save, and keeps it in another store. */
  | { readonly kind: 'moved' }
  /**
   * The outcome of a last write is unknown, and the read does not reveal it. The save may have been stored, and then
   * deleted or replaced.
   */
  | { readonly kind: 'unknown' }

/**
 * 'stored' means that the store has the save that was sent, and 'unchanged' that it has one which this session may
 * replace. 'followed' means that a last save was sent, and the store has another session's. The last save was then
 * stored first, unless the store was restored or the other server has dropped the mark without this one's answer.
 */
export type StoreVerdict =
  | Replacement
  | { readonly kind: 'stored' }
  | { readonly kind: 'followed' }
  | { readonly kind: 'unchanged' }

/** Tells a session from the stored mark, and from the marks which that save carries, what became of its own saves. */
export function judgeStored(
  { loaded, sent, session }: WriterKnowledge,
  storedText: unknown,
  carried: readonly SaveMark[],
): StoreVerdict {
  if (String(storedText).startsWith(MOVED))
    return { kind: sent?.isClean && storedText === MOVED + sent.text ? 'stored' : 'moved' }
  if (sent?.isClean && storedText === undefined) return { kind: 'unknown' }
  const stored = parseSaveMark(storedText)
  const shows = (mark: SaveMark | undefined) =>
    mark && [mark.text, alternateMarkOf(mark).text].includes(String(storedText))
  if (shows(sent)) return { kind: 'stored' }
  if (!stored || isOfSession(stored, session) || shows(loaded)) return { kind: 'unchanged' }
  // A carried mark stays in the save until this server has reconciled it, which it does only after this session has ended.
  const own = carried.find((mark) => isOfSession(mark, session))
  if (own) return { kind: 'taken-over', by: stored, carried: own }
  // Other servers open a clean save without asking.
  return sent?.isClean ? { kind: 'followed' } : { kind: 'overwritten', by: stored }
}
