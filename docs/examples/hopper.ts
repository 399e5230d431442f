// The hopper of docs/guide/recipes.md.
import {
  type AttachedContainer,
  type GameServer,
  type ItemCounts,
  type LoadedChunk,
  type LoadOptions,
  type LoggedIn,
  type MeshNode,
  SaveOwnerUnavailableError,
} from 'silo-mesh/server'

type Place = { world: string; position: { x: number; y: number; z: number } }
type Chunk = LoadedChunk<Record<string, ItemCounts>>
type Sleep = (ms: number) => Promise<unknown>
type User = LoggedIn<{ bag: ItemCounts }>
export type Hopper = { chunk: Chunk; name: string; place: Place; attached: AttachedContainer }

export async function buildHopper(node: MeshNode, anchor: string, place: Place) {
  await deleteTransfers(node, place) // A crash may have left that of an earlier hopper.
  await node.containerTransfers.create({ anchor, ...place, direction: 'input' }) // An `output` fills it.
}

async function deleteTransfers(node: MeshNode, place: Place) {
  for (const { id } of node.containerTransfers.at(place)) await node.containerTransfers.delete(id)
}

export async function loadChunk<State>(
  server: GameServer<unknown, State>,
  id: string,
  options: LoadOptions,
  sleep: Sleep,
) {
  for (;;) {
    try {
      return await server.loadChunk(id, options)
    } catch (error) {
      if (!(error instanceof SaveOwnerUnavailableError)) throw error
      await sleep(1_000) // The server has restarted, and has yet to hear from a peer.
    }
  }
}

export async function attachHopper(chunk: Chunk, place: Place): Promise<Hopper> {
  const { x, y, z } = place.position
  const name = `hopper:${x},${y},${z}`
  chunk.state[name] ??= {} // A hopper that is new has no slots in the save yet.
  return { chunk, name, place, attached: await chunk.attach(name, place) }
}

export async function breakHopper(server: GameServer, user: User, { chunk, name, place, attached }: Hopper) {
  const { bag } = user.state
  server.together([user.session, chunk.session], () => {
    attached.detach()
    for (const [item, count] of Object.entries(chunk.state[name] ?? {})) bag[item] = (bag[item] ?? 0) + count
    delete chunk.state[name]
  })
  await deleteTransfers(server.node, place)
}
