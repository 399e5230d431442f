/**
 * Parses the saves of games in other processes, and decides how each is opened.
 *
 * A *mark* names a server and a checkpoint in its undo log, and is *clean* if no move has followed it. A save that was
 * taken over from an absent server *carries* that server's mark until it is reconciled. A game *claims* a save by
 * giving it a new revision in its store, after which no earlier session can write it.
 */

import { SaveDamagedError } from '../../base/model/errors.js'
import { type MarkFacts, parseMark } from '../../durable/checkpoints/mark.js'
import { makeSaveMark, markOfStored, parseSaveMark, type SaveMark } from './save-mark.js'
import type { SaveNumber } from './save-number.js'

/** What a game in another process has stored beside its state. */
export interface RemoteSave {
  readonly mark: string
  /** The highest position in the undo log among the operations whose results the state contains. */
  readonly position?: number | undefined
  /** Whether the game ended the session at this position with no operation in flight. */
  readonly closed?: boolean | undefined
  /** The marks of sessions that were taken over, each with its position in it. */
  readonly carried?: readonly string[] | undefined
  /** As `printSaveNumber` has made it. */
  readonly number?: string | undefined
}

/** A save that the game made with `checkpoints.begin`, before it used sessions. */
interface ManualSave extends MarkFacts {
  readonly kind: 'manual'
}

/**
 * Returns the mark of a session with the game's position in it, or the facts of a manual checkpoint.
 * @throws SaveDamagedError
 */
export function readSave(
  scope: string,
  { closed = false, mark: text, position }: RemoteSave,
): SaveMark | ManualSave {
  const manual = parseMark(text)?.facts
  if (manual && manual.scope !== scope) throw new SaveDamagedError(scope, `it belongs to ${manual.scope}`)
  if (manual) return { ...manual, kind: 'manual' }
  const mark = markOfStored({ state: null, mark: text }, scope)!
  if (mark.kind === 'embedded') return mark
  if (position === undefined || position < mark.position)
    throw new SaveDamagedError(scope, 'its position is missing or altered')
  return makeSaveMark({ ...mark, isClean: closed, position })
}

/** The save of an engine with the number that places it among the ledger's lines, so that it can be corrected if it is outdated. */
export interface DatedSave {
  readonly mark: Extract<SaveMark, { kind: 'remote' }>
  readonly number: SaveNumber & { readonly openedMs: number }
}

export function datedSave(
  mark: SaveMark | ManualSave | undefined,
  number: SaveNumber | undefined,
): DatedSave | undefined {
  if (mark?.kind !== 'remote' || number?.openedMs === undefined) return undefined
  return { mark, number: { ...number, openedMs: number.openedMs } }
}

/** What a node knows when a game in another process asks to open a save. */
export interface OpenRequestFacts {
  readonly mark: SaveMark | ManualSave | undefined
  readonly carriesMarks: boolean
  readonly isReconciling: boolean
  /** Whether this server knows of a later save. */
  readonly isOutdated: boolean
  /** The mark of that later save, if undoing back to it would make the storages match the outdated save again. */
  readonly equivalent: SaveMark | undefined
  readonly dated: DatedSave | undefined
  /** Whether even a closed save needs a check, because its owner can be asked, or because this server has a stray session to end. */
  readonly needsCheck: boolean
  readonly accept?: boolean | undefined
  readonly claimed?: boolean | undefined
}

export type LoadAction =
  | { readonly to: 'resume-manual'; readonly mark: ManualSave }
  | { readonly to: 'load-closed' | 'reconcile'; readonly mark: SaveMark }
  | { readonly to: 'reconcile-equivalent'; readonly mark: SaveMark; readonly equivalent: SaveMark }
  /** With 'check', the save is loaded unless its owner says that it is outdated. */
  | { readonly to: 'correct' | 'check'; readonly save: DatedSave }

export type OpenAction =
  | LoadAction
  /** With 'wait', the game asks again. */
  | { readonly to: 'wait' | 'first-login' }
  | { readonly to: 'refuse-outdated'; readonly mark: SaveMark }

export function chooseOpenAction(facts: OpenRequestFacts): OpenAction {
  const { dated, isOutdated, mark } = facts
  if (facts.isReconciling) return { to: 'wait' }
  if (mark === undefined) return { to: 'first-login' }
  if (mark.kind === 'manual') return { to: 'resume-manual', mark }
  if (dated && isOutdated) return { to: 'correct', save: dated }
  if (dated && (!mark.isClean || facts.needsCheck)) return { to: 'check', save: dated }
  if (isOutdated && !facts.accept) return { to: 'refuse-outdated', mark }
  return chooseUncorrected(mark, facts)
}

/** Chooses how to load a save that is up to date, or has been accepted as it is. */
export function chooseUncorrected(
  mark: SaveMark,
  { carriesMarks, claimed, equivalent }: OpenRequestFacts,
): LoadAction {
  // A login that has lost its claim also presents an outdated save, and must not undo the moves of the winner.
  if (equivalent && !claimed) return { to: 'reconcile-equivalent', mark, equivalent }
  return { to: mark.isClean && !carriesMarks ? 'load-closed' : 'reconcile', mark }
}

/**
 * Parses a mark that the save of `scope` carries from a server from which it was taken over. A clean mark needs no
 * reconciliation, so it is never carried.
 * @throws SaveDamagedError
 */
export function readCarried(scope: string, text: string): SaveMark {
  const mark = parseSaveMark(text)
  if (mark?.checkpoint.scope === scope && !mark.isClean) return mark
  throw new SaveDamagedError(scope, 'a mark that it carries is truncated or altered')
}
