import { log } from 'node:console'
import { randomBytes } from 'node:crypto'
import { MeshNode, readStorageEvent, SeenEvents } from 'silo-mesh'

const common = { clusterId: 'skyblock', secret: randomBytes(32), listen: { host: '127.0.0.1', port: 0 } }
await using lobby = await MeshNode.start({ ...common, serverId: 'lobby', found: true, ephemeral: true })
await using mine = await MeshNode.start({
  ...common,
  serverId: 'mine',
  peers: [lobby.address],
  durability: 'memory',
})
await mine.ready

// Follow what any server deposits into the vault or withdraws from it.
const changes = lobby.events.subscribe({
  types: ['STORAGE_DEPOSIT', 'STORAGE_WITHDRAW'],
  entityType: 'storage',
  entityId: 'vault',
})
mine.storage('vault').deposit('minecraft:diamond', 5)
for await (const event of changes) {
  const { amount, item, quantity } = readStorageEvent(event)
  log(event.type, 'on', event.origin, amount, item, 'now', quantity)
  break
}

// A named subscriber also gets the events that it missed. Save `books` atomically to count each sale once.
const books = { sold: 0, seen: new SeenEvents() }
const twoSales = new Promise<void>((resolve) => {
  lobby.events.listen({
    name: 'bookkeeper',
    types: ['custom:sale'],
    onEvent(event) {
      if (books.seen.add(event)) books.sold += Number(Buffer.from(event.payload).toString())
      if (books.sold === 42) resolve()
    },
  })
})
for (const price of ['40', '2'])
  mine.events.publish({
    type: 'custom:sale',
    entityType: 'shop',
    entityId: 'pickaxes',
    payload: Buffer.from(price),
  })
await twoSales
log('sold for', books.sold)
