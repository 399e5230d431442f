import { log } from 'node:console'
import { randomBytes } from 'node:crypto'
import { InsufficientQuantityError, MeshNode } from 'silo-mesh'

// All servers of a mesh share one secret. In production, keep it in a file (`secretFile`).
const secret = randomBytes(32)
const common = { clusterId: 'skyblock', secret, listen: { host: '127.0.0.1', port: 0 } }

// Each game server embeds one node. These two have no `dataDir`, so a restart forgets their state.
await using lobby = await MeshNode.start({ ...common, serverId: 'lobby-1', found: true, ephemeral: true })
await using mine = await MeshNode.start({
  ...common,
  serverId: 'mine-1',
  peers: [lobby.address],
  durability: 'memory',
})
await mine.ready

// A deposit is synchronous and local: it always succeeds, and every later read here sees it.
const receipt = lobby.storage('vault').deposit('minecraft:diamond', 100)
log('lobby-1 sees', lobby.storage('vault').quantity('minecraft:diamond'))

await receipt.durable // this server's journal holds it
await receipt.reached('QUORUM', { timeoutMs: 2_000 }) // a majority's journals hold it

// The deposit spreads by itself. A read at a level waits until this server has caught up.
log('mine-1 sees', await mine.storage('vault').read('minecraft:diamond', { level: 'STRONG' }))

// `tryWithdraw` is synchronous and final. It returns undefined if this server lacks the rights.
const taken = lobby.storage('vault').tryWithdraw('minecraft:diamond', 30)
log('lobby-1 takes', taken?.amount, taken?.kind)

// `withdraw` borrows the rights first, and resolves once the withdrawal is on disk.
const other = await mine.storage('vault').withdraw('minecraft:diamond', 50)
log('mine-1 takes', other.amount, other.kind)

try {
  mine.storage('vault').withdrawNow('minecraft:diamond', 1_000)
} catch (error) {
  if (!(error instanceof InsufficientQuantityError)) throw error
  log('refused:', error.code, error.visible)
}

// `changes` reports the latest quantities, so a slow reader never makes a queue grow.
const changes = lobby.storage('vault').changes()
mine.storage('vault').deposit({ id: 'minecraft:diamond_sword', components: { damage: 5 } }, 1)
for await (const { item, quantity } of changes) {
  log('lobby-1 notices', item, quantity)
  if (item.startsWith('minecraft:diamond_sword')) break
}
