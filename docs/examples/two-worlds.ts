import { log } from 'node:console'
import { randomBytes } from 'node:crypto'
import { MeshNode } from 'silo-mesh'

const common = { clusterId: 'skyblock', secret: randomBytes(32), listen: { host: '127.0.0.1', port: 0 } }

// Two game servers, each with its own world. Neither has the storages of the other one's world.
await using south = await MeshNode.start({
  ...common,
  serverId: 'south',
  found: true,
  ephemeral: true,
  worlds: ['overworld'],
})
await using north = await MeshNode.start({
  ...common,
  serverId: 'north',
  peers: [south.address],
  durability: 'memory',
  worlds: ['nether'],
})
await north.ready

// A block in each world opens a storage of that world.
const position = { x: 1, y: 64, z: 1 }
const mine = await south.anchors.create({ storage: 'mine', ownWorld: true, world: 'overworld', position })
const smelter = await north.anchors.create({ storage: 'smelter', ownWorld: true, world: 'nether', position })

// A transfer takes ores from one world to the other.
await south.transfers.create({ from: mine.id, to: smelter.id, items: ['minecraft:*_ore'], rate: 1_000 })
const arrivals = north.storageOf(smelter).changes()
south.storageOf(mine).deposit('minecraft:iron_ore', 40)
for await (const { quantity } of arrivals) if (quantity >= 40n) break
log('left in the mine:', south.storageOf(mine).quantity('minecraft:iron_ore'))

// The game saves the overworld, with a mark in the save.
const scope = { world: 'overworld' }
const { durable, mark } = south.checkpoints.begin(scope)
const save = JSON.stringify({ chest: 64, mark })
await durable
south.checkpoints.commit(mark)

// Then a hopper moves cobblestone from a chest of the game into the storage.
let chest = 64
chest -= 10
south.storageOf(mine).deposit('minecraft:cobblestone', 10, { scope, by: 'hopper' })
log('chest:', chest, 'mine:', south.storageOf(mine).quantity('minecraft:cobblestone'))

// After a crash the loaded save has the cobblestone in the chest again, so the deposit must be undone.
const loaded = JSON.parse(save)
const { operations } = await south.checkpoints.reconcile({ scope, mark: loaded.mark }, 'undo')
log('undone:', operations.length, 'by', operations[0]?.by)
log('chest:', loaded.chest, 'mine:', south.storageOf(mine).quantity('minecraft:cobblestone'))
