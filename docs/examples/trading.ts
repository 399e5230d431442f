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

async function logIn(player: string, options: { ifOffline?: boolean } = {}) {
  // Coins are counted in cents. JSON has no bigints, so the save has them as strings.
  const balances = new Map<string, bigint>()
  const add = (item: string, change: number) => {
    balances.set(item, (balances.get(item) ?? 0n) + BigInt(change))
    return Math.abs(change)
  }
  const inventory: Container<bigint> = {
    contents: () => [...balances].map(([item, amount]) => ({ item, amount })),
    insert: (item, most) => add(item.text, most),
    extract: (item, most) => add(item.text, -most),
  }
  const session = await node.saves.open(
    { player },
    {
      ...players.of(player),
      ...PLAYER_OPTIONS,
      ...options,
      inventory,
      snapshot: () => [...balances].map(([item, amount]) => ({ item, amount: String(amount) })),
      apply: (saved = [{ item: 'shop:coins', amount: '10000' }]) => {
        for (const { amount, item } of saved) balances.set(item, BigInt(amount))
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
  return { balances, session }
}

async function collect(session: SaveSession, id: string) {
  for (const { item } of [...node.storage(id).items()]) await session.storage(id).take(item, Infinity)
}

async function confiscate(player: string, item: string) {
  try {
    const { session } = await logIn(player, { ifOffline: true })
    await using _closing = session
    return `took ${session.storage('evidence').insert(item, Infinity).amount}`
  } catch (error) {
    if (error instanceof SaveInUseError) return `${player} is playing on ${error.serverId}`
    throw error
  }
}

async function play() {
  const [ann, bob] = [await logIn('ann'), await logIn('bob')]
  node.storage('shop').deposit('sword', 1)

  ann.session.storage('bank:ann').insert('shop:coins', '80.00')
  await ann.session.storage('shop').trade([
    { item: 'shop:coins', insert: '12.50', from: 'bank:ann', storage: 'till' },
    { item: 'sword', take: 1 },
  ])
  log('in the bank:', formatDecimal(node.storage('bank:ann').quantity('shop:coins'), 2))

  ann.session.storage('stall:ann').insert('sword', 1)
  await bob.session.storage('stall:ann').trade([
    { item: 'shop:coins', insert: '50.00', storage: 'mailbox:ann' },
    { item: 'sword', take: 1 },
  ])
  await collect(ann.session, 'mailbox:ann') // Now if she is online, and at each of her logins.
  log('ann has', ann.balances.get('shop:coins'), 'and bob', bob.balances.get('shop:coins'))

  log(await confiscate('bob', 'sword'))
  await bob.session.close()
  log(await confiscate('bob', 'sword'))
}

await mesh.passUntil(play())
