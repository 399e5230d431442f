import { log } from 'node:console'
import { folderSaves, MeshNode, PLAYER_OPTIONS, plainInventory } from 'silo-mesh'

// Start two servers. In a real network, each has a process of its own.
const mesh = { clusterId: 'skyblock', secret: Buffer.from('in production, use secretFile'), keeper: true }
const listen = { host: '127.0.0.1', port: 0 }
const server = (id: string) => ({ ...mesh, listen, serverId: id, dataDir: `data/${id}` })
await using lobby = await MeshNode.start({ ...server('lobby'), found: true })
await using mine = await MeshNode.start({ ...server('mine'), peers: [lobby.address] })
await mine.ready

// A login loads the player's save into `items`. A new player keeps the 64 diamonds.
const players = folderSaves('data/players') // Or postgresSaves, or mariadbSaves.
const logIn = (node: MeshNode, player: string, items = { 'minecraft:diamond': 64 }) =>
  node.saves.open({ player }, { ...players.of(player), ...PLAYER_OPTIONS, ...plainInventory(items) })

// Steve fills a vault on one server, and empties it on the other.
const onLobby = await logIn(lobby, 'steve')
log('inserted on lobby:', onLobby.storage('vault').insert('diamond', 24).amount)
await lobby.flush('QUORUM') // Wait until the other server sees them.
const onMine = await logIn(mine, 'steve') // This saves and closes his session on lobby.
log('taken on mine:', (await onMine.storage('vault').take('diamond', 64)).amount)
