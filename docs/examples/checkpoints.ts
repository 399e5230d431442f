import { log } from 'node:console'
import { mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { MeshNode } from 'silo-mesh'

const directory = mkdtempSync(join(tmpdir(), 'checkpoints-'))
const file = join(directory, 'overworld.json')
const scope = { world: 'overworld' }
const options = {
  clusterId: 'skyblock',
  serverId: 'lobby-1',
  secret: new Uint8Array(32).fill(1),
  found: true,
}
const start = () => MeshNode.start({ ...options, dataDir: join(directory, 'data') })

async function save(node: MeshNode, world: { chest: number }): Promise<void> {
  // Take the mark and the state to save in the same turn of the event loop.
  const { durable, mark } = node.checkpoints.begin(scope)
  const text = JSON.stringify({ ...world, mark })
  // The storages must not be older than the save, even after a power cut.
  await durable
  writeFileSync(`${file}.new`, text, { flush: true })
  renameSync(`${file}.new`, file)
  node.checkpoints.commit(mark)
}

let node = await start()
let world = { chest: 64 }
await save(node, world)

// A hopper moves items from a chest in a chunk into the storage: the chunk's save contains the other side.
const hopper = { scope, by: 'hopper:12,64,-3' }
for (let count = 0; count < 3; count++) {
  world.chest -= 10
  node.storage('vault').deposit('minecraft:diamond', 10, hopper)
}
log(
  'before:',
  world.chest,
  'in the chest,',
  node.storage('vault').quantity('minecraft:diamond'),
  'in the vault',
)

// The game ends without another save, and goes back to the last one.
await node.stop()
node = await start()
const { mark, ...loaded } = JSON.parse(readFileSync(file, 'utf8'))
world = loaded
log('doubled:', world.chest, 'and', node.storage('vault').quantity('minecraft:diamond'))

const { operations, remaining } = await node.checkpoints.reconcile({ scope, mark }, 'undo')
for (const { by, changes, outcome } of operations) log(by, changes[0]?.deposited, outcome)
// A deposit that could not be undone is still in the storage, so the game takes it from the chest.
for (const { deposited } of remaining) world.chest -= Number(deposited)
log('after:', world.chest, 'and', node.storage('vault').quantity('minecraft:diamond'))

await node.stop()
rmSync(directory, { recursive: true })
