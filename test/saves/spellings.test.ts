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
  /** Version 0.10.0 also began saves under the decomposed id, with the same scope in their marks. */
  const beginDecomposed = async (gain: number) => {
    await visit(COMPOSED, gain)
    const { mark, state } = (await store.of(COMPOSED).read<unknown>())!
    await store.delete(COMPOSED)
    await store.of(DECOMPOSED).write({ mark: mark!, state }, { replaces: null })
  }
  return { beginDecomposed, mesh, server, start, store, visit }
}

t.test('a login is refused if only the other spelling has a save, and names that', async (t) => {
  for (const [first, second, named] of [
    [COMPOSED, DECOMPOSED, /spelling "ren\\u00e9e \\u00e9" has one/],
    [DECOMPOSED, COMPOSED, /spelling "rene\\u0301e e\\u0301" has one/],
  ] as const) {
    const { beginDecomposed, store, visit } = await game(t)
    await (first === COMPOSED ? visit(first, 1) : beginDecomposed(1))
    await t.rejects(visit(second), { code: 'INVALID_ARGUMENT', message: named })
    t.equal(await store.of(second).read(), undefined)
    t.equal(await visit(first), 65)
  }
})

t.test('only the composed spelling begins a save, so two first logins cannot both', async (t) => {
  const { visit } = await game(t)
  for (const id of [DECOMPOSED, 'ren\u00e9e e\u0301'])
    await t.rejects(visit(id), { code: 'INVALID_ARGUMENT', message: /normalize\(\)/ })
})

/** Leaves the composed id with 65 gems, and the decomposed one with 3. */
async function makeTwins({ beginDecomposed, store, visit }: Awaited<ReturnType<typeof game>>) {
  await visit(COMPOSED, 1)
  const { mark, state } = (await store.of(COMPOSED).read<unknown>())!
  await store.delete(COMPOSED)
  await beginDecomposed(-61)
  await store.of(COMPOSED).write({ mark: mark!, state }, { replaces: null })
}

t.test('if both spellings have a save, each loads its own', async (t) => {
  const twins = await game(t)
  const { visit } = twins
  await makeTwins(twins)
  const visits = [COMPOSED, DECOMPOSED, COMPOSED, DECOMPOSED]
  const counts = []
  for (const id of visits) counts.push(await visit(id, 10))
  t.same(counts, [75, 13, 85, 23])
})

t.test("after a crash, one spelling's save does not make the other's unsaved moves final", async (t) => {
  for (const [banker, twin] of [
    [DECOMPOSED, COMPOSED],
    [COMPOSED, DECOMPOSED],
  ] as const) {
    const twins = await game(t)
    const { mesh, server, start } = twins
    await makeTwins(twins)
    const { session, state } = await mesh.passUntil(server.logIn(banker))
    const gems = state[GEM]
    session.storage('bank').insert(GEM, 3)
    state[GEM] = Number.NaN
    await mesh.pass(500)
    mesh.crash('zone')
    const again = await start()
    await mesh.passUntil(
      again.logIn(twin).then(
        ({ session }) => session.close(),
        (error) => t.has(error, { code: 'CONFLICT' }),
      ),
    )
    await mesh.pass(30_000)
    t.equal(again.node.storage('bank').quantity(GEM), 0n)
    t.equal((await mesh.passUntil(again.logIn(banker))).state[GEM], gems)
  }
})

t.test("an operator's tool finds the save under the decomposed id", async (t) => {
  const { beginDecomposed, mesh, server } = await game(t)
  await beginDecomposed(1)
  const taking = server.node.players.take(COMPOSED, {
    saves: server.saves,
    item: GEM,
    amount: 65,
    storage: 'bank',
  })
  await mesh.passUntil(taking)
  t.equal(server.node.storage('bank').quantity(GEM), 65n)
})
