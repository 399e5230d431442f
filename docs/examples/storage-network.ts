import { log } from 'node:console'
import { randomBytes } from 'node:crypto'
import { MeshNode, type Storage } from 'silo-mesh'

await using node = await MeshNode.start({
  clusterId: 'skyblock',
  serverId: 'factory',
  secret: randomBytes(32),
  found: true,
  ephemeral: true,
})
const vault = node.storage('vault')
vault.batch([
  { item: 'minecraft:iron_ingot', deposit: 7 },
  { item: 'minecraft:stick', deposit: 40 },
  { item: 'minecraft:cobblestone', deposit: 2_000 },
  { item: 'minecraft:iron_sword[damage=5]', deposit: 2 },
])

// A search box filters by a pattern of the id and by component.
for (const { item, quantity } of vault.items({ items: ['*_sword'], has: ['damage'] }))
  log('found:', item, quantity)

// A screen shows one page at a time, starting with the largest quantity.
let after: string | undefined
do {
  const page = await vault.list({ sort: 'quantity', limit: 3, ...(after !== undefined && { after }) })
  log('page:', page.entries.map(({ item }) => item.replace('minecraft:', '')).join(', '))
  after = page.next
} while (after !== undefined)

/** A machine that makes up to `most` pickaxes, as far as the storage has the parts. */
function craft(storage: Storage, most: number): number {
  using tx = storage.transaction()
  let made = 0
  for (; made < most; made++) {
    const before = tx.savepoint()
    const isComplete = tx.extract('iron_ingot', 3) === 3n && tx.extract('stick', 2) === 2n
    if (!isComplete) {
      tx.rollBack(before)
      break
    }
    tx.insert('iron_pickaxe', 1)
  }
  // The commit writes all steps as one batch. Without it, nothing is written.
  tx.commit()
  return made
}
log('made:', craft(vault, 5), 'left:', vault.quantity('iron_ingot'))
