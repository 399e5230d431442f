import t from 'tap'
import { type MeshNode, memorySaves } from '../../../src/index.js'
import { ADMISSION_PATIENCE_MS } from '../../../src/mesh/membership/joining.js'
import { TestMesh } from '../../../src/testing.js'
import { gameOf, move } from '../../game-api/virtual-game.js'
import { until } from '../../until.js'

const LAST = 'item_9'
const LOADING = /still loading/

/** A lobby with so many vaults that a load takes many turns. With `hasCopy`, the server `match` has run before they were filled. */
async function stocked(kinds = 10, { hasCopy = false } = {}) {
  const mesh = new TestMesh()
  const lobby = await mesh.start('lobby')
  if (hasCopy) {
    await loading(mesh)
    await mesh.pass(5_000)
    mesh.crash('match')
  }
  for (let kind = 0; kind < kinds; kind++) {
    for (let player = 0; player < 300; player++) lobby.storage(`vault:${player}`).deposit(`item_${kind}`, 64)
    await mesh.passUntil(lobby.flush())
  }
  await mesh.pass(3_000)
  return { mesh, lobby, [Symbol.asyncDispose]: () => mesh.stop() }
}

async function loading(mesh: TestMesh): Promise<MeshNode> {
  const match = await mesh.start('match', { role: 'member' })
  await mesh.passUntil(new Promise((linked) => match.on('linkUp', linked)))
  return match
}

async function logIn(mesh: TestMesh, node: MeshNode) {
  const bag: Record<string, number> = {}
  const add = (key: string, amount: number) => {
    bag[key] = (bag[key] ?? 0) + amount
    return Math.abs(amount)
  }
  const opening = node.saves.open(
    { player: 'steve' },
    {
      ...memorySaves().of('steve'),
      snapshot: () => bag,
      apply: () => undefined,
      inventory: {
        contents: () => Object.entries(bag).map(([item, amount]) => ({ item, amount })),
        insert: ({ key }, most) => add(key, most),
        extract: ({ key }, most) => add(key, -most),
      },
    },
  )
  return (await mesh.passUntil(opening)).storage('vault:7')
}

t.test('the calls of a loading server wait for what they lack', async (t) => {
  await using world = await stocked()
  const match = await loading(world.mesh)
  const vault = (number: number) => match.storage(`vault:${number}`)
  t.equal(match.status().standing, 'loading')
  const [taken, backed, optimistic, , drained] = await world.mesh.passUntil(
    Promise.all([
      vault(1).take(LAST, 64),
      vault(2).withdraw(LAST, 64, { mode: 'backed' }),
      vault(3).withdraw(LAST, 64, { mode: 'optimistic' }),
      vault(4).borrowingBatch([{ item: LAST, withdraw: 60 }]),
      vault(5).drain(),
    ]),
  )
  t.strictSame([taken.amount, backed.amount, optimistic.amount, vault(4).quantity(LAST)], [64n, 64n, 64n, 4n])
  t.strictSame([drained.removed.length, drained.interruptedBy], [10, undefined])
})

t.test('the game API says that its node is loading', async (t) => {
  await using world = await stocked(10, { hasCopy: true })
  const { begin } = gameOf(world.mesh, await loading(world.mesh))
  const take = move('take', 'absent', 1, { timeoutMs: 0 })
  const operations = [{ op: 'standing' }, { op: 'list', storage: 'vault' }, take]
  const [{ standing }, { incomplete }, { shortfall }] = await world.mesh.passUntil(
    begin({ client: 'game', sequence: 1, operations }),
  )
  t.strictSame(
    [standing, incomplete, shortfall.reason, shortfall.loading],
    ['loading', true, 'rights-unreachable', true],
  )
})

t.test('when their time is up they say that the server is loading', async (t) => {
  await using world = await stocked(10, { hasCopy: true })
  const { mesh } = world
  const match = await loading(mesh)
  const vault = match.storage('vault:7')
  const atOnce = { timeoutMs: 0 }
  const { amount, shortfall } = await vault.take(LAST, 64, atOnce)
  t.strictSame([amount, shortfall?.reason, shortfall?.loading], [0n, 'rights-unreachable', true])
  t.match(shortfall?.message, LOADING)
  await t.rejects(vault.withdraw(LAST, 1, { ...atOnce, mode: 'optimistic' }), {
    code: 'INSUFFICIENT_QUANTITY',
    message: LOADING,
  })
  await t.rejects(vault.borrowingBatch([{ item: LAST, withdraw: 1 }], atOnce), { message: LOADING })
  t.match((await vault.drain(atOnce)).interruptedBy?.message, LOADING)

  vault.deposit('bread', 3)
  t.equal(
    (await mesh.passUntil(vault.take('bread', 3), { timeoutMs: 20 })).amount,
    3n,
    'what was inserted here waits only for the disk',
  )
  await t.rejects(vault.take(LAST, 1, { signal: AbortSignal.abort() }), { code: 'ABORTED' })
})

t.test('a trade on a loading server waits, or says why it is refused', async (t) => {
  await using world = await stocked()
  const { mesh } = world
  // Only a server without a disk admits players before it has loaded, while its name is still held after a crash.
  const inMemory = { role: 'member', dataDir: undefined as never, durability: 'memory' } as const
  await mesh.start('match', inMemory)
  await mesh.pass(5_000)
  mesh.crash('match')
  const match = await mesh.start('match', inMemory)
  const vault = await logIn(mesh, match)
  await t.rejects(
    vault.trade([{ item: LAST, take: 1 }]),
    { code: 'TRADE_REFUSED', message: /has not loaded the storages/ },
    'alone, it cannot wait for anybody',
  )
  await mesh.passUntil(new Promise((linked) => match.on('linkUp', linked)))
  await t.rejects(vault.trade([{ item: LAST, take: 1 }], { timeoutMs: 0 }), {
    loading: true,
    message: LOADING,
  })
  await mesh.passUntil(vault.trade([{ item: LAST, take: 1 }]))
  t.equal(vault.quantity(LAST), 63n)
})

t.test('a window says that it is incomplete until the load is over, also if it stays empty', async (t) => {
  await using world = await stocked(10, { hasCopy: true })
  const pages = (await loading(world.mesh)).storage('empty').watch()
  const next = async () => (await world.mesh.passUntil(pages.next())).value.incomplete
  t.strictSame([await next(), await next()], [true, undefined])
  await pages.return?.()
})

t.test('a server is not ready from a peer that is loading', async (t) => {
  await using world = await stocked()
  const { lobby, mesh } = world
  const first = await mesh.start('first')
  const second = await mesh.start('second', { peers: [first.address] })
  mesh.cut('second', 'lobby')
  const kinds = second.ready.then(() => second.storage('vault:299').totals().kinds)
  t.equal(await mesh.passUntil(kinds), 10)
  t.equal(lobby.status().standing, 'ready')
})

t.test('a write at QUORUM does not wait for a loading server, and does for a ready one', async (t) => {
  await using world = await stocked()
  const { lobby, mesh } = world
  const match = await loading(mesh)
  await until(() => lobby.members.list().some(({ loading }) => loading), { mesh, stepMs: 1 })
  mesh.cut('match', 'lobby')
  await mesh.passUntil(lobby.storage('shop').deposit('coin', 1).reached('QUORUM'))
  const strong = lobby.storage('shop').read('coin', { level: 'STRONG' })
  await t.rejects(mesh.passUntil(strong), { code: 'READ_LEVEL_NOT_REACHED' })
  mesh.heal()
  await mesh.passUntil(match.ready)
  t.equal(await mesh.passUntil(match.storage('shop').read('coin', { level: 'QUORUM' })), 1n)
  await until(() => !lobby.members.list().some(({ loading }) => loading), { mesh })
  mesh.cut('match', 'lobby')
  const reached = lobby.storage('shop').deposit('coin', 1).reached('QUORUM')
  await t.rejects(mesh.passUntil(reached), { code: 'LEVEL_NOT_REACHED' })
})

t.test('without a majority of the former servers, a joiner is ready and stands in for them', async (t) => {
  for (const end of ['stop', 'crash'] as const) {
    await using world = await stocked()
    const { lobby, mesh } = world
    const mine = await mesh.start('mine')
    await mesh.passUntil(mine.ready)
    if (end === 'stop') await mesh.passUntil(mine.stop())
    else mesh.crash('mine')
    const match = await mesh.start('match')
    await mesh.pass(ADMISSION_PATIENCE_MS + 2_000)
    t.equal(match.status().standing, 'ready', `after a ${end}`)
    for (const node of [lobby, match])
      await mesh.passUntil(node.storage('shop').deposit('coin', 1).reached('QUORUM'))
  }
})

/** Two servers that the lobby knows to be loading. */
async function joiners(mesh: TestMesh, known: MeshNode) {
  const both = [await mesh.start('j1', { role: 'member' }), await mesh.start('j2', { role: 'member' })]
  await until(() => known.members.list().filter(({ loading }) => loading).length, { is: 2, mesh, stepMs: 1 })
  return both as [MeshNode, MeshNode]
}

t.test(
  'joiners make no quorum without a server that may have left them out, not even after a restart',
  async (t) => {
    await using world = await stocked(70)
    const { lobby, mesh } = world
    await joiners(mesh, lobby)
    for (const name of ['j1', 'j2']) mesh.cut('lobby', name)
    await mesh.passUntil(lobby.storage('shop').deposit('coin', 1).reached('QUORUM'))
    await mesh.passUntil(lobby.stop())
    for (const name of ['j1', 'j2']) mesh.crash(name)
    const options = { role: 'member', listen: { host: 'j1', port: 7001 }, peers: [lobby.address] } as const
    const first = await mesh.start('j1', options)
    await mesh.start('j2', { role: 'member', peers: [lobby.address, first.address] })
    await mesh.pass(20_000)
    const read = first.storage('shop').read('coin', { level: 'QUORUM' })
    await t.rejects(mesh.passUntil(read), { code: 'READ_LEVEL_NOT_REACHED' })
  },
)

t.test('a server that still takes the joiners for loading confirms nothing that a read misses', async (t) => {
  await using world = await stocked(70)
  const { lobby, mesh } = world
  const [, stale] = [await mesh.start('hub'), await mesh.start('stale')]
  await mesh.pass(10_000)
  const both = await joiners(mesh, stale)
  const others = ['lobby', 'j1', 'j2']
  for (const name of others) mesh.cut('stale', name)
  await mesh.passUntil(Promise.all(both.map(({ ready }) => ready)))
  await mesh.pass(20)
  for (const name of others) mesh.cut('hub', name)
  const outcome = (call: Promise<unknown>) => mesh.passUntil(call).then(String, () => 'refused')
  const write = await outcome(stale.storage('shop').deposit('coin', 1).reached('QUORUM'))
  const read = await outcome(lobby.storage('shop').read('coin', { level: 'QUORUM' }))
  t.ok(write === 'refused' || read !== '0', `the write is ${write}, and the read ${read}`)
})

t.test('new non-voters wait for a lobby that stalls', async (t) => {
  await using world = await stocked()
  const { lobby, mesh } = world
  const frozen = mesh.freeze('lobby', 8_000)
  const first = await mesh.start('j1', { role: 'member' })
  await mesh.start('j2', { role: 'member' })
  t.equal(await mesh.passUntil(first.ready.then(() => first.storage('vault:7').totals().kinds)), 10)
  await frozen
  t.equal(lobby.status().standing, 'ready')
})

t.test('a repeated withdrawal does not wait for the load', async (t) => {
  await using world = await stocked()
  const match = await loading(world.mesh)
  const vault = match.storage('own')
  vault.deposit('bread', 5)
  const withdraw = (options = {}) => vault.withdraw('bread', 5, { operationId: 'once', ...options })
  await world.mesh.passUntil(withdraw())
  t.equal(match.status().standing, 'loading')
  t.equal((await withdraw({ signal: AbortSignal.abort() })).amount, 5n)
})

t.test('non-voters that begin a mesh are ready once their last peer has come', async (t) => {
  await using mesh = new TestMesh()
  const options = { role: 'member', found: false } as const
  const first = await mesh.start('x', { ...options, peers: ['ws://z:7001'] })
  await mesh.start('y', { ...options, peers: [first.address, 'ws://z:7001'] })
  await mesh.pass(120_000)
  t.equal(first.status().standing, 'loading')
  await mesh.start('z', { ...options, listen: { host: 'z', port: 7001 } })
  await mesh.pass(70_000)
  t.equal(first.status().standing, 'ready')
})
