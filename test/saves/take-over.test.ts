import t from 'tap'
import type { MeshNode, SaveReconciliation, SessionOptions } from '../../src/index.js'
import type { SaveEnvelope } from '../../src/saves/core/save-envelope.js'
import { MAX_CARRIED_MARKS } from '../../src/saves/core/save-envelope.js'
import { makeSaveMark, parseSaveMark } from '../../src/saves/core/save-mark.js'
import { withoutWithholding } from '../node/unprotected-peer.js'
import { Bag, carrierOnTwoServers, type Items, warningsOf, withoutTallies } from './carrier.js'
import { DIAMOND, inVault, STEVE } from './player.js'

/** How one session's writes fare: 'down' rejects them, and 'mute' stores them and never answers. */
interface Connection {
  mode: 'up' | 'down' | 'mute'
  beforeWrite?: (() => unknown) | undefined
}

async function network() {
  const world = await carrierOnTwoServers()
  const { mesh, row } = world
  const reports: SaveReconciliation[] = []
  const login = async (
    node: MeshNode,
    options: Partial<SessionOptions<Items>> = {},
    store: Connection = { mode: 'up' },
  ) => {
    const visit = await world.login(node, {
      takeOverAfterMs: 2_000,
      // A silent server keeps the save only until the login's timeout.
      takeOverSilentAfterMs: undefined,
      onReconciled: (report) => reports.push(report),
      async write(save, { replaces }) {
        await store.beforeWrite?.()
        if (store.mode === 'down') throw new Error('the store is down')
        if ((row.stored?.mark ?? null) !== replaces) throw new Error('the save has been replaced')
        row.stored = save as never
        row.writes += 1
        if (store.mode === 'mute') await new Promise(() => undefined)
      },
      ...options,
    })
    return { ...visit, store, diamonds: () => visit.bag.items[DIAMOND] ?? 0 }
  }
  /** Steve inserts 30 diamonds on `game`, which every server sees and his save lacks. */
  const unsavedInsertion = async () => {
    const visit = await login(world.game)
    visit.store.mode = 'down'
    visit.vault.insert(DIAMOND, 30)
    await mesh.pass(300)
    return visit
  }
  return { ...world, login, reports, unsavedInsertion }
}

t.test(
  'a player is in while the crashed server is away, and its unsaved move is undone when it returns',
  async (t) => {
    await using world = await network()
    const { hub, login, mesh, reports, row } = world
    await world.unsavedInsertion()
    t.match(row.stored?.state, { siloMeshSave: 1, mayBeTakenOver: true })
    const { mark } = row.stored!
    mesh.crash('game')
    const { diamonds, session } = await login(hub)
    t.same([diamonds(), inVault(hub), session.awaitedServers], [64, 30, ['game']])
    t.match(row.stored?.state, { siloMeshSave: 2, carried: [mark] })

    const game = await mesh.start('game')
    await mesh.pass(10_000)
    t.same([diamonds(), inVault(hub), session.awaitedServers], [64, 0, []])
    const { dealsSince: _since, openedBy: _, ...envelope } = row.stored!.state as SaveEnvelope<unknown>
    t.same(envelope, { siloMeshSave: 1, state: { [DIAMOND]: 64 }, debts: [], mayBeTakenOver: true })
    t.equal(reports.length, 1)
    t.match(reports[0], {
      serverId: 'game',
      outcome: 'reconciled',
      undone: [{ amount: 30n, item: DIAMOND, storage: 'vault' }],
    })
    t.same(game.saves.unreconciled(), [], 'the owner was released')
  },
)

for (const next of ['hub', 'game'] as const)
  t.test(`a closed save carries the mark, and a login on ${next} makes the correction once`, async (t) => {
    await using world = await network()
    const { hub, login, mesh, reports } = world
    withoutWithholding(world.game)
    await world.unsavedInsertion()
    await mesh.passUntil(hub.storage('vault').take(DIAMOND, 20))
    mesh.crash('game')
    await mesh.passUntil((await login(hub)).session.close())
    const servers = { hub, game: await mesh.start('game') }
    await mesh.pass(10_000)
    const visit = await login(servers[next])
    t.equal(visit.diamonds(), 44, 'the player cannot spend them first')
    await mesh.pass(1_000)
    t.equal((await login(hub)).diamonds(), 44)
    await mesh.pass(1_000)
    t.equal(inVault(hub), 0)
    t.equal(reports.length, 1)
    t.match(reports[0], { undone: [{ amount: 10n }], corrections: [{ amount: -20n }] })
  })

t.test('a correction that no save contains is made again by the next session', async (t) => {
  await using world = await network()
  const { hub, login, mesh, reports } = world
  withoutWithholding(world.game)
  await world.unsavedInsertion()
  await mesh.passUntil(hub.storage('vault').take(DIAMOND, 30))
  mesh.crash('game')
  const visit = await login(hub)
  visit.store.mode = 'down'
  const game = await mesh.start('game')
  await mesh.pass(10_000)
  t.same([visit.diamonds(), reports], [34, []])
  mesh.crash('hub')
  const last = await login(game)
  await mesh.start('hub')
  await mesh.pass(10_000)
  t.same([last.diamonds(), reports.length, last.session.awaitedServers], [34, 1, []])
})

t.test(
  'an owner that is cut off does not take the new save for proof that its last save was stored',
  async (t) => {
    await using world = await network()
    const { game, hub, login, mesh } = world
    const first = await login(game)
    mesh.cut('hub', 'game')
    first.store.mode = 'down'
    first.vault.insert(DIAMOND, 64)
    const closed = t.rejects(first.session.close(), { code: 'SCOPE_CLOSED', message: /hub has taken over/ })
    const second = await login(hub)
    await mesh.passUntil(closed)
    mesh.heal()
    await mesh.pass(20_000)
    t.same([second.diamonds(), inVault(hub)], [64, 0])
  },
)

t.test('an owner that is cut off undoes nothing that a save without an answer contains', async (t) => {
  await using world = await network()
  const { game, hub, login, mesh } = world
  const first = await login(game, { callbackTimeoutMs: 15_000 })
  mesh.cut('hub', 'game')
  first.store.mode = 'mute'
  first.vault.insert(DIAMOND, 64)
  const second = await login(hub)
  await mesh.pass(10_000)
  t.match(first.session.signal.reason, { code: 'SCOPE_CLOSED' })
  mesh.heal()
  await mesh.pass(20_000)
  t.same([second.diamonds(), inVault(hub), second.session.awaitedServers], [0, 64, []])
})

t.test(
  'a login starts over when the silent owner saves just before it, and applies only that save',
  async (t) => {
    await using world = await network()
    const { game, hub, login, mesh } = world
    const first = await login(game)
    mesh.cut('hub', 'game')
    const store: Connection = {
      mode: 'up',
      beforeWrite() {
        store.beforeWrite = undefined
        first.vault.insert(DIAMOND, 4)
        return first.session.save()
      },
    }
    const applied: unknown[] = []
    await login(hub, { apply: (state) => applied.push(state) }, store)
    t.same(applied, [{ [DIAMOND]: 60 }])
  },
)

t.test(
  'an owner that answers but cannot reach the store loses the save at the end of timeoutMs',
  async (t) => {
    await using world = await network()
    await world.unsavedInsertion()
    const { diamonds, session } = await world.login(world.hub)
    await world.mesh.pass(5_000)
    t.same([diamonds(), inVault(world.hub), session.awaitedServers], [64, 0, []])
  },
)

t.test('both the save and the login need the option', async (t) => {
  for (const [written, opened] of [
    [undefined, 2_000],
    [2_000, undefined],
  ]) {
    await using world = await network()
    await world.login(world.game, { takeOverAfterMs: written })
    world.mesh.crash('game')
    await t.rejects(world.login(world.hub, { takeOverAfterMs: opened }), { code: 'SAVE_OWNER_UNAVAILABLE' })
  }
})

for (const when of ['before', 'after'])
  t.test(
    `the mark of a server without tallies that is retired ${when} the login is dropped with an alert`,
    async (t) => {
      await using world = await network()
      const { game, hub, login, mesh, reports, row } = world
      const { logger, warnings } = warningsOf()
      const farm = await mesh.start('farm', { logger })
      await mesh.pass(10_000)
      ;(await login(withoutTallies(game))).vault.insert(DIAMOND, 30)
      await mesh.pass(300)
      mesh.crash('game')
      const early = when === 'after' ? await login(farm) : undefined
      await mesh.pass(30_000)
      await mesh.passUntil(hub.members.retire(['game']))
      await mesh.pass(5_000)
      const { diamonds } = early ?? (await login(farm))
      await mesh.pass(100)
      t.same([diamonds(), inVault(farm), row.stored?.state.siloMeshSave], [34, 30, 1])
      t.match(reports, [{ serverId: 'game', outcome: 'owner-retired' }])
      t.equal(
        warnings.filter((warning) => /game cannot reconcile the save of player:steve/.test(warning)).length,
        1,
      )
    },
  )

t.test('moves of one turn share a save, and moves are refused while one is overdue', async (t) => {
  await using world = await network()
  const { game, login, mesh, row } = world
  const { diamonds, session, store, vault } = await login(game)
  row.writes = 0
  for (let count = 0; count < 10; count++) vault.insert(DIAMOND, 1)
  await mesh.pass(5_000)
  t.same([row.writes, row.stored?.state.state], [1, { [DIAMOND]: 54 }])

  store.mode = 'down'
  vault.insert(DIAMOND, 1)
  await mesh.pass(1_900)
  vault.insert(DIAMOND, 1)
  await mesh.pass(200)
  const overdue = { code: 'SAVE_OVERDUE', retryable: true, message: /the store is down/ }
  t.throws(() => vault.insert(DIAMOND, 1), overdue)
  await t.rejects(vault.take(DIAMOND, 1), overdue)
  t.throws(() => game.storage('vault').deposit(DIAMOND, 1, { scope: session.scope }), overdue)
  t.same([diamonds(), inVault(game)], [52, 12])
  store.mode = 'up'
  await mesh.pass(1_000)
  t.equal(vault.insert(DIAMOND, 1).amount, 1n)
})

t.test('a peer holds a move before its save is stored', async (t) => {
  await using world = await network()
  const { store, vault } = await world.login(world.game)
  const seen: number[] = []
  store.beforeWrite = () => seen.push(inVault(world.hub))
  vault.insert(DIAMOND, 5)
  await world.mesh.pass(1_000)
  t.same(seen, [5])
})

t.test('operation ids and provisional withdrawals are refused in the scope', async (t) => {
  await using world = await network()
  const { session, vault } = await world.login(world.game)
  vault.insert(DIAMOND, 10)
  const storage = world.game.storage('vault')
  const { scope } = session
  const refusal = { code: 'INVALID_ARGUMENT', message: /takeOverAfterMs/ }
  t.throws(() => storage.deposit(DIAMOND, 1, { scope, operationId: 'a' }), refusal)
  t.throws(() => storage.tryWithdraw(DIAMOND, 1, { scope, operationId: 'b' }), refusal)
  t.throws(() => storage.batch([{ item: DIAMOND, withdraw: 1 }], { scope, operationId: 'c' }), refusal)
  t.throws(() => storage.withdrawNow(DIAMOND, 1, { scope, mode: 'optimistic' }), refusal)
  await t.rejects(
    session.run(() => storage.withdraw(DIAMOND, 1, { scope, mode: 'optimistic' })),
    refusal,
  )
  t.equal(inVault(world.game), 10)
})

t.test('the option names what it lacks', async (t) => {
  await using world = await network()
  const cases: [Partial<SessionOptions<Items>>, RegExp][] = [
    [{ takeOverAfterMs: 0 }, /above 0/],
    [{ timeoutMs: 500 }, /timeoutMs/],
  ]
  for (const [options, message] of cases)
    await t.rejects(world.login(world.hub, options), { code: 'INVALID_ARGUMENT', message })
})

t.test('carried marks are bounded, and damage drops none', async (t) => {
  await using world = await network()
  const { game, hub, login, mesh, row } = world
  const { session } = await login(game)
  const { mark, state } = row.stored!
  await mesh.passUntil(session.close())
  const closed = row.stored!.mark
  mesh.crash('game')
  const parsed = parseSaveMark(mark)!
  const carried = Array.from({ length: MAX_CARRIED_MARKS }, (_, number) => {
    const text = parsed.checkpoint.text.replace(':game:', `:match-${number}:`)
    return makeSaveMark({ ...parsed, checkpoint: { ...parsed.checkpoint, text } }).text
  })
  row.stored = { mark, state: { ...state, siloMeshSave: 2, carried } }
  await t.rejects(login(hub), { code: 'SAVE_OWNER_UNAVAILABLE' })

  row.stored = { mark: closed, state: { ...state, siloMeshSave: 2, carried: [carried[0]!.slice(0, -1)] } }
  await t.rejects(login(hub), { code: 'SAVE_DAMAGED' })
})

t.test('ifOffline ends no session and takes nothing over, but reconciles after a crash', async (t) => {
  await using world = await network()
  const { game, hub, login, mesh } = world
  const { session } = await world.unsavedInsertion()
  for (const node of [hub, game])
    await t.rejects(login(node, { ifOffline: true }), { code: 'SAVE_IN_USE', serverId: 'game' })
  t.notOk(session.signal.aborted)
  mesh.crash('game')
  await t.rejects(login(hub, { ifOffline: true }), { code: 'SAVE_OWNER_UNAVAILABLE' })
  const restarted = await mesh.start('game')
  const admin = await login(hub, { ifOffline: true })
  t.same([admin.diamonds(), inVault(restarted)], [64, 0])
  await login(restarted)
  t.ok(admin.session.signal.aborted, 'the player goes first')

  mesh.crash('game')
  const waiting = t.rejects(login(hub, { ifOffline: true }), { code: 'SAVE_IN_USE' })
  t.same((await login(hub)).session.awaitedServers, ['game'], 'also while the tool waits')
  await waiting
})

t.test(
  'an owner that leaves for good while the player is offline undoes back to the carried mark',
  async (t) => {
    await using world = await network()
    const { game, hub, login, mesh } = world
    await world.unsavedInsertion()
    mesh.cut('hub', 'game')
    await mesh.passUntil((await login(hub)).session.close())
    mesh.heal()
    await mesh.pass(10_000)
    await mesh.passUntil(game.stop({ depart: true }))
    await mesh.pass(3_000)
    t.same([(await login(hub)).diamonds(), inVault(hub)], [64, 0])
  },
)

t.test('a session ends when its save has moved to another store, and leaves the label alone', async (t) => {
  await using world = await network()
  const { session } = await world.login(world.game)
  const moved = { ...world.row.stored!, mark: `moved:${world.row.stored!.mark}` }
  world.row.stored = moved
  await t.rejects(world.mesh.passUntil(session.save()), { code: 'SCOPE_CLOSED' })
  t.equal(world.row.stored, moved)
})

t.test('a lone server loads its own save without waiting for rights', async (t) => {
  await using world = await network()
  world.game.storage('vault').deposit(DIAMOND, 30)
  const { store, vault } = await world.login(world.game)
  store.mode = 'down'
  await world.mesh.passUntil(vault.take(DIAMOND, 30))
  await world.mesh.pass(300)
  for (const server of ['hub', 'game']) world.mesh.crash(server)
  const game = await world.mesh.start('game')
  await world.mesh.pass(5_000) // Until then, every login waits for a majority.
  const bag = new Bag()
  const options = { ...world.optionsFor(bag), comparesAndSwaps: true, takeOverAfterMs: 2_000 }
  await world.mesh.passUntil(game.saves.open(STEVE, options), { timeoutMs: 3_000 })
  t.same([bag.items[DIAMOND], inVault(game)], [64, 30])
})

t.test('the mark of an unknown server is carried until it is accepted', async (t) => {
  await using world = await network()
  const { game, hub, login, mesh, row } = world
  const { session } = await login(game)
  const parsed = parseSaveMark(row.stored!.mark)!
  await mesh.passUntil(session.close())
  const text = parsed.checkpoint.text.replace(':game:', ':stranger:')
  const mark = makeSaveMark({ ...parsed, checkpoint: { ...parsed.checkpoint, text } }).text
  row.stored = { ...row.stored!, mark }
  t.same((await login(hub)).session.awaitedServers, ['stranger'])
  await login(hub, { accept: mark })
  await mesh.pass(1_000)
  t.equal(row.stored.state.siloMeshSave, 1)
})
