import t, { type Test } from 'tap'
import { InvalidArgumentError } from '../../../src/index.js'
import { coreOf } from '../../../src/node/internals.js'
import { bankNew, COIN, cheat, findingsOf, gapsOfBackup, guild, guildOf, logOf, network } from './guild.js'

const REFUSALS = {
  'its snapshot': undefined,
  'a store of the package': new InvalidArgumentError('the save is too large'),
  'the database': Object.assign(new Error('unsupported escape'), { code: '22P05', severity: 'ERROR' }),
}

for (const [by, error] of Object.entries(REFUSALS))
  for (const logsOut of [false, true])
    t.test(
      `a cheat whose state ${by} refuses cannot keep coins out of reach by ${logsOut ? 'leaving' : 'staying'}`,
      async (t) => {
        const { database, far, mesh, mule, take, zone } = await guild(t)
        zone.node.storage('guild').deposit(COIN, 50)
        if (error) database.writeErrors.set('mule', error)
        else mule.state.yaw = Number.NaN
        await take(mule, 50)
        guildOf(mule).insert(COIN, 50)
        if (logsOut) mule.session.close().catch(() => undefined)
        await mesh.pass(9_000)
        t.equal(mule.session.signal.aborted, logsOut)
        await mesh.pass(2_500)
        if (!logsOut) t.match(mule.session.signal.reason, { code: 'SAVE_STATE_REFUSED' })
        t.notOk(zone.node.saves.hasSession('player:mule'))
        database.writeErrors.clear()
        t.equal((await take(far, 100)).amount, 50n)
      },
    )

t.test('a state that is repaired in time keeps its session', async (t) => {
  const { mesh, mule } = await guild(t)
  mule.state.yaw = Number.NaN
  await mesh.pass(9_000)
  t.notOk(mule.session.signal.aborted)
  mule.state.yaw = 0
  await mesh.pass(6_000)
  cheat(mule, 1)
  await mesh.pass(9_000)
  t.notOk(mule.session.signal.aborted, 'a later failure gets its own ten seconds')
})

t.test('unsaved insertions survive a crash and a take-over, and are undone without a debt', async (t) => {
  const { banked, far, logIn, mesh, mule, near, start, take, town } = await guild(t)
  for (const party of [mule, near]) cheat(party, 10)
  await mesh.pass(500)
  mesh.crash('zone')
  const moved = await logIn(town, 'mule')
  await start('zone')
  t.equal((await take(far, 20)).amount, 0n)
  await mesh.pass(3_000)
  t.equal(banked(), 0n)
  t.same([moved.session.debts, (await logIn(town, 'near')).session.debts], [[], []])
})

t.test('a stop keeps an unsaved insertion, whereas it hands other rights to the keeper', async (t) => {
  const { far, logIn, mesh, mule, start, take, until, zone } = await guild(t)
  zone.node.storage('guild').deposit(COIN, 3)
  cheat(mule, 10)
  await until(zone.stop())
  await mesh.pass(1_000)
  t.equal((await take(far, 20)).amount, 3n)
  t.same((await logIn(await start('zone'), 'mule')).session.debts, [])
})

t.test('a logout whose answer a crash has lost locks nothing while the player plays elsewhere', async (t) => {
  const { database, far, logIn, mesh, mule, start, take, town } = await guild(t)
  database.unanswered.add('mule')
  bankNew(mule, 10)
  mule.session.close().catch(() => undefined)
  await mesh.pass(1_000)
  mesh.crash('zone')
  database.unanswered.clear()
  const moved = await logIn(town, 'mule')
  t.same(moved.session.awaitedServers, [])
  await start('zone')
  t.equal((await take(far, 10)).amount, 10n)
  t.same([moved.session.signal.aborted, moved.session.debts], [false, []])
})

for (const move of ['an insertion', 'a take'])
  t.test(`${move} before such a logout hinders no backup`, async (t) => {
    const { database, logIn, mesh, mule, start, take, town, until, zone } = await guild(t)
    zone.node.storage('guild').deposit(COIN, 10)
    database.unanswered.add('mule')
    if (move === 'a take') await take(mule, 10)
    else bankNew(mule, 10)
    mule.session.close().catch(() => undefined)
    await mesh.pass(1_000)
    mesh.crash('zone')
    database.unanswered.clear()
    const moved = await logIn(town, 'mule')
    t.same(moved.session.awaitedServers, [])
    const restarted = await start('zone')
    t.same(await until(gapsOfBackup(town)), [])
    if (move === 'a take')
      t.match(restarted.node.saves.stop.whyNotLeave(), /may lack/, 'a departure is for good')
    t.notOk(moved.session.signal.aborted)

    const comeBack = async () => {
      await moved.session.close()
      database.unanswered.add('mule')
      restarted.logIn('mule').catch(() => undefined)
      await mesh.sleep('town', 500)
    }
    t.same(await until(gapsOfBackup(town, comeBack)), [], 'even if the player returns before the hold')
    t.match(
      await until(gapsOfBackup(town)),
      [{ server: 'zone' }],
      'a later backup waits for that login in vain',
    )
    database.unanswered.clear()
  })

t.test('a backup waits for a login that is replacing the marks of such a logout', async (t) => {
  const { database, logIn, mesh, mule, start, town, until } = await guild(t)
  database.unanswered.add('mule')
  bankNew(mule, 10)
  mule.session.close().catch(() => undefined)
  await mesh.pass(1_000)
  mesh.crash('zone')
  database.unanswered.clear()
  const moved = await logIn(town, 'mule')
  const restarted = await start('zone')
  await until(moved.session.close())
  database.beforeWrite = () => mesh.sleep('zone', 500)
  const login = restarted.logIn('mule')
  await mesh.pass(100)
  t.same(await until(gapsOfBackup(town)), [])
  await until(login)
  database.beforeWrite = undefined
})

/** A crash hides a take's stored logout, and `zone` finds that save superseded. `failOver` brings the save before the take back. */
async function supersededTake(t: Test) {
  const scene = await guild(t)
  const { database, mesh, mule, players, start, take, town, zone } = scene
  const [row, context] = [players.of('mule'), { signal: new AbortController().signal }]
  zone.node.storage('guild').deposit(COIN, 10)
  const acknowledged = (await row.read(context))!
  database.unanswered.add('mule')
  await take(mule, 10)
  mule.session.close().catch(() => undefined)
  await mesh.pass(1_000)
  mesh.crash('zone')
  town.logIn('mule').catch(() => undefined)
  await mesh.pass(200)
  const restarted = await start('zone')
  await mesh.pass(3_000)
  t.notOk(logOf(restarted).hasMovesForBackup('player:mule'), 'the save looks superseded')

  async function failOver() {
    mesh.crash('town')
    database.unanswered.clear()
    await row.write(acknowledged as never, { ...context, replaces: (await row.read(context))!.mark } as never)
    database.writeErrors.set('mule', new Error('read-only after the failover'))
    return start('town')
  }
  return { ...scene, failOver, restarted }
}

t.test('a hold does not trust the pass of an abandoned backup', async (t) => {
  const { failOver, mesh, restarted, until } = await supersededTake(t)
  const { meshHold } = coreOf(restarted.node)
  const reconcile = async () => {
    for await (const _ of meshHold.reconcile());
  }
  await until(reconcile())
  await failOver()
  await mesh.pass(60_000)
  const { gaps } = await until(meshHold.begin(10_000).then((id) => meshHold.release(id)))
  t.match(gaps, [{ server: 'zone', detail: /player:mule may lack/ }])
})

t.test('a backup succeeds although the hold of another fell into its pass', async (t) => {
  const { database, mesh, mule, start, take, town, until, zone } = await guild(t)
  zone.node.storage('guild').deposit(COIN, 10)
  database.writeErrors.set('mule', new Error('down'))
  await take(mule, 10)
  await mesh.pass(200)
  mesh.crash('zone')
  await start('zone')
  database.writeErrors.clear()
  database.beforeWrite = () => mesh.sleep('zone', 3_000)
  const backup = gapsOfBackup(town)
  await mesh.pass(400)
  const { meshHold } = coreOf(town.node)
  await until(meshHold.begin(2_000).then((id) => meshHold.release(id)))
  t.same(await until(backup), [])
  database.beforeWrite = undefined
})

t.test('such a take is still undone if a failover loses the logout and the next login', async (t) => {
  const { database, failOver, logIn, mesh, restarted, until } = await supersededTake(t)
  const keeper = await failOver()
  const { meshHold } = coreOf(keeper.node)
  const withoutPass = await until(meshHold.begin(10_000).then((id) => meshHold.release(id)))
  t.match(withoutPass.gaps, [{ server: 'zone' }], 'a hold trusts no note from before its own pass')
  t.match(await until(gapsOfBackup(keeper)), [{ server: 'zone', detail: /player:mule may lack/ }])
  t.match(restarted.node.saves.stop.whyNotLeave(), /player:mule may lack/)
  database.writeErrors.clear()
  t.same((await logIn(keeper, 'mule')).state.bag, {})
  await mesh.pass(500)
  t.equal(keeper.node.storage('guild').quantity(COIN), 10n)
})

t.test('doctor names an unsaved insertion whose save cannot be loaded, and settling frees it', async (t) => {
  const { database, far, mesh, mule, take, until, zone } = await guild(t)
  cheat(mule, 10)
  await mesh.pass(11_000)
  database.writeErrors.set('mule', new Error('the row is broken'))
  t.equal((await take(far, 10)).shortfall?.locked?.unsaved, 10n)
  t.match(findingsOf(zone), [
    { message: /insertions of player:mule.*row is broken/, remedy: /saves settle --player mule/ },
  ])
  await until(zone.node.saves.settle({ player: 'mule' }))
  await mesh.pass(200)
  t.equal((await take(far, 10)).amount, 10n)
  t.same(findingsOf(zone), [])
})

t.test('a server that restarts alone waits for a peer only with saves that lack insertions', async (t) => {
  const { launch, logIn, mesh, mule, near, start, take, until, zone } = await guild(t)
  const [undecided, settled] = [await logIn(zone, 'undecided'), await logIn(zone, 'settled')]
  bankNew(near, 5)
  for (const party of [mule, undecided, settled]) cheat(party, 10)
  await take(undecided, 10)
  await mesh.pass(500)
  for (const name of ['zone', 'town']) mesh.crash(name)
  const alone = await launch('zone')
  for (const id of ['mule', 'undecided'])
    t.match(await logIn(alone, id).catch((error) => error), {
      code: 'SAVE_OWNER_UNAVAILABLE',
      message: new RegExp(`Start another server.*saves settle --player ${id}`),
    })
  t.same((await logIn(alone, 'near')).session.debts, [])
  await until(alone.node.saves.settle({ player: 'settled' }))
  t.match((await logIn(alone, 'settled')).session.debts, [{ amount: -10n }])
  await start('town')
  for (const id of ['mule', 'undecided']) t.same((await logIn(alone, id)).session.debts, [])
  t.equal(alone.node.storage('guild').quantity(COIN), 15n)
})

t.test('a server without peers never waits', async (t) => {
  const { launch, logIn, mesh, start } = network(t)
  cheat(await logIn(await start('only'), 'mule'), 10)
  await mesh.pass(500)
  mesh.crash('only')
  const only = await launch('only')
  t.ok(logOf(only).insertions?.has('player:mule'))
  t.same((await mesh.passUntil(only.logIn('mule'), { timeoutMs: 1_000 })).session.debts, [])
  t.equal(only.node.storage('guild').quantity(COIN), 0n)
})

t.test(
  'an unsaved insertion stays withheld and can be undone if its server crashes just after a rename',
  async (t) => {
    const { launch, logIn, mesh, mule, start, town, until } = await guild(t)
    await start('witness')
    cheat(mule, 10)
    await mesh.pass(200)
    await until(town.node.renames.create(COIN, 'game:gold'))
    await mesh.pass(30)
    for (const name of ['zone', 'town']) mesh.crash(name)
    const zone = await launch('zone')
    await mesh.pass(20_000)
    for (const item of [COIN, 'game:gold'])
      t.equal(zone.node.storage('guild').tryWithdraw(item, 1), undefined)
    t.same([(await logIn(zone, 'mule')).session.debts, zone.node.storage('guild').quantity(COIN)], [[], 0n])
  },
)

t.test(
  'an abandoned unsaved insertion is undone although nobody wants it, also after a failed attempt',
  async (t) => {
    const { banked, database, mesh, mule, zone } = await guild(t)
    cheat(mule, 10)
    database.writeErrors.set('mule', new Error('away'))
    await mesh.pass(20_000)
    database.writeErrors.clear()
    await mesh.pass(20_000)
    t.same([banked(), findingsOf(zone), logOf(zone).unreconciled().includes('player:mule')], [0n, [], false])
  },
)

t.test('an outage of a part of the store ends no session', async (t) => {
  const { database, mesh, mule, near, until } = await guild(t)
  database.writeErrors.set('mule', new Error('this shard is read-only'))
  bankNew(mule, 10)
  for (let second = 0; second < 12; second++) {
    near.state.yaw = second
    await until(near.session.save())
    await mesh.pass(1_000)
  }
  t.notOk(mule.session.signal.aborted)
  database.writeErrors.clear()
})

t.test('a stalled save does not keep a take from the unsaved insertion of a healthy one', async (t) => {
  const { database, far, near, take, until, zone } = await guild(t)
  const [stalled, healthy] = [await until(zone.loadChunk('stalled')), await until(zone.loadChunk('healthy'))]
  database.unanswered.add('stalled')
  bankNew(stalled, 10)
  for (const taker of [near, far]) {
    bankNew(healthy, 10)
    t.equal((await take(taker, 10)).amount, 10n)
  }
  database.unanswered.clear()
})
