import type { Run } from '../run/run.js'
import type { Checker } from './checker.js'

/** A row of the store that somebody has altered does not stay there (B4). */
export function rowsRepaired(run: Run): Checker {
  return {
    invariants: ['B4'],
    atEnd() {
      if (!run.store?.contents.isEdited) return
      run.checked('B4')
      for (const row of run.store.contents.alteredRows()) run.fail('B4', `${row} is still altered`, undefined)
    },
  }
}
