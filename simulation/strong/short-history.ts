import { StateMachine } from '../../src/consensus/kv/state-machine.js'
import type { Run } from '../run/run.js'

const KEPT_REVISIONS = 10
/** No history reaches back to this revision, so asking for it gives the product's own error. */
const BEFORE_ALL = -1

/** A watcher that is a few revisions behind must read the state again, as it must in production after thousands. */
export function shortenWatchHistory(run: Run): void {
  run.override(StateMachine.prototype, 'eventsSince', (original) => {
    return function (this: StateMachine, fromRevision, prefix, limit) {
      // Watchers read in pages. Whoever reads all at once has first asked how far the history reaches.
      const isTooOld = Number.isFinite(limit) && fromRevision < this.revision - KEPT_REVISIONS
      return original.call(this, isTooOld ? BEFORE_ALL : fromRevision, prefix, limit)
    }
  })
}
