import type { Run } from '../run/run.js'
import { gamesOf } from '../run/saved-game.js'
import type { Checker } from './checker.js'

/**
 * A checkpoint is reconciled exactly once (U1). What a game has in its world and in the storages is the same after any
 * number of crashes and undos. The workload looks after each undo. This one looks at the end, when all servers agree.
 */
export function checkpointsReconciled(run: Run): Checker {
  return {
    invariants: ['U1'],
    atEnd() {
      for (const game of gamesOf(run)) {
        const { name, node, number } = game.server
        const reason = node && game.isPlaying ? game.whyNotWhole(node, true) : undefined
        if (reason !== undefined) run.fail('U1', `${name}: ${reason}`, number)
      }
    },
  }
}
