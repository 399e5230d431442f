import type { MarkFacts } from '../../durable/checkpoints/mark.js'
import { isUndone } from '../../durable/checkpoints/scoped-operation.js'
import type { SaveParts } from '../save-parts.js'

/**
 * Whether this server must hear from a peer before it can undo the insertions that a save lacks. Until then it may spend none of
 * its former rights (invariant W7), so the items would stay in their storages for good. An insertion that the session
 * has taken back counts too, because the undo of that take returns the items first. The save of a game in another process has a `position`.
 */
export function needsPeer(
  { isCertain, log }: Pick<SaveParts, 'isCertain' | 'log'>,
  facts: MarkFacts,
  position: number | undefined,
): boolean {
  if (isCertain() || !log.hasMark(facts)) return false
  const at = position ?? log.require(facts).at
  return log
    .unsavedMoves(facts.scope)
    .some(
      (move) => move.number >= at && !isUndone(move) && move.changes.some(({ deposited }) => deposited > 0),
    )
}
