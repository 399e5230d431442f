import type { Run } from '../run/run.js'
import { STARTING_ITEMS, savedItems, storedOnEachServer, travellersOf } from '../run/travellers.js'
import type { Checker } from './checker.js'

/**
 * Save sessions conserve items (U2). Once every traveller has logged out for the last time, the stored saves and the
 * storages together hold exactly what the travellers started with, and no debt that could be paid is open. The
 * checker reads neither marks nor undo logs.
 */
export function savesConserved(run: Run): Checker {
  return {
    invariants: ['U2'],
    atEnd() {
      const travellers = travellersOf(run)
      if (travellers.length === 0) return
      run.checked('U2')
      const expected = BigInt(travellers.length * STARTING_ITEMS)
      const saves = travellers.map(savedItems)
      const saved = BigInt(saves.reduce((sum, { items, owed }) => sum + items + owed, 0))
      const unpaid = saves.find(({ items, owed }) => owed < 0 && items > 0)
      if (unpaid)
        run.fail('U2', `a save keeps ${unpaid.items} items although it owes ${-unpaid.owed}`, undefined)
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
