import t from 'tap'
import { meshAfter } from '../virtual-mesh.js'

const EVENTUAL = { level: 'EVENTUAL' } as const

t.test('servers that count at the same time get different numbers', async (t) => {
  const { mesh, nodes } = await meshAfter(t, 8_000, 'abc')
  const draws = [...nodes, ...nodes].map(({ provider }) => provider.incrementCounter('orders', 1))
  t.same((await mesh.passUntil(Promise.all(draws))).sort(), [1n, 2n, 3n, 4n, 5n, 6n])
})

t.test('every level counts what was added at the others, also during a split', async (t) => {
  const { mesh, nodes } = await meshAfter(t, 8_000, 'abc')
  const [a, b, c] = nodes
  t.equal(await mesh.passUntil(a.provider.incrementCounter('orders', 41, EVENTUAL)), 41n)
  await mesh.pass(2_000)
  t.equal(await mesh.passUntil(b.provider.incrementCounter('orders', 1)), 42n)
  await mesh.pass(2_000)
  for (const other of ['a', 'b']) mesh.cut('c', other)
  await mesh.pass(10_000)
  await t.rejects(mesh.passUntil(c.provider.incrementCounter('orders', 1)), { code: 'NO_QUORUM' })
  t.equal(await mesh.passUntil(c.provider.incrementCounter('orders', 10, EVENTUAL)), 52n)
  t.equal(await mesh.passUntil(a.provider.incrementCounter('orders', 1)), 43n)
  mesh.heal()
  await mesh.pass(15_000)
  for (const { provider } of nodes)
    for (const level of ['LOCAL', 'EVENTUAL', 'QUORUM', 'STRONG'] as const)
      t.equal(await mesh.passUntil(provider.incrementCounter('orders', 0, { level })), 53n, level)
})

t.test('a restarted server catches up with the weak additions before it gives a number', async (t) => {
  const { mesh, nodes } = await meshAfter(t, 8_000, 'abc')
  const [a, , c] = nodes
  await mesh.passUntil(c.stop())
  await mesh.passUntil(a.provider.incrementCounter('orders', 41, EVENTUAL))
  const { provider } = await mesh.start('c')
  t.equal(await mesh.passUntil(provider.incrementCounter('orders', 1, { timeoutMs: 30_000 })), 42n)
})
