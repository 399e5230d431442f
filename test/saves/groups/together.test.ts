import t from 'tap'
import { memorySaves, plainInventory } from '../../../src/index.js'
import { adminAccess } from '../../../src/node/access/admin.js'
import { GEM, gems, world } from './world.js'

const refusal = (reason: string, retryable: boolean) => ({ code: 'TOGETHER_REFUSED', reason, retryable })

t.test(
  'deals that share a session are stored by one swap, which a save of any member confirms',
  async (t) => {
    const { ann, bob, give, line, logIn, mesh, stored, until, zone } = await world(t)
    const cy = await logIn('cy')
    line.singleWrites = 0
    give(ann, bob, 10)
    give(bob, cy, 30)
    ann.session.storage('bank', { by: 'bag' }).insert(GEM, 1)
    await until(ann.session.save())
    t.same(await stored('ann', 'bob', 'cy'), [89, 80, 130])
    t.equal(
      zone.together([ann.session, ann.session], () => 'alone'),
      'alone',
    )
    await mesh.pass(11_000)
    t.has(line, { cuts: [3], singleWrites: 0 })
  },
)

t.test('a logout within the callback has the whole deal, and ends in a clean save', async (t) => {
  const { ann, bob, read, stored, tables, until, zone } = await world(t)
  ann.session.signal.onabort = () => Object.assign(ann.state, { bag: {} })
  zone.together([ann.session, bob.session], () => {
    void ann.session.close()
    ann.state.bag[GEM] = 60
    bob.state.bag[GEM] = 140
  })
  await until(ann.session.close())
  t.same(await stored('ann', 'bob'), [60, 140])
  t.notMatch((await read('ann')).mark, /:open:/)
  t.match(await tables.player.earlier('ann'), [{ reason: 'logout' }])
  t.notOk(bob.session.signal.aborted)
})

t.test('a switch of servers and a stop take their deals along', async (t) => {
  const { ann, bob, give, hub, line, logIn, mesh, stored, until, zone } = await world(t)
  const chunk = await until(zone.loadChunk('chunk'))
  line.roundTripMs = 150
  give(ann, bob, 1)
  await mesh.pass(50)
  give(ann, bob, 2)
  t.equal(gems((await logIn('ann', hub)).state), 97)
  give(bob, chunk, 50)
  await until(zone.stop())
  t.same(await stored('bob', 'chunk'), [53, 150])
  t.same(zone.node.saves.unreconciled(), [])
})

t.test('a refusal comes before the callback, and says whether to try again', async (t) => {
  const { ann, bob, give, hub, logIn, start, until, zone } = await world(t)
  const never = () => t.fail('the callback has run')
  const withAnn = (other: unknown) => () => zone.together([ann.session, other as never], never)
  const invalid = { code: 'INVALID_ARGUMENT' }
  t.throws(withAnn(bob), invalid)
  t.throws(withAnn((await logIn('far', hub)).session), invalid)
  t.throws(() => zone.together([ann.session, bob.session], async () => never()), invalid)

  const open = (player: string, store: ReturnType<ReturnType<typeof memorySaves>['of']>) =>
    until(zone.node.saves.open({ player }, { ...store, ...plainInventory({}) }))
  t.throws(withAnn(await open('other', memorySaves().of('other'))), refusal('stores', false))
  const own = zone.players.of('own')
  t.throws(withAnn(await open('own', { ...own, write: (save, context) => own.write(save, context) })), {
    ...refusal('stores', false),
    message: /wrapping/,
  })

  bob.state.luck = Number.NaN
  t.throws(withAnn(bob.session), { ...refusal('unsaveable', false), message: /luck/ })
  Object.assign(bob.state, { luck: 1, gear: null })
  t.throws(withAnn(bob.session), refusal('unsaveable', false))
  bob.state.gear = {}
  t.throws(() => zone.together([ann.session], () => Promise.reject(new Error('late'))), {
    ...invalid,
    message: /promise/,
  })
  void bob.session.close()
  t.throws(withAnn(bob.session), refusal('ended', false))

  const { server: small } = await start('small', { maxBytes: 25_000 })
  const [one, two, three] = [await logIn('1', small), await logIn('2', small), await logIn('3', small)]
  for (const { state } of [one, two, three]) state.padding = 'é'.repeat(5_000)
  t.throws(
    () => small.together([one.session, two.session, three.session], never),
    refusal('too-large', false),
  )
  give(one, two, 1, small)
  t.throws(() => give(two, three, 1, small), refusal('full', true))
  await until(two.session.save())
  t.doesNotThrow(() => give(two, three, 1, small))
})

t.test('a backup waits for the deals under way, and refuses new ones', async (t) => {
  const { ann, bob, give, hub, line, stored, until } = await world(t)
  const { meshHold } = adminAccess(hub.node)
  line.roundTripMs = 600
  give(ann, bob, 7)
  const id = await until(meshHold.begin(10_000))
  t.same(await stored('ann', 'bob'), [93, 107])
  t.throws(() => give(ann, bob, 1), refusal('backup', true))
  t.same((await until(meshHold.release(id))).gaps, [])
  line.isDown = true
  give(ann, bob, 1)
  const { gaps } = await until(meshHold.release(await until(meshHold.begin(10_000))))
  t.match(gaps, [{ kind: 'unsaved' }])
  line.isDown = false
})

t.test('a cut waits for a run, also for one that needs a run of the other member', async (t) => {
  const { ann, bob, give, mesh, stored, until } = await world(t)
  let resume = () => {}
  const running = ann.session.run(async () => {
    give(ann, bob, 1)
    await new Promise<void>((resolve) => (resume = resolve))
    await bob.session.run(() => give(ann, bob, 2))
  })
  await mesh.pass(250)
  t.same(await stored('ann', 'bob'), [100, 100])
  resume()
  await until(running)
  await until(bob.session.save())
  t.same(await stored('ann', 'bob'), [97, 103])
})

t.test('a debt takes from its own container first, and then from the others', async (t) => {
  const { ann, mesh } = await world(t)
  ann.state.gear[GEM] = 10
  ann.session.correct([{ text: GEM, amount: -4n, by: 'gear' }])
  t.has(ann.state, { bag: { [GEM]: 100 }, gear: { [GEM]: 6 } })
  ann.session.correct([{ text: GEM, amount: -16n, by: 'gear' }])
  t.same([gems(ann.state), ann.state.gear], [90, { [GEM]: 0 }])
  ann.session.correct([{ text: GEM, amount: -95n, by: 'a broken hopper' }])
  t.match(ann.session.debts, [{ amount: -5n }])
  ann.state.gear[GEM] = 8
  await mesh.pass(1_100)
  t.same([ann.state.gear[GEM], ann.session.debts], [3, []])
})

t.test('the callback finds the items that the game has just counted, also if they are owed', async (t) => {
  const { ann, bob, zone } = await world(t)
  ann.session.correct([{ text: 'minecraft:sword', amount: -1n, by: 'bag' }])
  ann.state.bag['minecraft:sword'] = 1
  t.equal(
    zone.together([ann.session, bob.session], () => ann.state.bag['minecraft:sword']),
    1,
  )
})

t.test('debts that nothing can pay cost the other containers one count between them', async (t) => {
  const { ann } = await world(t)
  let counts = 0
  const ownKeys = (gear: object) => {
    counts += 1
    return Reflect.ownKeys(gear)
  }
  ann.state.gear = new Proxy({}, { ownKeys })
  ann.session.correct(['a', 'b', 'c', 'd'].map((id) => ({ text: `game:${id}`, amount: -1n, by: 'bag' })))
  ann.session.storage('bank', { by: 'bag' }).insert(GEM, 1)
  t.equal(counts, 1)
})

t.test('a snapshot that calls back in cannot split a deal or a move', async (t) => {
  const { ann, bob, give, mesh, stored, until } = await world(t)
  let inSnapshot: (() => unknown) | undefined
  const toJSON = () => {
    const call = inSnapshot
    inSnapshot = undefined
    call?.()
    return 0
  }
  Object.assign(bob.state, { luck: { toJSON } })
  inSnapshot = () => give(ann, bob, 1)
  await t.rejects(until(bob.session.save()), { code: 'CONFLICT' })
  await until(bob.session.save())
  give(ann, bob, 1)
  inSnapshot = () => ann.session.storage('bank', { by: 'bag' }).insert(GEM, 50)
  await mesh.pass(100)
  t.same(await stored('ann', 'bob'), [100, 100])
  await mesh.pass(1_000)
  t.same(await stored('ann', 'bob'), [49, 101])
  inSnapshot = () => bob.session.close()
  t.throws(() => give(ann, bob, 1), refusal('ended', false))
})
