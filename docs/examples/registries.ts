import { log } from 'node:console'
import { type Anchor, MemoryBackend, MeshNode, SyncAwareAnchorRegistry } from 'silo-mesh'

const backend = new MemoryBackend()
const options = { clusterId: 'skyblock', secret: new Uint8Array(32).fill(1), backend }
await using lobby = await MeshNode.start({ ...options, serverId: 'lobby-1' })
await using mine = await MeshNode.start({ ...options, serverId: 'mine-1' })
await Promise.all([lobby.ready, mine.ready])

/** The game's own table of blocks that open a storage. */
function tableOf(serverId: string) {
  const blocks = new Map<string, Anchor>()
  return {
    ids: () => blocks.keys(),
    register: ({ position: { x, y, z }, ...anchor }: Anchor) => {
      log(`${serverId} draws a block at ${x},${y},${z}`)
      blocks.set(anchor.id, { ...anchor, position: { x, y, z } })
    },
    unregister: (id: string) => {
      log(`${serverId} removes a block`)
      blocks.delete(id)
    },
  }
}

const here = new SyncAwareAnchorRegistry(lobby, tableOf('lobby-1'))
const there = new SyncAwareAnchorRegistry(mine, tableOf('mine-1'))
await Promise.all([here.caughtUp(), there.caughtUp()])
const changes = there.changes()
const position = { x: 1, y: 64, z: 1 }
const anchor = await here.register({ storage: 'vault', world: 'overworld', position })
await changes.next()
await there.unregister(anchor.id)
