import { log } from 'node:console'
import { type ItemCounts, startServer } from 'silo-mesh/server'

const player = {
  create: () => ({ bag: { 'minecraft:diamond': 64 } }),
  inventory: (hero: { bag: ItemCounts }) => hero.bag,
}
const secret = Buffer.alloc(32, 'only for this demo')
const game = { clusterId: 'demo', secret, player, logger: false } as const

// Two servers, which would normally be two processes. They keep everything in ./data.
await using lobby = await startServer({ ...game, serverId: 'lobby', listen: { host: '127.0.0.1', port: 0 } })
await using mine = await startServer({ ...game, serverId: 'mine', peers: [lobby.node.address] })

// Each move changes a player's bag and the guild's bank together.
const [steve, alex] = [await lobby.logIn('steve'), await mine.logIn('alex')]
await steve.session.storage('guild').insert('diamond', 8).reached('QUORUM')
const { amount } = await alex.session.storage('guild').take('diamond', 64)
log('alex has taken', amount) // alex has taken 8n
