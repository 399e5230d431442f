import t from 'tap'
import { TestMesh } from '../../src/testing/test-mesh.js'
import { gameOf, type Json, move } from './virtual-game.js'

const DEFERRED = { deferred: true }
const kinds = Array.from({ length: 20 }, (_, number) => `part_${number}`)

/** The server `mine` has the rights to 100 of each kind, and the game runs beside the other one. */
async function farFromTheHolder(mesh: TestMesh) {
  const [mine, lobby] = [await mesh.start('mine', { kind: 'keeper' }), await mesh.start('lobby')]
  for (const item of ['gem', ...kinds]) mine.storage('vault').deposit(item, 100)
  await mesh.pass(5_000)
  const game = gameOf(mesh, lobby)
  let sequence = 0
  const requestOf = (operations: object[]) => ({
    client: 'game',
    sequence: ++sequence,
    deferAfterMs: 20,
    operations,
  })
  /** Sends the deferred operations again in each tick, as a client does. */
  const finish = async (operations: object[]): Promise<{ results: Json[]; ticks: number }> => {
    const results = await game.send(requestOf(operations))
    const first = results.findIndex(({ deferred }) => deferred)
    if (first < 0) return { results, ticks: 0 }
    await mesh.pass(50)
    const rest = await finish(operations.slice(first))
    return { results: [...results.slice(0, first), ...rest.results], ticks: rest.ticks + 1 }
  }
  return { ...game, finish, lobby, requestOf }
}

t.test('a waiting take defers the operations of its caller, and nobody else', async (t) => {
  await using mesh = new TestMesh({ roundTripMs: 400 })
  const { finish, lobby, requestOf, send } = await farFromTheHolder(mesh)
  const ofBob = [move('take', 'gem', 10, { by: 'bob' }), move('insert', 'dirt', 1, { by: 'bob' })]
  const request = requestOf([...ofBob, move('insert', 'sand', 1, { by: 'ann' })])
  const results = await send(request)
  t.strictSame(results, [DEFERRED, DEFERRED, { amount: '1' }])
  await mesh.pass(1_000)
  t.strictSame(await send(request), results, 'a repeat gets the same answer, although the rights have come')
  t.strictSame(await finish(ofBob), { results: [{ amount: '10' }, { amount: '1' }], ticks: 0 })
  t.same(
    ['gem', 'dirt', 'sand'].map((item) => lobby.storage('vault').quantity(item)),
    [90n, 1n, 1n],
  )
})

t.test('the deferred takes of one caller share a round trip', async (t) => {
  await using mesh = new TestMesh({ roundTripMs: 200 })
  const { finish } = await farFromTheHolder(mesh)
  const { results, ticks } = await finish(kinds.map((item) => move('take', item, 20)))
  t.strictSame(results, Array(kinds.length).fill({ amount: '20' }))
  t.ok(ticks > 0 && ticks < kinds.length / 2, `${ticks} requests have followed the first`)
})

t.test(
  'the takes of one caller time out together, and none waits once the holder counts as dead',
  async (t) => {
    await using mesh = new TestMesh()
    const { finish, lobby } = await farFromTheHolder(mesh)
    mesh.cut('mine', 'lobby')
    const early = await finish(kinds.map((item) => move('take', item, 20, { timeoutMs: 500 })))
    t.match(early.results, Array(kinds.length).fill({ amount: '0' }))
    t.ok(early.ticks > 0 && early.ticks < kinds.length, `${early.ticks} requests have followed the first`)
    await mesh.pass(10_000)
    t.match(
      lobby.members.list().find(({ serverId }) => serverId === 'mine'),
      { status: 'dead' },
    )
    const shortfall = { message: /mine, which is away/ }
    t.match(await finish([move('take', 'gem', 1)]), { results: [{ amount: '0', shortfall }], ticks: 0 })
  },
)
