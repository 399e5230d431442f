import type { Run } from '../run/run.js'
import type { Checker } from './checker.js'

/** Each operation gets an outcome, unless its process dies (O1). */
export function outcomes(run: Run): Checker {
  return {
    invariants: ['O1'],
    atEnd() {
      run.checked('O1')
      for (const open of run.openQuestions()) {
        run.fail(
          'O1',
          `${open.what} on s${open.server} has had no outcome since ${open.atUs / 1000} ms`,
          open.server,
        )
      }
    },
  }
}
