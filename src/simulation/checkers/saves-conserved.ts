import type { Run } from '../run/run.js'
import { STARTING_ITEMS, storedOnEachServer, travellersOf } from '../run/travellers.js'
import type { Checker } from './checker.js'

/**
 * Save sessions conserve items (U2). Once every traveller has logged out for the last time, the stored saves and the
 * storages together hold exactly what the travellers started with. The checker reads neither marks nor undo logs.
 */
export function savesConserved(run: Run): Checker {
  return {
    invariants: ['U2'],
    atEnd() {
      const travellers = travellersOf(run)
      if (travellers.length === 0) return
      run.checked('U2')
      const expected = BigInt(travellers.length) * STARTING_ITEMS
      const saved = travellers.reduce((sum, { stored }) => sum + (stored?.state ?? STARTING_ITEMS), 0n)
      const stored = storedOnEachServer(run).find((quantity) => saved + quantity !== expected)
      if (stored !== undefined)
        run.fail(
          'U2',
          `${saved} items are in saves and ${stored} in storages, but ${expected} exist`,
          undefined,
        )
    },
  }
}
