import t, { type Test } from 'tap'
import { memorySaves } from '../../src/index.js'
import { TestMesh } from '../../src/testing.js'

const GEM = 'minecraft:gem'
const [COMPOSED, DECOMPOSED] = ['ren\u00e9e \u00e9', 'rene\u0301e e\u0301']

async function game(t: Test) {
  const mesh = new TestMesh()
  t.teardown(() => mesh.stop())
  const store = memorySaves()
  const player = { store, create: () => ({ [GEM]: 64 }), inventory: (bag: Record<string, number>) => bag }
  const start = () => mesh.startServer('zone', { player })
  const server = await start()
  const visit = async (id: string, gain = 0) => {
    const { session, state } = await mesh.passUntil(server.logIn(id))
    state[GEM]! += gain
    await mesh.passUntil(session.close())
    return state[GEM]
  }
  return { mesh, server, start, store, visit }
}

t.test('a login is refused if only the other spelling has a save, and names that', async (t) => {
  for (const [first, second, named] of [
    [COMPOSED, DECOMPOSED, /spelling "ren\\u00e9e \\u00e9" has one/],
    [DECOMPOSED, COMPOSED, /spelling "rene\\u0301e e\\u0301" has one/],
  ] as const) {
    const { store, visit } = await game(t)
    await visit(first, 1)
    await t.rejects(visit(second), { code: 'INVALID_ARGUMENT', message: named })
    t.equal(await store.of(second).read(), undefined)
    t.equal(await visit(first), 65)
  }
})

t.test('a new id in neither normal form is refused, since no later login could find it', async (t) => {
  const { visit } = await game(t)
  await t.rejects(visit('ren\u00e9e e\u0301'), { code: 'INVALID_ARGUMENT', message: /normalize\(\)/ })
})

t.test('if both spellings have a save, each loads its own', async (t) => {
  const { store, visit } = await game(t)
  await visit(COMPOSED, 1)
  // Version 0.10.0 gave each spelling a save, which is only possible now while the first one is out of sight.
  const { mark, state } = (await store.of(COMPOSED).read<unknown>())!
  await store.delete(COMPOSED)
  await visit(DECOMPOSED, -61)
  await store.of(COMPOSED).write({ mark: mark!, state }, { replaces: null })
  const visits = [COMPOSED, DECOMPOSED, COMPOSED, DECOMPOSED]
  const counts = []
  for (const id of visits) counts.push(await visit(id, 10))
  t.same(counts, [75, 13, 85, 23])
})

t.test("an operator's tool finds the save under the decomposed id", async (t) => {
  const { mesh, server, visit } = await game(t)
  await visit(DECOMPOSED, 1)
  const options = { ifOffline: true, signal: new AbortController().signal } as const
  const session = await mesh.passUntil(server.saves.open!({ player: COMPOSED }, options))
  session.storage('bank').insertAll()
  t.equal(server.node.storage('bank').quantity(GEM), 65n)
})
