import type { ItemCounts } from 'silo-mesh/server'
import { TestMesh } from 'silo-mesh/testing'
import t from 'tap'
import { loadChunk } from '../../docs/examples/hopper.js'
import { breakStorageBlock, spillAgain } from '../../docs/examples/storage-block.js'
import { RECIPE_GAMES } from './recipe-games.js'

t.test(
  'a login that is still under way when everybody has left is not online during the check',
  async (t) => {
    await t.resolves(RECIPE_GAMES['existing-game']!({ seed: 1_803, shrinkRuns: 0, onProgress() {} }))
  },
)

t.test('a take that is undone after its barrel was broken reaches the pile at the next load', async (t) => {
  await t.resolves(RECIPE_GAMES.barrels!({ seed: 5_049, shrinkRuns: 0, onProgress() {} }))
})

for (const [name, play] of Object.entries(RECIPE_GAMES))
  t.test(`the recipes keep every item through faults: ${name}`, async (t) => {
    const { actions, faults } = await play({ seeds: 3, onProgress() {} })
    t.strictSame(
      Object.keys(actions).filter((action) => actions[action] === 0),
      [],
      'no action is idle',
    )
    t.ok(Object.values(faults).some(Boolean))
  })

t.test('a login in the check does not race the reconciliation after a last crash', async (t) => {
  await t.resolves(RECIPE_GAMES.accounts!({ seed: 7581, seeds: 1, onProgress() {} }))
})

t.test('the check can borrow from a server whose disk has just recovered', async (t) => {
  await t.resolves(RECIPE_GAMES.accounts!({ seed: 132, seeds: 1, onProgress() {} }))
})

t.test("the hopper's recipe repeats a load that waits for a peer", async (t) => {
  const mesh = new TestMesh()
  t.teardown(() => mesh.stop())
  const save = { create: (): ItemCounts => ({ coal: 8 }), inventory: (items: ItemCounts) => items }
  const start = (name: string) => mesh.startServer(name, { player: save, chunk: save })
  await start('keeper')
  const chunk = await mesh.passUntil((await start('mine')).loadChunk('w/0,0'))
  await mesh.pass(5_000)
  mesh.cutDatabase('mine')
  chunk.session.storage('guild').insert('coal', 8)
  await mesh.pass(1_000)
  mesh.crash('mine')
  mesh.heal()
  mesh.cut('mine', 'keeper')
  let retries = 0
  const loading = loadChunk(await start('mine'), 'w/0,0', {}, (ms) => {
    if (++retries === 2) mesh.heal()
    return mesh.sleep('mine', ms)
  })
  t.match((await mesh.passUntil(loading, { timeoutMs: 120_000 })).state, { coal: 8 })
  t.ok(retries >= 2)
})

t.test("a broken block's pile leaves alone a later block of the same storage", async (t) => {
  await using mesh = new TestMesh()
  const server = await mesh.startServer('mine', {
    player: { create: (): ItemCounts => ({}), inventory: (items) => items },
    chunk: { create: (): Record<string, ItemCounts> => ({}), inventories: (piles) => piles },
  })
  const { node } = server
  const chunk = await mesh.passUntil(server.loadChunk('w/0,0'))
  const build = async (coal: number) => {
    const place = { storage: 'barrel', world: 'w', position: { x: 0, y: 0, z: 0 } }
    const anchor = await mesh.passUntil(node.anchors.create(place))
    node.storage('barrel').deposit('coal', coal)
    return anchor
  }
  await mesh.passUntil(breakStorageBlock(node, chunk, await build(5)))
  const later = await build(7)
  await mesh.passUntil(spillAgain(node, chunk))
  t.strictSame([node.anchors.peek(later.id)?.id, node.storage('barrel').quantity('coal')], [later.id, 7n])
  await mesh.passUntil(breakStorageBlock(node, chunk, later))
  t.strictSame(Object.values(chunk.state), [{ 'minecraft:coal': 5 }, { 'minecraft:coal': 7 }])
})

t.test('blocks of one storage break one by one, or together, whatever their ids', async (t) => {
  await using mesh = new TestMesh()
  const server = await mesh.startServer('mine', {
    player: { create: (): ItemCounts => ({}), inventory: (items) => items },
    chunk: { create: (): Record<string, ItemCounts> => ({}), inventories: (piles) => piles },
  })
  const { node } = server
  const chunk = await mesh.passUntil(server.loadChunk('w/0,0'))
  const build = (x: number) => {
    const id = `018f000${x}-0000-7000-8000-000000000001`
    return node.anchors.create({ id, storage: 'barrel', world: 'w', position: { x, y: 0, z: 0 } })
  }
  const [first, second, third] = await mesh.passUntil(Promise.all([build(0), build(1), build(2)]))
  node.storage('barrel').deposit('coal', 7)
  await mesh.passUntil(breakStorageBlock(node, chunk, second))
  await mesh.passUntil(spillAgain(node, chunk))
  const standing = [first, second, third].map(({ id }) => node.anchors.peek(id) !== undefined)
  t.strictSame([standing, node.storage('barrel').quantity('coal')], [[true, false, true], 7n])
  await mesh.passUntil(Promise.all([first, third].map((block) => breakStorageBlock(node, chunk, block))))
  t.equal(node.storage('barrel').quantity('coal'), 0n)
})
