import t from 'tap'
import type { MeshNode } from '../../../src/index.js'
import { bankNew, COIN, cheat, guild, network } from './guild.js'

/** Takes coins optimistically, and returns a view of how that withdrawal stands. */
function overdraw({ node }: { node: MeshNode }, amount: number, item = COIN) {
  const { kind, settled } = node.storage('guild').withdrawNow(item, amount, { mode: 'optimistic' })
  const seen = { kind, state: 'open' }
  settled.then(
    (state) => (seen.state = state),
    () => undefined,
  )
  return seen
}

for (const where of ['zone', 'town'] as const) {
  t.test(`a withdrawal on ${where} of an insertion that is undone is compensated`, async (t) => {
    const world = await guild(t)
    const { banked, logIn, mesh, mule, near, zone } = world
    for (const party of [mule, near]) cheat(party, 10)
    await mesh.pass(300)
    const taken = overdraw(world[where], 10)
    await mesh.pass(3_000)
    t.same(taken, { kind: 'provisional', state: 'open' })
    await mesh.pass(30_000)
    t.equal(taken.state, 'compensated')
    for (const id of ['mule', 'near']) t.same((await logIn(zone, id)).session.debts, [])
    t.equal(banked(), 0n)
  })

  t.test(`a withdrawal on ${where} has the insertion saved, and is confirmed only then`, async (t) => {
    const world = await guild(t)
    const { database, mesh, until, zone } = world
    const chunk = await until(zone.loadChunk('mine'))
    let store = () => {}
    const stored = new Promise<void>((resolve) => (store = resolve))
    database.beforeWrite = () => stored
    bankNew(chunk, 10)
    await mesh.pass(300)
    const taken = overdraw(world[where], 10)
    await mesh.pass(2_000)
    t.same(taken, { kind: 'provisional', state: 'open' })
    store()
    await mesh.pass(1_000)
    t.equal(taken.state, 'confirmed')
  })
}

t.test('saved rights confirm a withdrawal beside an unsaved insertion', async (t) => {
  const { mesh, mule, zone, town } = await guild(t)
  zone.node.storage('guild').deposit(COIN, 10)
  cheat(mule, 10)
  await mesh.pass(1_000)
  const [first, second] = [overdraw(town, 10), overdraw(town, 10)]
  await mesh.pass(3_000)
  t.same([first.state, second.state].sort(), ['confirmed', 'open'])
})

for (const isRenamed of [false, true])
  t.test(
    `a later insertion that a crash undoes pays no debt${isRenamed ? ' of a former name' : ''}`,
    async (t) => {
      const { database, launch, logIn, mesh, start, until } = network(t)
      const [town, zone] = [await start('town'), await start('zone')]
      const steve = await logIn(zone, 'steve')
      const name = isRenamed ? 'game:penny' : COIN
      await until(town.node.storage('guild').deposit(name, 10).reached('STRONG'))
      await mesh.pass(3_000)
      mesh.cut('town', 'zone')
      await until(town.node.storage('guild').withdraw(name, 10))
      const taken = overdraw(zone, 10, name)
      database.writeErrors.set('steve', new Error('away'))
      if (isRenamed) steve.state.bag[name] = 10
      if (isRenamed) steve.session.storage('guild').insert(name, 10)
      else bankNew(steve, 10)
      await mesh.pass(1_000)
      if (isRenamed) {
        mesh.heal()
        await until(town.node.renames.create(name, COIN))
        await mesh.pass(1_000)
      }
      t.same(taken, { kind: 'provisional', state: 'open' })

      mesh.crash('zone')
      mesh.heal()
      database.writeErrors.clear()
      const again = await launch('zone')
      await mesh.pass(20_000)
      t.match(again.node.withdrawals.compensations(), [{ amount: 10n }])
      t.same((await logIn(again, 'steve')).session.debts, [])
      t.equal(town.node.storage('guild').quantity(COIN), 0n)
    },
  )

t.test('a withdrawal borrows rather than wait for a save that fails', async (t) => {
  const { mesh, mule, zone, town } = await guild(t)
  town.node.storage('guild').deposit(COIN, 10)
  cheat(mule, 10)
  await mesh.pass(1_000)
  const taken = overdraw(zone, 10)
  await mesh.pass(1_000)
  t.same(taken, { kind: 'provisional', state: 'confirmed' })
})

t.test('a save loads although its withdrawal waits for its own unsaved insertion', async (t) => {
  const { database, launch, mesh, start, until } = network(t)
  const [town, zone] = [await start('town'), await start('zone')]
  const { session, state } = await until(zone.loadChunk('mine'))
  await until(town.node.storage('guild').deposit(COIN, 10).reached('STRONG'))
  await mesh.pass(3_000)
  mesh.cut('town', 'zone')
  await until(town.node.storage('guild').withdraw(COIN, 10))
  database.writeErrors.set('mine', new Error('away'))
  zone.node.storage('guild').withdrawNow(COIN, 10, { mode: 'optimistic', scope: session.scope })
  state.bag[COIN] = 10
  await until(session.storage('guild').insert(COIN, 10).durable)

  mesh.crash('zone')
  mesh.heal()
  database.writeErrors.clear()
  await launch('zone')
  const loaded = await until(town.loadChunk('mine'))
  t.same([loaded.state.bag[COIN] ?? 0, loaded.session.debts], [0, []])
  t.equal(town.node.storage('guild').quantity(COIN), 0n)
})
