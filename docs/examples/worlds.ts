import { log } from 'node:console'
import { randomBytes } from 'node:crypto'
import { ConflictError, MeshNode, WorldPosition } from 'silo-mesh'

const common = { clusterId: 'skyblock', secret: randomBytes(32), listen: { host: '127.0.0.1', port: 0 } }
await using south = await MeshNode.start({
  ...common,
  serverId: 'south',
  found: true,
  ephemeral: true,
  worlds: ['nether'], // hosted from the start
})
await using north = await MeshNode.start({
  ...common,
  serverId: 'north',
  peers: [south.address],
  durability: 'memory',
})
await north.ready

// A storage of a world is only on the servers that host the world.
south.storage('chest', { world: 'nether' }).deposit('minecraft:gold_ore', 8)

// A running server starts to host the world. The promise resolves when the data has arrived.
await north.worlds.add('nether')
const chest = north.storage('chest', { world: 'nether' })
log('north sees', chest.quantity('minecraft:gold_ore'))
chest.deposit('minecraft:gold_ore', 2)

// The first server drops the world, which waits until another host has all of its data.
await south.worlds.drop('nether')
log('south hosts', south.worlds.list(), 'north hosts', north.worlds.list())
log('north sees', chest.quantity('minecraft:gold_ore'))
try {
  await north.worlds.drop('nether')
} catch (error) {
  if (!(error instanceof ConflictError)) throw error
  log('refused:', error.code) // dropping the last copy needs `force`
}

// Anchors of all worlds open the shared storages. Each world has its own positions.
const spot = { x: 1, y: 64, z: 1 }
for (const world of ['overworld', 'nether'])
  await north.anchors.create({ storage: 'vault', world, position: spot })
log('at the block:', north.anchors.at(new WorldPosition('nether', spot))?.storage)
const corner = { x: 15, y: 255, z: 15 }
const chunk = north.anchors.inBox({ worldId: 'overworld', from: { x: 0, y: 0, z: 0 }, to: corner })
log('in the chunk:', chunk.length)
const [near] = north.anchors.nearest(new WorldPosition('overworld', corner), { within: 1_000 })
log('nearest:', near?.position.y)
