import { log } from 'node:console'
import { type ItemCounts, startServer } from 'silo-mesh/server'

const player = {
  create: () => ({ bag: { 'minecraft:diamond': 64 } }),
  inventory: (hero: { bag: ItemCounts }) => hero.bag,
}
const secret = Buffer.alloc(32, 'only for this demo')
const peers = ['ws://127.0.0.1:7101', 'ws://127.0.0.1:7102']
const game = { clusterId: 'demo', secret, peers, player, logger: false } as const
const start = (serverId: string, port: number) =>
  startServer({ ...game, serverId, listen: { host: '127.0.0.1', port } })

// Two equal servers, which would normally be two processes. They keep everything in ./data.
const servers = await Promise.all([start('lobby', 7101), start('mine', 7102)])
await using lobby = servers[0]
await using mine = servers[1]

// Each move changes a player's bag and the guild's bank together.
const [steve, alex] = [await lobby.logIn('steve'), await mine.logIn('alex')]
await steve.session.storage('guild').insert('diamond', 8).reached('QUORUM')
const { amount } = await alex.session.storage('guild').take('diamond', 64)
log('alex has taken', amount) // alex has taken 8n
