import t from 'tap'
import { Rollbacks } from '../../../src/node/rollback/rollbacks.js'
import { TestMesh } from '../../../src/testing.js'
import { gameOf } from '../../game-api/virtual-game.js'
import { DIAMOND, LIMIT, STEVE } from '../history-mesh.js'

/** Steve has filled three storages that are called guild, and each was emptied by a player of its own. */
async function guilds(mesh: TestMesh) {
  const node = await mesh.start('a', { worlds: ['nether'], ledger: {} })
  for (const [by, storage] of Object.entries({
    'player:ann': node.storage('guild'),
    'player:bob': node.storage('guild', { world: 'nether' }),
    'player:cat': node.storage('Guild'),
  })) {
    storage.deposit(DIAMOND, 5, STEVE)
    await mesh.passUntil(storage.withdraw(DIAMOND, 5, { by }))
  }
  await mesh.pass(2_000)
  return node
}

const actorsOf = (lines: readonly object[]) =>
  lines.flatMap((line) => ('by' in line && line.by !== STEVE.by ? [line.by] : []))

t.test('a storage without a world is the shared one, in the library and in the game API', async (t) => {
  await using mesh = new TestMesh()
  const node = await guilds(mesh)
  const { call } = gameOf(mesh, node)
  for (const [player, place] of Object.entries({
    'player:ann': { storage: 'guild' },
    'player:bob': { storage: 'guild', world: 'nether' },
  })) {
    const filter = { ...place, loose: true }
    const readOwn = async () => {
      const entries = []
      for await (const entry of node.ledger.entries(filter)) entries.push(entry)
      return entries
    }
    for (const [way, lines] of Object.entries({
      entries: await mesh.passUntil(readOwn()),
      search: (await mesh.passUntil(node.ledger.search(filter))).entries,
      sums: (await mesh.passUntil(node.ledger.sums({ ...filter, groupBy: ['by'] }))).sums,
      'game API': (await call({ op: 'ledger.search', ...place })).entries,
    }))
      t.strictSame(actorsOf(lines), [player], way)
  }
})

t.test('a rollback names the takers of each namesake', async (t) => {
  await using mesh = new TestMesh()
  const { plans } = await mesh.passUntil(new Rollbacks(await guilds(mesh)).draft(STEVE, LIMIT))
  const rows = plans.flatMap((plan) => plan.rows)
  t.strictSame(
    rows.map(({ storage, takers = [], world }) => `${storage} ${world} ${actorsOf(takers)}`).sort(),
    ['Guild undefined player:cat', 'guild nether player:bob', 'guild undefined player:ann'],
  )
})
