import assert from 'node:assert/strict'
import t from 'tap'
import { coreOf } from '../../../src/node/internals.js'
import { slotContainer } from '../../../src/server.js'
import { TestMesh } from '../../../src/testing.js'
import { GEM, gems, world } from './world.js'

const FAILED = { code: 'SAVE_GROUP_ENDED', reason: 'failed-deal' }

t.test('a callback that throws after a change is not stored, nor are the deals tied to it', async (t) => {
  const { ann, banked, bob, give, logIn, mesh, stored, zone } = await world(t)
  const cy = await logIn('cy')
  give(cy, ann, 7)
  const change = () => {
    ann.session.storage('bank', { by: 'bag' }).insert(GEM, 3)
    bob.state.bag[GEM] = 105
    throw new Error('a bug')
  }
  t.throws(() => zone.together([ann.session, bob.session], change), /a bug/)
  for (const { session, state } of [ann, bob, cy]) {
    t.has(session.signal.reason, FAILED)
    t.equal(gems(state), 0)
  }
  await mesh.pass(15_000)
  t.same([...(await stored('ann', 'bob', 'cy')), banked()], [100, 100, 100, 0])
  t.equal(gems((await logIn('ann')).state), 100)
})

t.test('any part of a state counts as a change, also with one session, a logout or a promise', async (t) => {
  const { ann, bob, logIn, mesh, read, zone } = await world(t)
  const fail = (): never => {
    throw new Error('a bug')
  }
  const cy = await logIn('cy')
  const cases = [
    { who: ann, end: fail },
    { who: bob, end: () => Promise.resolve() },
    { who: cy, end: () => [cy.session.close().catch(() => undefined), fail()] },
  ]
  for (const { end, who } of cases) {
    const change = () => {
      who.state.luck = 7
      return end()
    }
    t.throws(() => zone.together([who.session], change))
    t.has(who.session.signal.reason, FAILED)
  }
  await mesh.pass(15_000)
  for (const id of ['ann', 'bob', 'cy']) t.equal((await read(id)).state.state.luck, undefined)
})

t.test('a move into a storage counts as a change, although the bag is as it was', async (t) => {
  const { ann, banked, bob, mesh, zone } = await world(t)
  const change = () => {
    bob.state.bag[GEM] = 101
    bob.session.storage('bank', { by: 'bag' }).insert(GEM, 1)
    throw new Error('a bug')
  }
  t.throws(() => zone.together([ann.session, bob.session], change), /a bug/)
  await mesh.pass(15_000)
  t.equal(banked(), 0)
})

t.test('a chunk that is overdrawn outside a deal is saved, even while a deal is waiting', async (t) => {
  const { ann, give, stored, until, zone } = await world(t)
  const chunk = await until(zone.loadChunk('chunk'))
  give(chunk, ann, 1)
  chunk.state.bag[GEM] = -5
  give(ann, chunk, 2)
  await until(ann.session.save())
  t.same(await stored('ann', 'chunk'), [99, -3])
})

t.test('a callback that throws with every state as it was ends nobody', async (t) => {
  const { ann, bob, give, stored, until, zone } = await world(t)
  ann.state.bag.stone = 1
  give(ann, bob, 10)
  const change = () => {
    delete ann.state.bag[GEM]
    ann.state.bag[GEM] = 90
    throw new Error('too poor')
  }
  t.throws(() => zone.together([ann.session, bob.session], change), /too poor/)
  await until(bob.session.save())
  t.same(await stored('ann', 'bob'), [90, 110])
})

t.test('the present time in a snapshot is no change, but any other time is', async (t) => {
  const { ann, bob, zone } = await world(t)
  const { clock } = coreOf(zone.node).environment
  let nowMs = Math.floor(clock.wallMs())
  t.intercept(clock, 'wallMs', { value: () => nowMs })
  const stamps = { toJSON: () => [nowMs, new Date(nowMs)] }
  Object.assign(ann.state, { stamps, luck: nowMs - 1 })
  const failAfter = (change: () => void) => () =>
    zone.together([ann.session, bob.session], () => {
      nowMs += 3
      change()
      throw new Error('too poor')
    })
  t.throws(
    failAfter(() => undefined),
    /too poor/,
  )
  t.notOk(ann.session.signal.aborted)
  t.throws(
    failAfter(() => Object.assign(ann.state, { luck: nowMs })),
    /too poor/,
  )
  t.has(ann.session.signal.reason, FAILED)
})

t.test('the save of a deal reports a state that the deal has made unreadable', async (t) => {
  const { ann, bob, mesh, stored, warnings, zone } = await world(t)
  zone.together([ann.session, bob.session], () => {
    bob.state.bag[GEM] = 105
    Object.assign(ann.state, { padding: { toJSON: () => assert.fail('no JSON') } })
  })
  await mesh.pass(15_000)
  t.match(String(ann.failures[0]?.error), /no JSON/)
  t.match(warnings.join('\n'), /end without their last deals/)
  t.has(bob.session.signal.reason, { code: 'SAVE_GROUP_ENDED', reason: 'unsaveable' })
  t.same(await stored('ann', 'bob'), [100, 100])
})

t.test(
  'a deal after which a bag cannot be counted is not stored, since it may hide an overdraft',
  async (t) => {
    const { ann, bob, mesh, stored, zone } = await world(t)
    const change = () => {
      Object.assign(ann.state.bag, { ruby: '1', [GEM]: -1 })
      bob.state.bag[GEM] = 201
    }
    t.throws(() => zone.together([ann.session, bob.session], change), /make it a number/)
    t.has(bob.session.signal.reason, FAILED)
    await mesh.pass(15_000)
    t.same(await stored('ann', 'bob'), [100, 100])
  },
)

t.test('a deal that subtracts from a count which the bag lacks is not stored', async (t) => {
  const { ann, bob, mesh, zone } = await world(t)
  const change = () => {
    ann.state.bag.ruby! -= 5
    bob.state.bag.ruby = 5
  }
  t.throws(() => zone.together([ann.session, bob.session], change), /ruby in player:ann is not a number/)
  t.has(bob.session.signal.reason, FAILED)
  await mesh.pass(15_000)
  t.same((await mesh.passUntil(zone.logIn('bob'))).state.bag, { [GEM]: 100 })
})

t.test('a deal is refused if a bag has become uncountable since the last one', async (t) => {
  const { ann, bob, zone } = await world(t)
  zone.together([ann.session, bob.session], () => undefined)
  Object.assign(ann.state.bag, { ruby: '1' })
  t.throws(
    () => zone.together([ann.session, bob.session], () => assert.fail('the callback has run')),
    /ann cannot be counted/,
  )
  t.notOk(bob.session.signal.aborted)
})

t.test('an endless supply in another container hinders no deal', async (t) => {
  await using mesh = new TestMesh()
  const endless = () => ({
    contents: () => [{ item: 'stone', amount: Infinity }],
    insert: () => 0,
    extract: () => 0,
  })
  const zone = await mesh.startServer('zone', {
    player: {
      create: () => ({ bag: { [GEM]: 1 } }),
      inventories: (hero) => ({ bag: hero.bag, creative: endless() }),
    },
  })
  const [ann, bob] = await mesh.passUntil(Promise.all([zone.logIn('ann'), zone.logIn('bob')]))
  const give = () => [--ann.state.bag[GEM], ++bob.state.bag[GEM]]
  t.same(zone.together([ann.session, bob.session], give), [0, 2])
})

t.test('a stack that is no number hides no overdraft of another', async (t) => {
  await using mesh = new TestMesh()
  const zone = await mesh.startServer('zone', {
    player: {
      create: () => ({ stacks: ['1', 10] as [string, number] }),
      inventory: ({ stacks }) => ({
        contents: () => stacks.map((amount) => ({ item: GEM, amount })),
        insert: () => 0,
        extract: () => 0,
      }),
    },
  })
  const [ann, bob] = await mesh.passUntil(Promise.all([zone.logIn('ann'), zone.logIn('bob')]))
  const give = () => {
    ann.state.stacks[1] -= 50
    bob.state.stacks[1] += 50
  }
  t.throws(() => zone.together([ann.session, bob.session], give), /has -40 of/)
})

t.test('a deal that overdraws a player or a chunk is not stored', async (t) => {
  const { ann, bob, give, logIn, mesh, stored, until, zone } = await world(t)
  t.throws(() => give(ann, bob, 101), /"bag" of player:ann has -1 of minecraft:gem/)
  const [cy, chunk] = [await logIn('cy'), await until(zone.loadChunk('chunk'))]
  const withoutEmpty = () => ({ bag: gems(chunk.state) > 0 ? chunk.state.bag : {}, gear: {} })
  Object.defineProperty(chunk.state, 'toJSON', { value: withoutEmpty })
  t.throws(() => give(chunk, cy, 101), /"bag" of world:chunk has -1/)
  const [dee, eve] = [await logIn('dee'), await logIn('eve')]
  t.throws(() => give(dee, eve, 100.4), /player:dee has -1/)
  await mesh.pass(15_000)
  for (const { session } of [ann, bob, cy, chunk]) t.has(session.signal.reason, FAILED)
  t.same(await stored('ann', 'bob', 'cy', 'chunk'), [100, 100, 100, 100])
})

t.test('a negative count is saved and reported outside deals, which may only raise it', async (t) => {
  const { ann, bob, give, stored, until, warnings } = await world(t)
  ann.state.bag[GEM] = -20
  await until(ann.session.save())
  t.match(
    warnings.filter((line) => line.includes('has -20')),
    [/player:ann.*saved like that/],
  )
  give(bob, ann, 5)
  await until(ann.session.save())
  t.throws(() => give(ann, bob, 1), /has -16/)
  t.same(await stored('ann', 'bob'), [-15, 95])
})

t.test('a slot below zero is an overdraft, although it reads as empty', async (t) => {
  const mesh = new TestMesh()
  t.teardown(() => mesh.stop())
  type Slot = { item: string; amount: number }
  const zone = await mesh.startServer('zone', {
    player: {
      create: () => [{ item: GEM, amount: 5 }],
      inventory: (slots: Slot[]) =>
        slotContainer<Slot>(slots, {
          size: 9,
          read: (slot) => slot,
          make: ({ text }, amount) => ({ item: text, amount }),
          stackSize: () => 64,
        }),
    },
  })
  const [ann, bob] = await mesh.passUntil(Promise.all([zone.logIn('ann'), zone.logIn('bob')]))
  const change = () => {
    ann.state[0]!.amount -= 8
    bob.state[0]!.amount += 8
  }
  t.throws(() => zone.together([ann.session, bob.session], change), /has -3 of minecraft:gem/)
  t.same(bob.state, [null])
})
