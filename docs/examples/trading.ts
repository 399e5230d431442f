import { log } from 'node:console'
import { formatDecimal, SaveInUseError, type SaveSession } from 'silo-mesh'
import { TestMesh } from 'silo-mesh/testing'

await using mesh = new TestMesh()
const server = await mesh.startServer('city', {
  defaults: '0.9',
  itemScales: { 'shop:coins': 2 },
  player: { create: () => ({ 'shop:coins': 10_000 }), inventory: (items) => items }, // Coins are counted in cents.
})
const { node } = server

async function collect(session: SaveSession, id: string) {
  const mailbox = session.storage(id)
  for (const { item } of [...mailbox.items()]) await mailbox.take(item, Infinity)
}

const prices = new Map([['auction:17', '5.00']]) // A table in the game's database.

async function buyLot(buyer: SaveSession, lot: string, item: string, seller: string) {
  await buyer.storage(lot).trade([
    { item: 'shop:coins', insert: prices.get(lot)!, storage: `mailbox:${seller}` },
    { item, take: 1 },
  ])
  await buyer.save() // Until now, a crash may undo the sale.
  prices.delete(lot)
}

async function confiscate(player: string, item: string) {
  try {
    await using session = (await server.logIn(player, { ifOffline: true })).session
    return `took ${session.storage('evidence').insert(item, Infinity).amount}`
  } catch (error) {
    if (error instanceof SaveInUseError) return `${player} is playing on ${error.serverId}`
    throw error
  }
}

async function play() {
  const { session: ann, state: ofAnn } = await server.logIn('ann')
  const { session: bob, state: ofBob } = await server.logIn('bob')
  node.storage('shop').deposit('sword', 1)

  ann.storage('bank:ann').insert('shop:coins', '80.00')
  await ann.storage('shop').trade([
    { item: 'shop:coins', insert: '12.50', from: 'bank:ann', storage: 'till' },
    { item: 'sword', take: 1 },
  ])
  log('in the bank:', formatDecimal(node.storage('bank:ann').quantity('shop:coins'), 2))

  ann.storage('stall:ann').insert('sword', 1)
  await bob.storage('stall:ann').trade([
    { item: 'shop:coins', insert: '50.00', storage: 'mailbox:ann' },
    { item: 'sword', take: 1 },
  ])
  await collect(ann, 'mailbox:ann') // Now if she is online, and at each of her logins.
  log('ann has', ofAnn['shop:coins'], 'and bob', ofBob['shop:coins'])

  node.storage('auction:17').deposit('shield', 1)
  await buyLot(bob, 'auction:17', 'shield', 'ann')
  log('lots for sale:', prices.size)

  log(await confiscate('bob', 'sword'))
  await bob.close()
  log(await confiscate('bob', 'sword'))
}

await mesh.passUntil(play())
