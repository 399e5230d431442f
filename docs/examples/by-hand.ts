import { log } from 'node:console'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import {
  type Container,
  folderSaves,
  type ItemCounts,
  MeshNode,
  type Position,
  plainInventory,
  SaveOwnerUnavailableError,
} from 'silo-mesh'

const directory = mkdtempSync(join(tmpdir(), 'by-hand-'))
const node = await MeshNode.start({
  clusterId: 'skyblock',
  serverId: 'lobby',
  secret: Buffer.from('in production, use secretFile'),
  dataDir: join(directory, 'lobby'),
  listen: { host: '127.0.0.1', port: 0 },
  found: true, // Servers that share a list of `peers` need none.
})
// Awaiting this would keep the game from starting while its peers are down.
node.ready.catch((error) => log('cannot join the mesh:', error.message))

const players = folderSaves(join(directory, 'players')) // In production, postgresSaves.

async function logIn(
  id: string,
  items: ItemCounts,
  options: { signal?: AbortSignal; ifOffline?: true } = {},
) {
  const saving = { ...players.of(id), ...plainInventory(items), ...options }
  return await node.saves.open({ player: id }, saving)
}

const id = 'steve'
const connection = { closed: new AbortController().signal, kick: (reason: string) => log('kicked:', reason) }

const items: ItemCounts = { 'minecraft:emerald': 100 } // The starter kit. A save replaces it.
const session = await logIn(id, items, { signal: connection.closed }).catch((error) => {
  if (error instanceof SaveOwnerUnavailableError) connection.kick(`Please wait for server ${error.serverId}.`)
  else connection.kick('Your inventory cannot be loaded. Please try again.')
  throw error
})
// The signal fires when the player logs in again, when the node stops, and also at an ordinary logout.
session.signal.addEventListener('abort', () => {
  if (!connection.closed.aborted) connection.kick(session.signal.reason.message)
})

log('stored', session.storage(`vault:${id}`).insert('emerald', 64).amount)

const chunks = folderSaves(join(directory, 'chunks')) // In production, a table of the players' database.

async function loadChunk(world: string, name: string, hoppers: readonly Position[]) {
  const nameOf = ({ x, y, z }: Position) => `hopper:${x},${y},${z}`
  const slots: Record<string, ItemCounts> = Object.fromEntries(hoppers.map((at) => [nameOf(at), {}]))
  const inventory = new Map<string, Container>()
  const session = await node.saves.open<typeof slots>(
    { world: `${world}/${name}` },
    {
      ...chunks.of(`${world}/${name}`),
      inventory,
      snapshot: () => slots,
      apply: (saved) => {
        // A hopper whose block the engine has forgotten keeps its items until it is placed again.
        for (const [by, counts] of Object.entries(Object.assign(slots, saved)))
          inventory.set(by, plainInventory(counts).inventory)
      },
    },
  )
  const attached = hoppers.map((position) =>
    node.containers.attach(inventory.get(nameOf(position))!, { world, position, session }),
  )
  return { slots, attached, unload: () => session.close() }
}

const chunk = await loadChunk('overworld', '0,0', [{ x: 0, y: 65, z: 0 }])
log('the chunk has', chunk.slots)

await node.stop() // Saves everybody who is still logged in.
rmSync(directory, { recursive: true })
