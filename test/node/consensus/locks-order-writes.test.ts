import t, { type Test } from 'tap'
import { type Lock, MemoryBackend, type MeshNode } from '../../../src/index.js'
import { coreOf } from '../../../src/node/internals.js'
import type { TestNodeOptions } from '../../../src/testing.js'
import { meshAfter } from '../virtual-mesh.js'

const MEMORY_ONLY = { dataDir: undefined, durability: 'memory' } as unknown as TestNodeOptions
const SOLD = new Uint8Array([1])

const meshOf = (t: Test, names: string, options: TestNodeOptions = {}) => meshAfter(t, 8_000, names, options)

/** Keeps the node's deltas from its peers, as a congested link does, while Raft's messages pass. */
function withholdDeltas(node: MeshNode) {
  const peers = [...coreOf(node).gossip.replicator.peers.values()]
  for (const peer of peers) peer.blocked = true
  return () => {
    for (const peer of peers) coreOf(node).gossip.replicator.drained(peer)
  }
}

const sell = (node: MeshNode) =>
  node.locks.executeAtomic('lot', () => {
    node.state.set('sold', SOLD)
    node.storage('vault').deposit('diamond', 3)
  })

const look = (node: MeshNode, timeoutMs = 30_000) =>
  node.locks.executeAtomic(
    'lot',
    ({ mayLackWrites }: Lock) => ({
      isSold: node.state.get('sold') !== undefined,
      diamonds: node.storage('vault').quantity('diamond'),
      mayLackWrites,
    }),
    { timeoutMs },
  )

const WHOLE = { isSold: true, diamonds: 3n, mayLackWrites: false }

t.test('the next holders wait for what an earlier holder wrote', async (t) => {
  const { mesh, nodes } = await meshOf(t, 'abc')
  const [a, b, c] = nodes
  const deliver = withholdDeltas(b)
  await mesh.passUntil(sell(b))
  await t.rejects(mesh.passUntil(look(a, 4_000)), {
    code: 'LOCK_TIMEOUT',
    message: /wrote on b has not arrived/,
  })
  t.same(await mesh.passUntil(look(b)), WHOLE, 'a holder that writes nothing keeps the order')
  const looking = look(c)
  await mesh.pass(2_000)
  deliver()
  t.same(await mesh.passUntil(looking), WHOLE)
})

t.test('the same holds over a backend', async (t) => {
  const store = new MemoryBackend()
  const { mesh, nodes } = await meshOf(t, 'ab', { backend: store })
  let sales = 0
  for (let lot = 0; lot < 10; lot++) {
    const sellOnce = (node: MeshNode) =>
      node.locks.executeAtomic(`lot-${lot}`, () => {
        if (node.state.get(`sold-${lot}`)) return
        node.state.set(`sold-${lot}`, SOLD)
        sales += 1
      })
    await mesh.passUntil(Promise.all(nodes.map(sellOnce)))
  }
  t.equal(sales, 10)
})

t.test('a holder that crashed with its writes holds the lock up until it returns', async (t) => {
  const { mesh, nodes } = await meshOf(t, 'abc')
  const [a, b] = nodes
  withholdDeltas(b)
  await mesh.passUntil(sell(b))
  mesh.crash('b')
  await t.rejects(mesh.passUntil(look(a, 20_000)), { code: 'LOCK_TIMEOUT' })
  await mesh.start('b')
  t.same(await mesh.passUntil(look(a)), WHOLE)
})

for (const fault of ['is cut off', 'crashes'])
  t.test(`a shop that heeds mayLackWrites is stocked once although the first holder ${fault}`, async (t) => {
    const { mesh, nodes } = await meshOf(t, 'abc')
    const [a, b, c] = nodes
    const stock = (node: MeshNode, afterwards: () => void = () => undefined) =>
      node.locks.executeAtomic(
        'shop',
        ({ mayLackWrites }) => {
          const shop = node.storage('shop')
          if (!mayLackWrites && shop.quantity('sword') === 0n) shop.deposit('sword', 10)
          afterwards()
        },
        { timeoutMs: 50_000 },
      )
    const first = t.rejects(
      stock(c, () => {
        for (const other of 'ab') mesh.cut('c', other)
      }),
    )
    await mesh.passUntil(first)
    if (fault === 'crashes') mesh.crash('c', { losePower: true })
    await mesh.passUntil(stock(b))
    t.equal(b.storage('shop').quantity('sword'), 0n)
    mesh.heal()
    if (fault === 'crashes') await mesh.start('c')
    await mesh.pass(30_000)
    await mesh.passUntil(stock(b))
    t.equal(a.storage('shop').quantity('sword'), 10n)
  })

t.test('writes that are lost for good are reported, and block nobody', async (t) => {
  const { mesh, nodes } = await meshOf(t, 'ac')
  const [a] = nodes
  const b = await mesh.start('b', MEMORY_ONLY)
  await mesh.pass(3_000)
  withholdDeltas(b)
  await mesh.passUntil(sell(b))
  mesh.crash('b')
  await mesh.start('b', MEMORY_ONLY)
  t.match(await mesh.passUntil(look(a)), { isSold: false, mayLackWrites: true })
})

t.test('retiring the server that has the writes frees the lock', async (t) => {
  const { mesh, nodes } = await meshOf(t, 'abc')
  const [a, b] = nodes
  withholdDeltas(b)
  await mesh.passUntil(sell(b))
  mesh.crash('b')
  await mesh.pass(15_000)
  await mesh.passUntil(a.members.retire(['b']))
  t.match(await mesh.passUntil(look(a)), { isSold: false })
})

for (const end of ['returns', 'is retired'])
  t.test(`after a lease has expired, every holder is warned until its server ${end}`, async (t) => {
    const { mesh, nodes } = await meshOf(t, 'abc')
    const [a, b, c] = nodes
    withholdDeltas(b)
    void b.locks.executeAtomic('lot', () => {
      b.state.set('sold', SOLD)
      return new Promise(() => undefined)
    })
    await mesh.pass(500)
    mesh.crash('b')
    await mesh.pass(30_000)
    for (const node of [a, c, a])
      t.match(await mesh.passUntil(look(node)), { isSold: false, mayLackWrites: true })
    if (end === 'returns') await mesh.start('b')
    else await mesh.passUntil(a.members.retire(['b']))
    await mesh.pass(30_000)
    for (const node of [c, a])
      t.match(await mesh.passUntil(look(node)), { isSold: end === 'returns', mayLackWrites: false })
    t.same(coreOf(a).registry.parts.store.list('lock-doubt/'), [])
  })

t.test('the records of locks do not grow with their number', async (t) => {
  const { mesh, nodes } = await meshOf(t, 'ab')
  const [a] = nodes
  for (let lot = 0; lot < 300; lot++)
    await mesh.passUntil(a.locks.executeAtomic(`lot-${lot}`, () => void a.state.set('last', SOLD)))
  const { store } = coreOf(a).registry.parts
  t.ok(store.list('lock-position/').length <= 64)
  t.same(store.list('lock-intent/'), [])
})

t.test('a call that has written resolves only if its release is stored', async (t) => {
  const { mesh, nodes } = await meshOf(t, 'abc')
  const [a, , c] = nodes
  const cutOff = () => {
    for (const other of ['a', 'b']) mesh.cut('c', other)
  }
  const selling = c.locks
    .executeAtomic('lot', () => {
      cutOff()
      c.state.set('sold', SOLD)
    })
    .catch((error: unknown) => error)
  await mesh.pass(1_000)
  t.match(await mesh.passUntil(look(a, 50_000)), { isSold: false, mayLackWrites: true })
  t.match(await mesh.passUntil(selling), { code: 'LOCK_LOST', message: /before its release was stored/ })
})

t.test('a short cut delays the release, and the call resolves', async (t) => {
  const { mesh, nodes } = await meshOf(t, 'abc')
  const [a, , c] = nodes
  const selling = c.locks.executeAtomic('lot', () => {
    for (const other of ['a', 'b']) mesh.cut('c', other)
    c.state.set('sold', SOLD)
    return 'sold'
  })
  await mesh.pass(2_500)
  mesh.heal()
  t.equal(await mesh.passUntil(selling), 'sold')
  t.match(await mesh.passUntil(look(a)), { isSold: true, mayLackWrites: false })
})
