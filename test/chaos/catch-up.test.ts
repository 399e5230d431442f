import t from 'tap'
import { awaitHubs, holdsWritesOf } from '../../src/chaos/harness/catch-up.js'
import type { Stage } from '../../src/chaos/harness/stage.js'
import type { ServerState } from '../../src/chaos/processes/server-state.js'

const other = { replica: 'other', vector: { other: 5, departed: 9 } } as unknown as ServerState
const holds = (vector: Record<string, number>) => holdsWritesOf({ vector } as ServerState, other)

t.ok(holds({ other: 6, departed: 9 }), 'a server that is ahead does not lag')
t.notOk(holds({ other: 4, departed: 9 }), 'it lags without the last write of a running server')
t.notOk(holds({ departed: 9 }), 'or without all of them')
t.notOk(holds({ other: 5, departed: 8 }), 'or without the last write of a server that has left')
t.ok(holds({ other: 5 }), 'it need not hold a replica that it may have dropped')

/** A stage with one server, which gives these states a second apart. */
function stageWith(...states: Partial<ServerState>[]) {
  let looks = 0
  return {
    now: () => looks * 1_000,
    all: async () => [states[looks++]],
    async until(_: string, isMet: () => Promise<boolean>) {
      while (!(await isMet()));
    },
  } as unknown as Stage
}

t.test('the count waits only for overloaded hubs, and says for how long', async (t) => {
  const overloaded = { isHub: true, isOverloaded: true }
  t.equal(await awaitHubs(stageWith(overloaded, overloaded, { isHub: true })), 3_000)
  t.equal(await awaitHubs(stageWith({ isHub: true })), undefined)
  t.equal(await awaitHubs(stageWith({ isOverloaded: true })), undefined, 'a flat mesh gets no more time')
})
