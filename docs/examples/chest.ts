import { log } from 'node:console'
import { randomBytes } from 'node:crypto'
import { type Container, MeshNode } from 'silo-mesh'

const common = { clusterId: 'skyblock', secret: randomBytes(32) }
const listen = { host: '127.0.0.1', port: 0 }
await using lobby = await MeshNode.start({
  ...common,
  serverId: 'lobby',
  listen,
  found: true,
  ephemeral: true,
})
await using mine = await MeshNode.start({ ...common, serverId: 'mine', peers: [lobby.address] })
await mine.ready

await lobby.storages.create({ id: 'vault', capacity: { items: 100, kinds: 27, perKind: 64 } })
const vault = lobby.storage('vault')
const { amount } = vault.insert('diamond', 70) // 64 fit, and the player keeps 6
log('inserted', amount, 'free', vault.totals().free.items)

vault.insert(`diamond_sword[custom_name='"Excalibur"']`, 1)
await mine.storage('vault').read('diamond', { level: 'STRONG' })

const taken = await mine.storage('vault').take('diamond', 100, { timeoutMs: 5_000 })
log('taken', taken.amount, taken.kind) // 64n backed

for await (const page of vault.watch({ search: 'EXCAL', limit: 45 })) {
  for (const { text, quantity, available } of page.entries) log('draw', text, quantity, available)
  log('found', page.total)
  break // the player closes the window
}

let coal = 20
const hopper: Container = {
  contents: () => [{ item: 'coal', amount: coal }],
  extract(_item, most) {
    const removed = Math.min(most, coal)
    coal -= removed
    return removed
  },
  insert: () => 0,
}

const anchor = await lobby.anchors.create({
  storage: 'vault',
  world: 'overworld',
  position: { x: 0, y: 64, z: 0 },
})
const place = { world: 'overworld', position: { x: 0, y: 65, z: 0 } }
await lobby.containerTransfers.create({ ...place, anchor: anchor.id, direction: 'input', items: ['coal'] })
const attached = lobby.containers.attach(hopper, { ...place, scope: null }) // when the chunk is loaded
for await (const { quantity } of vault.changes({ items: ['coal'] })) if (quantity === 20n) break
attached.detach() // when it is unloaded

const { removed, remaining } = await vault.drain()
log('drained', removed.length, 'kinds; left', remaining.length)
