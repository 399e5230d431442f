import t from 'tap'
import type { SaveEnvelope } from '../../src/saves/core/save-envelope.js'
import { withoutWithholding } from '../node/unprotected-peer.js'
import { Bag, carrierOnTwoServers, EMERALD } from './carrier.js'
import { DIAMOND, inVault, Login } from './player.js'

const refused = (reason: string) => ({ code: 'TRADE_REFUSED', reason })

t.test('insert moves what the player has and what fits, under the name of the player', async (t) => {
  await using world = await carrierOnTwoServers()
  const { hub, login, mesh } = world
  await mesh.passUntil(hub.storages.create({ id: 'vault', capacity: { items: 40 } }))
  const { bag, session, vault } = await login(hub)
  t.same([vault.insert('diamond', 0).amount, vault.insert('emerald', 5).amount], [0n, 0n])
  t.equal(vault.insert('diamond', 100).amount, 40n)
  t.equal(session.storage('bank').insert('diamond', Number.POSITIVE_INFINITY).amount, 24n)
  t.same([bag.items, vault.quantity('diamond'), vault.totals().free.items], [{}, 40n, 0n])
  t.throws(() => vault.insert('diamond', -1), { code: 'INVALID_ARGUMENT' })
  await mesh.passUntil(session.close())
  t.throws(() => vault.insert('diamond', 1), { code: 'SCOPE_CLOSED' })
  await t.rejects(vault.take('diamond', 1), { code: 'SCOPE_CLOSED' })
})

t.test('a crash after an insert, and a save in the turn of a take, keep every item', async (t) => {
  await using world = await carrierOnTwoServers()
  const { game, hub, login, mesh } = world
  hub.storage('vault').deposit(DIAMOND, 5)
  await mesh.pass(1_000)
  const { session, vault } = await login(game)
  await mesh.passUntil(Promise.all([session.save(), vault.take('diamond', 5)]))
  await mesh.passUntil(vault.insert('diamond', 10).durable)
  mesh.crash('game')
  await mesh.start('game')
  const { bag } = await login(hub)
  await mesh.pass(1_000)
  t.equal(bag.items[DIAMOND]! + inVault(hub), 69)
})

t.test('on both sides of a split, only one player gets the last diamond', async (t) => {
  await using world = await carrierOnTwoServers()
  const { game, hub, login, mesh, optionsFor } = world
  hub.storage('vault').deposit(DIAMOND, 1)
  await mesh.pass(1_000)
  const steve = await login(game)
  const alex = await mesh.passUntil(
    hub.saves.open({ player: 'alex' }, { ...optionsFor(new Bag()), read: () => undefined, write() {} }),
  )
  mesh.cut('hub', 'game')
  const taken = await mesh.passUntil(
    Promise.all([steve.vault.take('diamond', 1), alex.storage('vault').take('diamond', 1)]),
  )
  t.equal(taken[0].amount + taken[1].amount, 1n)
})

t.test('rights that a session has requested serve a take during a split', async (t) => {
  await using world = await carrierOnTwoServers()
  const { game, hub, login, mesh } = world
  hub.storage('vault').deposit(EMERALD, 50)
  await mesh.pass(1_000)
  const { vault } = await login(game)
  vault.requestRights('emerald', 50)
  await mesh.pass(1_000)
  mesh.cut('hub', 'game')
  t.equal((await mesh.passUntil(vault.take('emerald', 50))).amount, 50n)
})

t.test('items stay in the storage when the inventory fills or the player leaves during a take', async (t) => {
  await using world = await carrierOnTwoServers()
  const { game, hub, login, mesh, row } = world
  for (const item of [EMERALD, 'coal', 'dirt']) hub.storage('vault').deposit(item, 50)
  await mesh.pass(1_000)
  const { bag, session, vault } = await login(game)
  const filling = vault.take('emerald', 50)
  bag.capacity = 64 + 7
  t.equal((await mesh.passUntil(filling)).amount, 7n)
  t.equal((await vault.take('emerald', 50)).amount, 0n)
  bag.capacity = 1_000
  const abort = new AbortController()
  const aborted = t.rejects(vault.take('dirt', 50, { signal: abort.signal }), { code: 'ABORTED' })
  abort.abort()
  await aborted
  const leaving = vault.take('coal', 50)
  await mesh.passUntil(session.close())
  t.equal((await leaving).amount, 0n)
  await mesh.pass(1_000)
  t.same(row.stored?.state.state, { [DIAMOND]: 64, [EMERALD]: 7 })
  t.same(
    ['emerald', 'coal', 'dirt'].map((item) => hub.storage('vault').quantity(item)),
    [43n, 50n, 50n],
  )
})

t.test('an inventory that throws or miscounts moves the same amount on both sides', async (t) => {
  await using world = await carrierOnTwoServers()
  const { bag, session, vault } = await world.login(world.hub)
  const total = () => (bag.items[DIAMOND] ?? 0) + inVault(world.hub)
  bag.extract = (item) => {
    bag.add(item, -3)
    throw new Error('jammed')
  }
  t.throws(() => vault.insert('diamond', 10), /jammed/)
  t.same([inVault(world.hub), total()], [3, 64])
  bag.extract = (_item, most) => most
  t.throws(() => vault.insert('diamond', 10), /returned 10, but contents\(\) went from 61 to 61/)
  bag.insert = (item, most) => bag.add(item, most) * 0
  await t.rejects(vault.take('diamond', 2), /returned 0, but contents/)
  t.same([inVault(world.hub), total()], [1, 64])
  bag.extract = () => Number(vault.insert('diamond', 1).amount)
  t.throws(() => vault.insert('diamond', 10), { code: 'CONFLICT' })
  t.same([total(), session.debts], [64, []])
})

t.test('a trade moves everything or nothing', async (t) => {
  await using world = await carrierOnTwoServers()
  const { game, hub, login, mesh } = world
  await mesh.passUntil(hub.storages.create({ id: 'till', capacity: { items: 20 } }))
  hub.storage('vault').deposit(EMERALD, 10)
  hub.storage('vault').deposit('coal', 10)
  await mesh.pass(1_000)
  const { bag, session, vault } = await login(game)
  const buy = (price: number, goods: number, item = 'emerald', options = {}) =>
    mesh.passUntil(
      vault.trade(
        [
          { item: 'diamond', insert: price, storage: 'till' },
          { item, take: goods },
        ],
        options,
      ),
    )
  bag.capacity = 64
  await buy(5, 5)
  const after = { [DIAMOND]: 59, [EMERALD]: 5 }
  t.same(bag.items, after, 'the payment makes space for the goods, whose rights are borrowed')
  await t.rejects(buy(60, 1), { code: 'TRADE_REFUSED', reason: 'inventory-lacks', item: DIAMOND })
  await t.rejects(buy(1, 2), refused('inventory-full'))
  await t.rejects(buy(6, 6), refused('storage-lacks'))
  await t.rejects(buy(16, 1), refused('storage-full'))
  await t.rejects(
    vault.trade([
      { item: 'coal', insert: 1 },
      { item: 'coal', take: 2 },
    ]),
    refused('inventory-lacks'),
  )
  const steps = Array.from({ length: 257 }, (_, kind) => ({ item: `kind_${kind}`, take: 1 }))
  await t.rejects(vault.trade(steps), /257 steps, but one atomic write holds at most 256/)
  await t.rejects(vault.trade([{ item: 'coal' }]), /exactly one of insert and take/)
  mesh.cut('hub', 'game')
  // The next trade has to begin before the hub counts as dead, or it would not wait.
  await t.rejects(buy(10, 10, 'coal', { timeoutMs: 500 }), refused('rights-unreachable'))
  t.same([bag.items, vault.quantity('emerald'), game.storage('till').quantity('diamond')], [after, 5n, 5n])
  const leaving = t.rejects(buy(10, 10, 'coal'), { code: 'SCOPE_CLOSED' })
  await mesh.passUntil(Promise.all([session.close(), leaving]))
})

t.test('the payment of a refused trade that no longer fits is owed to the player', async (t) => {
  await using world = await carrierOnTwoServers()
  world.hub.storage('vault').deposit(EMERALD, 1)
  const { bag, session, vault } = await world.login(world.hub)
  bag.capacity = 0
  await t.rejects(
    vault.trade([
      { item: 'diamond', insert: 5 },
      { item: 'emerald', take: 1 },
    ]),
    refused('inventory-full'),
  )
  t.same(session.debts, [{ text: DIAMOND, amount: 5n, by: undefined }])
  bag.capacity = 64
  await world.mesh.pass(1_100)
  t.same([bag.items, session.debts], [{ [DIAMOND]: 64 }, []])
})

t.test(
  'a correction that the inventory cannot pay is saved, follows a rename, and is settled later',
  async (t) => {
    await using world = await carrierOnTwoServers()
    const { game, hub, login, mesh, row } = world
    withoutWithholding(game)
    const first = await login(game)
    first.bag.items[DIAMOND] = 100
    first.vault.insert('diamond', 100)
    await mesh.pass(1_000)
    await mesh.passUntil(hub.storage('vault').take('diamond', 100))
    mesh.crash('game')
    await mesh.start('game')
    const second = await login(hub)
    t.same([second.bag.items, second.session.debts], [{}, [{ text: DIAMOND, amount: -36n, by: undefined }]])
    await mesh.passUntil(second.session.close())
    const { dealsSince: _since, openedBy: _, ...envelope } = row.stored!.state as SaveEnvelope<unknown>
    t.same(envelope, { siloMeshSave: 1, state: {}, debts: [{ text: DIAMOND, amount: '-36' }] })
    await mesh.passUntil(hub.renames.create('diamond', 'gem'))
    const third = await login(hub)
    third.bag.items = { [DIAMOND]: 6, 'minecraft:gem': 40 }
    t.equal(third.vault.insert('gem', 40).amount, 10n, 'the debt comes first')
    t.same([third.bag.items, third.session.debts], [{}, []])
  },
)

t.test('a compensation is taken from the inventory without any code', async (t) => {
  await using world = await carrierOnTwoServers()
  const { game, hub, login, mesh } = world
  hub.storage('vault').deposit(EMERALD, 10)
  await mesh.pass(1_000)
  const { bag, session } = await login(game)
  mesh.cut('hub', 'game')
  hub.storage('vault').tryWithdraw(EMERALD, 10)
  game.storage('vault').withdrawNow(EMERALD, 10, { scope: session.scope, mode: 'optimistic' })
  bag.items[EMERALD] = 4
  mesh.heal()
  await mesh.pass(30_000)
  t.same([bag.items, game.withdrawals.compensations()], [{ [DIAMOND]: 64 }, []])
  t.same(session.debts, [{ text: EMERALD, amount: -6n, by: undefined }])
})

t.test(
  'plain states and envelopes load in both kinds of session, and unknown ones are refused',
  async (t) => {
    await using world = await carrierOnTwoServers()
    const { hub, login, mesh, row } = world
    row.stored = { state: { [EMERALD]: 3 } as never, mark: null }
    const { bag, session } = await login(hub)
    t.same(bag.items, { [EMERALD]: 3 })
    await mesh.passUntil(session.close())
    const { mark } = row.stored!
    const fixture = '{"siloMeshSave":1,"state":7,"debts":[]}'
    world.file.stored = { state: JSON.parse(fixture), mark }
    const plain = await mesh.passUntil(new Login(hub, world.file).open())
    t.equal(plain.diamonds, 7)
    await mesh.passUntil(plain.session.close())
    row.stored = { state: { siloMeshSave: 4 } as never, mark }
    await t.rejects(login(hub), /a later version of silo-mesh/)
    row.stored = { state: { siloMeshSave: 1, state: {}, debts: [{ text: DIAMOND, amount: 'x' }] }, mark }
    await t.rejects(login(hub), { code: 'SAVE_DAMAGED' })
  },
)

t.test(
  'a session refuses a state or an inventory that would lose items, and copies a live state',
  async (t) => {
    await using world = await carrierOnTwoServers()
    const { hub, login, mesh, row } = world
    for (const [state, message] of [
      [new Map([['diamond', 1]]), /a Map/],
      [{ diamonds: 1n }, /"diamonds" is a bigint/],
      [{ nbt: Buffer.from('x') }, /base64/],
      [{ diamonds: Number.NaN }, /NaN/],
    ] as const)
      await t.rejects(login(hub, { snapshot: () => state as never }), message)
    await t.rejects(
      login(hub, {}, Object.assign(new Bag(), { insert: (async () => 0) as never })),
      /must be synchronous/,
    )
    await t.rejects(login(hub, { inventory: {} as never }), /has the methods/)
    t.equal(row.writes, 0)
    const { session, vault } = await login(hub)
    const saving = session.save()
    for (let turn = 0; turn < 5; turn++) await Promise.resolve()
    vault.insert('diamond', 10)
    await mesh.passUntil(saving)
    t.same(row.stored?.state.state, { [DIAMOND]: 64 })
  },
)

t.test('a watch ends with its session', async (t) => {
  await using world = await carrierOnTwoServers()
  const { session, vault } = await world.login(world.hub)
  const totals: number[] = []
  const watching = (async () => {
    for await (const page of vault.watch()) totals.push(page.total)
  })()
  await world.mesh.pass(100)
  vault.insert('diamond', 1)
  await world.mesh.pass(100)
  t.equal((await world.mesh.passUntil(vault.list())).entries[0]?.quantity, 1n)
  await world.mesh.passUntil(Promise.all([session.close(), watching]))
  t.same(totals, [0, 1])
})

t.test('the containers of a chunk are attached by their session, and corrected by name', async (t) => {
  await using world = await carrierOnTwoServers()
  const { hub, mesh, optionsFor } = world
  const place = { world: 'w', position: { x: 0, y: 1, z: 0 } }
  const anchor = await mesh.passUntil(
    hub.anchors.create({ storage: 'vault', world: 'w', position: { x: 0, y: 0, z: 0 } }),
  )
  await mesh.passUntil(hub.containerTransfers.create({ ...place, anchor: anchor.id, direction: 'input' }))
  await mesh.pass(1_000)
  const load = async (node: typeof hub) => {
    const [hopper, chest] = [new Bag(), new Bag()]
    const inventory = new Map([
      ['chest', chest],
      ['hopper', hopper],
    ])
    const session = await mesh.passUntil(
      node.saves.open({ world: 'w/0,0' }, { ...optionsFor(hopper), inventory }),
    )
    return { hopper, inventory, session }
  }
  withoutWithholding(world.game)
  const { hopper, session } = await load(world.game)
  t.throws(() => world.game.containers.attach(new Bag(), { ...place, session }), /not part of the inventory/)
  t.throws(() => session.storage('vault'), /by must be one of its names/)
  t.equal(world.game.containers.attach(hopper, { ...place, session }).by, 'hopper')
  await mesh.pass(10_000)
  t.equal((await mesh.passUntil(hub.storage('vault').take('diamond', 24))).amount, 24n)
  mesh.crash('game')
  const restarted = await mesh.start('game')
  const loaded = await load(restarted)
  await mesh.pass(1_000)
  t.same([loaded.hopper.items, inVault(hub)], [{ [DIAMOND]: 40 }, 0])
  const attached = restarted.containers.attach(loaded.hopper, { ...place, session: loaded.session })
  loaded.inventory.delete('hopper')
  await mesh.pass(1_000)
  t.match(attached.progress(), [
    { state: 'failed', moved: 0n, error: { message: /no longer in the inventory/ } },
  ])
})

t.test('an input passes on nothing that its container owes', async (t) => {
  await using world = await carrierOnTwoServers()
  const { hub, login, mesh } = world
  const place = { world: 'w', position: { x: 0, y: 1, z: 0 } }
  const anchor = await mesh.passUntil(
    hub.anchors.create({ storage: 'vault', world: 'w', position: { x: 0, y: 0, z: 0 } }),
  )
  await mesh.passUntil(hub.containerTransfers.create({ ...place, anchor: anchor.id, direction: 'input' }))
  const { bag, session } = await login(hub, { apply: (_state, { give }) => give('diamond', -20) })
  using _ = hub.containers.attach(bag, { ...place, session })
  await mesh.pass(2_000)
  for (let delivered = 0; delivered < 25; delivered++) {
    bag.items[DIAMOND] = (bag.items[DIAMOND] ?? 0) + 1
    await mesh.pass(300)
  }
  await mesh.pass(2_000)
  t.same([inVault(hub), session.debts], [5, []])
})

t.test("an input does not retry the debts of its session's other containers", async (t) => {
  await using world = await carrierOnTwoServers()
  const { hub, mesh, optionsFor } = world
  const place = { world: 'w', position: { x: 0, y: 1, z: 0 } }
  const anchor = await mesh.passUntil(
    hub.anchors.create({ storage: 'vault', world: 'w', position: { x: 0, y: 0, z: 0 } }),
  )
  await mesh.passUntil(hub.containerTransfers.create({ ...place, anchor: anchor.id, direction: 'input' }))
  const [hopper, chest] = [new Bag(), new Bag()]
  const session = await mesh.passUntil(
    hub.saves.open(
      { world: 'w/0,0' },
      {
        ...optionsFor(hopper),
        inventory: new Map(Object.entries({ chest, hopper })),
        apply: (_state, { give }) => give('diamond', -1, 'chest'),
      },
    ),
  )
  using _ = hub.containers.attach(hopper, { ...place, session })
  await mesh.pass(1_000)
  const counts = t.capture(chest, 'contents', Bag.prototype.contents)
  await mesh.pass(10_000)
  const { length } = counts()
  t.ok(length >= 9 && length <= 10, `only the timer does, once a second: ${length}`)
})

t.test('a game may discard its player as soon as the session ends', async (t) => {
  await using world = await carrierOnTwoServers()
  const { game, hub, login, mesh, row } = world
  const first = await login(game)
  first.session.signal.addEventListener('abort', () => (first.bag.items = {}))
  first.vault.insert('diamond', 10)
  const second = await login(hub)
  t.same(second.bag.items, { [DIAMOND]: 54 })
  const saving = second.session.save()
  second.vault.insert('diamond', 4)
  const closing = second.session.close()
  second.bag.items = {}
  await mesh.passUntil(Promise.all([saving, closing]))
  t.same([row.stored?.state.state, hub.saves.unreconciled()], [{ [DIAMOND]: 50 }, []])

  const third = await login(hub)
  third.bag.extract = (item, most) => {
    const removed = Bag.prototype.extract.call(third.bag, item, most)
    void third.session.close()
    return removed
  }
  third.vault.insert('diamond', 5)
  await mesh.passUntil(third.session.close())
  t.same([row.stored?.state.state, inVault(hub)], [{ [DIAMOND]: 45 }, 19], 'a close in the middle of a move')
})

t.test('a snapshot that ignores the inventory is not saved', async (t) => {
  await using world = await carrierOnTwoServers()
  const { hub, login, mesh } = world
  const { session, vault } = await login(hub, { snapshot: () => ({ [DIAMOND]: 64 }) })
  vault.insert('diamond', 64)
  await t.rejects(mesh.passUntil(session.close()), /has changed and snapshot\(\) has not/)
  t.same([(await login(hub)).bag.items, inVault(hub)], [{ [DIAMOND]: 64 }, 0])
})

t.test(
  'an insertion counts as far as the inventory shows it, under any key, and a promise counts once',
  async (t) => {
    await using world = await carrierOnTwoServers()
    const { hub, login, mesh } = world
    hub.storage('vault').deposit(EMERALD, 30)
    const { bag, session, vault } = await login(hub)
    bag.insert = (item, most) => bag.add(item, 1) * most
    await t.rejects(vault.take('emerald', 30), /returned 30, but contents\(\) went from 0 to 1/)
    bag.insert = (item, most) => bag.add({ text: `${item.text}{damage:0}` }, most)
    t.equal((await vault.take('emerald', 9)).amount, 9n)
    t.equal(vault.quantity('emerald'), 20n)
    await mesh.passUntil(session.close())

    const late = new Bag()
    late.insert = (item, most) => Promise.resolve().then(() => late.add(item, most)) as never
    await login(hub, { apply: (_state, { give }) => give('coal', 10) }, late)
    await mesh.pass(5_000)
    t.same(late.items, { 'minecraft:coal': 10 })
  },
)
