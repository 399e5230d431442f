// The recipes of docs/guide/deals.md: items that pass from one save to another.
import {
  type GameServer,
  type ItemCounts,
  type LoadedChunk,
  type LoggedIn,
  SaveGroupEndedError,
  SaveStateRefusedError,
  TogetherRefusedError,
} from 'silo-mesh/server'

type User = LoggedIn<{ bag: ItemCounts }>
type Chunk = LoadedChunk<Record<string, ItemCounts>>

export interface World {
  readonly server: GameServer<User['state'], Chunk['state']>
  readonly chunks: Map<string, Chunk>
  /** The game's timer. */
  sleep(ms: number): Promise<void>
}

// Amounts come from clients, and a negative one would move items the other way.
const has = (counts: ItemCounts, item: string, amount: number) =>
  Number.isSafeInteger(amount) && amount > 0 && (counts[item] ?? 0) >= amount

export function move(from: ItemCounts, to: ItemCounts, item: string, amount: number) {
  if (!has(from, item, amount)) return
  from[item] = (from[item] ?? 0) - amount
  to[item] = (to[item] ?? 0) + amount
}

export function sellSword(server: GameServer, seller: User, buyer: User, price: number) {
  const [ofSeller, ofBuyer] = [seller.state.bag, buyer.state.bag]
  try {
    return server.together([seller.session, buyer.session], () => {
      if (!has(ofSeller, 'game:sword', 1) || !has(ofBuyer, 'game:coin', price)) return 'Something is missing.'
      move(ofSeller, ofBuyer, 'game:sword', 1)
      move(ofBuyer, ofSeller, 'game:coin', price)
      return 'Sold.'
    })
  } catch (error) {
    if (!(error instanceof TogetherRefusedError)) throw error
    return error.retryable ? 'Please try again in a moment.' : 'This trade is not possible.'
  }
}

export function putIntoChest(server: GameServer, user: User, chunk: Chunk, item: string, amount: number) {
  server.together([user.session, chunk.session], () => move(user.state.bag, chunk.state.chest!, item, amount))
}

export function drop(server: GameServer, user: User, chunk: Chunk, item: string) {
  server.together([user.session, chunk.session], () => move(user.state.bag, chunk.state.ground!, item, 1))
}

export function pickUp(server: GameServer, user: User, chunk: Chunk, item: string) {
  server.together([user.session, chunk.session], () => move(chunk.state.ground!, user.state.bag, item, 1))
}

export async function keepLoaded(world: World, id: string, signal: AbortSignal) {
  const { chunks, server } = world
  const onEnded = async (reason: Error) => {
    chunks.delete(id) // Nobody can use its containers now. Close their windows too.
    const mayReload = reason instanceof SaveGroupEndedError || reason instanceof SaveStateRefusedError
    while (mayReload && !chunks.has(id) && !signal.aborted)
      await keepLoaded(world, id, signal).catch((error) => {
        if (!error.retryable || error.code === 'NOT_RUNNING') throw error
        return world.sleep(1_000)
      })
  }
  chunks.set(id, await server.loadChunk(id, { signal, onEnded })) // Attach its machines next.
  signal.onabort = () => chunks.delete(id) // Each chunk has its own signal, which unloads it.
}
