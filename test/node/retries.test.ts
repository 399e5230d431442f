import t, { type Test } from 'tap'
import type { MeshNode } from '../../src/index.js'
import { TestMesh } from '../../src/testing.js'

const DIAMOND = 'minecraft:diamond'
const ORDER = { operationId: 'order-1' }
const vaultOf = (node: MeshNode) => node.storage('vault')

async function meshOf(t: Test, names: string) {
  const mesh = new TestMesh()
  t.teardown(() => mesh.stop())
  const nodes: MeshNode[] = []
  for (const name of names) nodes.push(await mesh.start(name))
  await mesh.pass(3_000)
  return { mesh, nodes: nodes as [MeshNode, MeshNode, MeshNode, ...MeshNode[]] }
}

t.test('the receipt of a recognised retry reports the levels of the first attempt', async (t) => {
  const { mesh, nodes } = await meshOf(t, 'abcde')
  const [a, b] = nodes
  for (const name of 'cde') mesh.crash(name)
  vaultOf(a).deposit(DIAMOND, 64, ORDER)
  await mesh.pass(1_000)
  const retry = vaultOf(b).deposit(DIAMOND, 64, ORDER)
  t.equal(vaultOf(b).quantity(DIAMOND), 64n)
  const notReached = (reached: number, needed: number) => ({ code: 'LEVEL_NOT_REACHED', reached, needed })
  await t.rejects(mesh.passUntil(retry.reached('QUORUM')), notReached(2, 3))

  await mesh.start('c')
  await mesh.passUntil(retry.reached('QUORUM', { timeoutMs: 30_000 }))
  await t.rejects(mesh.passUntil(retry.reached('STRONG')), notReached(3, 5))

  mesh.crash('a')
  for (const name of 'de') await mesh.start(name)
  await t.resolves(mesh.passUntil(retry.reached('STRONG', { timeoutMs: 30_000 })), 'without the first server')
})

t.test('a retry can first check with the server that was tried before', async (t) => {
  const { mesh, nodes } = await meshOf(t, 'abc')
  const [a, b] = nodes
  const check = (operationId: string, timeoutMs = 30_000) =>
    mesh.passUntil(vaultOf(b).checkOperation(operationId, { triedAt: 'a', timeoutMs }))
  mesh.crash('c')
  mesh.cut('a', 'b')
  await mesh.passUntil(vaultOf(a).deposit(DIAMOND, 64, ORDER).durable)
  await t.rejects(check('order-1', 1_000), { code: 'READ_LEVEL_NOT_REACHED', message: /asked was a/ })

  mesh.heal()
  t.equal(await check('order-1'), true, 'although a third server is down')
  vaultOf(b).deposit(DIAMOND, 64, ORDER)
  t.equal(vaultOf(b).quantity(DIAMOND), 64n)
  t.equal(await check('order-2'), false)
  t.equal(await vaultOf(b).checkOperation('order-2', { triedAt: 'b' }), false)
  await t.rejects(vaultOf(b).checkOperation('order-2', { triedAt: '' }), { code: 'INVALID_ARGUMENT' })
  await t.rejects(vaultOf(b).checkOperation('', { triedAt: 'a' }), { code: 'INVALID_ARGUMENT' })
})
