import t, { type Test } from 'tap'
import type { MeshNode } from '../../src/node/mesh-node.js'
import { ChangingMesh, DIRT, MEMBER } from './changing-mesh.js'
import { MEMORY_ONLY } from './history-mesh.js'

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

t.test('a drop names the host that stopped during its hand-over, and does not advise force', async (t) => {
  const { mesh } = await ChangingMesh.found(t)
  const first = await mesh.ready('first', HOST)
  const second = await mesh.ready('second', HOST)
  await mesh.passUntil(second.stop())
  mineOn(first).deposit(DIRT, 12)
  t.match((await mesh.passUntil(first.stop({ depart: true }))).notLeft, /nether is not handed over/)
  const back = await mesh.ready('second', HOST)
  // A member's copy of the strong store lags for some seconds after its start.
  await mesh.pass(5_000)
  await t.rejects(mesh.passUntil(back.worlds.drop('nether')), /first, has asked to hand it over too/)
  const again = await mesh.ready('first', HOST)
  await mesh.pass(5_000)
  await mesh.passUntil(back.worlds.drop('nether'))
  t.equal(mineOn(again).quantity(DIRT), 12n)
})

t.test('a memory-only host does not stand in for a lasting one that is off', async (t) => {
  const { first, mesh, second } = await besideAStoppedHost(t)
  await mesh.ready('memory', { ...HOST, ...MEMORY_ONLY })
  await mesh.depart(second)
  t.match((await mesh.passUntil(first.stop({ depart: true }))).notLeft, /nether is not handed over/)
})

t.test('a memory-only host takes a world over when no lasting one remains', async (t) => {
  const { mesh } = await ChangingMesh.found(t)
  const lasting = await mesh.ready('lasting', HOST)
  const memory = await mesh.ready('memory', { ...HOST, ...MEMORY_ONLY })
  mineOn(lasting).deposit(DIRT, 12)
  await mesh.passUntil(lasting.worlds.drop('nether'))
  t.equal(mineOn(memory).quantity(DIRT), 12n)
})
