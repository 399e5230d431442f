import t, { type Test } from 'tap'
import { coreOf } from '../../src/node/internals.js'
import { settingsOf } from '../../src/save-stores/creation.js'
import { memoryHistory } from '../../src/save-stores/earlier/save-history.js'
import { claimOf, saveStores } from '../../src/save-stores/save-stores.js'
import type { FormerStore } from '../../src/saves/save-options.js'
import { MAX_CONCURRENT_STORE_CALLS } from '../../src/saves/stores/store-limiter.js'
import { TestMesh } from '../../src/testing/test-mesh.js'

const STORE = { place: 'database', text: '00000000-0000-4000-8000-000000000130' }

/** Two servers on a database in memory that can claim. Both have admitted it. */
async function twoServers(t: Test, tripMs = { a: 0, b: 0 }, from?: () => FormerStore) {
  const mesh = new TestMesh({ roundTripMs: 1 })
  t.teardown(() => mesh.stop())
  const rows = new Map<string, { json: string; mark: string }>()
  const history = memoryHistory()
  const calls = { a: [] as string[], b: [] as string[] }
  const storesOf = (server: 'a' | 'b') => {
    async function call<Answer>(name: string, statement: () => Answer): Promise<Answer> {
      calls[server].push(name)
      await mesh.after(tripMs[server] / 2)
      const answer = statement()
      await mesh.after(tripMs[server] / 2)
      return answer
    }
    const swap = (id: string, expected: string | null, row: { json: string; mark: string }) =>
      (rows.get(id)?.mark ?? null) === expected && Boolean(rows.set(id, row))
    return saveStores({
      slotOf: (id) => ({
        read: () =>
          call('read', () => rows.get(id) && { ...rows.get(id)!, state: JSON.parse(rows.get(id)!.json) }),
        swap: (expected, save) => call('write', () => swap(id, expected, save)),
        claim: ({ expected, mark }) =>
          call('claim', () =>
            swap(id, expected, { ...rows.get(id)!, mark }) ? rows.get(id)!.json : undefined,
          ),
        readRaw: async () =>
          rows.get(id) && { bytes: Buffer.from(rows.get(id)!.json), mark: rows.get(id)!.mark },
        remove: async (expected) => rows.get(id)?.mark === expected && rows.delete(id),
      }),
      jointOf: () => ({ store: { name: STORE.place, swapAll: async () => false }, address: undefined }),
      records: { read: async (name, initial) => (name === 'identity' ? STORE : { ...STORE, text: initial }) },
      presentAmong: async (ids) => ids.filter((id) => rows.has(id)),
      list: () => [],
      history,
      retention: settingsOf('stores', { keepEarlier: {} }).retention,
    })
  }
  const start = (server: 'a' | 'b') =>
    mesh.startServer(server, {
      player: {
        store: storesOf(server),
        ...(from && { from }),
        create: () => ({ bag: { 'minecraft:gem': 64 } }),
        inventory: (state) => state.bag,
      },
    })
  const [a, b] = [await start('a'), await start('b')]
  const visit = async (server: typeof a, id: string, gems?: number) => {
    const { session, state } = await mesh.passUntil(server.logIn(id))
    if (gems) state.bag['minecraft:gem'] = gems
    await mesh.passUntil(session.close())
    await mesh.pass(20_000)
  }
  for (const server of [a, b]) await visit(server, 'warm')
  const callsOfLogin = async (id: string) => {
    calls.b.length = 0
    await mesh.passUntil(b.logIn(id))
    return calls.b
  }
  return { a, b, callsOfLogin, mesh, rows, storesOf, visit }
}

t.test('a store whose read or write the game has replaced is not bypassed', async (t) => {
  const stores = (await twoServers(t)).storesOf('a')
  t.ok(claimOf(stores.of('ann')))
  for (const name of ['read', 'write']) {
    t.equal(claimOf({ ...stores.of('ann'), [name]: () => {} }), undefined, `${name} of a copy`)
    t.equal(claimOf(Object.assign(stores.of('ann'), { [name]: () => {} })), undefined, `${name} in place`)
  }
})

t.test('a login whose claim overtakes the logout that it has asked for takes three trips', async (t) => {
  const { a, callsOfLogin, mesh, visit } = await twoServers(t, { a: 210, b: 150 })
  await visit(a, 'ann')
  await mesh.passUntil(a.logIn('ann'))
  await mesh.pass(1_000)
  t.same(await callsOfLogin('ann'), ['read', 'claim', 'claim'])
})

t.test('a logout from before the restore of the mesh is read, and not claimed', async (t) => {
  const { a, b, callsOfLogin, visit } = await twoServers(t)
  for (const id of ['ann', 'bob']) await visit(a, id)
  t.same(await callsOfLogin('ann'), ['claim'])
  t.capture(coreOf(b.node).retirements, 'restores', () => ['a-later-restore'])
  t.same(await callsOfLogin('bob'), ['read', 'write'])
})

t.test('a restore asks for consent if a retired server had only claimed the save', async (t) => {
  const { a, callsOfLogin, mesh, visit } = await twoServers(t)
  await visit(a, 'ann')
  await visit(a, 'ann', 20)
  t.same(await callsOfLogin('ann'), ['claim'])
  await mesh.pass(500)
  mesh.crash('b')
  await mesh.pass(60_000)
  await mesh.passUntil(a.node.members.retire(['b']), { timeoutMs: 600_000 })
  await mesh.pass(5_000)
  const to = (await mesh.passUntil(a.players.earlier('ann'))).at(-1)!.id
  t.match(await mesh.passUntil(a.node.players.planRestore('ann', { to, saves: a.saves })), {
    needsConsent: true,
    uncovered: [/server b is gone/],
  })
})

t.test(
  'a former store of the game gets no more calls at once than any store that does not batch',
  async (t) => {
    const reads = { running: 0, most: 0 }
    let answer = () => Promise.resolve()
    const read = async () => {
      reads.most = Math.max(reads.most, ++reads.running)
      await answer()
      reads.running -= 1
      return undefined
    }
    const { b, mesh } = await twoServers(t, undefined, () => ({ read, write: () => {} }))
    answer = () => mesh.after(500)
    await mesh.passUntil(Promise.all(Array.from({ length: 200 }, (_, number) => b.logIn(`player-${number}`))))
    t.equal(reads.most, MAX_CONCURRENT_STORE_CALLS)
  },
)
