import { log } from 'node:console'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import {
  type Container,
  folderSaves,
  MeshNode,
  type Position,
  type PreparedItem,
  SaveOwnerUnavailableError,
  TradeRefusedError,
} from 'silo-mesh'

type Items = Record<string, number>

/** An inventory for 256 items. It counts each kind under its canonical text, such as `minecraft:diamond`. */
class Bag implements Container {
  items: Items = {}

  contents() {
    return Object.entries(this.items).map(([item, amount]) => ({ item, amount }))
  }

  spaceFor() {
    return Math.max(0, 256 - this.contents().reduce((sum, { amount }) => sum + amount, 0))
  }

  insert(item: PreparedItem, most: number) {
    const added = Math.min(most, this.spaceFor())
    this.items[item.text] = (this.items[item.text] ?? 0) + added
    return added
  }

  extract(item: PreparedItem, most: number) {
    const held = this.items[item.text] ?? 0
    this.items[item.text] = Math.max(0, held - most)
    return Math.min(most, held)
  }
}

const directory = mkdtempSync(join(tmpdir(), 'recipes-'))
const node = await MeshNode.start({
  clusterId: 'skyblock',
  serverId: 'lobby',
  secret: Buffer.from('in production, use secretFile'),
  dataDir: join(directory, 'lobby'),
  listen: { host: '127.0.0.1', port: 0 },
  found: true, // On exactly one server. The others name it in `peers`.
  ledger: {}, // Records who moved what.
})
// Awaiting this would keep the game from starting while its peers are down.
node.ready.catch((error) => log('cannot join the mesh:', error.message))

const players = folderSaves(join(directory, 'players'))

async function logIn(id: string, connection?: { closed: AbortSignal; kick(reason: string): void }) {
  const bag = new Bag()
  const session = await node.saves.open<Items>(
    { player: id },
    {
      ...players.of(id),
      takeOverAfterMs: 2_000,
      takeOverSilentAfterMs: 60_000,
      refuseOutdated: true,
      autosaveMs: 5_000,
      inventory: bag,
      snapshot: () => bag.items,
      apply: (saved, { give }) => {
        if (saved) bag.items = saved
        else give('emerald', 100) // The first login.
      },
      signal: connection?.closed,
    },
  )
  // The signal fires when the player logs in again, when the node stops, and also at an ordinary logout.
  session.signal.addEventListener('abort', () => {
    if (connection && !connection.closed.aborted) connection.kick(session.signal.reason.message)
  })
  return { bag, session }
}

const id = 'steve'
const connection = { closed: new AbortController().signal, kick: (reason: string) => log('kicked:', reason) }
const { bag, session } = await logIn(id, connection).catch((error) => {
  if (error instanceof SaveOwnerUnavailableError) connection.kick(`Please wait for server ${error.serverId}.`)
  else connection.kick('Your inventory cannot be loaded. Please try again.')
  throw error
})

const vault = session.storage(`vault:${id}`)
const stored = vault.insert('emerald', 64) // What the player has and what fits, within the tick.
const taken = await vault.take('emerald', 4) // What there is and what fits.
log('stored', stored.amount, 'taken', taken.amount)

// `get` reads this server's copy, whereas even a repeated `create` needs a majority of the Raft group.
if (!(await node.storages.get('guild')))
  await node.storages.create({ id: 'guild', capacity: { items: 3_456, kinds: 54 } })

const chest = session.storage('guild')
const onClickInInventory = (item: string) => chest.insert(item, 64).amount
const onClickInChest = async (item: string) => (await chest.take(item, 64, { timeoutMs: 500 })).amount
log('in', onClickInInventory('emerald'))
for await (const page of chest.watch({ limit: 54 })) {
  for (const { text, quantity } of page.entries) log('draw', text, quantity)
  break // The player closes the window.
}
log('out', await onClickInChest('emerald'))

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
    log('bought', bag.items)
  } catch (error) {
    if (!(error instanceof TradeRefusedError)) throw error
    log('refused:', error.reason)
  }
}

async function loadChunk(world: string, name: string, hoppers: readonly Position[]) {
  const nameOf = ({ x, y, z }: Position) => `hopper:${x},${y},${z}`
  const bags = new Map(hoppers.map((position) => [nameOf(position), new Bag()]))
  const session = await node.saves.open<Record<string, Items>>(
    { world: `${world}/${name}` },
    {
      ...folderSaves(join(directory, world)).of(name),
      refuseOutdated: true,
      autosaveMs: 30_000,
      inventory: bags,
      snapshot: () => Object.fromEntries([...bags].map(([by, bag]) => [by, bag.items])),
      apply: (saved = {}) => {
        // A hopper whose block the engine has forgotten keeps its items until it is placed again.
        for (const [by, items] of Object.entries(saved)) bags.set(by, Object.assign(new Bag(), { items }))
      },
    },
  )
  const attached = hoppers.map((position) =>
    node.containers.attach(bags.get(nameOf(position))!, { world, position, session }),
  )
  return { bags, attached, unload: () => session.close() }
}

// When a player builds it. An `output` would fill the hopper from the storage instead.
const world = 'overworld'
const position = { x: 0, y: 65, z: 0 }
const anchor = await node.anchors.create({ storage: 'guild', world, position: { x: 0, y: 64, z: 0 } })
await node.containerTransfers.create({ anchor: anchor.id, world, position, direction: 'input' })

const chunk = await loadChunk(world, '0,0', [position])
chunk.bags.get('hopper:0,65,0')!.insert(node.item('coal'), 8)
for await (const { entries } of chest.watch()) if (entries[0]?.quantity === 8n) break
await chunk.unload()
log('the hopper has fed', chest.quantity('coal'))

async function changeId(formerId: string, id: string) {
  const former = await logIn(formerId)
  for (const { item } of former.bag.contents()) former.session.storage(`parcel:${id}`).insert(item, Infinity)
  await former.session.close()

  const player = await logIn(id)
  const parcel = player.session.storage(`parcel:${id}`)
  for (const { item } of [...node.storage(parcel.id).items()]) await parcel.take(item, Infinity)
  return player
}

log('alex has', (await changeId('steve', 'alex')).bag.items)

await node.stop() // Saves everybody who is still logged in.
rmSync(directory, { recursive: true })
