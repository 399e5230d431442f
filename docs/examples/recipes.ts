import { log } from 'node:console'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { type ItemCounts, SaveOwnerUnavailableError, startServer, TradeRefusedError } from 'silo-mesh/server'
import { mergeInto, wipe } from './accounts.js'
import { attachHopper, breakHopper, buildHopper, loadChunk } from './hopper.js'
import { buyDiamond, onClick, visitVault } from './storages.js'

const directory = mkdtempSync(join(tmpdir(), 'recipes-'))
const settings = { dataDir: join(directory, 'node'), saves: join(directory, 'saves'), logger: false } as const

const server = await startServer({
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
const character = { leftWorld: new AbortController().signal }
const connection = { kick: (reason: string) => log('kicked:', reason) }

const { state: hero, session } = await server
  .logIn(id, { signal: character.leftWorld, onEnded: ({ message }) => connection.kick(message) })
  .catch((error) => {
    if (error instanceof SaveOwnerUnavailableError)
      connection.kick(`Please wait for server ${error.serverId}.`)
    else connection.kick('Your inventory cannot be loaded. Please try again.')
    throw error
  })

const { stored, taken } = await visitVault(session, `vault:${id}`)
log('stored', stored.amount, 'taken', taken.amount)

// `get` reads this server's copy, whereas even a repeated `create` needs a majority of the Raft group.
if (!(await node.storages.get('guild')))
  await node.storages.create({ id: 'guild', capacity: { items: 3_456, kinds: 54 } })

log(await onClick(session, 'inventory', 'emerald'))
const chest = session.storage('guild')
for await (const page of chest.watch({ limit: 54 })) {
  for (const { text, quantity } of page.entries) log('draw', text, quantity)
  break // The player closes the window.
}
log(await onClick(session, 'chest', 'emerald'))

// Servers that start together would each find the shop empty, so they take turns.
await node.locks.executeAtomic('stock the shop', ({ mayLackWrites }) => {
  // An earlier holder has gone away, and its stock may arrive when it is back.
  if (mayLackWrites) return
  const shop = node.storage('shop')
  // New stock comes out of no save, so a one-sided deposit is right for it.
  if (shop.quantity('diamond') === 0n) shop.deposit('diamond', 1)
})

for (const _click of [1, 2]) {
  try {
    await buyDiamond(session)
    log('bought', hero.bag)
  } catch (error) {
    if (!(error instanceof TradeRefusedError)) throw error
    log('refused:', error.reason)
  }
}

const world = 'overworld'
const position = { x: 0, y: 65, z: 0 }
const anchor = await node.anchors.create({ storage: 'guild', world, position: { x: 0, y: 64, z: 0 } })
await buildHopper(node, anchor.id, { world, position })

const unloaded = new AbortController()
const chunk = await loadChunk(server, `${world}/0,0`, { signal: unloaded.signal }, setTimeout)
const hopper = await attachHopper(chunk, { world, position })

chunk.state[hopper.name]!.coal = 8
for await (const { entries } of chest.watch()) if (entries[0]?.quantity === 8n) break
await breakHopper(server, { state: hero, session }, hopper)

unloaded.abort()
log('the hopper has fed', chest.quantity('coal'))
log('transfers left:', node.containerTransfers.at({ world, position }).length)

await session.close()
await mergeInto(server, 'steve', 'alex')
log('the mailbox of alex has', node.storage('mailbox:alex').totals().items)

node.storage('bank:imported').deposit('emerald', 1_000)
node.storage('museum').deposit('elytra', 1)
// The museum and the guild's chest have limits.
node.storage('used:museum').deposit('game:space', 1)
node.storage('used:guild').deposit('game:space', 8)
node.storage('free:guild').deposit('game:space', 2)

await wipe(server)
log('after the wipe:', await players.of('steve').read(), node.storage('mailbox:alex').totals().items)
for (const id of ['bank:imported', 'museum', 'used:museum', 'free:guild'])
  log(id, 'has', node.storage(id).totals().items)

await server.stop() // Saves everybody who is still logged in.
rmSync(directory, { recursive: true })
