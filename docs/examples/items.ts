import { log } from 'node:console'
import { randomBytes } from 'node:crypto'
import { formatDecimal, gameText, itemFromJson, MeshNode, MINECRAFT_TYPES } from 'silo-mesh'

await using node = await MeshNode.start({
  clusterId: 'skyblock',
  serverId: 'lobby-1',
  secret: randomBytes(32),
  durability: 'memory',
  itemScales: { 'shop:coins': 2 },
})
const vault = node.storage('vault')

vault.deposit('diamond_sword[damage=5]', 1) // as /give takes it
vault.deposit('{id:"minecraft:diamond_sword",count:1,components:{"minecraft:damage":5}}', 1) // from /data get
log(vault.quantity({ id: 'diamond_sword', components: { damage: 5 } })) // 2n

const stack = { id: 'minecraft:bow', count: 1, components: { 'minecraft:custom_data': { speed: 0.5 } } }
const types = { ...MINECRAFT_TYPES, custom_data: { speed: 'float' } } as const
vault.deposit(itemFromJson(stack, types), stack.count)

for (const { item } of vault.items({ items: ['*_sword'], has: ['damage'] })) log(gameText(node.item(item)))
let page = await vault.list({ sort: 'quantity', limit: 1 })
if (page.next) page = await vault.list({ sort: 'quantity', limit: 1, after: page.next })

log('second page:', page.entries[0]?.item)
vault.deposit('iron_ingot', 4)

using transaction = vault.transaction()
const iron = transaction.extract('iron_ingot', 9n) // takes up to 9, and returns how many it took
transaction.insert('iron_nugget', 9n * iron)
transaction.commit() // writes one batch; without this call nothing happens

log('nuggets:', vault.quantity('iron_nugget'))

vault.deposit('shop:coins', '12.34') // the same as 1234
log(formatDecimal(vault.quantity('shop:coins'), 2)) // 12.34
