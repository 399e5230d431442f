import t from 'tap'
import { MessageType } from '../../src/base/codec/message-type.js'
import { TestMesh } from '../../src/testing/test-mesh.js'
import { gameOf, type Json, move } from './virtual-game.js'

/** The takes of a request may wait for three round trips in all, so waits in a row would leave most of them empty. */
const WAIT = { timeoutMs: 300 }
/** The number of the second server of a mesh. */
const FACTORY = 1
/** How a request for rights in the shared partition begins. A relayed delta names the same items. */
const BORROW = Buffer.of(MessageType.borrow, 0x60)
const kinds = Array.from({ length: 50 }, (_, number) => `part_${number}`)
const amountsOf = (results: Json[]) => results.map(({ amount, error }) => error?.code ?? amount)

async function farFromTheHolder(mesh: TestMesh) {
  const [mine, factory] = [await mesh.start('mine', { kind: 'keeper' }), await mesh.start('factory')]
  const vault = mine.storage('vault')
  for (const item of kinds) vault.deposit(item, 1_000)
  await mesh.pass(5_000)
  const game = gameOf(mesh, factory)
  const request = async (operations: unknown[]) =>
    game.send({ client: 'game', sequence: (await game.runner.lastSequence('game')) + 1, operations })
  const heldHere = async (item: string) =>
    (await mesh.passUntil(factory.storage('vault').list({ items: [item] }))).entries[0]!.available
  return { ...game, factory, heldHere, request, vault }
}

t.test('the takes of a request share a round trip, and a repeat takes nothing more', async (t) => {
  await using mesh = new TestMesh({ roundTripMs: 100 })
  const { send, vault } = await farFromTheHolder(mesh)
  const request = {
    client: 'game',
    sequence: 1,
    operations: kinds.map((item) => move('take', item, 20, WAIT)),
  }
  const results = await send(request)
  t.same(amountsOf(results), Array(50).fill('20'))
  t.same(await send(request), results)
  await mesh.pass(1_000)
  t.equal(vault.totals().items, 50n * 980n)
})

t.test('so do takes of one item, batches and trades, which are applied in order', async (t) => {
  await using mesh = new TestMesh({ roundTripMs: 100 })
  const { request } = await farFromTheHolder(mesh)
  const results = await request([
    ...Array.from({ length: 12 }, () => move('take', 'part_0', 90, WAIT)),
    ...kinds
      .slice(1, 10)
      .map((item) => ({ op: 'batch', storage: 'vault', writes: [{ item, withdraw: 5 }], ...WAIT })),
    ...kinds
      .slice(10, 20)
      .map((item) => ({ op: 'trade', storage: 'vault', steps: [{ item, take: 5 }], ...WAIT })),
    move('deposit', 'part_0', 7),
    move('take', 'part_0', 90, WAIT),
  ])
  t.same(amountsOf(results), [...Array(11).fill('90'), '10', ...Array(19).fill(undefined), '7', '7'])
})

t.test('so do the takes of a session, whose positions keep their order', async (t) => {
  await using mesh = new TestMesh({ roundTripMs: 100 })
  const { call, request } = await farFromTheHolder(mesh)
  const { mark: session, position } = await call({ op: 'saves.open', scope: { world: 'factory' } })
  const [, ...results] = await request([
    { op: 'saves.confirm', session, position },
    ...kinds.map((item) => move('take', item, 20, { ...WAIT, session })),
  ])
  t.same(amountsOf(results), Array(50).fill('20'))
  t.same(
    results.map((result) => result.position - results[0].position),
    kinds.map((_, index) => index),
  )
})

t.test('nothing is borrowed for what a deposit feeds, or for what will be refused', async (t) => {
  await using mesh = new TestMesh({ roundTripMs: 100 })
  const { call, heldHere, request } = await farFromTheHolder(mesh)
  const { mark: unsaved } = await call({ op: 'saves.open', scope: { player: 'ann' } })
  const tooMuch = [
    { item: 'part_3', withdraw: 5 },
    { item: 'part_4', withdraw: 5_000 },
  ]
  const results = await request([
    move('take', 'part_0', 20),
    move('deposit', 'part_1', 20),
    move('take', 'part_1', 20),
    move('take', 'part_2', 20, { colour: 'red' }),
    { op: 'batch', storage: 'vault', writes: tooMuch },
    move('take', 'part_5', 20, { timeoutMs: 0 }),
    move('take', 'part_6', 20, { session: unsaved }),
    move('take', 'no such {item', 20),
    null,
  ])
  t.same(amountsOf(results), [
    ...['20', '20', '20', 'INVALID_ARGUMENT', 'INSUFFICIENT_RIGHTS'],
    ...['0', 'CONFLICT', 'INVALID_ARGUMENT', 'INVALID_ARGUMENT'],
  ])
  for (const item of kinds.slice(1, 6)) t.equal(await heldHere(item), 0n, item)
})

t.test(
  'a holder that does not answer costs the other takes nothing, and no loan outlasts its request',
  async (t) => {
    await using mesh = new TestMesh({ roundTripMs: 100 })
    const { request } = await farFromTheHolder(mesh)
    const away = await mesh.start('away')
    for (const item of ['gem', 'ruby']) away.storage('vault').deposit(item, 50)
    await mesh.pass(5_000)
    mesh.cut('away', 'factory')
    mesh.cut('away', 'mine')
    // The cut only delays what is sent, so the holder may still grant what it was asked for in time.
    const askedMs: number[] = []
    mesh.onFrame = (from, _to, sentUs, frame) => {
      const bytes = Buffer.from(frame)
      if (from === FACTORY && bytes.includes(BORROW) && bytes.includes('ruby')) askedMs.push(sentUs / 1_000)
    }
    const results = await request(['gem', 'ruby', ...kinds].map((item) => move('take', item, 20, WAIT)))
    t.same(amountsOf(results), ['0', '0', ...Array(50).fill('20')])
    const answeredMs = mesh.nowMs
    await mesh.pass(2_000)
    mesh.heal()
    await mesh.pass(20_000)
    t.same(
      askedMs.map((ms) => ms < answeredMs),
      [true],
    )
  },
)

t.test('a take leaves what is deposited during the request, unless it follows a fresh read', async (t) => {
  await using mesh = new TestMesh({ roundTripMs: 100 })
  const { request, vault } = await farFromTheHolder(mesh)
  for (const item of ['gem', 'ruby']) vault.deposit(item, 5)
  await mesh.pass(1_000)
  for (const item of ['gem', 'ruby']) vault.deposit(item, 2)
  const results = await request([
    move('take', 'part_0', 20),
    move('take', 'gem', 20),
    { op: 'quantity', storage: 'vault', item: 'ruby', level: 'QUORUM' },
    move('take', 'ruby', 20),
  ])
  t.same(amountsOf(results), ['20', '5', undefined, '7'])
})

const LEAVING_THEIR_ITEMS = {
  'a batch that fails': {
    op: 'batch',
    storage: 'vault',
    writes: ['iron', 'gold'].map((item) => ({ item, withdraw: 10 })),
  },
  'a take that runs out of time': move('take', 'iron', 10, { timeoutMs: 1 }),
}

for (const [name, first] of Object.entries(LEAVING_THEIR_ITEMS))
  t.test(`a take still waits for the items that ${name} has left`, async (t) => {
    await using mesh = new TestMesh({ roundTripMs: 20 })
    const [holder, away, node] = [await mesh.start('a'), await mesh.start('c'), await mesh.start('b')]
    holder.storage('vault').deposit('iron', 10)
    away.storage('vault').deposit('gold', 10)
    await mesh.pass(3_000)
    mesh.crash('c')
    await mesh.pass(10_000)
    const operations = [first, move('take', 'iron', 10)]
    const results = await gameOf(mesh, node).send({ client: 'game', sequence: 1, operations })
    t.equal(results[1].amount, '10')
  })
