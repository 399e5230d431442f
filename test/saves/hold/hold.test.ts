import t from 'tap'
import {
  type MeshNode,
  memorySaves,
  PLAYER_OPTIONS,
  plainInventory,
  type SaveEnvelope,
  type SessionOptions,
} from '../../../src/index.js'
import { adminAccess } from '../../../src/node/access/admin.js'
import { PartitionImport } from '../../../src/node/imports.js'
import { coreOf } from '../../../src/node/internals.js'
import { TestMesh, type TestNodeOptions } from '../../../src/testing.js'
import { until } from '../../until.js'
import { Bag, type Items, warningsOf, withoutTallies } from '../carrier.js'

const GEM = 'minecraft:gem'
const LIMIT_MS = 10_000

/** The copied server `hub`, the server `game`, and a store whose writes can be made to fail or to wait. */
async function network(ofGame: TestNodeOptions = {}) {
  const mesh = new TestMesh()
  const { logger } = warningsOf()
  const hub = await mesh.start('hub', { logger })
  const game = await mesh.start('game', { logger, ...ofGame })
  await mesh.passUntil(game.ready)
  await mesh.pass(3_000)
  const stores = memorySaves()
  const store = { isDown: false, delay: Promise.resolve() as Promise<unknown> }
  const open = (
    node: MeshNode,
    player: string,
    items: Items,
    options: Partial<SessionOptions<Items>> = {},
  ) => {
    const slot = stores.of(player)
    return node.saves.open<Items>(
      { player },
      {
        ...slot,
        ...plainInventory(items),
        async write(save, context) {
          await store.delay
          if (store.isDown) throw new Error('the store is down')
          await slot.write(save, context)
        },
        ...options,
      },
    )
  }
  const logIn = async (node: MeshNode, player: string, options: Partial<SessionOptions<Items>> = {}) => {
    const items: Items = { [GEM]: 64 }
    const session = await mesh.passUntil(open(node, player, items, options))
    return { items, session, vault: session.storage('vault') }
  }
  const saved = async (player: string) =>
    (await stores.of(player).read<SaveEnvelope<Items>>())?.state.state[GEM]
  const { meshHold } = adminAccess(hub)
  const hold = async (limitMs = LIMIT_MS) => {
    const id = await mesh.passUntil(meshHold.begin(limitMs))
    return () => mesh.passUntil(meshHold.release(id))
  }
  const gaps = async () => (await (await hold())()).gaps
  const reconcile = () =>
    mesh.passUntil(
      (async () => {
        for await (const _ of meshHold.reconcile());
      })(),
      { timeoutMs: 120_000 },
    )
  const inVault = (node = hub) => Number(node.storage('vault').quantity(GEM))
  const stop = () => mesh.stop()
  return {
    mesh,
    hub,
    game,
    logger,
    store,
    open,
    logIn,
    saved,
    hold,
    gaps,
    reconcile,
    inVault,
    [Symbol.asyncDispose]: stop,
  }
}

/** Tells which of some promises have settled. */
function watch(promises: Record<string, Promise<unknown>>): string[] {
  const settled: string[] = []
  for (const [name, promise] of Object.entries(promises)) void promise.finally(() => settled.push(name))
  return settled
}

t.test('a hold stores one moment, and nothing moves or is stored until its release', async (t) => {
  await using world = await network()
  const { game, hub, mesh, saved } = world
  const [ann, bob, eve] = [
    await world.logIn(game, 'ann'),
    await world.logIn(game, 'bob'),
    await world.logIn(hub, 'eve'),
  ]
  const give = (amount: number) => {
    ann.items[GEM]! -= amount
    bob.items[GEM]! += amount
  }
  ann.vault.insert(GEM, 20)
  give(4)
  const release = await world.hold()
  const counts = async () => [await saved('ann'), await saved('bob'), await saved('eve'), world.inVault()]
  t.same(await counts(), [40, 68, 64, 20], 'the copied server has caught up')

  give(1)
  t.throws(() => ann.vault.insert(GEM, 1), { code: 'OVERLOADED', retryable: true })
  t.throws(() => game.storage('vault').deposit(GEM, 1, { scope: ann.session.scope }), { code: 'OVERLOADED' })
  const vault = game.storage('vault')
  const calls = {
    sessionTake: eve.vault.take(GEM, 1),
    trade: ann.vault.trade([{ item: GEM, insert: 2 }]),
    run: ann.session.run(() => undefined),
    save: ann.session.save(),
    logout: bob.session.close(),
    login: world.open(hub, 'joe', {}, { timeoutMs: 500 }),
    take: vault.take(GEM, 1, { timeoutMs: 500 }),
    withdraw: vault.withdraw(GEM, 1, { mode: 'backed', timeoutMs: 500 }),
    batch: vault.borrowingBatch([{ item: GEM, withdraw: 1 }]),
    drain: game.storage('empty').drain(),
  }
  const settled = watch(calls)
  await mesh.pass(3_000)
  t.same([settled, await counts()], [[], [40, 68, 64, 20]])
  t.same(await release(), { gaps: [], unheld: [] })
  await mesh.passUntil(Promise.all(Object.values(calls)))
  await mesh.pass(1_000)
  t.same([ann.items[GEM], await saved('bob'), eve.items[GEM], world.inVault()], [37, 69, 65, 18])
})

t.test('the copied server catches up with one that it reaches only through a third', async (t) => {
  await using world = await network()
  const { mesh } = world
  await mesh.passUntil((await mesh.start('relay')).ready)
  mesh.cut('hub', 'game')
  await mesh.pass(40_000)
  const ann = await world.logIn(world.game, 'ann')
  for (let stored = 1; stored <= 5; stored++) {
    ann.vault.insert(GEM, 1)
    const release = await world.hold()
    t.same([world.inVault(), (await release()).gaps], [stored, []])
  }
})

t.test('the copied server catches up with a backlog', async (t) => {
  await using world = await network()
  const ann = await world.logIn(world.game, 'ann')
  for (let kind = 0; kind < 60_000; kind++)
    world.game.storage('heap').deposit(`item_with_a_long_name_${kind}`, 1)
  ann.vault.insert(GEM, 20)
  await world.hold()
  t.same([await world.saved('ann'), world.inVault()], [44, 20])
})

t.test('the snapshots wait for a withdrawal whose caller has yet to pay the player', async (t) => {
  await using world = await network()
  const { hub, mesh } = world
  hub.storage('vault').deposit(GEM, 10)
  const ann = await world.logIn(hub, 'ann')
  const pay = async () => {
    await hub.storage('vault').withdraw(GEM, 10, { level: 'STRONG' })
    ann.items[GEM]! += 10
  }
  const paying = pay()
  const release = await world.hold()
  t.same([await world.saved('ann'), world.inVault(), (await release()).gaps], [74, 0, []])
  await mesh.passUntil(paying)
})

t.test('moves since a checkpoint and provisional withdrawals outside sessions are named', async (t) => {
  await using world = await network()
  const { game, hub, mesh } = world
  const scope = { world: 'farm' }
  const save = () => game.checkpoints.commit(game.checkpoints.begin(scope).mark)
  save()
  game.storage('vault').deposit(GEM, 10, { scope })
  t.match(await world.gaps(), [{ kind: 'unsaved', server: 'game', detail: /checkpoints of world:farm/ }])
  save()
  t.same(await world.gaps(), [])
  hub.storage('vault').withdrawNow(GEM, 10, { mode: 'optimistic' })
  game.storage('vault').tryWithdraw(GEM, 10)
  await mesh.pass(1_000)
  t.match(await world.gaps(), [{ kind: 'unreconciled', server: 'hub', detail: /provisional/ }])
})

t.test('a lent open that hangs holds up no backup for good', async (t) => {
  await using world = await network()
  const { mesh, store } = world
  const ann = await world.logIn(world.game, 'ann')
  store.isDown = true
  ann.vault.insert(GEM, 30)
  await mesh.pass(1_000)
  mesh.crash('game')
  const game = await mesh.start('game', { logger: world.logger })
  await mesh.passUntil(game.ready)
  adminAccess(game).lendSaves(() => new Promise(() => undefined))
  await world.reconcile()
  t.match(await world.gaps(), [{ kind: 'unreconciled', detail: /player:ann.*has not finished/ }])
})

t.test('a call that waits can be aborted, and a take ends with its session', async (t) => {
  await using world = await network()
  const ann = await world.logIn(world.game, 'ann')
  await world.hold()
  const abort = new AbortController()
  const calls = [
    ann.vault.take(GEM, 1, { signal: abort.signal }),
    world.game.storage('vault').take(GEM, 1, { signal: abort.signal }),
  ]
  const taking = ann.vault.take(GEM, 1)
  abort.abort()
  await Promise.all(calls.map((call) => t.rejects(call, { code: 'ABORTED' })))
  void ann.session.close()
  t.equal((await taking).shortfall?.reason, 'session-ended')
})

t.test('a take whose rights arrive during the hold waits for the release', async (t) => {
  await using world = await network()
  const { game, hub, mesh } = world
  hub.storage('vault').deposit(GEM, 10)
  const ann = await world.logIn(game, 'ann')
  await mesh.pass(1_000)
  const taking = ann.vault.take(GEM, 10)
  const { serverHold } = coreOf(game)
  serverHold.answer({ step: 'hold', id: 'by hand', limitMs: LIMIT_MS }, () => undefined)
  await mesh.pass(2_000)
  t.same([ann.items[GEM], world.inVault()], [64, 10])
  serverHold.answer({ step: 'release', id: 'by hand', limitMs: 0 }, () => undefined)
  t.equal((await mesh.passUntil(taking)).amount, 10n)
})

t.test(
  'the snapshots wait for operations in flight, for earlier writes and for the jobs of the game',
  async (t) => {
    await using world = await network()
    const { game, mesh, store } = world
    const [ann, bob] = [await world.logIn(game, 'ann'), await world.logIn(game, 'bob')]
    ann.vault.insert(GEM, 30)
    const after = (ms: number) =>
      new Promise<void>((resolve) => coreOf(game).environment.scheduler.after(ms, resolve))
    store.delay = after(1_500)
    const earlier = [ann.session.save(), bob.session.close()]
    const running = ann.session.run(async (scope) => {
      await after(500)
      await game.storage('vault').take(GEM, 5, { scope })
      await after(100)
      ann.items[GEM]! += 5
    })
    const events: string[] = []
    game.on('hold', async ({ limitMs, released, waitUntil }) => {
      events.push(`paused for ${limitMs}`)
      waitUntil(after(900).then(() => game.storage('vault').deposit(GEM, 100)))
      await released
      events.push('resumed')
    })
    const release = await world.hold()
    t.same([await world.saved('ann'), world.inVault(), events], [39, 125, ['paused for 10000']])
    t.same(await release(), { gaps: [], unheld: [] })
    await mesh.passUntil(Promise.all([...earlier, running]))
    t.equal(events.at(-1), 'resumed')
  },
)

t.test('a session whose store is slow, so that its save is overdue, is still stored', async (t) => {
  await using world = await network()
  const ann = await world.logIn(world.game, 'ann', PLAYER_OPTIONS)
  const { scheduler } = coreOf(world.game).environment
  world.store.delay = new Promise<void>((resolve) => scheduler.after(4_000, resolve))
  ann.vault.insert(GEM, 30)
  await world.mesh.pass(3_000)
  ann.items[GEM] = 7
  t.same([await world.gaps(), await world.saved('ann')], [[], 7])
})

t.test('machines wait', async (t) => {
  await using world = await network()
  const { game, mesh } = world
  const place = { world: 'overworld', position: { x: 0, y: 0, z: 0 } }
  const anchor = await mesh.passUntil(game.anchors.create({ ...place, storage: 'vault' }))
  const other = await mesh.passUntil(
    game.anchors.create({ ...place, position: { x: 5, y: 0, z: 0 }, storage: 'sink' }),
  )
  const hopper = { ...place, position: { x: 1, y: 0, z: 0 } }
  await mesh.passUntil(
    game.containerTransfers.create({ ...hopper, anchor: anchor.id, direction: 'input', rate: 20 }),
  )
  await mesh.passUntil(game.transfers.create({ from: anchor.id, to: other.id, items: ['*'], rate: 5 }))
  const bag = new Bag()
  bag.items = { [GEM]: 1_000 }
  const attached = game.containers.attach(bag, { ...hopper, scope: null })
  const moved = () => [bag.items[GEM], Number(world.hub.storage('sink').quantity(GEM))] as const
  await until(() => moved()[1] > 0, { mesh })
  const release = await world.hold()
  const before = moved()
  await mesh.pass(3_000)
  t.same([moved(), attached.progress()[0]?.state], [before, 'moving'])
  t.same(await release(), { gaps: [], unheld: [] })
  await until(() => moved().every((count, index) => count !== before[index]), { mesh })
})

t.test('synchronous writes outside sessions are named, unless their server opts in', async (t) => {
  await using world = await network({ holdAllWrites: true })
  const { game, hub } = world
  for (const node of [hub, game]) node.storage('vault').deposit(GEM, 10)
  const release = await world.hold()
  hub.storage('vault').deposit(GEM, 1)
  hub.storage('vault').tryWithdraw(GEM, 1)
  hub.storage('till').batch([{ item: GEM, deposit: 1 }], { by: 'taxes' })
  const vault = game.storage('vault')
  const writes = [
    () => vault.deposit(GEM, 1),
    () => vault.insert(GEM, 1),
    () => vault.tryWithdraw(GEM, 1),
    () => vault.withdrawNow(GEM, 1, { mode: 'optimistic' }),
    () => vault.batch([{ item: GEM, deposit: 1 }]),
  ]
  for (const write of writes) t.throws(write, { code: 'OVERLOADED' })
  t.same(await release(), {
    gaps: [],
    unheld: [{ server: 'hub', count: 3, names: ['vault', 'till by taxes'] }],
  })
  for (const write of writes) t.ok(write())
})

t.test('a hold ends by itself, and its backup says so', async (t) => {
  await using world = await network()
  const ann = await world.logIn(world.game, 'ann')
  const release = await world.hold(2_000)
  await t.rejects(adminAccess(world.hub).meshHold.begin(2_000), { code: 'OVERLOADED' })
  await world.mesh.passUntil(ann.session.save())
  t.equal(ann.vault.insert(GEM, 1).amount, 1n)
  t.match((await release()).gaps, [
    { kind: 'lapsed', server: 'hub' },
    { kind: 'lapsed', server: 'game' },
  ])
  await world.hold(2_000)
  world.mesh.crash('hub')
  t.equal(
    (await world.mesh.passUntil(ann.vault.take(GEM, 1))).amount,
    1n,
    'also without the server that has asked',
  )
})

t.test('a server that stops during a hold stores its last saves, and is named', async (t) => {
  await using world = await network()
  const ann = await world.logIn(world.game, 'ann')
  const release = await world.hold(60_000)
  ann.items[GEM] = 7
  t.match(await world.mesh.passUntil(world.game.stop(), { timeoutMs: 20_000 }), { unsaved: [] })
  t.equal(await world.saved('ann'), 7)
  t.match((await release()).gaps, [{ kind: 'lapsed', server: 'game' }])
})

t.test('a long hold does not make a waiting login take the save over', async (t) => {
  await using world = await network()
  const { game, hub, mesh } = world
  const options = { takeOverAfterMs: 500, timeoutMs: 2_000 }
  const ann = await world.logIn(game, 'ann', options)
  const release = await world.hold(30_000)
  const items: Items = {}
  const login = world.open(hub, 'ann', items, options)
  ann.items[GEM] = 7
  await mesh.pass(20_000)
  await release()
  t.same([(await mesh.passUntil(login)).awaitedServers, items[GEM]], [[], 7])
})

t.test('a server that starts during a hold is held too, so it takes no save over', async (t) => {
  await using world = await network()
  const { game, logger, mesh } = world
  const options = { takeOverAfterMs: 2_000, timeoutMs: 5_000 }
  const ann = await world.logIn(game, 'ann', options)
  const stopped = await mesh.start('late', { logger })
  await mesh.passUntil(stopped.ready)
  await mesh.passUntil(stopped.stop())
  const release = await world.hold(30_000)
  const late = await mesh.start('late', { logger })
  ann.items[GEM] = 7
  const items: Items = {}
  const login = world.open(late, 'ann', items, options)
  await mesh.pass(10_000)
  t.match((await release()).gaps, [{ kind: 'server', server: 'late' }])
  await mesh.passUntil(login, { timeoutMs: 3_000 })
  t.equal(items[GEM], 7)
})

t.test('a run that awaits a move of another session finishes before the snapshots', async (t) => {
  await using world = await network()
  const [ann, bob] = [await world.logIn(world.game, 'ann'), await world.logIn(world.game, 'bob')]
  ann.vault.insert(GEM, 10)
  await world.mesh.passUntil(ann.session.save())
  const trade = ann.session.run(async () => {
    await new Promise((resolve) => world.game.on('hold', resolve))
    await bob.vault.take(GEM, 5)
  })
  const release = await world.hold()
  t.same([await world.saved('ann'), await world.saved('bob'), world.inVault()], [54, 69, 5])
  t.same((await release()).gaps, [])
  await trade
})

t.test('a job of the game may await the moves of sessions, and counts only for its own hold', async (t) => {
  await using world = await network()
  const { game } = world
  const ann = await world.logIn(game, 'ann')
  ann.vault.insert(GEM, 10)
  const pay = async () => {
    await new Promise<void>((resolve) => coreOf(game).environment.scheduler.after(50, resolve))
    await ann.vault.take(GEM, 1)
    await ann.session.run(() => ann.vault.take(GEM, 2))
  }
  let finish = () => {}
  const jobs = [
    pay,
    () => new Promise<void>((resolve) => (finish = resolve)),
    () => new Promise<void>(() => finish()),
  ]
  game.on('hold', ({ waitUntil }) => waitUntil(jobs.shift()!()))
  const release = await world.hold()
  t.same([await world.saved('ann'), world.inVault(), await release()], [57, 7, { gaps: [], unheld: [] }])
  for (const _ of [1, 2]) t.match(await world.gaps(), [{ server: 'game', detail: /job of the game/ }])
})

t.test('a job of the game that fails is named', async (t) => {
  await using world = await network()
  const jobs = [() => Promise.reject(new Error('the taxes were not paid out')), () => Promise.resolve()]
  world.game.on('hold', ({ waitUntil }) => waitUntil(jobs.shift()!()))
  t.match(await world.gaps(), [
    { server: 'game', detail: /job of the game that failed.*taxes were not paid/ },
  ])
  t.same(await world.gaps(), [])
})

t.test('a game that withdraws without a pause is named, and its own pause mends that', async (t) => {
  await using world = await network()
  const { game } = world
  game.storage('vault').deposit(GEM, 1_000_000)
  let [isPaused, paid] = [false, 0]
  const work = async () => {
    for (; !isPaused; paid++) await game.storage('vault').withdraw(GEM, 1, { level: 'QUORUM' })
  }
  const working = work()
  t.match(await world.gaps(), [{ server: 'game', detail: /pause its withdrawals at the event hold/ }])
  game.on('hold', ({ waitUntil }) => {
    isPaused = true
    waitUntil(working)
  })
  const release = await world.hold()
  t.same([world.inVault() + paid, (await release()).gaps], [1_000_000, []])
})

t.test('the snapshots wait for a drain that has begun to remove items, or name it', async (t) => {
  await using world = await network()
  const { game, hub, mesh } = world
  const drainAround = async (id: string, whileItWaits: () => Promise<unknown>) => {
    for (let kind = 100; kind < 400; kind++) game.storage(id).deposit(`a:kind${kind}`, 1)
    await mesh.pass(3_000)
    const { acquisitions } = coreOf(game).settlements.of([...coreOf(game).partitions()][0]!)
    const acquire = acquisitions.acquire.bind(acquisitions)
    let rounds = 0
    // The second round waits as it would for rights that are slow to arrive.
    acquisitions.acquire = (async (...all: Parameters<typeof acquire>) => {
      if (++rounds === 2) await whileItWaits()
      return acquire(...all)
    }) as typeof acquire
    const drained = game.storage(id).drain()
    await until(() => rounds, { is: 2, mesh, stepMs: 1 })
    const release = await world.hold()
    const left = hub.storage(id).totals().items
    const { gaps } = await release()
    return { left, gaps, removed: (await mesh.passUntil(drained)).removed.length }
  }
  const after = (ms: number) => () =>
    new Promise<void>((resolve) => coreOf(game).environment.scheduler.after(ms, resolve))
  t.same(await drainAround('quick', after(500)), { left: 0n, gaps: [], removed: 300 })
  t.match(await drainAround('slow', after(4_000)), { left: 44n, gaps: [{ detail: /a drain/ }], removed: 300 })
})

for (const hasMoved of [false, true])
  t.test(
    `a session that was taken over ${hasMoved ? 'after' : 'without'} a move leaves a backup exact`,
    async (t) => {
      await using world = await network()
      const { game, hub, mesh } = world
      const options = {
        takeOverAfterMs: 500,
        takeOverSilentAfterMs: 5_000,
        maxUnsavedMs: 600_000,
        autosaveMs: 600_000,
      }
      const former = await world.logIn(game, 'ann', options)
      mesh.cut('hub', 'game')
      await mesh.passUntil((await world.logIn(hub, 'ann', options)).session.close())
      if (hasMoved) former.vault.insert(GEM, 30)
      mesh.heal()
      await mesh.pass(10_000)
      if (hasMoved) t.match(await world.gaps(), [{ server: 'game', detail: /player:ann/ }])
      adminAccess(game).lendSaves((_, lent) => world.open(game, 'ann', {}, lent))
      await world.reconcile()
      t.same([await world.gaps(), await world.saved('ann'), world.inVault()], [[], 64, 0])
    },
  )

t.test(
  "a backup leaves the mark of a retired server without tallies to the player's own login",
  async (t) => {
    await using world = await network()
    const { game, hub, logger, mesh } = world
    const options = { takeOverAfterMs: 500 }
    await world.logIn(withoutTallies(await mesh.start('zone', { logger, role: 'member' })), 'ann', options)
    await mesh.pass(3_000)
    mesh.crash('zone')
    const { vault } = await world.logIn(game, 'ann', options)
    world.store.isDown = true
    vault.insert(GEM, 30)
    await mesh.pass(1_000)
    mesh.crash('game')
    world.store.isDown = false
    const restarted = await mesh.start('game', { logger })
    await mesh.pass(20_000)
    await mesh.passUntil(hub.members.retire(['zone']))
    await mesh.pass(10_000)
    adminAccess(restarted).lendSaves((_, lent) => world.open(restarted, 'ann', {}, { ...options, ...lent }))
    await world.reconcile()
    t.equal(world.inVault(restarted), 0)
    const reports: unknown[] = []
    await world.logIn(hub, 'ann', { ...options, onReconciled: (report) => reports.push(report) })
    await mesh.pass(1_000)
    t.match(reports, [{ serverId: 'zone', outcome: 'owner-retired' }])
  },
)

t.test('a batch of an import waits for the release', async (t) => {
  await using world = await network()
  const release = await world.hold()
  const writes = [{ storage: 'vault', item: GEM, deposit: 5 }]
  const applied = new PartitionImport(world.hub, 'list', undefined).apply(0, writes, 'import')
  await world.mesh.pass(1_000)
  t.equal(world.inVault(), 0)
  await release()
  t.same([await world.mesh.passUntil(applied), world.inVault()], [true, 5])
})

t.test('the saves that a crash has left are named, or reconciled if the game lends them', async (t) => {
  await using world = await network()
  const { mesh, store } = world
  const ann = await world.logIn(world.game, 'ann', PLAYER_OPTIONS)
  store.isDown = true
  ann.vault.insert(GEM, 30)
  t.match(await world.gaps(), [{ kind: 'unsaved', server: 'game', detail: /player:ann/ }])
  mesh.crash('game')
  await mesh.pass(1_000)
  t.match(await world.gaps(), [{ kind: 'server', server: 'game' }])
  const game = await mesh.start('game', { logger: world.logger })
  await mesh.passUntil(game.ready)
  await mesh.pass(3_000)
  await world.reconcile()
  t.match(await world.gaps(), [{ kind: 'unreconciled', detail: /player:ann.*lend its saves/ }])
  adminAccess(game).lendSaves((scope, options) =>
    world.open(game, (scope as { player: string }).player, {}, options),
  )
  await world.reconcile()
  t.match(await world.gaps(), [{ kind: 'unreconciled', detail: /the store is down/ }])
  store.isDown = false
  await world.reconcile()
  t.same([await world.gaps(), await world.saved('ann'), world.inVault()], [[], 64, 0])
})

t.test('a carried mark and a world elsewhere are named', async (t) => {
  await using world = await network({ worlds: ['nether'] })
  await world.logIn(world.game, 'ann', PLAYER_OPTIONS)
  t.match(await world.gaps(), [{ kind: 'world', server: 'game', detail: /nether/ }])
  world.mesh.crash('game')
  await world.logIn(world.hub, 'ann', { takeOverAfterMs: 500 })
  t.match(
    (await world.gaps()).filter(({ kind }) => kind === 'carried'),
    [{ server: 'hub', detail: /player:ann/ }],
  )
})

t.test('a game in another process that does not hold is named, and its moves are refused', async (t) => {
  await using world = await network()
  const { game } = world
  const { remote } = game.saves
  const opening = { timeoutMs: 1_000, request: {} }
  const { mark, position } = remote.open({ player: 'ann' }, undefined, opening)!
  remote.confirm(mark, position, false)
  remote.usedBy(mark, 'plugin')
  adminAccess(game).lendSaves(() => Promise.reject(t.fail('the save of another game is opened')))
  await world.reconcile()
  const release = await world.hold()
  t.throws(() => remote.within(mark, (scope) => game.storage('vault').deposit(GEM, 1, { scope })), {
    code: 'OVERLOADED',
  })
  t.equal(remote.open({ player: 'bob' }, undefined, opening), undefined, 'a login is pending')
  t.match((await release()).gaps, [{ kind: 'client', server: 'game', detail: /player:ann/ }])

  const { requests } = coreOf(game).durableState
  await world.mesh.passUntil(
    requests.open({ client: 'plugin', sequence: 1, digest: '', instance: 'next' }).durable(),
  )
  t.same(await world.gaps(), [], 'a game that has restarted has left a save that lacks no move')
  remote.within(mark, (scope) => game.storage('vault').deposit(GEM, 1, { scope }))
  t.match(await world.gaps(), [{ kind: 'unreconciled', detail: /player:ann/ }])
})
