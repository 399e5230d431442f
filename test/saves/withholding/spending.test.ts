import t from 'tap'
import { writeShortfall } from '../../../src/game-api/shortfall-json.js'
import { bankNew, COIN, cheat, guild, guildOf } from './guild.js'

t.test(
  'an unsaved insertion is visible, and no call of anybody else gets it or waits for its failing save',
  async (t) => {
    const { far, mesh, mule, near, take, town, zone } = await guild(t)
    cheat(mule, 1_000)
    await mesh.pass(300)
    t.match((await guildOf(mule).list()).entries, [{ quantity: 1_000n, available: 1_000n }])
    const soon = (call: Promise<unknown>) => mesh.passUntil(call, { timeoutMs: 1_000 })
    for (const [party, { node }] of [
      [near, zone],
      [far, town],
    ] as const) {
      const storage = node.storage('guild')
      t.equal(storage.quantity(COIN), 1_000n)
      const { amount, shortfall } = await take(party, 1_000)
      t.equal(amount, 0n)
      t.match(shortfall, {
        reason: 'rights-unreachable',
        message: /^1000 are not saved yet$/,
        locked: { unsaved: 1_000n, holders: [] },
      })
      t.equal(writeShortfall(shortfall!).locked?.unsaved, '1000')
      await t.rejects(
        soon(party.session.storage('till').trade([{ item: COIN, insert: 1, from: 'guild' }])),
        /not saved yet/,
      )
      await t.rejects(soon(storage.withdraw(COIN, 1, { mode: 'backed' })), /not saved yet/)
      await t.rejects(soon(storage.borrowingBatch([{ item: COIN, withdraw: 1 }])), /not saved yet/)
      t.match(await soon(storage.drain()), { removed: [] })
      t.equal(storage.tryWithdraw(COIN, 1), undefined)
      t.equal(storage.transaction().extract(COIN, 1), 0n)
    }
  },
)

t.test('the saved items beside an unsaved insertion stay available on every server', async (t) => {
  const { far, mesh, mule, near, take, zone } = await guild(t)
  zone.node.storage('guild').deposit(COIN, 30)
  cheat(mule, 1_000)
  await mesh.pass(300)
  t.equal((await take(near, 10)).amount, 10n)
  t.equal((await take(far, 1_000)).amount, 20n)
})

t.test('a session spends its own unsaved insertion through every call, without a save', async (t) => {
  const { database, until, zone } = await guild(t)
  const chunk = await until(zone.loadChunk('mine'))
  const storage = zone.node.storage('guild')
  const writes = database.writes.get('mine')
  bankNew(chunk, 10)
  t.equal((await until(guildOf(chunk).take(COIN, 1))).amount, 1n)
  await until(guildOf(chunk).trade([{ item: COIN, take: 1 }]))
  await until(
    chunk.session.run(async (scope) => {
      t.ok(storage.tryWithdraw(COIN, 1, { scope }))
      t.equal((await storage.take(COIN, 1, { scope })).amount, 1n)
      for (const mode of ['backed', 'optimistic'] as const)
        t.equal((await storage.withdraw(COIN, 1, { scope, mode })).kind, 'backed')
      await storage.borrowingBatch([{ item: COIN, withdraw: 1 }], { scope })
      t.match(await storage.drain({ scope }), { removed: [{ amount: 3n }] })
    }),
  )
  t.equal(database.writes.get('mine'), writes)
})

t.test('hoppers and transfers on any server leave an unsaved insertion alone', async (t) => {
  const { banked, hopper, logIn, mesh, mule, town, until, zone } = await guild(t)
  const hoppers = [await hopper(zone, 'output', 100), await hopper(town, 'output', 100)]
  const anchor = async (storage: string, z: number) =>
    (await until(zone.node.anchors.create({ storage, world: 'spawn', position: { x: 0, y: 0, z } }))).id
  await until(
    zone.node.transfers.create({
      items: [COIN],
      from: await anchor('guild', 1),
      to: await anchor('next', 2),
    }),
  )
  cheat(mule, 1_000)
  await mesh.pass(9_000)
  t.equal(banked(), 1_000n)
  await mesh.pass(5_000)
  t.equal(banked(), 0n, 'their demand has had the insertion undone')
  t.same(
    hoppers.map(({ state }) => state.bag),
    [{}, {}],
  )
  t.same((await logIn(zone, 'mule')).session.debts, [])
})

t.test(
  'takes hasten the save of a chunk at most four times a second, and waits only for what it has first seen',
  async (t) => {
    const { banked, database, far, hopper, mesh, near, take, zone } = await guild(t)
    const { state } = await hopper(zone, 'input', 100)
    state.bag[COIN] = 1_000_000
    for (const party of [near, far]) {
      await mesh.pass(2_000)
      const seen = banked()
      t.ok(seen > 0n && (await take(party, Number.POSITIVE_INFINITY)).amount >= seen)
    }
    database.writes.clear()
    for (let tick = 0; tick < 200; tick++) {
      void guildOf(near).take(COIN, 1_000, { timeoutMs: 50 })
      await mesh.pass(50)
    }
    const saves = database.writes.get('input/0')!
    t.ok(saves >= 5 && saves <= 44, `${saves} saves in ten seconds`)
  },
)

for (const [capacity, consumer] of [
  [undefined, 'zone'],
  [undefined, 'town'],
  [64, 'zone'],
  [64, 'town'],
] as const)
  t.test(
    `a hopper on ${consumer} keeps up with three chunks, through a capacity of ${capacity ?? 'any size'}`,
    async (t) => {
      const { hopper, mesh, until, ...servers } = await guild(t)
      const { zone } = servers
      if (capacity) await until(zone.node.storages.create({ id: 'guild', capacity: { items: capacity } }))
      for (let count = 0; count < 3; count++) (await hopper(zone, 'input', 10)).state.bag[COIN] = 1_000_000
      const { bag } = (await hopper(servers[consumer], 'output', 200)).state
      await mesh.pass(10_000)
      const before = bag[COIN] ?? 0
      await mesh.pass(40_000)
      t.ok(bag[COIN]! - before >= 1_050, `${bag[COIN]! - before} of 1,200 have arrived`)
    },
  )

t.test('an outage locks an insertion without ending its session, and its end frees it', async (t) => {
  const { database, far, mesh, mule, take } = await guild(t)
  database.writeErrors.set('mule', new Error('away'))
  bankNew(mule, 5)
  await mesh.pass(40_000)
  t.equal((await take(far, 5)).shortfall?.locked?.unsaved, 5n)
  database.writeErrors.clear()
  await mesh.pass(700)
  t.equal((await take(far, 5)).amount, 5n)
  t.notOk(mule.session.signal.aborted)
})

t.test('an unsaved insertion follows a rename, also once that has ended', async (t) => {
  const { database, mesh, near, until, zone } = await guild(t)
  const chunk = await until(zone.loadChunk('mine'))
  const takeGold = async (party: typeof near, most: number) =>
    (await until(guildOf(party).take('game:gold', most))).amount
  zone.node.storage('guild').deposit(COIN, 3)
  database.writeErrors.set('mine', new Error('away'))
  bankNew(chunk, 10)
  await until(zone.node.renames.create(COIN, 'game:gold'))
  t.equal(await takeGold(chunk, 4), 4n)
  t.equal(await takeGold(near, 100), 3n)
  await mesh.pass(5_000)
  await until(zone.node.renames.delete(COIN))
  t.equal(await takeGold(near, 100), 0n)
  t.equal(await takeGold(chunk, 100), 6n)
})
