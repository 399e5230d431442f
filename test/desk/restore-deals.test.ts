import t, { type Test } from 'tap'
import { unreconciledDeals } from '../../src/desk/core/deal-coverage.js'
import { COIN, dealers, move } from './dealers.js'

const DEALS = [
  { item: COIN, amount: -600n, partners: ['world:chest'] },
  { item: COIN, amount: -300n, partners: ['player:bob'] },
  { item: 'game:gem', amount: 2n, partners: ['player:bob'] },
]
const REVERSED = [
  { item: COIN, amount: 950n },
  { item: 'game:gem', amount: -2n },
]

/** Ann hides 900 coins, gets two gems, and really loses 50 coins. */
async function afterDeals(t: Test) {
  const town = await dealers(t)
  const { ann, bob, chest, give } = town
  bob.state['game:gem'] = 2
  give(ann, chest, 600)
  give(ann, bob, 300)
  give(bob, ann, 2, 'game:gem')
  ann.state[COIN]! -= 50
  return town
}

t.test('a restore leaves what deals gave and brought', async (t) => {
  const { restore } = await afterDeals(t)
  t.match(await restore(), {
    changes: [{ item: COIN, amount: 50n }],
    deals: DEALS,
    keepsDeals: true,
    uncovered: [],
  })
  t.same((await restore({ acceptDoubling: true })).changes, [])
})

t.test('the operator may consent to reversing them', async (t) => {
  const { restore } = await afterDeals(t)
  t.match(await restore({ reverseDeals: true }), { changes: REVERSED, deals: DEALS, keepsDeals: false })
})

t.test('the ingredients of what was crafted and given away return only with consent', async (t) => {
  const { ann, bob, give, restore } = await dealers(t)
  Object.assign(ann.state, { [COIN]: 0, 'game:ingot': 1 })
  give(ann, bob, 1, 'game:ingot')
  await t.rejects(restore(), /cannot pay for the game:ingot that went into storages or deals/)
})

t.test('a copy in the middle of a deal divides its line', async (t) => {
  const { ann, chest, mesh, restore, server, until } = await dealers(t)
  server.together([ann.session, chest.session], () => {
    move(ann, chest, 1)
    ann.session.keepCopy('before a death')
    move(ann, chest, 999)
  })
  await mesh.pass(1_000)
  const copy = (await until(server.players.earlier('ann'))).find(({ keptFor }) => keptFor)!
  t.match(await restore({ to: copy.id }), { changes: [], deals: [{ amount: -999n }] })
})

t.test('a large item that a deal brought returns although only its line has the text', async (t) => {
  const { ann, bob, give, restore } = await dealers(t)
  const book = `game:book{text:"${'a page '.repeat(1_000)}"}`
  bob.state[book] = 1
  give(bob, ann, 1, book)
  delete ann.state[book]
  t.match(await restore({ acceptDoubling: true }), {
    changes: [{ amount: 1n, text: /(a page ){1000}/ }],
    skipped: [],
  })
})

t.test('the deals of a departed server are in doubt only if it has left the save open', async (t) => {
  const earlier = { siloMeshSave: 1, openedBy: '1 list hub:aaaaaa:aaaaaa:1:1:2' }
  const doubtsIf = (endMs: string) => {
    const present = { ...earlier, openedBy: `${earlier.openedBy} match:bbbbbb:bbbbbb:2:3:${endMs}` }
    return unreconciledDeals({ earlier, present }, ['match'])
  }
  t.match(doubtsIf(''), [/server match is gone/])
  t.same(doubtsIf('4'), [])
})

for (const place of ['bag', 'chest'])
  t.test(`coins in an unreadable box in a ${place} are not restored without consent`, async (t) => {
    const { ann, chest, give, restore } = await dealers(t)
    const box = `game:box{name:"${'Box 😀'.slice(0, 5)}"}`
    Object.assign(ann.state, { [COIN]: 0, [box]: 1 })
    if (place === 'chest') {
      give(ann, chest, 1, box)
      delete ann.state[box]
    }
    await t.rejects(restore(), place === 'bag' ? /cannot be read/ : /have no lines/)
  })

t.test('a deal of half a coin counts as uncounted', async (t) => {
  const { ann, bob, give, restore } = await dealers(t)
  give(ann, bob, 0.5)
  ann.state[COIN] = 0
  await t.rejects(restore(), /have no lines/)
})

t.test('coins that have become a fraction, or come out of one, change only with consent', async (t) => {
  const { ann, mesh, restore, server, until } = await dealers(t)
  Object.assign(ann.state, { [COIN]: 0, 'game:ingot': 10.5 })
  await t.rejects(restore(), /the present save has an amount that is no whole number/)
  await mesh.pass(1_000)
  const to = (await until(server.players.earlier('ann')))[0]!.id
  const { session, state } = await until(server.logIn('ann'))
  Object.assign(state, { [COIN]: 1_000, 'game:ingot': 0 })
  await until(session.close())
  await t.rejects(restore({ to }), /the earlier save has/)
  const again = await until(server.logIn('ann'))
  again.state['game:ingot'] = 10.5
  await until(again.session.close())
  t.match(await restore({ to }), { uncovered: [] }, 'an unchanged fraction raises no doubt')
})
