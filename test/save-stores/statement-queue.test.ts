import { setImmediate } from 'node:timers/promises'
import t from 'tap'
import { createRealEnvironment } from '../../src/platform/real-environment.js'
import type { Statement } from '../../src/save-stores/queue/statement.js'
import { StatementQueue } from '../../src/save-stores/queue/statement-queue.js'

interface Call {
  readonly tables: readonly string[]
  readonly bytes?: number
}

/** Its statements end only when the test ends them. All calls name one row, so each gets a statement of its own. */
function queueOf(connections: number) {
  const queue = new StatementQueue(createRealEnvironment(), connections)
  const sent: { call: Call; end(): void }[] = []
  const statement: Statement<Call, boolean> = {
    tablesOf: ({ tables }) => tables,
    rowsOf: () => ['row'],
    bytesOf: ({ bytes = 0 }) => bytes,
    many: ([call]) =>
      new Promise((resolve) => sent.push({ call: call!, end: () => resolve([{ result: true }]) })),
    one: () => Promise.reject(new Error('no call is made alone')),
  }
  const ask = async (...calls: Call[]) => {
    for (const call of calls) void queue.run(statement, call, new AbortController().signal)
    await setImmediate()
    await setImmediate()
  }
  return { ask, sent, calls: () => sent.map(({ call }) => call) }
}

const [player, chunk, deal] = [
  { tables: ['players'] },
  { tables: ['chunks'] },
  { tables: ['chunks', 'players'] },
]

t.test('saves and deals that wait for one table leave a connection to the other', async (t) => {
  const { ask, calls } = queueOf(4)
  await ask(chunk, chunk, chunk, deal, deal, deal)
  await ask(player)
  t.same(calls(), [chunk, deal, chunk, player])
})

t.test('large saves leave connections to the small ones of every table', async (t) => {
  const { ask, calls } = queueOf(4)
  const large = { ...chunk, bytes: 2e6 }
  await ask(large, large, large, large)
  await ask(chunk, player)
  t.same(calls(), [large, large, chunk, player])
})

t.test('a deal gets its turn between two busy tables on two connections', async (t) => {
  const { ask, calls, sent } = queueOf(2)
  await ask(player, chunk, player, chunk, player, chunk)
  await ask(deal)
  for (const at of [0, 1, 2]) {
    sent[at]!.end()
    await ask()
  }
  t.same(calls(), [player, chunk, player, chunk, deal])
})

t.test('calls that one cause holds up never exhaust a quota of the others', async (t) => {
  for (const [connections, waiting, unrelated] of [
    [4, deal, player],
    [4, { ...chunk, bytes: 4e4 }, { ...player, bytes: 4e4 }],
    [4, { ...deal, bytes: 4e4 }, deal],
    [4, deal, { tables: ['guilds', 'players'] }],
    [2, chunk, player],
  ] as const) {
    const { ask, calls } = queueOf(connections)
    await ask(waiting, waiting, waiting, waiting)
    await ask(unrelated)
    t.equal(calls().at(-1), unrelated)
  }
})

t.test('sharing ends only if the database keeps rejecting the shared form alone', async (t) => {
  const sharesAfter = async (ids: string[], wereRefused: boolean) => {
    const queue = new StatementQueue(createRealEnvironment(), 4)
    let rejects = 'both'
    const statement: Statement<string, string> = {
      tablesOf: () => ['players'],
      rowsOf: (id) => [id],
      many: async (calls) =>
        rejects === 'none' ? calls.map(() => ({ result: 'shared' })) : { batchFailure: 'rejected' },
      one: async () => (rejects === 'both' ? Promise.reject(new Error('a constraint')) : 'plain'),
    }
    const run = (id: string) => queue.run(statement, id, new AbortController().signal)
    if (wereRefused) for (const id of ids) await t.rejects(run(id))
    rejects = 'shared'
    for (const id of ids) await run(id)
    rejects = 'none'
    return (await run('other')) === 'shared'
  }
  t.ok(await sharesAfter(['a'], false), 'a cause may vanish between two attempts')
  t.ok(await sharesAfter(['a', 'b', 'c'], true), 'a dropped constraint frees all of its rows')
  t.notOk(await sharesAfter(['a', 'b', 'c'], false))
})

t.test('small and large deals share their connections', async (t) => {
  const { ask, calls } = queueOf(4)
  await ask(deal, deal, { ...deal, bytes: 4e4 })
  await ask(player)
  t.equal(calls().at(-1), player)
})

t.test('a bad call costs the others of its batch at most three more attempts', async (t) => {
  const queue = new StatementQueue(createRealEnvironment(), 4)
  const attempts = new Array<number>(32).fill(0)
  const statement: Statement<number, boolean> = {
    tablesOf: () => ['players'],
    rowsOf: (id) => [String(id)],
    async many(ids) {
      for (const id of ids) attempts[id]! += 1
      return ids.includes(7) ? { batchFailure: { result: false } } : ids.map(() => ({ result: true }))
    },
    one: () => Promise.reject(new Error('no call is made alone')),
  }
  const results = await Promise.all(
    attempts.map((_, id) => queue.run(statement, id, new AbortController().signal)),
  )
  t.strictSame(
    results,
    attempts.map((_, id) => id !== 7),
  )
  t.equal(Math.max(...attempts), 4)
})
