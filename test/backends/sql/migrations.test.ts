import t from 'tap'
import { migrate } from '../../../src/backends/sql/migrations.js'
import type { SqlEngine } from '../../../src/backends/sql/sql-engine.js'

/** A database of which `hasTable` says which tables it has. Its table of versions is up to date. */
function database(hasTable: (name: string) => boolean): SqlEngine {
  const execute = async () => [{ program: 'silo-mesh', version: 1 }]
  const db = { selectFrom: () => ({ select: () => ({ execute }) }) }
  return {
    db,
    columns: {},
    hasTable: async (_: unknown, name: string) => hasTable(name),
    exclusively: (body: (locked: unknown) => Promise<void>) => body(db),
  } as unknown as SqlEngine
}

t.test('tables that another server makes between two looks are not those of a stranger', async (t) => {
  let looks = 0
  await t.resolves(migrate(database(() => ++looks > 1)))
  await t.rejects(migrate(database((name) => name === 'logs')), { name: 'BackendSchemaError' })
})
