// The recipes of docs/guide/deals.md: items that pass from one save to another.
import { log } from 'node:console'
import { setTimeout as sleep } from 'node:timers/promises'
import { SaveGroupEndedError, SaveStateRefusedError, TogetherRefusedError } from 'silo-mesh'
import { type LoadedChunk, startServer } from 'silo-mesh/server'

type Counts = Record<string, number>
type Containers = Record<string, Counts>

await using server = await startServer({
  defaults: '0.9',
  player: {
    create: (): { bag: Counts } => ({ bag: { 'game:coin': 100, 'game:sword': 1 } }),
    inventory: (hero) => hero.bag,
  },
  chunk: { create: (): Containers => ({ chest: {}, ground: {} }), inventories: (containers) => containers },
})

const has = (counts: Counts, item: string, amount: number) => (counts[item] ?? 0) >= amount

function move(from: Counts, to: Counts, item: string, amount: number) {
  if (!has(from, item, amount)) return
  from[item] = (from[item] ?? 0) - amount
  to[item] = (to[item] ?? 0) + amount
}

const chunks = new Map<string, LoadedChunk<Containers>>()
async function keepLoaded(id: string, signal: AbortSignal) {
  const onEnded = async (reason: Error) => {
    chunks.delete(id) // This locks its containers. Close their windows too.
    const mayReload = reason instanceof SaveGroupEndedError || reason instanceof SaveStateRefusedError
    while (mayReload && !chunks.has(id) && !signal.aborted)
      await keepLoaded(id, signal).catch((error) => {
        if (!error.retryable || error.code === 'NOT_RUNNING') throw error
        return sleep(1_000)
      })
  }
  chunks.set(id, await server.loadChunk(id, { signal, onEnded })) // Attach its machines next.
  signal.onabort = () => chunks.delete(id) // Each chunk has its own signal, which unloads it.
}

await keepLoaded('overworld/0,0', new AbortController().signal)
const chunk = chunks.get('overworld/0,0')!
const [ann, bob] = [await server.logIn('ann'), await server.logIn('bob')]

try {
  server.together([ann.session, bob.session], () => {
    if (!has(ann.state.bag, 'game:sword', 1) || !has(bob.state.bag, 'game:coin', 50)) return
    move(ann.state.bag, bob.state.bag, 'game:sword', 1)
    move(bob.state.bag, ann.state.bag, 'game:coin', 50)
  })
} catch (error) {
  if (!(error instanceof TogetherRefusedError)) throw error
  log(error.retryable ? 'Please try again in a moment.' : 'This trade is not possible.')
}

server.together([ann.session, chunk.session], () => move(ann.state.bag, chunk.state.chest!, 'game:coin', 20))

server.together([bob.session, chunk.session], () => move(bob.state.bag, chunk.state.ground!, 'game:sword', 1))
server.together([ann.session, chunk.session], () => move(chunk.state.ground!, ann.state.bag, 'game:sword', 1))

await ann.session.save()
log('ann has', ann.state.bag, 'and the chest', chunk.state.chest)
