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
export interface MarkStanding {
  /** Whether the game's store decides which session has the save, so that no later session needs to be ended here. */
  readonly isClaimable: boolean
  /** Whether a session has begun after the mark, and after the asker's last fence. */
  readonly hasUnfencedSuccessor: boolean
  readonly hasRemoteSession: boolean
  readonly isDurablySealed: boolean
  readonly undecidedWithdrawal: { readonly id: string; readonly state: string } | undefined
}

export const UNDOING = busy('it is undoing the operations since the save')

/** Returns the answer of an owner that must not consult its undo log yet. */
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

/** Decides the next step in the life of a mark, which is kept, then undone and sealed, and at last released. */
export function judgeMark(mark: MarkStanding): 'undo-and-seal' | 'send-corrections' | NotDone {
  // The asker's player may have left it and come back here, and this game would keep the moves that are undone.
  if (mark.hasUnfencedSuccessor && !mark.isClaimable) return { status: 'unfenced' }
  // A game in another process may be opening the same save here. Sealing once more ends its session.
  if (mark.isDurablySealed && (mark.isClaimable || !mark.hasRemoteSession)) return 'send-corrections'
  const withdrawal = mark.undecidedWithdrawal
  return withdrawal
    ? busy(`its provisional withdrawal ${withdrawal.id} is still ${withdrawal.state}`)
    : 'undo-and-seal'
}

export function busy(detail: string): NotDone {
  return { status: 'busy', detail }
}
