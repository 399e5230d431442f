import t, { type Test } from 'tap'
import { PutAway } from '../../src/desk/core/put-away.js'
import { COIN, dealers } from './dealers.js'

const [STONE, BRICK] = ['game:stone', 'game:brick']

/** Ann takes 640 stone from a storage, builds with it, and loses 100 of her 1,000 coins. */
async function builder(t: Test) {
  const scene = await dealers(t)
  const { ann, node, until } = scene
  node.storage('yard').deposit(STONE, 640)
  await until(ann.session.storage('yard').take(STONE, 640))
  Object.assign(ann.state, { [STONE]: 0, [COIN]: 900 })
  return scene
}

const COINS = { item: COIN, amount: 100n }
const STONES = { item: STONE, amount: 640n }

t.test('a restore returns a loss, and leaves out what the player has fetched and used up', async (t) => {
  const { restore } = await builder(t)
  const left = { excess: [STONES], withheld: [{ ...STONES, cause: 'doubt' }], needsConsent: false }
  t.match(await restore(), { ...left, changes: [COINS], uncovered: [] })
  t.match(await restore(), { ...left, changes: [] })
  t.match(await restore({ acceptItems: [STONE] }), {
    changes: [STONES],
    withheld: [],
    uncovered: [/more of/],
  })
})

t.test('a kind returns up to its earlier amount, however often it was picked up', async (t) => {
  const { ann, chest, give, restore } = await dealers(t)
  for (let round = 0; round < 20; round++) {
    ann.state[COIN]! -= 1
    chest.state[COIN] = 1
    give(chest, ann, 1)
  }
  ann.state[COIN]! -= 100
  t.match(await restore(), { changes: [COINS], withheld: [{ item: COIN, amount: 20n }] })
})

t.test('a restore does not take away what may have been crafted from the excess', async (t) => {
  const { ann, restore } = await builder(t)
  ann.state[BRICK] = 160
  await t.rejects(restore(), { message: /640 game:stone .* game:brick .*--pattern.*--accept-doubling/ })
  t.match(await restore({ pattern: '*' }), {
    changes: [COINS],
    withheld: [STONES],
    kept: [{ item: BRICK, amount: 160n }],
  })
  t.match(await restore({ acceptDoubling: true }), { changes: [{ item: BRICK, amount: -160n }, STONES] })
})

t.test('banked items that nothing accounts for still need consent, and the refusal names them', async (t) => {
  const { ann, restore } = await builder(t)
  ann.state[BRICK] = 160
  ann.session.storage('yard').insert(BRICK, 160)
  await t.rejects(restore(), { message: /cannot pay for the game:brick.*--pattern/ })
  t.match(await restore({ pattern: COIN }), { changes: [COINS], excess: [] })
})

for (const way of ['storage', 'chest'])
  t.test(`what has gone into a ${way} does not return, however often the restore is repeated`, async (t) => {
    const { ann, chest, give, mesh, node, restore, server, until } = await dealers(t)
    const putAway = (user: typeof ann, amount: number) =>
      way === 'chest' ? give(user, chest, amount) : user.session.storage('vault').insert(COIN, amount)
    node.storage('vault').deposit(COIN, 5_000)
    await until(ann.session.storage('vault').take(COIN, 5_000))
    ann.state[COIN] = 1_000
    for (let round = 0; round < 3; round++) {
      ann.state[COIN] -= 1_000
      chest.state[COIN] = 1_000
      give(chest, ann, 1_000)
    }
    await mesh.pass(5_000)
    putAway(ann, 900)
    ann.state[COIN] -= 100
    t.match(await restore(), { changes: [COINS], excess: [{ amount: 8_000n }] })
    const again = await until(server.logIn('ann'))
    putAway(again, 100)
    await until(again.session.close())
    t.match(await restore(), { changes: [], excess: [{ amount: 8_000n }], needsConsent: false })
  })

t.test('items that were banked, fetched again and then lost return without consent', async (t) => {
  const { ann, restore, until } = await dealers(t)
  ann.session.storage('vault').insert(COIN, 1_000)
  await until(ann.session.storage('vault').take(COIN, 100))
  ann.state[COIN] = 0
  t.match(await restore(), { changes: [COINS], excess: [] })
})

t.test('a move that a crash has undone puts nothing away, and fetches nothing', async (t) => {
  const left = (...moves: [deposited: number, withdrawn: number][]) => {
    const putAway = new PutAway()
    for (const [deposited, withdrawn] of moves)
      putAway.moved('vault', COIN, { deposited: BigInt(deposited), withdrawn: BigInt(withdrawn) })
    return Number(putAway.counts()[0]!.amount)
  }
  t.equal(left([0, 10], [0, -10]), 0)
  t.equal(left([10, 0], [-10, 0]), 0)
  t.equal(left([10, 0], [0, 30], [0, -30]), 10)
  t.equal(left([0, 30], [10, 0], [0, -30]), 10)
  t.equal(left([0, 30], [10, 0], [0, 4]), 6)
  t.equal(left([0, 30], [10, 0], [0, 10], [0, -10]), 10)
  t.equal(left([0, 30], [10, 0], [0, 14], [0, -14], [-10, 0]), 0)
})

t.test('the refusal to take a restore back offers no pattern, which would take nothing away', async (t) => {
  const { node, restore, server, until } = await builder(t)
  const { undo } = await restore()
  const again = await until(server.logIn('ann'))
  node.storage('yard').deposit(STONE, 1)
  await until(again.session.storage('yard').take(STONE, 1))
  again.state[STONE] = 0
  await until(again.session.close())
  await t.rejects(restore({ to: undo! }), { message: /nothing has changed\. Consent with acceptDoubling/ })
})
