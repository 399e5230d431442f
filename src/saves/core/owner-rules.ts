/**
 * Decides how the *owner* of a save, the server that wrote it, answers a request to reconcile it.
 *
 * The save's *mark* is a position in the owner's undo log for one *scope*, a player or chunk. The owner undoes the
 * moves after the mark, and then *finalises* it: nothing more is undone, so every later request gets the same corrections.
 */

import type { NotDone } from './handover.js'

/** What the owner of a save is doing with its scope when a request to reconcile arrives. */
export interface ScopeFacts {
  /** Whether the request comes from a login on the owner itself. */
  readonly isOwnRequest: boolean
  readonly hasSession: boolean
  readonly isUndoing: boolean
  /** Whether peers have confirmed that the owner's directory is not an older copy. */
  readonly isCertain: boolean
}

/** What the owner's undo log says about the mark. */
export interface MarkLogFacts {
  /** Whether the game's store decides which session has the save, so that no later session needs to be ended here. */
  readonly isClaimable: boolean
  /** Whether a later session has begun since the requesting server last asked to end (fence) the scope's session. */
  readonly hasUnfencedSuccessor: boolean
  readonly hasRemoteSession: boolean
  readonly isDurablyFinalised: boolean
  readonly undecidedWithdrawal: { readonly id: string; readonly state: string } | undefined
  readonly hasUnsavedInsertion: boolean
}

export const UNDOING = busy('it is undoing the operations since the save')

/** Returns 'busy' if the owner must not consult its undo log yet, and otherwise undefined. */
export function judgeScope({
  hasSession,
  isCertain,
  isOwnRequest,
  isUndoing,
}: ScopeFacts): NotDone | undefined {
  if (hasSession && !isOwnRequest) return busy('it is opening the save itself')
  if (isUndoing) return UNDOING
  // A restored directory knows the mark but not all that followed it, and only the peers can reveal that. The owner's
  // own login has already waited for them, as `checkpoints.reconcile` does.
  if (!isCertain && !isOwnRequest) return busy('it has just started and has yet to hear from its peers')
  return undefined
}

/**
 * Decides whether the mark has yet to be undone and finalised, whether its corrections can be sent, or why neither is
 * possible now. An undecided withdrawal may wait for the scope's own unsaved insertion, so the undo cannot wait for it.
 */
export function judgeMark(mark: MarkLogFacts): 'undo' | 'undo-and-finalise' | 'send-corrections' | NotDone {
  // The player may have left the requesting server and come back here. This game would then keep the moves that are undone.
  if (mark.hasUnfencedSuccessor && !mark.isClaimable) return { status: 'unfenced' }
  // A game in another process may be opening the same save here. Finalising once more ends its session.
  if (mark.isDurablyFinalised && (mark.isClaimable || !mark.hasRemoteSession)) return 'send-corrections'
  const withdrawal = mark.undecidedWithdrawal
  if (!withdrawal) return 'undo-and-finalise'
  return mark.hasUnsavedInsertion
    ? 'undo'
    : busy(`its provisional withdrawal ${withdrawal.id} is still ${withdrawal.state}`)
}

export function busy(detail: string): NotDone {
  return { status: 'busy', detail }
}
