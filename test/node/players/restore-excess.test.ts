import t, { type Test } from 'tap'
import type { DefaultsVersion } from '../../../src/server/defaults.js'
import { COIN, dealers } from './dealers.js'

const [STONE, BRICK] = ['game:stone', 'game:brick']

/** Ann takes 640 stone from a storage, builds with it, and loses 100 of her 1,000 coins. */
async function builder(t: Test, defaults: DefaultsVersion = '0.10') {
  const scene = await dealers(t, defaults)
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

t.test('under earlier defaults the excess returns, and the plan names it', async (t) => {
  const { restore } = await builder(t, '0.9')
  t.match(await restore(), { changes: [COINS, STONES], excess: [STONES], withheld: [], uncovered: [] })
})

t.test('a kind returns up to its earlier amount, however often it was picked up', async (t) => {
  const { ann, chest, give, restore } = await dealers(t, '0.10')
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
  t.match(await restore({ pattern: '*' }), { changes: [COINS], withheld: [STONES] })
  t.match(await restore({ acceptDoubling: true }), { changes: [{ item: BRICK, amount: -160n }, STONES] })
})

t.test('banked items that nothing accounts for still need consent, and the refusal names them', async (t) => {
  const { ann, restore } = await builder(t)
  ann.state[BRICK] = 160
  ann.session.storage('yard').insert(BRICK, 160)
  await t.rejects(restore(), { message: /cannot pay for the game:brick.*--pattern/ })
  t.match(await restore({ pattern: COIN }), { changes: [COINS], excess: [] })
})
