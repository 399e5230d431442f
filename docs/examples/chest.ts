import { log } from 'node:console'
import {
  type Container,
  type ItemCounts,
  type MeshNode,
  memorySaves,
  PLAYER_OPTIONS,
  plainInventory,
} from 'silo-mesh'
import { TestMesh } from 'silo-mesh/testing'

await using mesh = new TestMesh({ time: 'real' })
const lobby = await mesh.start('lobby')
const mine = await mesh.start('mine')
await mine.ready

const players = memorySaves()
const logIn = (node: MeshNode, player: string, items: ItemCounts) =>
  node.saves.open({ player }, { ...players.of(player), ...PLAYER_OPTIONS, ...plainInventory(items) })
const sword = `diamond_sword[custom_name='"Excalibur"']`
const steve = await logIn(lobby, 'steve', { diamond: 70, [sword]: 1 })
const alex = await logIn(mine, 'alex', {})

await lobby.storages.create({ id: 'vault', capacity: { items: 100, kinds: 27, perKind: 64 } })
const vault = steve.storage('vault')
const { amount } = vault.insert('diamond', 70) // 64 fit, and the player keeps 6
log('inserted', amount, 'free', vault.totals().free.items)

vault.insert(sword, 1)
await lobby.flush('QUORUM')

const taken = await alex.storage('vault').take('diamond', 100, { timeoutMs: 5_000 })
log('taken', taken.amount, taken.shortfall?.reason) // 64n storage-lacks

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
for await (const { quantity } of lobby.storage('vault').changes({ items: ['coal'] }))
  if (quantity === 20n) break
attached.detach() // when it is unloaded

const { removed, remaining } = await lobby.storage('vault').drain()
log('drained', removed.length, 'kinds; left', remaining.length)
