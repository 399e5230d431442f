import assert from 'node:assert/strict'
import t from 'tap'
import { NoQuorumError, OutcomeUnknownError } from '../../../src/base/model/errors.js'
import { serverOfReplica } from '../../../src/base/model/identity.js'
import { holdsWithin } from '../../../src/base/util/deadline.js'
import { readTextFile } from '../../../src/base/util/text-file.js'
import { inspect } from '../../../src/node/inspect.js'
import { coreOf } from '../../../src/node/internals.js'
import type { MeshNode } from '../../../src/node/mesh-node.js'
import { TestMesh } from '../../../src/testing/test-mesh.js'
import { stopWithoutReport } from '../stop-without-report.js'
import { meshAfter } from '../virtual-mesh.js'

const DIRT = 'minecraft:dirt'

t.test('servers that are gone for good are reclaimed with all that they had', async (t) => {
  await using mesh = new TestMesh()
  const [a, b, c, d, e] = [
    await mesh.start('a'),
    await mesh.start('b'),
    await mesh.start('c'),
    await mesh.start('d'),
    await mesh.start('e'),
  ]
  await mesh.passUntil(Promise.all([a, b, c, d, e].map((node) => node.ready)))
  for (const node of [a, b, c, d, e]) node.storage('vault').deposit(DIRT, 10)
  await mesh.pass(3_000)
  mesh.crash('d')
  mesh.crash('e')
  await mesh.pass(20_000)
  t.equal(a.storage('vault').quantity(DIRT), 50n)
  await mesh.passUntil(a.members.retire(['d', 'e']))
  for (let waited = 0; a.status().retiring.length > 0 && waited < 60; waited++) await mesh.pass(1_000)
  t.same(a.status().retiring, [])
  for (const node of [a, b, c]) {
    const { partitions } = inspect(node)
    t.same(
      partitions
        .get('')!
        .replicas()
        .map(({ replica }) => replica[0])
        .sort(),
      ['a', 'b', 'c'],
    )
    t.equal(node.storage('vault').quantity(DIRT), 50n)
  }
  const taken = await mesh.passUntil(b.storage('vault').withdraw(DIRT, 50, { mode: 'optimistic' }))
  t.equal(await mesh.passUntil(taken.settled), 'confirmed')
})

t.test(
  'a server that was retired and comes back begins as a new one, and lists what nobody knew',
  async (t) => {
    await using mesh = new TestMesh()
    const [a, b, c] = [await mesh.start('a'), await mesh.start('b'), await mesh.start('c')]
    await mesh.passUntil(Promise.all([a, b, c].map((node) => node.ready)))
    c.storage('vault').deposit(DIRT, 10)
    await mesh.pass(3_000)
    for (const other of ['a', 'b']) mesh.cut('c', other)
    c.storage('vault').deposit(DIRT, 5)
    t.ok(c.storage('vault').tryWithdraw(DIRT, 2))
    await mesh.pass(20_000)
    await mesh.passUntil(a.members.retire(['c']))
    await mesh.pass(10_000)
    t.same(a.status().retiring, [])
    mesh.heal()
    for (let waited = 0; isWritable(c) && waited < 60; waited++) await mesh.pass(1_000)
    t.throws(() => c.storage('vault').deposit(DIRT, 1), { code: 'SERVER_RETIRED' })
    mesh.crash('c')
    const again = await mesh.start('c')
    await mesh.passUntil(again.ready)
    await mesh.pass(10_000)
    for (const node of [a, b, again]) t.equal(node.storage('vault').quantity(DIRT), 10n)
    const { disk } = coreOf(again).environment
    const names = await mesh.passUntil(disk.list('/data'))
    const list = names.find((name) => name.startsWith('unsent-'))
    const text = await mesh.passUntil(readTextFile(disk, `/data/${list}`, 1e6))
    t.same(
      text!
        .trim()
        .split('\n')
        .map((line) => JSON.parse(line)),
      [{ type: 'items', storage: 'vault', item: DIRT, change: '3', is_exact: true }],
    )
    again.storage('vault').deposit(DIRT, 1)
    await mesh.pass(3_000)
    t.equal(a.storage('vault').quantity(DIRT), 11n)
  },
)

t.test(
  'a server that is retired twice before it can list its writes lists them all as inexact',
  async (t) => {
    await using mesh = new TestMesh()
    const [a, b, c] = [await mesh.start('a'), await mesh.start('b'), await mesh.start('c')]
    await mesh.passUntil(Promise.all([a, b, c].map((node) => node.ready)))
    const retireAndRestart = async (node: MeshNode, amount: number) => {
      await mesh.pass(10_000)
      for (const other of ['a', 'b']) mesh.cut('c', other)
      node.storage('vault').deposit(DIRT, amount)
      await mesh.pass(20_000)
      await mesh.passUntil(a.members.retire(['c']))
      await mesh.pass(10_000)
      mesh.heal()
      for (let waited = 0; isWritable(node) && waited < 60; waited++) await mesh.pass(1_000)
      mesh.crash('c')
      return mesh.start('c')
    }
    c.storage('vault').deposit(DIRT, 10)
    const second = await retireAndRestart(c, 5)
    coreOf(second).returned.taken = () => undefined
    const third = await retireAndRestart(second, 7)
    await mesh.pass(10_000)
    const { disk } = coreOf(third).environment
    const lists = (await mesh.passUntil(disk.list('/data'))).filter((name) => name.startsWith('unsent-'))
    const texts = await mesh.passUntil(
      Promise.all(lists.map((name) => readTextFile(disk, `/data/${name}`, 1e6))),
    )
    t.same(
      texts.map((text) => JSON.parse(text!)),
      [
        { type: 'items', storage: 'vault', item: DIRT, change: '15', is_exact: false },
        { type: 'items', storage: 'vault', item: DIRT, change: '7', is_exact: true },
      ],
    )
  },
)

t.test('rights that an unknown server had granted to a retired one are not lost', async (t) => {
  await using mesh = new TestMesh()
  const [a, , c] = [await mesh.start('a'), await mesh.start('b'), await mesh.start('c')]
  await mesh.pass(10_000)
  const d = await mesh.start('d')
  for (const member of ['a', 'b']) for (const other of ['c', 'd']) mesh.cut(member, other)
  d.storage('vault').deposit(DIRT, 30)
  await mesh.pass(3_000)
  await mesh.passUntil(c.storage('vault').withdraw(DIRT, 20, { mode: 'optimistic' }))
  await mesh.pass(3_000)
  c.storage('vault').deposit(DIRT, 20)
  t.equal(d.storage('vault').tryWithdraw(DIRT, 11), undefined, 'it has granted 20')
  mesh.crash('c')
  await mesh.pass(20_000)
  await mesh.passUntil(a.members.retire(['c']))
  await mesh.pass(10_000)
  t.same(a.status().retiring, [])
  mesh.heal()
  await mesh.pass(60_000)
  for (const node of [a, d]) t.equal(node.storage('vault').quantity(DIRT), 30n)
  t.ok(d.storage('vault').tryWithdraw(DIRT, 30))
})

function isWritable(node: MeshNode): boolean {
  return coreOf(node).isWritable
}

t.test('who cannot be retired', async (t) => {
  await using mesh = new TestMesh()
  const [a, b, c] = [await mesh.start('a'), await mesh.start('b'), await mesh.start('c')]
  await mesh.passUntil(Promise.all([a, b, c].map((node) => node.ready)))
  await mesh.pass(2_000)
  const code = 'RETIREMENT_REFUSED'
  await t.rejects(a.members.retire(['a']), { code, reason: 'self' })
  await t.rejects(a.members.retire(['b']), { code, reason: 'alive' })
  await t.rejects(a.members.retire(['nobody']), { code, reason: 'unknown' })
  await t.rejects(a.members.retire([]), { code: 'INVALID_ARGUMENT' })
  mesh.crash('c')
  await mesh.pass(20_000)
  await t.rejects(a.members.retire(['c', 'b']), { code, reason: 'alive' })
  t.same(a.status().retiring, [], 'nothing half done')
  await mesh.passUntil(Promise.all([a.members.retire(['c']), b.members.retire(['c'])]))
  await mesh.pass(10_000)
  t.same(a.status().retiring, [])
  await mesh.passUntil(a.members.retire(['c']))
  t.same(a.status().retiring, [], 'a second time changes nothing')
})

t.test('a server that leaves leaves nothing behind', async (t) => {
  await using mesh = new TestMesh()
  const names = ['a', 'b', 'c', 'd']
  const nodes = []
  for (const name of names) nodes.push(await mesh.start(name))
  const [a, b, c, d] = nodes as [MeshNode, MeshNode, MeshNode, MeshNode]
  await mesh.passUntil(Promise.all(nodes.map((node) => node.ready)))
  for (const node of nodes) node.storage('vault').deposit(DIRT, 10)
  await mesh.pass(3_000)
  for (const [leaving, left] of [
    [a, [b, c, d]],
    [b, [c, d]],
    [c, [d]],
  ] as const) {
    await mesh.passUntil(leaving.stop({ depart: true }))
    await mesh.pass(15_000)
    for (const node of left) {
      t.same(node.status().retiring, [], `after ${leaving.identity.serverId}`)
      t.equal(node.storage('vault').quantity(DIRT), 40n)
      t.equal(inspect(node).partitions.get('')!.replicas().length, left.length)
      t.equal(node.raft.view()?.peers.length, left.length)
    }
    await mesh.passUntil(left[0].renames.create(`minecraft:x${left.length}`, `minecraft:y${left.length}`))
  }
  t.equal(d.storage('vault').withdrawNow(DIRT, 40).kind, 'backed')
  await t.rejects(d.stop({ depart: true }), { code: 'DEPARTURE_REFUSED', reason: 'no-peer' })
  d.storage('vault').deposit(DIRT, 1)
  const again = await mesh.start('a')
  await mesh.passUntil(again.ready)
  await mesh.pass(5_000)
  t.equal(again.storage('vault').quantity(DIRT), 1n, 'it comes back as a new server')
})

t.test('who cannot leave goes on', async (t) => {
  await using mesh = new TestMesh()
  const [a, b] = [await mesh.start('a', { worlds: ['nether'] }), await mesh.start('b')]
  await mesh.passUntil(Promise.all([a, b].map((node) => node.ready)))
  await mesh.pass(3_000)
  const code = 'DEPARTURE_REFUSED'
  await t.rejects(mesh.passUntil(a.stop({ depart: true })), { code, reason: 'last-host' })
  a.storage('vault').deposit(DIRT, 1)
  const c = await mesh.start('c')
  await mesh.passUntil(c.ready)
  await mesh.pass(10_000)
  mesh.crash('a')
  mesh.crash('b')
  await mesh.start('b', { peers: [] })
  await mesh.pass(2_000)
  mesh.crash('b')
  await t.rejects(mesh.passUntil(c.stop({ depart: true })), { code })
  c.storage('vault').deposit(DIRT, 1)
  await mesh.pass(1_000)
  t.equal(c.storage('vault').quantity(DIRT), 2n)
})

t.test('the only voter leaves to the other server', async (t) => {
  await using mesh = new TestMesh()
  const [a, b] = [await mesh.start('a'), await mesh.start('b')]
  await mesh.passUntil(Promise.all([a, b].map((node) => node.ready)))
  await mesh.pass(3_000)
  t.same(
    a.raft.view()?.peers.map(({ voter }) => voter),
    [true, false],
  )
  await mesh.passUntil(a.stop({ depart: true }))
  await mesh.pass(10_000)
  t.same(
    b.raft.view()?.peers.map(({ serverId, voter }) => [serverId, voter]),
    [['b', true]],
  )
  await mesh.passUntil(b.renames.create('minecraft:x', 'minecraft:y'))
  t.same(b.status().retiring, [])
})

t.test('one server reclaims others, one after the other', async (t) => {
  await using mesh = new TestMesh()
  const nodes = []
  for (const name of ['a', 'b', 'c', 'd', 'e']) nodes.push(await mesh.start(name))
  const [a, b, c, d, e] = nodes as [MeshNode, MeshNode, MeshNode, MeshNode, MeshNode]
  await mesh.passUntil(Promise.all(nodes.map((node) => node.ready)))
  for (const node of [c, d, e]) node.storage('vault').deposit(DIRT, 10)
  await mesh.pass(3_000)
  for (const name of ['e', 'd', 'c']) {
    mesh.crash(name)
    await mesh.pass(20_000)
    await mesh.passUntil(a.members.retire([name]))
    await mesh.pass(10_000)
    t.same(a.status().retiring, [], name)
    for (const node of [a, b]) t.equal(node.storage('vault').quantity(DIRT), 30n, name)
  }
})

t.test('the strong group outlives a voter that dies at any moment of its departure', async (t) => {
  for (const afterMs of [20, 60, 150, 300, 600]) {
    await using mesh = new TestMesh()
    const a = await mesh.start('a', { found: 'without-asking' })
    const b = await mesh.start('b')
    await mesh.pass(3_000)
    a.stop({ depart: true }).catch(() => undefined)
    await mesh.pass(afterMs)
    mesh.crash('a')
    await mesh.start('a')
    await mesh.pass(15_000)
    await t.resolves(mesh.passUntil(b.anchors.list({ linearizable: true })), `${afterMs} ms`)
  }
})

/** Resolves when `c` has noted that it leaves, and its request to be fenced is on its way. */
async function untilFenceIsAsked(mesh: TestMesh, c: MeshNode, isLost: boolean): Promise<void> {
  const { store } = coreOf(c).registry.parts
  const { transact } = store
  const asked = new Promise<void>((resolve) => {
    store.transact = (transaction, options) => {
      const isFence = transaction.success.some((write) => 'key' in write && write.key === 'retired/c')
      if (isFence) resolve()
      return isFence && isLost ? new Promise(() => undefined) : transact.call(store, transaction, options)
    }
  })
  c.stop({ depart: true }).catch(() => undefined)
  await mesh.passUntil(asked)
}

t.test('a server that crashes at the end of its departure loses no deposit after its restart', async (t) => {
  const outcomes = new Set<string>()
  for (const afterMs of [0, 1, 6, 14]) {
    await using mesh = new TestMesh()
    const [a, , c] = [await mesh.start('a'), await mesh.start('b'), await mesh.start('c')]
    await mesh.pass(4_000)
    await untilFenceIsAsked(mesh, c, afterMs === 0)
    await mesh.pass(afterMs)
    mesh.crash('c')
    let again = await mesh.start('c')
    t.throws(() => again.storage('vault').deposit(DIRT, 100), {
      code: 'NOT_RUNNING',
      message: /in the middle of `leave`/,
    })
    const outcome = await mesh.passUntil(
      again.ready.then(
        () => 'stays',
        ({ code }) => code as string,
      ),
    )
    outcomes.add(outcome)
    await mesh.pass(1_000)
    mesh.crash('c')
    again = await mesh.start('c')
    await mesh.passUntil(again.storage('vault').deposit(DIRT, 100).durable)
    await mesh.pass(15_000)
    t.equal(a.storage('vault').quantity(DIRT), 100n, `${afterMs} ms: ${outcome}`)
  }
  t.same([...outcomes].sort(), ['SERVER_RETIRED', 'stays'])
})

t.test('a server whose request to leave found no majority takes deposits at its next start', async (t) => {
  await using mesh = new TestMesh()
  const [, , c] = [await mesh.start('a'), await mesh.start('b'), await mesh.start('c')]
  await mesh.pass(4_000)
  coreOf(c).registry.parts.store.transact = () => Promise.reject(new NoQuorumError('no majority'))
  await mesh.passUntil(c.stop({ depart: true }))
  const again = await mesh.start('c')
  t.doesNotThrow(() => again.storage('vault').deposit(DIRT, 1))
})

t.test('a retirement that waits for a majority does not fence the voter that brings it back', async (t) => {
  await using mesh = new TestMesh()
  await mesh.start('a', { found: 'without-asking' })
  const b = await mesh.start('b')
  await mesh.pass(3_000)
  mesh.crash('a')
  await mesh.pass(6_000)
  const outcome = b.members.retire(['a'], { timeoutMs: 30_000 }).catch((error: unknown) => error)
  await mesh.start('a')
  t.match(await mesh.passUntil(outcome), { code: 'RETIREMENT_REFUSED' })
  await t.resolves(mesh.passUntil(b.anchors.list({ linearizable: true })))
})

/** `b` is retired and has come back. Its retirement waits for `e`, which is down. */
async function returnDuringRetirement(mesh: TestMesh, before: (a: MeshNode, b: MeshNode) => Promise<void>) {
  const [a, former] = [await mesh.start('a'), await mesh.start('b')]
  for (const server of ['c', 'd', 'e']) await mesh.start(server)
  await mesh.pass(10_000)
  await before(a, former)
  await mesh.pass(3_000)
  mesh.crash('b')
  mesh.crash('e')
  await mesh.pass(10_000)
  await mesh.passUntil(a.members.retire(['b']))
  await mesh.start('b')
  await mesh.pass(3_000)
  mesh.crash('b')
  const b = await mesh.start('b')
  await mesh.pass(10_000)
  assert.deepEqual(a.status().retiring[0]?.waitsFor, ['e'])
  const finish = async () => {
    await mesh.start('e')
    await mesh.pass(30_000)
  }
  return { a, b, finish }
}

t.test('a server leaves before its former incarnation is reclaimed', async (t) => {
  await using mesh = new TestMesh()
  const { a, b, finish } = await returnDuringRetirement(mesh, async (_, former) => {
    former.storage('vault').deposit(DIRT, 10)
  })
  b.storage('vault').deposit(DIRT, 5)
  t.equal((await mesh.passUntil(b.stop({ depart: true }))).notLeft, undefined)
  await finish()
  t.same(a.status().retiring, [])
  t.equal((await mesh.passUntil(a.storage('vault').take(DIRT, 64))).amount, 15n)
})

t.test('a compensation that another server has reclaimed is acknowledged there', async (t) => {
  await using mesh = new TestMesh()
  let id = ''
  const { a, b, finish } = await returnDuringRetirement(mesh, async (a, former) => {
    await mesh.passUntil(a.storage('vault').deposit(DIRT, 10).reached('STRONG'))
    a.storage('vault').withdrawNow(DIRT, 10, { mode: 'optimistic' })
    id = former.storage('vault').withdrawNow(DIRT, 10, { mode: 'optimistic' }).id!
  })
  await finish()
  t.same(b.withdrawals.compensations(), [])
  t.same([b.withdrawals.acknowledge(id), a.withdrawals.acknowledge(id)], [false, true])
})

async function successorsAfterCrash(mesh: TestMesh, node: MeshNode, lost: string) {
  mesh.crash(lost)
  await mesh.pass(20_000)
  await mesh.passUntil(node.members.retire([lost]))
  for (let waited = 0; node.status().retiring[0]?.phase === 'fenced' && waited < 2_000; waited++)
    await mesh.pass(5)
  return node.status().retiring[0]?.waitsFor
}

t.test('a keeper succeeds a retired server, or else a voter', async (t) => {
  for (const keeper of [true, false]) {
    await using mesh = new TestMesh()
    const voter = await mesh.start('b')
    const nodes = [
      voter,
      await mesh.start('a', { role: 'member' }),
      await mesh.start('c', { keeper }),
      await mesh.start('d'),
    ]
    await mesh.passUntil(Promise.all(nodes.map((node) => node.ready)))
    nodes[3]!.storage('vault').deposit(DIRT, 10)
    await mesh.pass(3_000)
    t.strictSame(await successorsAfterCrash(mesh, voter, 'd'), [keeper ? 'c' : 'b'])
  }
})

t.test('a game server inherits what is still to be taken back from players', async (t) => {
  for (const kind of ['acknowledged', 'keeper', 'handed over']) {
    const isAcknowledged = kind === 'acknowledged'
    await using mesh = new TestMesh()
    const gameless = await mesh.start('a', { keeper: true })
    const game = await mesh.start('b')
    const lost = await mesh.start('c', { role: 'member' })
    // A match server must not be preferred, since it would lock the inherited rights whenever it is off.
    await mesh.start('match', { role: 'member' })
    if (kind === 'handed over') await mesh.start('z', { keeper: true })
    await mesh.passUntil(Promise.all([gameless, game, lost].map((node) => node.ready)))
    await mesh.passUntil(game.storage('vault').deposit(DIRT, 10).reached('STRONG'))
    game.storage('vault').withdrawNow(DIRT, 10, { mode: 'optimistic' })
    const id = lost.storage('vault').withdrawNow(DIRT, 10, { mode: 'optimistic' }).id!
    await mesh.pass(30_000)
    const compensated = (node: MeshNode) =>
      node.withdrawals.compensations().map((withdrawal) => withdrawal.id)
    assert.deepEqual(compensated(lost), [id])
    if (isAcknowledged) lost.withdrawals.acknowledge(id)
    if (kind === 'handed over') await mesh.passUntil(gameless.handOver())
    await mesh.pass(3_000)
    t.strictSame(await successorsAfterCrash(mesh, gameless, 'c'), [isAcknowledged ? 'a' : 'b'], kind)
    await mesh.pass(30_000)
    t.strictSame([compensated(gameless), compensated(game)], [[], isAcknowledged ? [] : [id]])
  }
})

t.test('a retired server that still runs does not refuse the name of a new one', async (t) => {
  await using mesh = new TestMesh()
  const nodes = [await mesh.start('a'), await mesh.start('b'), await mesh.start('c')]
  const match = await mesh.start('match', { role: 'member' })
  await mesh.passUntil(Promise.all([...nodes, match].map((node) => node.ready)))
  await mesh.pass(3_000)
  mesh.crash('c')
  await mesh.pass(20_000)
  await mesh.passUntil(nodes[0]!.members.retire(['c']))
  await mesh.pass(10_000)
  await mesh.passUntil(match.stop({ depart: true }))
  const retired = await mesh.start('c')
  await t.rejects(mesh.passUntil(retired.ready), { code: 'SERVER_RETIRED' })
  await mesh.pass(10_000)
  const next = await mesh.start('match', { role: 'member', dataDir: '/empty' })
  await mesh.passUntil(next.ready)
  await mesh.pass(30_000)
  t.equal(next.status().nameRefused, undefined)
})

t.test('a departure whose answer is lost has succeeded once the peers refuse the server', async (t) => {
  await using mesh = new TestMesh()
  const nodes = [await mesh.start('a'), await mesh.start('b'), await mesh.start('c', { role: 'member' })]
  await mesh.passUntil(Promise.all(nodes.map((node) => node.ready)))
  await mesh.pass(3_000)
  const { environment, registry, returned } = coreOf(nodes[2]!)
  const { store } = registry.parts
  const transact = store.transact.bind(store)
  t.capture(store, 'transact', async (...request: Parameters<typeof transact>) => {
    await transact(...request)
    await holdsWithin(environment, () => returned.error !== undefined, 5_000)
    throw new OutcomeUnknownError('no outcome came back in time')
  })
  t.equal((await mesh.passUntil(nodes[2]!.stop({ depart: true }))).notLeft, undefined)
})

t.test('a leaving server stops waiting for an answer once the peers refuse it', async (t) => {
  const { mesh, nodes } = await meshAfter(t, 6_000, 'abc')
  const { registry, strong } = coreOf(nodes[2])
  const { store } = registry.parts
  const transact = store.transact.bind(store)
  t.capture(store, 'transact', (...request: Parameters<typeof transact>) => {
    t.capture(strong, 'receive', () => undefined)
    return transact(...request)
  })
  const { notLeft } = await mesh.passUntil(nodes[2].stop({ depart: true }), { timeoutMs: 10_000 })
  t.equal(notLeft, undefined)
})

t.test('a leaving server learns that it has left, although all voters leave while it stalls', async (t) => {
  const { mesh, nodes } = await meshAfter(t, 8_000, 'abcdefgh', { raft: { maxVoters: 3 } })
  await mesh.passUntil(stopWithoutReport(nodes[7]!))
  const leaver = nodes[6]!
  const { store } = coreOf(leaver).registry.parts
  const requests = t.capture(store, 'transact', store.transact.bind(store))
  t.strictSame(coreOf(leaver).strong.voters.map(serverOfReplica).sort(), ['a', 'b', 'c'])
  const leaving = leaver.stop({ depart: true })
  for (let waitedMs = 0; requests.calls.length === 0 && waitedMs < 5_000; waitedMs++) await mesh.pass(1)
  const others = nodes.slice(0, 3).map((voter) => voter.stop({ depart: true }))
  await mesh.freeze('g', 12_000)
  const reports = await mesh.passUntil(Promise.all([leaving, ...others]))
  t.strictSame(
    reports.map(({ notLeft }) => notLeft),
    Array(4).fill(undefined),
  )
})

for (const [stalled, moment] of [
  ['b', 'announced'],
  ['b', 'requested'],
  ['a', 'requested'],
] as const)
  t.test(
    `b learns that it has left, although ${stalled} stalls once the departure is ${moment}`,
    async (t) => {
      const { mesh, nodes } = await meshAfter(t, 6_000, 'abcde')
      const [, b, c] = nodes
      // An absent member keeps the retirement open, so that no refused link tells the leaving server of it.
      await mesh.passUntil(stopWithoutReport(nodes[4]!))
      const { store } = coreOf(b).registry.parts
      const requests = t.capture(store, 'transact', store.transact.bind(store))
      const hasCome = {
        announced: () =>
          c.members.list().some(({ serverId, status }) => serverId === 'b' && status === 'left'),
        requested: () => requests.calls.length > 0,
      }[moment]
      const leaving = b.stop({ depart: true })
      for (let waitedMs = 0; !hasCome() && waitedMs < 5_000; waitedMs++) await mesh.pass(1)
      t.ok(hasCome())
      // By then the server waits for the leader to take its vote.
      if (moment === 'announced') await mesh.pass(20)
      await mesh.freeze(stalled, 12_000)
      t.equal((await mesh.passUntil(leaving)).notLeft, undefined)
      await mesh.pass(1_000)
      t.strictSame(c.status().retiring, [{ serverId: 'b', phase: 'fenced', waitsFor: ['e'] }])
    },
  )
