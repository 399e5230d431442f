import type { Scheduler } from '../../base/ports/environment.js'
import { nextTurn } from '../../base/util/next-turn.js'

/** The number of operations handled in one turn of the event loop, which takes a millisecond or two. */
const OPERATIONS_PER_TURN = 256

/** Yields a long list in slices, one for each turn of the event loop, so that the game keeps running. */
export async function* inTurns<Element>(
  scheduler: Pick<Scheduler, 'soon'>,
  all: readonly Element[],
): AsyncGenerator<readonly Element[]> {
  for (let from = 0; from < all.length; from += OPERATIONS_PER_TURN) {
    if (from > 0) await nextTurn(scheduler)
    yield all.slice(from, from + OPERATIONS_PER_TURN)
  }
}
