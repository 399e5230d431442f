import { log } from 'node:console'
import {
  type Container,
  formatDecimal,
  memorySaves,
  PLAYER_OPTIONS,
  SaveInUseError,
  type SaveSession,
} from 'silo-mesh'
import { TestMesh } from 'silo-mesh/testing'

await using mesh = new TestMesh()
const node = await mesh.start('city', { itemScales: { 'shop:coins': 2 } })
const players = memorySaves()

// Coins are counted in cents. JSON has no bigints, so the save has them as strings.
type Balances = Record<string, bigint>

async function logIn(player: string, balances: Balances, options: { ifOffline?: boolean } = {}) {
  const add = (item: string, change: number) => {
    balances[item] = (balances[item] ?? 0n) + BigInt(change)
    return Math.abs(change)
  }
  const inventory: Container<bigint> = {
    contents: () => Object.entries(balances).map(([item, amount]) => ({ item, amount })),
    insert: (item, most) => add(item.text, most),
    extract: (item, most) => add(item.text, -most),
  }
  return await node.saves.open(
    { player },
    {
      ...players.of(player),
      ...PLAYER_OPTIONS,
      ...options,
      inventory,
      snapshot: () => Object.entries(balances).map(([item, amount]) => ({ item, amount: String(amount) })),
      apply: (saved = [{ item: 'shop:coins', amount: '10000' }]) => {
        for (const { amount, item } of saved) balances[item] = BigInt(amount)
      },
      onReconciled: ({ corrections, undone }) => {
        for (const { amount, item } of undone) log('a crash has undone a move:', amount, item)
        for (const { amount, item } of corrections) log('your inventory was corrected by', amount, item)
      },
      onSaveFailed: ({ error, failures }) => {
        if (failures === 1) log('your progress is not being saved:', error)
      },
    },
  )
}

async function collect(session: SaveSession, id: string) {
  for (const { item } of [...node.storage(id).items()]) await session.storage(id).take(item, Infinity)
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
    await using session = await logIn(player, {}, { ifOffline: true })
    return `took ${session.storage('evidence').insert(item, Infinity).amount}`
  } catch (error) {
    if (error instanceof SaveInUseError) return `${player} is playing on ${error.serverId}`
    throw error
  }
}

async function play() {
  const [ofAnn, ofBob]: [Balances, Balances] = [{}, {}]
  const [ann, bob] = [await logIn('ann', ofAnn), await logIn('bob', ofBob)]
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
