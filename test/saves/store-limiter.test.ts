import t, { type Test } from 'tap'
import { coreOf } from '../../src/node/internals.js'
import { createRealEnvironment } from '../../src/platform/real-environment.js'
import { MAX_CONCURRENT_STORE_CALLS, StoreLimiter } from '../../src/saves/stores/store-limiter.js'
import { TestMesh } from '../../src/testing.js'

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

async function inVirtualTime(t: Test) {
  const mesh = new TestMesh()
  t.teardown(() => mesh.stop())
  const limiter = new StoreLimiter(coreOf(await mesh.start('a')).environment.scheduler)
  return { limiter, mesh, signal: new AbortController().signal }
}

t.test('a slow store that has stalled once is not flooded while it catches up', async (t) => {
  const { limiter, mesh, signal } = await inVirtualTime(t)
  const queue = { last: mesh.after(1_500), length: 0, longest: 0 }
  const call = async () => {
    queue.longest = Math.max(queue.longest, ++queue.length)
    queue.last = queue.last.then(() => mesh.after(100))
    await queue.last
    queue.length -= 1
  }
  await mesh.passUntil(Promise.all(Array.from({ length: 400 }, () => limiter.take(call, signal))))
  t.equal(queue.longest, 2 * MAX_CONCURRENT_STORE_CALLS)
})

t.test('calls that run into their time limits do not pass for the progress of a store', async (t) => {
  const { limiter, mesh, signal } = await inVirtualTime(t)
  let calls = 0
  const timeOut = () => mesh.after(1_500 + 100 * (calls++ % MAX_CONCURRENT_STORE_CALLS))
  for (let count = 0; count < 3 * MAX_CONCURRENT_STORE_CALLS; count++)
    void limiter.take(timeOut, signal, { isSuccess: () => false })
  await mesh.pass(2_200)
  t.equal(calls, 3 * MAX_CONCURRENT_STORE_CALLS)
})
