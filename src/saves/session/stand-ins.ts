/**
 * A *stand-in* is a save that needs no journal. It has the live state, and an alias of the session's latest durable mark, the *anchor*.
 * That is correct only while no move has followed the anchor. It would not be enough that such moves are durable, because a crash
 * undoes everything behind the mark of the stored save (invariant U17).
 */

import { aliasOf, isSameCheckpoint, justAfter, type MarkFacts } from '../../durable/checkpoints/mark.js'
import type { SaveParts } from '../save-parts.js'

export interface StandInSession {
  readonly key: string
  readonly isOpening: boolean
  /** Whether an unstored deal ties the session to others. The deal's lines in the ledger need the disk. */
  readonly isTied: boolean
}

/** Follows the anchor of one session, and gives its stand-ins their marks. */
export class StandIns {
  private anchor: MarkFacts | undefined
  private made = 0

  constructor(
    private readonly parts: Pick<
      SaveParts,
      'hasUnscopedMovesDurably' | 'heldByLasting' | 'log' | 'unfinishedWithdrawals'
    >,
    private readonly session: StandInSession,
    /** Whether the server's saves should do without its journal now. */
    private readonly areNeeded: () => boolean,
  ) {}

  /** A mark is durable, together with the ledger's lines before it. */
  markDurable(mark: MarkFacts): void {
    if (mark.madeMs > (this.anchor?.madeMs ?? -1)) this.anchor = mark
  }

  /** The journal of a disposable server may vanish, so a mark that is durable there proves nothing. */
  get arePossible(): boolean {
    const { anchor, session } = this
    const { heldByLasting, unfinishedWithdrawals } = this.parts
    if (!anchor || heldByLasting || session.isOpening || session.isTied) return false
    if (!this.parts.hasUnscopedMovesDurably()) return false
    return this.hasNoMoveSince(anchor) && unfinishedWithdrawals(session.key).length === 0
  }

  private hasNoMoveSince({ scope, text }: MarkFacts): boolean {
    const { log } = this.parts
    const kept = log.keptMarks(scope).find((mark) => mark.text === text)
    return kept !== undefined && log.since(scope, kept).length === 0
  }

  get areDue(): boolean {
    return this.areNeeded() && this.arePossible
  }

  /**
   * A mark is also the version of its save in the store, so each stand-in has a text of its own. Nobody asks about a clean save,
   * which can therefore have a later checkpoint. That shows all earlier stand-ins to be outdated.
   */
  nextMark(isClean: boolean): MarkFacts {
    const alias = aliasOf(this.anchor!, this.made++)
    return isClean ? justAfter(alias) : alias
  }

  isAnchor(mark: MarkFacts): boolean {
    return isSameCheckpoint(mark, this.anchor!)
  }

  /** Whether a mark of this session is later than the anchor, and so may never become durable. */
  isAfterAnchor({ madeMs }: MarkFacts): boolean {
    return madeMs > this.anchor!.madeMs
  }
}
