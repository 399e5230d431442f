// The store of one's own in docs/guide/save-stores.md.
import type { Database } from 'better-sqlite3'
import { customSaves, type SaveDriver, type SaveRecord, type SaveSwap } from 'silo-mesh'
import type { ItemCounts, SaveDescription } from 'silo-mesh/server'

export function sqliteDriver(db: Database): SaveDriver {
  db.pragma('synchronous = FULL')
  db.exec('CREATE TABLE IF NOT EXISTS saves (kind, id, json, mark, PRIMARY KEY (kind, id))')
  const select = db.prepare<object, SaveRecord>(
    'SELECT json, mark FROM saves WHERE kind = :table AND id = :id',
  )
  const replace = db.prepare('REPLACE INTO saves VALUES (:table, :id, :json, :mark)')
  const remove = db.prepare('DELETE FROM saves WHERE kind = :table AND id = :id AND mark IS :expected')
  const ids = db.prepare<[string], string>('SELECT id FROM saves WHERE kind = ?').pluck()
  const swapIf = db.transaction((swaps: readonly SaveSwap[], mayBeRepeated: boolean) => {
    const matches = swaps.every((swap) => {
      const stored = select.get(swap)?.mark ?? null
      return stored === swap.expected || (mayBeRepeated && stored === swap.mark)
    })
    if (matches) for (const swap of swaps) replace.run(swap)
    return matches
  }).immediate
  return {
    read: async (key) => select.get(key),
    swap: async (swap) => swapIf([swap], false),
    swapAll: async (swaps) => swapIf(swaps, true),
    remove: async (key) => remove.run(key).changes > 0,
    async *list(table) {
      yield* ids.all(table)
    },
  }
}

export function playersIn(driver: SaveDriver) {
  const player: SaveDescription<ItemCounts> = {
    create: () => ({ gold: 100 }),
    inventory: (bag) => bag,
    store: customSaves(driver, 'players'),
  }
  return player
}
