import t, { type Test } from 'tap'
import { adminAccess } from '../../src/node/access/admin.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import { TestMesh } from '../../src/testing/test-mesh.js'
import { gameOf, type Json, move } from './virtual-game.js'

const holder = { client: 'game', instance: 'first' }
const scope = { player: 'ann' }
const WITHHELD = { claimed: true, withholdUnsaved: true }

/** Ann has inserted ten gems on server a, and has not saved them. */
async function unsavedGems(t: Test, options: object = WITHHELD) {
  const mesh = new TestMesh()
  t.teardown(() => mesh.stop())
  const [b, a] = [await mesh.start('b'), await mesh.start('a')]
  await mesh.pass(5_000)
  const game = gameOf(mesh, a)
  await mesh.passUntil(game.runner.claim(holder.client, holder.instance))
  const { mark, position: saved } = await game.call({ op: 'saves.open', scope, ...options })
  await game.call({ op: 'saves.confirm', session: mark, position: saved })
  const { position } = await game.call(move('insert', 'gem', 10, { session: mark }))
  await mesh.pass(100)
  const attend = (report: object) => game.send({ operations: [{ op: 'saves.attend', holder, ...report }] })
  const take = (node: MeshNode) => node.storage('vault').take('gem', 10, { timeoutMs: 60_000 })
  return { mesh, a, b, game, mark, saved, position, attend, take }
}

async function load(mesh: TestMesh, game: ReturnType<typeof gameOf>, save: object): Promise<Json> {
  const result = await game.call({ op: 'saves.open', scope, ...save })
  return result.pending ? mesh.pass(100).then(() => load(mesh, game, save)) : result
}

t.test('a take waits for the save, whose report passes the requests that are queued', async (t) => {
  const { attend, game, mark, mesh, position } = await unsavedGems(t)
  const taking = game.call(move('take', 'gem', 10, { timeoutMs: 30_000 }))
  t.equal(await Promise.race([taking, mesh.pass(500)]), undefined)
  await attend({
    stored: [
      { session: mark, position },
      { session: mark, position: 2 ** 40 },
    ],
  })
  t.match(await taking, { amount: '10' })
  t.strictSame(await game.call({ op: 'saves.confirm', session: mark, position }), {})
})

t.test('a session gets its own insertions back without a wait', async (t) => {
  const { game, mark, mesh } = await unsavedGems(t)
  const own = { session: mark, timeoutMs: 30_000 }
  const take = game.call(move('take', 'gem', 4, own))
  t.match(await Promise.race([take, mesh.pass(500)]), { amount: '4' })
  const trade = game.call({ op: 'trade', storage: 'vault', steps: [{ item: 'gem', take: 6 }], ...own })
  t.match(await Promise.race([trade, mesh.pass(500)]), { position: Number })
})

t.test('no take waits for a save that fails, or for a game that is silent', async (t) => {
  const { a, attend, b, mark, mesh, take } = await unsavedGems(t)
  const locked = { amount: 0n, shortfall: { locked: { unsaved: 10n } } }
  await attend({ failing: [{ session: mark, unsavedMs: 1, problem: 'a book' }] })
  for (const node of [a, b]) t.match(await mesh.passUntil(take(node), { timeoutMs: 1_000 }), locked)
  await attend({})
  t.match(await mesh.passUntil(take(b), { timeoutMs: 5_000 }), locked)
  await mesh.pass(40_000)
  const access = adminAccess(a)
  const monitor = access.startMonitor()
  const { health } = await mesh.passUntil(access.judgeMesh(monitor)).finally(() => monitor.stop())
  t.match(JSON.stringify(health.findings), /nobody can take the unsaved insertions of player:ann/)
})

t.test('the health check learns how long an engine has left its insertions withheld', async (t) => {
  const { a, mesh } = await unsavedGems(t, {})
  const startedMs = a.saves.status.backlog().oldestUnsavedMs
  await mesh.pass(10_000)
  t.match(a.saves.status.backlog(), { oldestUnsavedMs: startedMs + 10_000, worst: { scope: 'player:ann' } })
  t.notOk(a.storage('vault').tryWithdraw('gem', 1))
})

t.test(
  'a restarted game hears first of the saves that keep items out of reach, and is told to hurry',
  async (t) => {
    const { game, mesh } = await unsavedGems(t, { claimed: true })
    const stranded = async (instance: string) => {
      await mesh.passUntil(game.runner.claim(holder.client, instance))
      const { awaited, saves } = await game.call({ op: 'saves.stranded', holder: { ...holder, instance } })
      return [awaited, ...saves.map((save: Json) => save.scope.player)]
    }
    t.strictSame(await stranded('second'), [false, 'ann'])
    const { mark, position } = await game.call({ op: 'saves.open', scope: { player: 'zoe' }, ...WITHHELD })
    await game.call({ op: 'saves.confirm', session: mark, position })
    await game.call(move('insert', 'gem', 1, { session: mark }))
    t.strictSame(await stranded('third'), [true, 'zoe', 'ann'])
  },
)

for (const [keeper, options] of [
  ['a store', WITHHELD],
  ['an engine', {}],
] as const)
  t.test(
    `the unsaved insertion of ${keeper} outlasts a restart, and its undo waits for a peer`,
    async (t) => {
      const { b, mark, mesh, saved, take } = await unsavedGems(t, options)
      mesh.crash('a')
      mesh.cut('a', 'b')
      const game = gameOf(mesh, await mesh.start('a'))
      const save = { mark, position: saved, ...options }
      t.match(await load(mesh, game, save), {
        error: { code: 'SAVE_OWNER_UNAVAILABLE', message: /heard from a peer/ },
      })
      mesh.heal()
      await mesh.pass(30_000)
      t.match(await mesh.passUntil(take(b)), { amount: 0n, shortfall: { locked: { unsaved: 10n } } })
      t.match(await load(mesh, game, save), { corrections: [] })
      await mesh.pass(1_000)
      t.equal(b.storage('vault').quantity('gem'), 0n)
    },
  )

t.test('a crash at any moment of the undo frees no unsaved insertion', async (t) => {
  for (const crashMs of [1, 4, 8, 12, 16, 20, 24]) {
    const { b, game, mark, mesh, saved, take } = await unsavedGems(t)
    mesh.stallDisk('a', { syncMs: 7 })
    const sequence = (await game.runner.lastSequence('game')) + 1
    const operations = [{ op: 'saves.open', scope, mark, position: saved, ...WITHHELD }]
    // The crash leaves this request without an answer.
    void Promise.allSettled([game.begin({ client: 'game', sequence, operations })])
    await mesh.pass(crashMs)
    mesh.crash('a')
    mesh.heal()
    await mesh.start('a')
    await mesh.pass(10_000)
    t.equal((await mesh.passUntil(take(b))).amount, 0n, `after ${crashMs} ms`)
    await mesh.stop()
  }
})

t.test('nothing is withheld for a claimed session that does not ask, or for one that declines', async (t) => {
  for (const options of [{ claimed: true }, { withholdUnsaved: false }]) {
    const { b, mesh, take } = await unsavedGems(t, options)
    t.match(await mesh.passUntil(take(b)), { amount: 10n })
  }
})

t.test("an engine's insertion arrives with its autosave, for which no take waits", async (t) => {
  const { a, attend, b, game, mark, mesh, position, take } = await unsavedGems(t, {})
  await attend({ open: [mark] })
  for (const node of [a, b])
    t.match(await Promise.race([take(node), mesh.pass(500)]), {
      amount: 0n,
      shortfall: { locked: { unsaved: 10n } },
    })
  await game.call({ op: 'saves.confirm', session: mark, position })
  await mesh.pass(2_000)
  t.match(await mesh.passUntil(take(b)), { amount: 10n })
})

t.test('an autosave that a crash has left unconfirmed counts with the next one', async (t) => {
  const { attend, b, game, mark, mesh, position, take } = await unsavedGems(t, {})
  const resumed = await load(mesh, game, { mark, position })
  t.match([resumed, await mesh.passUntil(take(b))], [{ ready: true, corrections: [] }, { amount: 0n }])
  await attend({ stored: [{ session: resumed.mark, position: resumed.position }] })
  await mesh.pass(2_000)
  t.match(await mesh.passUntil(take(b)), { amount: 10n })
})
