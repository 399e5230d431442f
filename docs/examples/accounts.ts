// The recipes of docs/guide/accounts.md.
import { type GameServer, type MeshNode, SaveInUseError } from 'silo-mesh/server'
import { lotsForSale } from './market.js'

export async function confiscate(server: GameServer, id: string, item: string) {
  if (!(await server.players.of(id).read())) return `${id} has no save` // The login would create one.
  try {
    const { session } = await server.logIn(id, { ifOffline: true })
    try {
      return `took ${session.storage('evidence').insert(item, Infinity).amount}`
    } finally {
      await session.close()
    }
  } catch (error) {
    if (error instanceof SaveInUseError) return `${id} is playing on ${error.serverId}`
    throw error
  }
}

function storagesOf(node: MeshNode, id: string) {
  const lots = lotsForSale(node).flatMap((lot) => (lot.seller === id ? lot.id : []))
  return [...lots, ...['stall', 'vault', 'bank', 'mailbox'].map((kind) => `${kind}:${id}`)]
}

/**
 * Returns false while a crashed server has yet to reconcile the save. An old account that was never imported needs one
 * login first. The former id keeps its debts, and the mailbox must have no capacity. With several `inventories`,
 * repeat each move for every one of them.
 */
export async function mergeInto(server: GameServer, formerId: string, id: string) {
  // The login would create a save, with another starter kit.
  if (!(await server.players.of(formerId).read())) throw new Error(`${formerId} has no save`)
  const { session } = await server.logIn(formerId, { ifOffline: true })
  try {
    if (session.awaitedServers.length > 0) return false
    const mailbox = session.storage(`mailbox:${id}`)
    mailbox.insertAll()
    for (const from of storagesOf(server.node, formerId))
      for (const { item, quantity } of await server.node.storage(from).readItems({ level: 'STRONG' }))
        await mailbox.trade([{ item, insert: quantity, from }])
    return true
  } finally {
    await session.close()
  }
}

/** Keep the player from logging in meanwhile. Also delete the files that `moveIn` would read. */
export async function deletePlayer(server: GameServer, id: string, deleteOldAccount: () => unknown) {
  await settled(server, 'player', id)
  await deleteOldAccount() // Otherwise `create` would import it again.
  for (const storage of storagesOf(server.node, id)) await empty(server.node, storage)
  await server.players.delete(id)
}

/** Refuses a save that is in use, and reconciles one after a crash. */
async function settled(server: GameServer, kind: 'player' | 'chunk', id: string) {
  const { session, state } = await server[kind === 'player' ? 'logIn' : 'loadChunk'](id, { ifOffline: true })
  await session.close()
  if (session.awaitedServers.length > 0) throw new Error(`start ${session.awaitedServers}, and try again`)
  return { kind, id, state, debts: session.debts }
}

async function empty(node: MeshNode, id: string) {
  await node.storage(id).readItems({ level: 'STRONG' }) // This fails unless every server has been heard.
  const { interruptedBy, remaining } = await node.storage(id).drain()
  if (interruptedBy || remaining.length > 0) throw new Error(`${id} is not empty yet; try again later`)
  // A chest with a limit gets its space back, or it would stay full.
  const [item, used] = ['game:space', node.storage(`used:${id}`)]
  const amount = used.quantity(item)
  const freed = { item, deposit: amount, storage: `free:${id}` }
  if (amount > 0n) await used.borrowingBatch([{ item, withdraw: amount }, freed])
}

export async function* allSaves(server: GameServer) {
  for await (const id of server.players.list()) yield settled(server, 'player', id)
  for await (const id of server.chunks?.list() ?? []) yield settled(server, 'chunk', id)
}

/** Keeps the museum and the storages of worlds. Remove the calls of `moveIn` first. */
export async function wipe(server: GameServer) {
  const { chunks, node, players } = server
  for await (const { kind, id } of allSaves(server)) await (kind === 'player' ? players : chunks!).delete(id)
  for (const { id, world } of node.storageIds())
    if (world === undefined && !/^(museum$|free:|used:)/.test(id)) await empty(node, id)
}
