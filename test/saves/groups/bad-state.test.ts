import t from 'tap'
import { pause } from '../../../src/base/util/deadline.js'
import { InvalidArgumentError } from '../../../src/index.js'
import { coreOf } from '../../../src/node/internals.js'
import { GEM, gems, world } from './world.js'

for (const [listens, waitMs] of [
  [false, 2_000],
  [true, 10_000],
] as const)
  t.test(`${listens ? 'with' : 'without'} onSaveFailed, a group waits ${waitMs} ms`, async (t) => {
    const { ann, bob, give, mesh, stored, until, zone } = await world(t)
    const mule = await until(zone.logIn('mule', listens ? { onSaveFailed: () => {} } : {}))
    const chest = await until(zone.loadChunk('chunk'))
    give(ann, chest, 1)
    give(chest, mule, 50)
    mule.state.luck = Number.NaN
    await mesh.pass(waitMs - 200)
    t.throws(() => give(bob, chest, 1), /not stored yet/)
    await mesh.pass(800)
    for (const { session } of [ann, chest, mule])
      t.match(session.signal.reason, { reason: 'unsaveable', scope: 'player:mule' })
    give(bob, await until(zone.loadChunk('chunk')), 1)
    await until(bob.session.save())
    t.same(await stored('ann', 'bob', 'chunk', 'mule'), [100, 99, 101, 100])
  })

t.test('not even a partner can take what a player has banked of an unstored deal', async (t) => {
  const { ann, bob, give, logIn, mesh, until, zone } = await world(t)
  give(ann, bob, 100)
  bob.state.luck = Number.NaN
  bob.session.storage('guild', { by: 'bag' }).insert(GEM, 200)
  t.equal((await until(ann.session.storage('guild', { by: 'bag' }).take(GEM, 200))).amount, 0n)
  await mesh.pass(11_000)
  const { session, state } = await logIn('bob')
  t.same([gems(state), session.debts, zone.node.storage('guild').quantity(GEM)], [100, [], 0n])
})

t.test('a cut that is too large ends after two seconds, with or without onSaveFailed', async (t) => {
  const { ann, bob, give, line, mesh, until, zone } = await world(t)
  const [mule, chest] = [await until(zone.logIn('mule')), await until(zone.loadChunk('chunk'))]
  line.writeError = new InvalidArgumentError('raise max_allowed_packet')
  give(chest, mule, 1)
  give(ann, bob, 1)
  bob.session.storage('guild', { by: 'bag' }).insert(GEM, 1)
  await mesh.pass(3_000)
  t.match(chest.session.signal.reason, { reason: 'rejected' })
  t.match(bob.session.signal.reason, { reason: 'rejected' })
})

t.test('a long run keeps its ten further seconds', async (t) => {
  const { ann, give, mesh, stored, until, zone } = await world(t)
  const cy = await until(zone.logIn('cy'))
  give(ann, cy, 1)
  void cy.session.run(() => pause(coreOf(zone.node).environment.scheduler, 19_000))
  await mesh.pass(22_000)
  t.same(await stored('ann', 'cy'), [99, 101])
})
