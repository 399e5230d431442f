import t from 'tap'
import { MemoryBackend, type MeshNode, OverloadedError } from '../../../src/index.js'
import { coreOf } from '../../../src/node/internals.js'
import type { TestMesh } from '../../../src/testing.js'
import { meshAfter, virtualMesh } from '../virtual-mesh.js'

const KEY = 'minecraft:key'
const VOTE = { operationId: 'vote' }
const mailboxOf = (node: MeshNode) => node.storage('mailbox')
const collect = async (node: MeshNode) => (await mailboxOf(node).take(KEY, 100)).amount

for (const [way, options] of [
  ['links', () => ({})],
  ['a backend', () => ({ backend: new MemoryBackend() })],
] as const)
  for (const verb of ['deposit', 'insert'] as const)
    t.test(
      `one ${verb} on three servers pays once over ${way}, although players take at once on all`,
      async (t) => {
        const { mesh, nodes } = await meshAfter(t, 8_000, 'abc', options())
        for (const node of nodes) mailboxOf(node)[verb](KEY, 2, VOTE)
        const amounts = await mesh.passUntil(Promise.all(nodes.map(collect)))
        t.equal(
          amounts.reduce((sum, amount) => sum + amount),
          2n,
        )
        await mesh.pass(2_000)
        for (const node of nodes) t.same([mailboxOf(node).quantity(KEY), node.duplicates.list()], [0n, []])
      },
    )

t.test('a duplicate confirms no optimistic withdrawal', async (t) => {
  const { mesh, nodes } = await meshAfter(t, 8_000, 'abc')
  for (const node of nodes) mailboxOf(node).deposit(KEY, 2, VOTE)
  const outcomes = await mesh.passUntil(
    Promise.all(nodes.map((node) => mailboxOf(node).withdrawNow(KEY, 2, { mode: 'optimistic' }).settled)),
  )
  t.same(outcomes.sort(), ['compensated', 'compensated', 'confirmed'])
  await mesh.pass(2_000)
  for (const node of nodes) t.same([mailboxOf(node).quantity(KEY), node.duplicates.list()], [0n, []])
})

t.test('the moves of a session wait for no check', async (t) => {
  const mesh = virtualMesh(t)
  const game = { player: { create: () => ({ [KEY]: 5 }), inventory: (bag: Record<string, number>) => bag } }
  const lobby = await mesh.startServer('lobby', game)
  await mesh.startServer('mine', game)
  await mesh.pass(8_000)
  const { session, state } = await mesh.passUntil(lobby.logIn('steve'))
  // The check now lasts for seconds.
  mesh.cut('lobby', 'mine')
  mailboxOf(lobby.node).deposit(KEY, 2, VOTE)
  const mailbox = session.storage('mailbox')
  mailbox.insert(KEY, 5)
  await mesh.passUntil(mailbox.take(KEY, 5))
  t.equal(state[KEY], 5)
  t.notOk(mailboxOf(lobby.node).tryWithdraw(KEY, 2), 'the deposit is still withheld')
})

t.test('only the deposit is withheld, and only until its check has ended', async (t) => {
  const { mesh, nodes } = await meshAfter(t, 8_000, 'abc')
  const mailbox = mailboxOf(nodes[0])
  mailbox.deposit(KEY, 3)
  mailbox.deposit(KEY, 2, VOTE)
  t.equal(mailbox.quantity(KEY), 5n)
  t.ok(mailbox.tryWithdraw(KEY, 3), 'the other items are free')
  await mesh.pass(1_000)
  t.ok(mailbox.tryWithdraw(KEY, 2), 'the check has ended although nobody waited for it')
  mailbox.deposit(KEY, 1, { operationId: 'next' })
  t.throws(() => mailbox.withdrawNow(KEY, 1), /1 is withheld while the servers compare operation ids/)
  const { shortfall } = await mailbox.take(KEY, 1, { timeoutMs: 0 })
  t.match(shortfall, { message: /^1 is withheld while/, locked: { unsaved: 1n } })
})

t.test("a take that times out on another server's deposit names that cause too", async (t) => {
  const { mesh, nodes } = await meshAfter(t, 8_000, 'abc')
  const [a, b] = nodes
  for (const other of 'ab') mesh.cut('c', other)
  mailboxOf(a).deposit(KEY, 2, VOTE)
  await mesh.pass(500)
  const { shortfall } = await mesh.passUntil(mailboxOf(b).take(KEY, 2, { timeoutMs: 1_000 }))
  t.equal(shortfall?.message, '2 are not saved yet, or withheld while the servers compare operation ids')
})

t.test('a server with nobody in reach withholds nothing', async (t) => {
  const { mesh, nodes } = await meshAfter(t, 8_000, 'abc')
  for (const other of 'bc') mesh.cut('a', other)
  await mesh.pass(30_000)
  mailboxOf(nodes[0]).deposit(KEY, 2, VOTE)
  t.ok(mailboxOf(nodes[0]).tryWithdraw(KEY, 2))
})

t.test('a server that has just been cut off keeps a take from the items for ten seconds', async (t) => {
  const { mesh, nodes } = await meshAfter(t, 8_000, 'abc')
  const [a, b] = nodes
  for (const other of 'ab') mesh.cut('c', other)
  for (const node of [a, b]) mailboxOf(node).deposit(KEY, 2, VOTE)
  t.equal(await mesh.passUntil(collect(a)), 0n, 'it may only be frozen')
  await mesh.pass(1_000)
  t.equal(await mesh.passUntil(collect(a)), 2n)
  await mesh.pass(10_000)
  t.equal(await mesh.passUntil(collect(b)), 0n, 'and the others still agree on one deposit')
})

for (const [fault, strike] of Object.entries({
  crashed: (mesh: TestMesh) => mesh.crash('c'),
  'a hung disk': (mesh: TestMesh) => mesh.stallDisk('c'),
  'a full disk': (mesh: TestMesh) => mesh.fillDisk('c'),
}))
  t.test(`a bystander that has ${fault} does not keep a take from the items`, async (t) => {
    const { mesh, nodes } = await meshAfter(t, 8_000, 'abc')
    const [a, , c] = nodes
    strike(mesh)
    if (fault !== 'crashed') mailboxOf(c).deposit('minecraft:coal', 1)
    for (const operationId of ['first', 'second']) {
      mailboxOf(a).deposit(KEY, 2, { operationId })
      t.equal(await mesh.passUntil(collect(a)), 2n)
      await mesh.pass(20_000)
    }
  })

/** The server `b` is late from the moment of its deposit. The times are virtual. */
const DELAYS = {
  'a slow disk': (mesh: TestMesh) => {
    mesh.stallDisk('b', { syncMs: 2_500 })
    return mesh.pass(10_000)
  },
  'a hung disk': (mesh: TestMesh) => {
    mesh.stallDisk('b')
    return mesh.pass(25_000)
  },
  'a freeze': (mesh: TestMesh) => mesh.freeze('b', 8_000),
}

for (const [fault, delay] of Object.entries(DELAYS))
  for (const order of ['bc', 'cb'])
    t.test(`a vote pays once although ${fault} delays a server (${order})`, async (t) => {
      const { mesh, nodes } = await meshAfter(t, 8_000, 'abc')
      const [a, b, c] = nodes
      let paid = 0n
      let isPlaying = true
      const play = async (name: string, node: MeshNode) => {
        for (; isPlaying; await mesh.sleep(name, 100)) {
          try {
            paid += mailboxOf(node).tryWithdraw(KEY, 2)?.amount ?? 0n
          } catch (error) {
            if (!(error instanceof OverloadedError)) throw error
          }
        }
      }
      if (order === 'cb') mailboxOf(c).deposit(KEY, 2, VOTE)
      await mesh.pass(1)
      mailboxOf(b).deposit(KEY, 2, VOTE)
      if (order === 'bc') mailboxOf(c).deposit(KEY, 2, VOTE)
      const playing = Promise.all([play('b', b), play('c', c)])
      await delay(mesh)
      mesh.heal()
      await mesh.pass(45_000)
      isPlaying = false
      await mesh.passUntil(playing)
      t.same([paid, mailboxOf(a).quantity(KEY), a.duplicates.list()], [2n, 0n, []])
    })

t.test('a rival on a disk that hangs for good withholds a deposit for half a minute', async (t) => {
  const { mesh, nodes } = await meshAfter(t, 8_000, 'abc')
  const [a, b] = nodes
  mesh.stallDisk('b')
  for (const node of [a, b]) mailboxOf(node).deposit(KEY, 2, VOTE)
  await mesh.pass(28_000)
  t.notOk(mailboxOf(a).tryWithdraw(KEY, 2))
  await mesh.pass(4_000)
  t.ok(mailboxOf(a).tryWithdraw(KEY, 2))
  mailboxOf(a).deposit(KEY, 1, { operationId: 'next' })
  t.equal(await mesh.passUntil(collect(a)), 1n, 'and no later one')
  mesh.heal()
})

t.test('a duplicate stays withheld while no majority lets its server take it back', async (t) => {
  const { mesh, nodes } = await meshAfter(t, 8_000, 'abcde')
  const [a, b] = nodes
  for (const name of 'cde') mesh.crash(name)
  await mesh.pass(20_000)
  for (const node of [a, b]) mailboxOf(node).deposit(KEY, 2, VOTE)
  await mesh.pass(10_000)
  t.equal((await mesh.passUntil(collect(a))) + (await mesh.passUntil(collect(b))), 2n)
  const [duplicate] = b.duplicates.list()
  b.duplicates.resolve(duplicate!)
  await mesh.pass(2_000)
  t.equal(await mesh.passUntil(collect(b)), 2n, 'until an operator lets it stand')
})

t.test('the earlier deposit of a server that has just restarted is waited for', async (t) => {
  const { mesh, nodes } = await meshAfter(t, 8_000, 'abc')
  const [a, , c] = nodes
  await mesh.passUntil(c.stop())
  const restarted = await mesh.start('c')
  await mesh.pass(500)
  t.ok(coreOf(restarted).durableState.committer.numberingHeld, 'it cannot send its writes yet')
  mailboxOf(restarted).deposit(KEY, 2, VOTE)
  await mesh.pass(10)
  mailboxOf(a).deposit(KEY, 2, VOTE)
  const [here, there] = await mesh.passUntil(Promise.all([collect(a), collect(restarted)]))
  await mesh.pass(5_000)
  t.same([here + there, mailboxOf(a).quantity(KEY), a.duplicates.list()], [2n, 0n, []])
})

t.test(
  'a server that stops right after its duplicate keeps it from the keeper, and takes it back later',
  async (t) => {
    const { mesh, nodes } = await meshAfter(t, 0, 'abc')
    const [a, , c] = nodes
    await mesh.start('keeper', { keeper: true })
    await mesh.pass(10_000)
    for (const node of [a, c]) mailboxOf(node).deposit(KEY, 2, VOTE)
    await mesh.passUntil(c.stop())
    await mesh.pass(2_000)
    t.equal(await mesh.passUntil(collect(a)), 2n)
    await mesh.start('c')
    await mesh.pass(1_000)
    t.equal(await mesh.passUntil(collect(a)), 0n)
    await mesh.pass(10_000)
    t.same([mailboxOf(a).quantity(KEY), a.duplicates.list()], [0n, []])
  },
)

t.test('a server that leaves right after its duplicate takes it back first', async (t) => {
  const { mesh, nodes } = await meshAfter(t, 8_000, 'abcd')
  const [a, , c] = nodes
  for (const node of [a, c]) mailboxOf(node).deposit(KEY, 2, VOTE)
  await mesh.passUntil(c.stop({ depart: true }))
  await mesh.pass(2_000)
  t.same([mailboxOf(a).quantity(KEY), a.duplicates.list()], [2n, []])
})
