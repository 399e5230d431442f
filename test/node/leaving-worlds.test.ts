import t, { type Test } from 'tap'
import type { MeshNode } from '../../src/node/mesh-node.js'
import { ChangingMesh, DIRT, MEMBER } from './changing-mesh.js'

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
