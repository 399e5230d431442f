import t from 'tap'
import { pause } from '../../../src/base/util/deadline.js'
import { SeededRandom } from '../../../src/base/util/seeded-random.js'
import { coreOf } from '../../../src/node/internals.js'
import { DELETED } from '../../../src/save-stores/save-slot.js'
import { fillDisk } from '../../items/fill-disk.js'
import { GEM, gems, world } from './world.js'

const ended = (reason: string, scope?: string) => ({
  code: 'SAVE_GROUP_ENDED',
  reason,
  ...(scope && { scope }),
})

t.test('a long outage refuses further deals, ends no session, and loses no logout', async (t) => {
  const { ann, bob, give, line, logIn, mesh, stored, until } = await world(t)
  const cy = await logIn('cy')
  line.isDown = true
  give(ann, bob, 10)
  await t.rejects(until(ann.session.save()), { code: 'SAVE_CALLBACK_FAILED' })
  t.throws(() => give(cy, ann, 1), { code: 'TOGETHER_REFUSED', reason: 'unsaved', retryable: true })
  await t.rejects(until(bob.session.close()), { code: 'SAVE_CALLBACK_FAILED' })
  await mesh.pass(40_000)
  line.isDown = false
  await mesh.pass(1_000)
  t.same(await stored('ann', 'bob'), [90, 110])
  t.ok(ann.failures.length > 0)
  t.doesNotThrow(() => give(cy, ann, 1))
  t.equal(gems((await logIn('bob')).state), 110)
})

for (const when of ['before', 'after'])
  t.test(
    `a save that has failed ${when} the server's first deal refuses none once the outage is over`,
    async (t) => {
      const { ann, bob, give, line, mesh, until, zone } = await world(t)
      const chunk = await until(zone.loadChunk('chunk'))
      if (when === 'after') give(ann, bob, 1)
      line.isDown = true
      await t.rejects(until(chunk.session.save()))
      if (when === 'before') give(ann, bob, 1)
      line.isDown = false
      await mesh.pass(1_000)
      t.doesNotThrow(() => give(ann, chunk, 1))
    },
  )

t.test('a silent store refuses deals after two seconds', async (t) => {
  const { ann, bob, give, line, mesh } = await world(t)
  line.roundTripMs = 8_000
  give(ann, bob, 1)
  await mesh.pass(1_500)
  give(ann, bob, 1)
  await mesh.pass(600)
  t.throws(() => give(ann, bob, 1), { code: 'TOGETHER_REFUSED', reason: 'unsaved' })
  line.roundTripMs = 0
})

for (const wasStored of [false, true])
  t.test(
    `a take-over ends the group, whose cut ${wasStored ? 'was stored without an answer' : 'never arrived'}`,
    async (t) => {
      const { ann, banked, bob, give, hub, line, logIn, mesh, until, zone } = await world(t)
      const chunk = await until(zone.loadChunk('chunk'))
      Object.assign(line, { roundTripMs: 1_000 }, wasStored ? { losesAnswersOfCuts: true } : { isDown: true })
      chunk.session.storage('bank', { by: 'bag' }).insert(GEM, 3)
      give(ann, chunk, 10)
      await mesh.pass(300)
      give(chunk, bob, 20)
      // The game must not get half of a deal stored by reacting to the first end.
      ann.session.signal.onabort = () => void bob.session.close().catch(() => undefined)
      mesh.cut('hub', 'zone')
      await mesh.pass(65_000)
      const annElsewhere = await logIn('ann', hub)
      Object.assign(line, { isDown: false, losesAnswersOfCuts: false, roundTripMs: 0 })
      mesh.heal()
      await mesh.pass(5_000)
      t.match(ann.session.signal.reason, { code: 'SCOPE_CLOSED' })
      t.match(chunk.session.signal.reason, ended('partner-ended', 'player:ann'))
      const states = [annElsewhere, await until(zone.loadChunk('chunk')), await logIn('bob')]
      t.same(
        [...states.map(({ state }) => gems(state)), banked()],
        wasStored ? [90, 107, 100, 3] : [100, 100, 100, 0],
      )
    },
  )

t.test('a state that cannot be saved holds its group back, and ends it unless it is repaired', async (t) => {
  const { ann, bob, give, mesh, stored } = await world(t)
  give(ann, bob, 1)
  bob.state.luck = Number.NaN
  await mesh.pass(9_000)
  t.match(bob.failures[0]?.error, { message: /luck/ })
  t.match(ann.failures[0]?.error, { message: /player:bob/ })
  t.same(await stored('ann', 'bob'), [100, 100])
  bob.state.luck = 0
  await mesh.pass(900)
  t.same(await stored('ann', 'bob'), [99, 101])
  give(ann, bob, 1)
  bob.state.luck = Number.NaN
  await mesh.pass(11_000)
  for (const { session } of [ann, bob]) t.match(session.signal.reason, ended('unsaveable', 'player:bob'))
  t.same(await stored('ann', 'bob'), [99, 101])
})

t.test('a cut that the store keeps rejecting ends its members', async (t) => {
  const { ann, bob, give, line, logIn, mesh } = await world(t)
  line.rejectsCuts = true
  give(ann, bob, 1)
  await mesh.pass(29_000)
  t.notOk(ann.session.signal.aborted)
  await mesh.pass(2_000)
  t.match(bob.session.signal.reason, { ...ended('rejected'), message: /a constraint is violated/ })
  t.equal(gems((await logIn('bob')).state), 100)
})

t.test(
  'a failover that loses an acknowledged cut ends nobody, and all its saves are written again',
  async (t) => {
    const { ann, bob, give, logIn, mesh, read, stored, tables, until } = await world(t)
    const cy = await logIn('cy')
    const before = { ann: await read('ann'), bob: await read('bob') }
    give(ann, bob, 10)
    await until(ann.session.save())
    for (const [id, { mark, state }] of Object.entries(before))
      await tables.player.of(id).write({ mark: mark!, state }, { replaces: (await read(id)).mark })
    give(ann, cy, 1)
    await mesh.pass(1_500)
    t.same(await stored('ann', 'bob', 'cy'), [89, 110, 101])
  },
)

t.test('a cut and a logout outlast a full disk', async (t) => {
  const { ann, bob, give, mesh, stored, until, zone } = await world(t)
  give(ann, bob, 10)
  fillDisk(zone.node)
  await t.rejects(until(bob.session.close()), { code: 'DISK_FULL' })
  await mesh.pass(15_000)
  t.same(await stored('ann', 'bob'), [100, 100])
  fillDisk(zone.node, false)
  await mesh.pass(10_000)
  t.same(await stored('ann', 'bob'), [90, 110])
  t.same(zone.node.saves.unreconciled(), [], 'the partner was sent away, and is saved too')
})

t.test('a stop during an outage names every member as unsaved', async (t) => {
  const { ann, bob, give, line, until, zone } = await world(t)
  line.isDown = true
  give(ann, bob, 1)
  await until(zone.stop())
  t.same(zone.node.saves.sessions.unsaved(), ['player:ann', 'player:bob'])
})

t.test('a hopper banks what a deal has brought only once that is stored', async (t) => {
  const { ann, banked, give, line, loadHopper, mesh } = await world(t)
  const chunk = await loadHopper()
  await mesh.pass(1_000)
  line.isDown = true
  give(ann, chunk, 10)
  await mesh.pass(8_000)
  t.equal(banked(), 100)
  line.isDown = false
  await mesh.pass(3_000)
  t.equal(banked(), 110)
})

t.test(
  'a hundred players who bank and use one chunk far from the database are never refused, and its hopper works',
  async (t) => {
    const { banked, give, line, loadHopper, mesh, stored, until, zone } = await world(t)
    const chunk = await loadHopper()
    const ids = Array.from({ length: 100 }, (_, index) => `p${index}`)
    const crowd = await until(Promise.all(ids.map((id) => zone.logIn(id))))
    await mesh.pass(3_000)
    line.roundTripMs = 150
    const random = new SeededRandom(1)
    for (const player of crowd) give(player, chunk, 1)
    for (let tick = 0; tick < 400; tick++) {
      give(random.pick(crowd), chunk, 1)
      random.pick(crowd).session.storage('vault', { by: 'bag' }).insert(GEM, 1)
      const [one, other] = [random.pick(crowd), random.pick(crowd)]
      give(one, other, 1)
      await mesh.pass(10)
    }
    t.ok(banked() > 200, `${banked()} gems are banked`)
    t.equal(line.cuts[0], 101)
    await until(zone.node.saves.closeAll())
    t.equal((await stored('chunk', ...ids)).reduce((sum, count) => sum + count) + banked() + 400, 10_100)
  },
)

t.test('a hopper banks nothing that a cut in doubt may have taken out of its save', async (t) => {
  const { ann, banked, bob, give, line, loadHopper, mesh } = await world(t)
  const chunk = await loadHopper()
  const before = banked()
  line.losesAnswersOfCuts = true
  line.roundTripMs = 1_000
  give(chunk, ann, gems(chunk.state))
  await mesh.pass(300)
  give(bob, chunk, 10)
  await mesh.pass(3_000)
  t.equal(banked(), before)
  Object.assign(line, { isDown: false, losesAnswersOfCuts: false, roundTripMs: 0 })
})

t.test('a save that the store has lost altogether ends its group, of which nothing is stored', async (t) => {
  const { ann, bob, give, mesh, read, stored, tables } = await world(t)
  await tables.player.of('bob').write(DELETED, { replaces: (await read('bob')).mark })
  give(ann, bob, 10)
  await mesh.pass(31_000)
  t.match(ann.session.signal.reason, { ...ended('rejected'), message: /lost the save of player:bob/ })
  t.same([await stored('ann'), await read('bob')], [[100], undefined])
})

t.test("a long run that does end costs no session, although the partner's runs overlap", async (t) => {
  const { ann, bob, give, mesh, stored, zone } = await world(t)
  const sleep = (ms: number) => pause(coreOf(zone.node).environment.scheduler, ms)
  give(ann, bob, 1)
  void bob.session.run(() => sleep(14_000))
  for (let tick = 0; tick < 220; tick++) {
    void ann.session.run(() => sleep(150))
    await mesh.pass(100)
  }
  t.same(await stored('ann', 'bob'), [99, 101])
})
