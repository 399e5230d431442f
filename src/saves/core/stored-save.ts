import { isOfSession, MOVED, parseSaveMark, type SaveMark, twinOf } from './save-mark.js'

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
  /** A last save is in doubt, and the store does not show its fate. It may have been stored, and then deleted or replaced. */
  | { readonly kind: 'unknown' }

/**
 * 'followed': a last save is in doubt, and the store has a foreign one. Ours came before it, unless the store was restored or the
 * other server has dropped our mark without our answer.
 */
export type StoreVerdict =
  | Replacement
  | { readonly kind: 'landed' }
  | { readonly kind: 'followed' }
  | { readonly kind: 'unchanged' }

/** Tells a session from the stored mark, and from the marks which that save carries, what became of its own saves. */
export function judgeStored(
  { loaded, sent, session }: WriterKnowledge,
  storedText: unknown,
  carried: readonly SaveMark[],
): StoreVerdict {
  if (String(storedText).startsWith(MOVED))
    return { kind: sent?.isClean && storedText === MOVED + sent.text ? 'landed' : 'moved' }
  if (sent?.isClean && storedText === undefined) return { kind: 'unknown' }
  const stored = parseSaveMark(storedText)
  const shows = (mark: SaveMark | undefined) =>
    mark && [mark.text, twinOf(mark).text].includes(String(storedText))
  if (shows(sent)) return { kind: 'landed' }
  if (!stored || isOfSession(stored, session) || shows(loaded)) return { kind: 'unchanged' }
  // A carried mark stays until its owner has answered a fence, which it does only after this session has ended.
  const own = carried.find((mark) => isOfSession(mark, session))
  if (own) return { kind: 'taken-over', by: stored, carried: own }
  // Other servers open a clean save without asking.
  return sent?.isClean ? { kind: 'followed' } : { kind: 'overwritten', by: stored }
}
