import { log } from 'node:console'
import { folderSaves, MeshNode, type SessionOptions } from 'silo-mesh'

// Start two servers. In a real network, each has a process of its own.
const mesh = { clusterId: 'skyblock', secret: Buffer.from('in production, use secretFile'), keeper: true }
const listen = { host: '127.0.0.1', port: 0 }
const server = (id: string) => ({ ...mesh, listen, serverId: id, dataDir: `data/${id}` })
await using lobby = await MeshNode.start({ ...server('lobby'), found: true })
await using mine = await MeshNode.start({ ...server('mine'), peers: [lobby.address] })
await mine.ready

// Say where a player is saved, and how to count, add and remove the player's items.
function logIn(node: MeshNode, player: string, items: Record<string, number> = {}) {
  const add = (item: string, amount: number) => {
    items[item] = (items[item] ?? 0) + amount
    return Math.abs(amount)
  }
  const options: SessionOptions<typeof items> = {
    ...folderSaves('data/players').of(player), // Or postgresSaves, or mariadbSaves.
    takeOverAfterMs: 2_000, // If a server crashes, its players can log in elsewhere.
    takeOverSilentAfterMs: 60_000, // A server that may only be lagging gets longer.
    refuseOutdated: true,
    autosaveMs: 5_000,
    snapshot: () => items,
    apply: (saved) => Object.assign(items, saved ?? { 'minecraft:diamond': 64 }),
    inventory: {
      contents: () => Object.entries(items).map(([item, amount]) => ({ item, amount })),
      insert: (item, most) => add(item.text, most),
      extract: (item, most) => add(item.text, -most),
    },
  }
  return node.saves.open({ player }, options)
}

// Steve fills a vault on one server, and empties it on the other.
const onLobby = await logIn(lobby, 'steve')
log('inserted on lobby:', onLobby.storage('vault').insert('diamond', 24).amount)
await lobby.flush('QUORUM') // Wait until the other server sees them.
const onMine = await logIn(mine, 'steve') // This saves and closes his session on lobby.
log('taken on mine:', (await onMine.storage('vault').take('diamond', 64)).amount)
