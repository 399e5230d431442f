import { log } from 'node:console'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type ItemCounts, SaveOwnerUnavailableError, TradeRefusedError } from 'silo-mesh'
import { startServer } from 'silo-mesh/server'

const directory = mkdtempSync(join(tmpdir(), 'recipes-'))
const settings = { dataDir: join(directory, 'node'), saves: join(directory, 'saves'), logger: false } as const

const server = await startServer({
  defaults: '0.9',
  player: {
    create: () => ({ level: 1, bag: { 'minecraft:emerald': 100 } as ItemCounts }), // With the starter kit.
    inventory: (hero) => hero.bag,
  },
  chunk: {
    create: (): Record<string, ItemCounts> => ({}),
    inventories: (machines) => machines,
  },
  ...settings,
})
const { node, players } = server

const id = 'steve'
const connection = { closed: new AbortController().signal, kick: (reason: string) => log('kicked:', reason) }

const { state: hero, session } = await server
  .logIn(id, { signal: connection.closed, onEnded: ({ message }) => connection.kick(message) })
  .catch((error) => {
    if (error instanceof SaveOwnerUnavailableError)
      connection.kick(`Please wait for server ${error.serverId}.`)
    else connection.kick('Your inventory cannot be loaded. Please try again.')
    throw error
  })

const vault = session.storage(`vault:${id}`)
const stored = vault.insert('emerald', 64) // What the player has and what fits, within the tick.
const taken = await vault.take('emerald', 4) // What there is and what fits.
log('stored', stored.amount, 'taken', taken.amount)

const window = new AbortController()
await vault.preload({ signal: window.signal }) // The player opens the vault,
window.abort() // and closes it.

// `get` reads this server's copy, whereas even a repeated `create` needs a majority of the Raft group.
if (!(await node.storages.get('guild')))
  await node.storages.create({ id: 'guild', capacity: { items: 3_456, kinds: 54 } })

const chest = session.storage('guild')
async function onClick(side: 'inventory' | 'chest', item: string) {
  try {
    const moved = side === 'chest' ? await chest.take(item, 64, { timeoutMs: 500 }) : chest.insert(item, 64)
    log('moved', moved.amount, moved.shortfall?.message ?? 'as asked')
  } catch (error) {
    log('the chest cannot be used now:', error) // For example, the database is away.
  }
}
await onClick('inventory', 'emerald')
for await (const page of chest.watch({ limit: 54 })) {
  for (const { text, quantity } of page.entries) log('draw', text, quantity)
  break // The player closes the window.
}
await onClick('chest', 'emerald')

// New stock comes out of no save, so a one-sided deposit is right for it.
node.storage('shop').deposit('diamond', 1)

const shop = session.storage('shop')
const buy = () =>
  shop.trade([
    { item: 'emerald', insert: 5, storage: 'till' },
    { item: 'diamond', take: 1 },
  ])
for (const _click of [1, 2]) {
  try {
    await buy()
    log('bought', hero.bag)
  } catch (error) {
    if (!(error instanceof TradeRefusedError)) throw error
    log('refused:', error.reason)
  }
}

// When a player builds it. An `output` would fill the hopper from the storage instead.
const world = 'overworld'
const position = { x: 0, y: 65, z: 0 }
const anchor = await node.anchors.create({ storage: 'guild', world, position: { x: 0, y: 64, z: 0 } })
await deleteTransfers() // A crash may have left that of an earlier hopper.
await node.containerTransfers.create({ anchor: anchor.id, world, position, direction: 'input' })

async function deleteTransfers() {
  for (const { id } of node.containerTransfers.at({ world, position }))
    await node.containerTransfers.delete(id)
}

const unloaded = new AbortController()
const chunk = await server.loadChunk(`${world}/0,0`, { signal: unloaded.signal })
chunk.state['hopper:0,65,0'] ??= {} // A hopper that is new has no slots in the save yet.
const hopper = await chunk.attach('hopper:0,65,0', { world, position })

chunk.state['hopper:0,65,0'].coal = 8
for await (const { entries } of chest.watch()) if (entries[0]?.quantity === 8n) break

server.together([session, chunk.session], () => {
  hopper.detach()
  for (const [item, count] of Object.entries(chunk.state['hopper:0,65,0']!))
    hero.bag[item] = (hero.bag[item] ?? 0) + count
  delete chunk.state['hopper:0,65,0']
})
await deleteTransfers()

unloaded.abort()
log('the hopper has fed', chest.quantity('coal'))
log('transfers left:', node.containerTransfers.at({ world, position }).length)

async function changeId(formerId: string, id: string) {
  await (await server.logIn(id, { ifOffline: true })).session.close() // With a save, the new id gets no starter kit.
  const { state, session } = await server.logIn(formerId, { ifOffline: true })
  await using former = session
  if (former.awaitedServers.length > 0) throw new Error(`wait for ${former.awaitedServers}, and try again`)
  const vault = former.storage(`vault:${id}`)
  for (const item of Object.keys(state.bag)) vault.insert(item, Infinity)
  const from = `vault:${formerId}`
  for (const { item, quantity } of await node.storage(from).readItems({ level: 'STRONG' }))
    await vault.trade([{ item, insert: quantity, from }])
}

await session.close()
await changeId('steve', 'alex')
log('the vault of alex has', node.storage('vault:alex').totals().items)

node.storage('bank:imported').deposit('emerald', 1_000)
node.storage('museum').deposit('elytra', 1)
// The museum and the guild's chest have limits.
node.storage('used:museum').deposit('game:space', 1)
node.storage('used:guild').deposit('game:space', 8)
node.storage('free:guild').deposit('game:space', 2)

async function empty(id: string) {
  await node.storage(id).readItems({ level: 'STRONG' }) // This fails unless every server has been heard.
  const { interruptedBy, remaining } = await node.storage(id).drain()
  if (interruptedBy || remaining.length > 0) throw new Error(`${id} is not empty yet; try again later`)
  // A chest with a limit gets its space back, or it would stay full.
  const [item, used] = ['game:space', node.storage(`used:${id}`)]
  const amount = used.quantity(item)
  const freed = { item, deposit: amount, storage: `free:${id}` }
  if (amount > 0n) await used.borrowingBatch([{ item, withdraw: amount }, freed])
}

async function deletePlayer(id: string) {
  // This refuses a player who is online, and reconciles the save after a crash.
  await (await server.logIn(id, { ifOffline: true })).session.close()
  for (const kind of ['vault', 'bank', 'stall', 'mailbox']) await empty(`${kind}:${id}`)
  await players.delete(id)
}

for await (const id of players.list()) await deletePlayer(id)
// An imported account may belong to no save, so go by the storages and not by the players.
for (const { id, world } of node.storageIds())
  if (world === undefined && !/^(museum$|free:|used:)/.test(id)) await empty(id)

log('after the wipe:', await players.of('alex').read(), node.storage('vault:alex').totals().items)
for (const id of ['bank:imported', 'museum', 'used:museum', 'free:guild'])
  log(id, 'has', node.storage(id).totals().items)

await server.stop() // Saves everybody who is still logged in.
rmSync(directory, { recursive: true })
