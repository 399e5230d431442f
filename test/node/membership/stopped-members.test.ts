import t, { type Test } from 'tap'
import { readTextFile, writeTextFile } from '../../../src/base/util/text-file.js'
import { STANDING_PREFIX } from '../../../src/consensus/kv/group-keys.js'
import { type MeshNode, memorySaves, plainInventory } from '../../../src/index.js'
import { decodeStanding, encodeStanding } from '../../../src/mesh/membership/core/retirement.js'
import { writeStanding } from '../../../src/mesh/membership/retirement-records.js'
import { coreOf } from '../../../src/node/internals.js'
import { SupportNotes } from '../../../src/saves/session/support-notes.js'
import type { TestNodeOptions } from '../../../src/testing.js'
import { gameOn, storedItems } from '../../desk/game.js'
import { DIAMOND, historyMesh, linesOf, STEVE } from '../history-mesh.js'
import { virtualMesh } from '../virtual-mesh.js'

const STANDING = { standingReport: true } as const
const EVENT = { worlds: ['event'] }
const INTO = { ...STEVE, into: 'mailbox' }

/** Three voters and a weekend server. The operator's tools run on the voter `c`. */
async function network(t: Test, keepers = ['a', 'b'], ofWeekend: TestNodeOptions = {}) {
  const world = await historyMesh(t, keepers)
  const { c, mesh } = world
  const store = memorySaves({ keepEarlier: {} })
  const startWeekend = () => world.zone('weekend', { ...STANDING, ...ofWeekend })
  const logIn = (node: MeshNode) => mesh.passUntil(gameOn(node, store).logIn('steve', { [DIAMOND]: 100 }))
  const stop = async (node: MeshNode) => {
    await mesh.passUntil(node.stop())
    await mesh.pass(10_000)
  }
  /** Banks some diamonds, loses others, and returns the id of the earlier save that the logout has left. */
  const play = async (node: MeshNode, banks: number, loses = 0) => {
    const { items, session } = await logIn(node)
    if (banks > 0) session.storage('bank', STEVE).insert(DIAMOND, banks)
    items[DIAMOND]! -= loses
    await mesh.passUntil(session.close())
    await mesh.pass(10_000)
    return (await store.earlier('steve'))[0]!.id
  }
  /** Leaves the weekend server stopped with a move that the stored save lacks. */
  const strand = async (node: MeshNode) => {
    const session = await mesh.passUntil(
      node.saves.open(
        { player: 'steve' },
        { ...store.of('steve'), ...plainInventory({ [DIAMOND]: 100 }), takeOverAfterMs: undefined },
      ),
    )
    session.storage('bank', STEVE).insert(DIAMOND, 10)
    await mesh.pass(2_000)
    t.strictSame(await storedItems(store, 'steve'), { [DIAMOND]: 100 })
    mesh.crash('weekend')
    await stop(await startWeekend())
  }
  const gaps = async (meanwhile: () => Promise<unknown> = async () => {}) => {
    const { meshHold } = coreOf(c)
    const id = await mesh.passUntil(meshHold.begin(60_000))
    await meanwhile()
    return (await mesh.passUntil(meshHold.release(id))).gaps
  }
  const restoreOptions = (to: string) => ({ to, saves: gameOn(c, store).saves })
  /** Rewrites the report as version 0.6.0 leaves it. */
  const makeOlder = async () => {
    const { store: strong } = coreOf(c).registry.parts
    const standing = decodeStanding(strong.get(`${STANDING_PREFIX}weekend`)!.value)
    const success = writeStanding('weekend', encodeStanding({ ...standing, closing: undefined }))
    await mesh.passUntil(strong.transact({ success }))
    await mesh.pass(1_000)
  }
  const weekend = await startWeekend()
  return {
    ...world,
    weekend,
    store,
    startWeekend,
    logIn,
    stop,
    play,
    strand,
    gaps,
    restoreOptions,
    makeOlder,
  }
}

/** Keeps a server's writes from the voters, as if the messages were lost. Returns what ends that. */
function withhold(server: string, voters: readonly MeshNode[]): () => void {
  const undos = voters.map((node) => {
    const { gone } = coreOf(node).durableState.partitions
    const { takes } = gone
    gone.takes = (partition, replica, to) =>
      !replica.startsWith(`${server}@`) && takes(partition, replica, to)
    return () => Object.assign(gone, { takes })
  })
  return () => {
    for (const undo of undos) undo()
  }
}

function openRemotely({ saves }: MeshNode) {
  const opened = saves.remote.open({ player: 'ann' }, undefined, { timeoutMs: 1_000, request: {} })
  return opened as { mark: string; position: number }
}

t.test('a backup', async (t) => {
  await t.test('is consistent without a member that has closed all of its saves', async (t) => {
    const { gaps, play, stop, weekend } = await network(t)
    await play(weekend, 10)
    await stop(weekend)
    t.strictSame(await gaps(), [])
  })

  await t.test('names a member that has stopped with a save to reconcile', async (t) => {
    const { gaps, strand, weekend } = await network(t)
    await strand(weekend)
    t.match(await gaps(), [
      { server: 'weekend', kind: 'unreconciled', detail: /stopped with 1 of its saves/ },
    ])
  })

  await t.test('names a member that has stopped under a session of another process', async (t) => {
    const { gaps, stop, weekend } = await network(t)
    const { mark, position } = openRemotely(weekend)
    weekend.saves.remote.confirm(mark, position, false)
    await stop(weekend)
    t.match(await gaps(), [{ server: 'weekend', kind: 'unreconciled' }])
  })

  await t.test('names a member that alone holds writes of a lost server', async (t) => {
    const { a, b, c, gaps, mesh, retire, stop, weekend, zone } = await network(t)
    const lost = await zone('lost')
    const end = withhold('lost', [a, b, c])
    lost.storage('bank').deposit(DIAMOND, 5)
    await mesh.pass(1_000)
    mesh.crash('lost')
    await stop(weekend)
    end()
    await retire('lost')
    t.match(await gaps(), [{ server: 'weekend', detail: /writes that the copied server lacks/ }])
  })

  await t.test('names a member that has run during the hold, although it has a report again', async (t) => {
    const { gaps, startWeekend, stop, weekend } = await network(t)
    await stop(weekend)
    const found = await gaps(async () => stop(await startWeekend()))
    t.match(found, [{ server: 'weekend', detail: /has started during the hold/ }])
  })

  await t.test('does not rely on a report that no majority confirms after the hold', async (t) => {
    const { gaps, mesh, stop, weekend } = await network(t)
    await stop(weekend)
    const found = await gaps(async () => {
      for (const voter of ['a', 'b']) mesh.cut('c', voter)
    })
    t.match(
      found.find(({ server }) => server === 'weekend'),
      { detail: /no majority confirmed/ },
    )
  })
})

t.test('a login waits for the report to be deleted, up to its timeout, and a deposit does not', async (t) => {
  const { mesh, start, stop, store, weekend } = await network(t)
  await stop(weekend)
  for (const voter of ['a', 'b', 'c']) mesh.cut('weekend', voter)
  const back = await start('weekend', { role: 'member', ...STANDING })
  const game = gameOn(back, store)
  const impatience = new AbortController()
  const aborted = t.rejects(game.logIn('alex', {}, { signal: impatience.signal, timeoutMs: 60_000 }), {
    code: 'ABORTED',
  })
  const timedOut = t.rejects(game.logIn('bob', {}, { timeoutMs: 3_000 }), { code: 'NO_QUORUM' })
  const login = game.logIn('steve', {}, { timeoutMs: 60_000 })
  await mesh.passUntil(back.storage('bank').deposit(DIAMOND, 1).durable)
  await mesh.pass(20_000)
  await timedOut
  t.equal(await store.of('steve').read(), undefined)
  const { remote } = back.saves
  t.equal(remote.open({ player: 'java' }, undefined, { timeoutMs: 1_000, request: {} }), undefined)
  impatience.abort()
  await mesh.passUntil(aborted)
  mesh.heal()
  t.equal((await mesh.passUntil(login)).session.signal.aborted, false)
})

t.test('a session of another process that was opened before the stop waits like a login', async (t) => {
  const { mesh, start, stop, weekend } = await network(t)
  const { mark, position } = openRemotely(weekend)
  await mesh.pass(200)
  await stop(weekend)
  for (const voter of ['a', 'b', 'c']) mesh.cut('weekend', voter)
  const back = await start('weekend', { role: 'member', ...STANDING })
  const confirm = () => back.saves.remote.confirm(mark, position, false)
  t.throws(confirm, { code: 'NOT_RUNNING', retryable: true })
  mesh.heal()
  await mesh.passUntil(back.ready)
  t.doesNotThrow(confirm)
})

t.test('a member says so if it stops again before it could delete its report', async (t) => {
  const { mesh, start, stop, warnings, weekend } = await network(t)
  const outdated = () => warnings.filter((text) => text.includes('earlier standing report')).length
  await stop(weekend)
  t.equal(outdated(), 0)
  for (const voter of ['a', 'b', 'c']) mesh.cut('weekend', voter)
  await stop(await start('weekend', { role: 'member', ...STANDING }))
  t.equal(outdated(), 1)
})

t.test('a rollback into a storage', async (t) => {
  await t.test(
    'reverses the moves of a stopped member from its copy, and not again at its return',
    async (t) => {
      const { c, draft, play, rollBack, startWeekend, stop, weekend } = await network(t)
      await play(weekend, 10)
      await stop(weekend)
      await play(c, 5)
      t.strictSame((await draft(INTO)).doubts, [])
      await rollBack(INTO)
      const quantities = () => ['bank', 'mailbox'].map((id) => c.storage(id).quantity(DIAMOND))
      t.strictSame(quantities(), [0n, 15n])
      await startWeekend()
      c.storage('bank').deposit(DIAMOND, 50, { by: 'player:alex' })
      await rollBack(INTO)
      t.strictSame(quantities(), [50n, 15n])
    },
  )

  await t.test('needs no keeper for the time after the stop', async (t) => {
    const { c, draft, play, stop, weekend } = await network(t, [])
    await play(weekend, 10)
    await stop(weekend)
    const sinceMs = coreOf(c).environment.clock.wallMs()
    await play(c, 5)
    t.match(await draft({ ...INTO, sinceMs }), { doubts: [], plans: [{ action: 'new' }] })
    t.match(await draft(INTO), { doubts: [{ serverId: 'weekend', cause: 'unreachable' }], plans: [] })
  })

  await t.test('waits for a member whose save can still undo a move', async (t) => {
    const { draft, strand, weekend } = await network(t)
    await strand(weekend)
    t.match(await draft(INTO), { doubts: [{ serverId: 'weekend', cause: 'unreachable' }], plans: [] })
  })

  await t.test('skips a deposit that the member will take back as a duplicate', async (t) => {
    const { a, c, mesh, rollBack, startWeekend, stop, weekend, zone } = await network(t)
    const shop = await zone('shop')
    a.storage('bank').deposit(DIAMOND, 50, { by: 'player:alex' })
    for (const other of ['a', 'b', 'c', 'weekend']) mesh.cut('shop', other)
    for (const node of [shop, weekend]) {
      node.storage('bank').deposit(DIAMOND, 10, { ...STEVE, operationId: 'order-1' })
      await mesh.pass(3_000)
    }
    await stop(weekend)
    mesh.heal()
    await mesh.pass(60_000)
    await rollBack()
    await startWeekend()
    await mesh.pass(60_000)
    await rollBack()
    t.equal(c.storage('bank').quantity(DIAMOND), 50n)
  })

  await t.test('does not need the member for a world that the plan leaves alone', async (t) => {
    const { c, mesh, rollBack, stop, weekend } = await network(t, ['a', 'b'], EVENT)
    await mesh.passUntil(c.worlds.add('event'))
    await stop(weekend)
    c.storage('prizes', { world: 'event' }).deposit(DIAMOND, 1)
    c.storage('bank').deposit(DIAMOND, 10, STEVE)
    await mesh.pass(2_000)
    await rollBack(INTO)
    t.equal(c.storage('mailbox').quantity(DIAMOND), 10n)
  })

  await t.test('waits for lines that are never copied', async (t) => {
    const { draft, mesh, stop, weekend } = await network(t, ['a'], EVENT)
    weekend.storage('bank').deposit(DIAMOND, 1, { by: 'hopper:1,2,3' })
    await mesh.pass(1_000)
    await stop(weekend)
    t.strictSame((await draft(INTO)).doubts, [])
    t.match((await draft({ storage: 'bank' })).doubts, [{ serverId: 'weekend', cause: 'unreachable' }])
  })

  await t.test('waits for lines of a world that no keeper hosts', async (t) => {
    const { draft, mesh, stop, weekend } = await network(t, ['a'], EVENT)
    weekend.storage('bank').deposit(DIAMOND, 1, STEVE)
    weekend.storage('chest', { world: 'event' }).deposit(DIAMOND, 1, STEVE)
    await mesh.pass(1_000)
    await stop(weekend)
    t.match(await draft(INTO), { doubts: [{ serverId: 'weekend', cause: 'unreachable' }], plans: [] })
  })

  await t.test('only warns of a stopped member that keeps no ledger', async (t) => {
    const { draft, stop, weekend } = await network(t, ['a'], { ledger: false })
    await stop(weekend)
    t.match((await draft(INTO)).doubts, [{ serverId: 'weekend', cause: 'no-ledger' }])
  })

  await t.test(
    'uses the copy of a server whose retirement is kept open only for a stopped member',
    async (t) => {
      const { c, mesh, retired, rollBack, stop, weekend, zone } = await network(t)
      const match = await zone('match')
      match.storage('bank').deposit(DIAMOND, 7, STEVE)
      await mesh.pass(1_000)
      await stop(weekend)
      await mesh.passUntil(match.stop({ depart: true }))
      await retired()
      t.equal(coreOf(c).retirements.get('match')?.phase, 'taken')
      await rollBack(INTO)
      t.equal(c.storage('mailbox').quantity(DIAMOND), 7n)
    },
  )
})

t.test('a restore', async (t) => {
  await t.test('counts the moves on a stopped member from its copy, and needs no consent', async (t) => {
    const { c, mesh, play, restoreOptions, search, stop, store, weekend } = await network(t)
    const to = await play(c, 0)
    await play(weekend, 10, 90)
    await stop(weekend)
    await mesh.passUntil(c.players.restore('steve', restoreOptions(to)))
    t.strictSame(await storedItems(store, 'steve'), { [DIAMOND]: 90 })
    const found = await search()
    t.strictSame(linesOf(found), ['weekend 10'])
    t.match(found.servers.at(-1), { state: 'unreachable', stoppedAtMs: Number, missing: undefined })
  })

  await t.test('does not count a copy in which a line has changed on the disk', async (t) => {
    const { a, c, mesh, play, restoreOptions, start, stop, weekend } = await network(t, ['a'])
    const to = await play(c, 0)
    await play(weekend, 10, 90)
    await stop(weekend)
    const { disk } = coreOf(a).environment
    const name = (await mesh.passUntil(disk.list('/data'))).find((each) => /cop.*\.ndjson$/.test(each))!
    const text = (await mesh.passUntil(readTextFile(disk, `/data/${name}`, 1e7)))!
    const altered = text.replace('"amount":"10"', '"amount":"11"')
    await mesh.passUntil(writeTextFile(disk, { directory: '/data', name }, altered))
    mesh.crash('a')
    await mesh.passUntil((await start('a')).ready)
    await mesh.pass(10_000)
    const plan = await mesh.passUntil(c.players.planRestore('steve', restoreOptions(to)))
    t.match(plan.uncovered, [/weekend/])
  })

  await t.test('needs consent only for the time before the stop if no keeper has the lines', async (t) => {
    const { c, mesh, play, restoreOptions, stop, weekend } = await network(t, [])
    const before = await play(c, 0)
    await play(weekend, 10)
    await stop(weekend)
    const after = await play(c, 0, 5)
    await play(c, 0, 5)
    const plan = (to: string) => mesh.passUntil(c.players.planRestore('steve', restoreOptions(to)))
    t.match(await plan(after), { needsConsent: false, uncovered: [] })
    t.match(await plan(before), {
      needsConsent: true,
      uncovered: [/^server weekend has been stopped since .*, so its lines are missing/],
    })
  })
})

t.test('a departure', async (t) => {
  const chestOf = (node: MeshNode) => node.storage('chest', { world: 'event' })
  const withTwoHosts = async (t: Test) => {
    const world = await network(t, ['a'], EVENT)
    const leaver = await world.zone('leaver', EVENT)
    chestOf(leaver).deposit(DIAMOND, 5)
    await world.mesh.pass(1_000)
    await world.stop(world.weekend)
    const leave = async () => (await world.mesh.passUntil(leaver.stop({ depart: true }))).notLeft
    return { ...world, leaver, leave }
  }

  await t.test('leaves a world to a stopped host that has all of it', async (t) => {
    const { leave, mesh, startWeekend } = await withTwoHosts(t)
    t.equal(await leave(), undefined)
    const back = await startWeekend()
    await mesh.pass(10_000)
    t.equal(chestOf(back).takeable(DIAMOND), 5n)
  })

  await t.test('does not if that host lacks a write', async (t) => {
    const { leave, leaver } = await withTwoHosts(t)
    chestOf(leaver).deposit(DIAMOND, 1)
    t.match(await leave(), /^event is not handed over/)
  })

  await t.test('does not go by a report of version 0.6.0', async (t) => {
    const { leave, makeOlder } = await withTwoHosts(t)
    await makeOlder()
    t.match(await leave(), /^event is not handed over/)
  })
})

t.test('a report of version 0.6.0 excuses its member from no backup, rollback or restore', async (t) => {
  const { c, draft, gaps, makeOlder, mesh, play, restoreOptions, stop, weekend } = await network(t)
  // A save of that version does not list its openings either.
  t.capture(SupportNotes.prototype, 'loaded')
  await stop(weekend)
  await makeOlder()
  const to = await play(c, 5)
  t.match(await gaps(), [{ server: 'weekend', detail: /is down or cut off/ }])
  t.match((await draft(INTO)).doubts, [{ serverId: 'weekend', cause: 'unreachable' }])
  const { uncovered } = await mesh.passUntil(c.players.planRestore('steve', restoreOptions(to)))
  t.match(uncovered, [
    /^server weekend did not answer/,
    /^the saves do not show that all deals since have lines/,
  ])
})

t.test('a report that a recovery has brought back does not end a rename', async (t) => {
  const mesh = virtualMesh(t)
  const keeper = { kind: 'keeper' } as const
  await mesh.start('a', keeper)
  const others = [await mesh.start('b', keeper), await mesh.start('c', keeper)]
  const startWeekend = (peers: MeshNode[]) =>
    mesh.start('weekend', { kind: 'occasional', peers: peers.map(({ address }) => address) })
  const first = await startWeekend(others)
  await mesh.pass(10_000)
  await mesh.passUntil(first.stop())
  await mesh.pass(2_000)
  mesh.crash('a')
  await mesh.pass(5_000)
  const second = await startWeekend(others)
  await mesh.passUntil(second.ready)
  await mesh.passUntil(second.storage('shed').deposit('grass', 64).durable)
  for (const name of ['weekend', 'b', 'c']) mesh.crash(name)

  const a = await mesh.start('a', { ...keeper, recoverRaft: 'accept-data-loss' })
  await mesh.pass(15_000)
  await mesh.passUntil(a.members.retire(['b', 'c']))
  await mesh.passUntil(a.renames.create('grass', 'short_grass'))
  await mesh.pass(3_000)
  await t.rejects(mesh.passUntil(a.renames.delete('grass')), { code: 'CONFLICT' })
  await startWeekend([a])
  await mesh.pass(30_000)
  t.equal(a.storage('shed').quantity('short_grass'), 64n)
})
