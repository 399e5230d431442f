/** A friend's server by the manual's recipe. It answers each message of nat.test.ts with one of its own. */
import { setTimeout as sleep } from 'node:timers/promises'
import { SaveOverdueError } from 'silo-mesh/server'
import { logInAtHome, startAtHome } from '../../docs/examples/friends.js'

const [serverId, folder] = process.argv.slice(2) as [string, string]
const server = await startAtHome(serverId, folder, process.env.INVITE)
await server.node.ready
const { market, session, state, vault } = await logInAtHome(server, 'steve')
const amount = () => 1 + Math.floor(Math.random() * 5)
let isPlaying = false
let playing = Promise.resolve()
let moves = 0

/** On a busy machine, a save can take so long that moves are refused. */
async function patiently(move: () => unknown): Promise<unknown> {
  try {
    return await move()
  } catch (error) {
    if (!(error instanceof SaveOverdueError)) throw error
    await sleep(100)
    return patiently(move)
  }
}

async function play() {
  while (isPlaying) {
    await patiently(() => market.insert('diamond', amount()))
    await sleep(20)
    await patiently(() => market.take('diamond', amount()))
    moves += 1
  }
}

const ORDERS = {
  look: () => undefined,
  bank: () => vault.insert('diamond', 4),
  sell: () => market.insert('diamond', Number.POSITIVE_INFINITY),
  buy: () => market.take('diamond', 1_000),
  play() {
    isPlaying = true
    playing = play()
  },
  rest() {
    isPlaying = false
    return playing
  },
}

export type Order = keyof typeof ORDERS

process.on('message', async (order: Order) => {
  await patiently(ORDERS[order])
  process.send!({
    moves,
    bag: state.bag['minecraft:diamond'],
    debts: session.debts.length,
    vault: Number(vault.quantity('diamond')),
    market: Number(market.quantity('diamond')),
  })
})
process.send!('ready')
