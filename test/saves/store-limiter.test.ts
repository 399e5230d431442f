import t from 'tap'
import { createRealEnvironment } from '../../src/platform/real-environment.js'
import { MAX_CONCURRENT_STORE_CALLS, StoreLimiter } from '../../src/saves/stores/store-limiter.js'

for (const isStopping of [false, true])
  t.test(`a player ${isStopping ? 'overtakes chunks at a stop' : 'waits in turn during play'}`, async (t) => {
    const turns = new StoreLimiter(createRealEnvironment().scheduler)
    if (isStopping) turns.preferPlayers()
    const chunks = 2 * MAX_CONCURRENT_STORE_CALLS
    const served: string[] = []
    const take = (kind: string) =>
      turns.take(async () => served.push(kind), new AbortController().signal, {
        isLastOfWorld: kind === 'chunk',
      })
    await Promise.all([...Array.from({ length: chunks }, () => take('chunk')), take('player')])
    t.equal(served.indexOf('player'), isStopping ? MAX_CONCURRENT_STORE_CALLS : chunks)
  })

t.test('four times as many calls run at once if their store batches them', async (t) => {
  for (const [isBatched, most] of [
    [false, 64],
    [true, 256],
  ] as const) {
    const limiter = new StoreLimiter(createRealEnvironment().scheduler)
    let started = 0
    const work = async () => ++started
    const calls = Array.from({ length: 300 }, () =>
      limiter.take(work, new AbortController().signal, { isBatched }),
    )
    t.equal(started, most)
    await Promise.all(calls)
  }
})
