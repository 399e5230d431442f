import { log } from 'node:console'
import { formatDecimal } from 'silo-mesh'
import { TestMesh } from 'silo-mesh/testing'
import { confiscate } from './accounts.js'
import { buyAtStall, buyLot, buyOnAccount, collect, listLot, lotsForSale, offer, payIn } from './market.js'

await using mesh = new TestMesh()
const server = await mesh.startServer('city', {
  itemScales: { 'shop:coins': 2 },
  player: { create: () => ({ 'shop:coins': 10_000 }), inventory: (items) => items }, // Coins are counted in cents.
})
const { node } = server

async function play() {
  const { session: ann, state: ofAnn } = await server.logIn('ann')
  const { session: bob, state: ofBob } = await server.logIn('bob')
  node.storage('shop').deposit('sword', 1)

  payIn(ann, 'ann', '80.00')
  await buyOnAccount(ann, 'ann')
  log('in the bank:', formatDecimal(node.storage('bank:ann').quantity('shop:coins'), 2))

  offer(ann, 'ann', 'sword')
  await buyAtStall(bob, 'ann', 'sword', '50.00')
  await collect(ann, 'mailbox:ann') // Now if she is online, and at each of her logins.
  log('ann has', ofAnn['shop:coins'], 'and bob', ofBob['shop:coins'])

  listLot(bob, 'bob', 'sword', 500)
  await buyLot(ann, lotsForSale(node)[0]!)
  log('lots for sale:', lotsForSale(node).length)

  log(await confiscate(server, 'ann', 'sword'))
  await ann.close()
  log(await confiscate(server, 'ann', 'sword'))
}

await mesh.passUntil(play())
