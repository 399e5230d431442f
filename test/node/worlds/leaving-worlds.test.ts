import t, { type Test } from 'tap'
import { DEFAULT_TUNING } from '../../../src/base/model/tuning.js'
import { heldRows, MAX_HELD_ROWS } from '../../../src/mesh/membership/core/host-entry.js'
import { coreOf } from '../../../src/node/internals.js'
import type { MeshNode } from '../../../src/node/mesh-node.js'
import { TestMesh } from '../../../src/testing.js'
import { ChangingMesh, DIRT, MEMBER } from '../changing-mesh.js'
import { MEMORY_ONLY } from '../history-mesh.js'

const HOST = { ...MEMBER, worlds: ['nether'] }

const mineOn = (node: MeshNode) => node.storage('mine', { world: 'nether' })

/** Only `second` has the deposit of `first` besides `first` itself, because `stopped` was off. */
async function besideAStoppedHost(t: Test) {
  const { mesh } = await ChangingMesh.found(t)
  const stopped = await mesh.ready('stopped', HOST)
  const first = await mesh.ready('first', HOST)
  const second = await mesh.ready('second', HOST)
  await mesh.passUntil(stopped.stop())
  mineOn(first).deposit(DIRT, 12)
  await mesh.pass(1_000)
  return { first, mesh, second }
}

for (const [how, giveUp] of [
  ['dropped the world', (node: MeshNode) => node.worlds.drop('nether')],
  ['left', (node: MeshNode) => node.stop({ depart: true })],
] as const)
  t.test(`the last running host stays, with the writes of one that has ${how}`, async (t) => {
    const { first, mesh, second } = await besideAStoppedHost(t)
    await mesh.passUntil<unknown>(giveUp(first))
    await mesh.pass(1_000)
    t.match((await mesh.passUntil(second.stop({ depart: true }))).notLeft, /nether is not handed over/)
    const back = await mesh.ready('stopped', HOST)
    const again = await mesh.ready('second', HOST)
    t.equal((await mesh.passUntil(again.stop({ depart: true }))).notLeft, undefined)
    await mesh.pass(10_000)
    t.equal(mineOn(back).quantity(DIRT), 12n)
  })

t.test('two hosts that leave at once do not count on each other', async (t) => {
  const { first, mesh, second } = await besideAStoppedHost(t)
  const reports = await mesh.passUntil(
    Promise.all([first, second].map((node) => node.stop({ depart: true }))),
  )
  t.ok(reports.some(({ notLeft }) => notLeft !== undefined))
})

t.test('a disposable server does not count on a host that leaves with it', async (t) => {
  const { mesh } = await ChangingMesh.found(t)
  const stopped = await mesh.ready('stopped', HOST)
  const lasting = await mesh.ready('lasting', HOST)
  const match = await mesh.ready('match', { ...HOST, disposable: true })
  await mesh.passUntil(stopped.stop())
  mineOn(match).deposit(DIRT, 12)
  const reports = await mesh.passUntil(
    Promise.all([lasting, match].map((node) => node.stop({ depart: true }))),
  )
  t.ok(reports.some(({ notLeft }) => notLeft !== undefined))
})

t.test('a server accepts no write while it waits for another host', async (t) => {
  const { first, mesh, second } = await besideAStoppedHost(t)
  const mine = mineOn(first)
  await mesh.passUntil(second.stop())
  const leaving = first.stop({ depart: true })
  await mesh.pass(2_000)
  t.throws(() => mine.deposit(DIRT, 1), { code: 'NOT_RUNNING' })
  t.match((await mesh.passUntil(leaving)).notLeft, /nether is not handed over/)
})

t.test('a server leaves in the middle of its own drop', async (t) => {
  const { first, mesh } = await besideAStoppedHost(t)
  const dropping = first.worlds.drop('nether')
  await mesh.pass(60)
  const [report] = await mesh.passUntil(Promise.all([first.stop({ depart: true }), dropping]))
  t.equal(report.notLeft, undefined)
})

/** The departure of `failed` has found no other host. It is stopped and still a member, and `back` has started since. */
async function afterAFailedDeparture(t: Test) {
  const { mesh } = await ChangingMesh.found(t)
  const failed = await mesh.ready('failed', HOST)
  const other = await mesh.ready('back', HOST)
  mineOn(failed).deposit(DIRT, 12)
  await mesh.pass(1_000)
  await mesh.passUntil(other.stop({ keepRights: true }))
  t.match((await mesh.passUntil(failed.stop({ depart: true }))).notLeft, /nether is not handed over/)
  const back = await mesh.ready('back', HOST)
  // A member's copy of the strong keys lags for some seconds after its start.
  await mesh.pass(6_000)
  return { back, mesh }
}

t.test('a drop names the host that stopped during its hand-over, and does not advise force', async (t) => {
  const { back, mesh } = await afterAFailedDeparture(t)
  await t.rejects(mesh.passUntil(back.worlds.drop('nether')), /failed, has asked to hand it over too/)
  const again = await mesh.ready('failed', HOST)
  await mesh.pass(6_000)
  await mesh.passUntil(back.worlds.drop('nether'))
  t.equal(mineOn(again).quantity(DIRT), 12n)
})

t.test('a memory-only host does not stand in for one whose departure has failed', async (t) => {
  const { back, mesh } = await afterAFailedDeparture(t)
  await mesh.ready('memory', { ...HOST, ...MEMORY_ONLY })
  t.match((await mesh.passUntil(back.stop({ depart: true }))).notLeft, /nether is not handed over/)
})

for (const disposable of [false, true])
  t.test(
    `nor for one that is off, when a ${disposable ? 'disposable' : 'lasting'} host leaves`,
    async (t) => {
      const { mesh } = await ChangingMesh.found(t)
      const off = await mesh.ready('off', HOST)
      await mesh.ready('memory', { ...HOST, ...MEMORY_ONLY })
      const leaver = await mesh.ready('leaver', { ...HOST, disposable })
      await mesh.passUntil(off.stop())
      mineOn(leaver).deposit(DIRT, 12)
      t.match((await mesh.passUntil(leaver.stop({ depart: true }))).notLeft, /nether is not handed over/)
    },
  )

t.test('a memory-only host takes a world over when no lasting one remains', async (t) => {
  const { mesh } = await ChangingMesh.found(t)
  const lasting = await mesh.ready('lasting', HOST)
  const memory = await mesh.ready('memory', { ...HOST, ...MEMORY_ONLY })
  mineOn(lasting).deposit(DIRT, 12)
  await mesh.passUntil(lasting.worlds.drop('nether'))
  t.equal(mineOn(memory).quantity(DIRT), 12n)
  t.match(mesh.lines.join('\n'), /lasting: a memory-only host takes this world over/)
})

t.test('a host that leaves with an empty copy does not confirm what arrives meanwhile', async (t) => {
  // The window is narrow, and only some orders of messages meet it.
  for (const [seed, cutMs] of [1, 2, 3].flatMap((seed) => [5, 20].map((ms) => [seed, ms] as const))) {
    const { mesh } = await ChangingMesh.found(t, {}, seed)
    await mesh.ready('k2', { ...MEMBER, keeper: true })
    const off = await mesh.ready('off', HOST)
    const full = await mesh.ready('a', HOST)
    const empty = await mesh.ready('b', HOST)
    empty.storage('vault').deposit(DIRT, 1)
    await mesh.passUntil(off.stop())
    await mesh.pass(5_000)
    mesh.cut('a', 'b')
    mineOn(full).deposit(DIRT, 12)
    const first = full.stop({ depart: true })
    await mesh.pass(30)
    // The departure of `empty` now lasts, because it waits for this keeper.
    mesh.crash('k2')
    const second = empty.stop({ depart: true })
    await mesh.pass(cutMs)
    mesh.heal()
    const reports = await mesh.passUntil(Promise.all([first, second]))
    t.ok(reports.some(({ notLeft }) => notLeft !== undefined))
  }
})

t.test('servers with many worlds leave together', async (t) => {
  const { mesh } = await ChangingMesh.found(t)
  for (const voter of ['second', 'third']) await mesh.ready(voter, {})
  const worlds = Array.from({ length: 200 }, (_, index) => `world-${index}`)
  const stays = await mesh.ready('stays', { ...MEMBER, worlds })
  const leavers: MeshNode[] = []
  for (const name of ['a', 'b', 'c']) leavers.push(await mesh.ready(name, { ...MEMBER, worlds }))
  for (const world of worlds) stays.storage('mine', { world }).deposit(DIRT, 1)
  await mesh.pass(6_000)
  const reports = await mesh.passUntil(Promise.all(leavers.map((node) => node.stop({ depart: true }))))
  t.strictSame(
    reports.map(({ notLeft }) => notLeft),
    [undefined, undefined, undefined],
  )
})

t.test('a hand-over of more replicas than an entry can name covers all of them', async (t) => {
  const { first, mesh } = await besideAStoppedHost(t)
  const core = coreOf(first)
  const held = heldRows(core.partition('world:nether')!)[0]!
  const many = Array.from({ length: MAX_HELD_ROWS }, () => held)
  const handOver = (last: typeof held) =>
    mesh.passUntil(
      core.worlds.hosts.handOver('nether', [...many, last], core.environment.clock.monotonicMs() + 5_000),
    )
  await t.resolves(handOver(held))
  await t.rejects(handOver({ ...held, number: held.number + 1 }), { code: 'CONFLICT' })
})

t.test('a retired server is told that it need not leave', async (t) => {
  const { keeper, mesh } = await ChangingMesh.found(t)
  await mesh.ready('lost', HOST)
  await mesh.lose('lost', keeper)
  const back = await mesh.start('lost', HOST)
  await t.rejects(mesh.passUntil(back.ready), { code: 'SERVER_RETIRED' })
  await t.rejects(mesh.passUntil(back.stop({ depart: true })), /already left or been retired/)
})

for (const [how, giveUp] of [
  ['is leaving', (node: MeshNode) => node.stop({ depart: true })],
  ['drops the world and stops', (node: MeshNode) => node.worlds.drop('nether').then(() => node.stop())],
] as const)
  t.test(`a memory-only host does not wait for a lasting one that ${how}`, async (t) => {
    const { mesh } = await ChangingMesh.found(t)
    const first = await mesh.ready('first', HOST)
    const second = await mesh.ready('second', HOST)
    const memory = await mesh.ready('memory', { ...HOST, ...MEMORY_ONLY })
    mineOn(second).deposit(DIRT, 12)
    await mesh.pass(1_000)
    const gone = giveUp(first)
    await (how === 'is leaving' ? mesh.pass(60) : mesh.passUntil(gone))
    const [report] = await mesh.passUntil(Promise.all([second.stop({ depart: true }), gone]))
    t.equal(report.notLeft, undefined)
    t.equal(mineOn(memory).quantity(DIRT), 12n)
  })

t.test('the drop of a world with dormant storages outlasts a split among equal servers', async (t) => {
  await using mesh = new TestMesh()
  mesh.tuning = { dormancy: { ...DEFAULT_TUNING.dormancy, worthPackingCells: 1, idleMs: 2_000 } }
  const a = await mesh.start('a', { worlds: ['nether'] })
  const b = await mesh.start('b', { worlds: ['nether'] })
  await mesh.pass(8_000)
  const chests = Array.from({ length: 12 }, (_, number) => `chest-${number}`)
  for (const name of chests) a.storage(name, { world: 'nether' }).deposit('coal', 10)
  await mesh.pass(70_000)
  t.notOk(coreOf(a).partition('world:nether')!.sleepers.cells.isEmpty)
  mesh.cut('a', 'b')
  void mesh.after(12_000).then(() => mesh.heal())
  await mesh.passUntil(a.worlds.drop('nether', { timeoutMs: 30_000 }))
  const takes = chests.map((name) => b.storage(name, { world: 'nether' }).take('coal', 10))
  t.match(await mesh.passUntil(Promise.all(takes)), Array(12).fill({ amount: 10n }))
})
