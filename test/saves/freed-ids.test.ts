import t, { type Test } from 'tap'
import type { MeshNode } from '../../src/index.js'
import { TestMesh } from '../../src/testing.js'
import { withoutWithholding } from '../node/unprotected-peer.js'
import { DIAMOND, Login, SaveFile } from './player.js'

const HOST = { worlds: ['nether'] }
const chestOf = (node: MeshNode) => node.storage('chest', { world: 'nether' })

/** Steve has paid 10 diamonds under an operation id on server a, which every host knows. No save contains that. */
async function paidOnA(t: Test, prepare?: (a: MeshNode) => void) {
  const mesh = new TestMesh()
  t.teardown(() => mesh.stop())
  const a = await mesh.start('a', HOST)
  const b = await mesh.start('b', HOST)
  const c = await mesh.start('c', HOST)
  const lobby = await mesh.start('lobby')
  await mesh.pass(5_000)
  prepare?.(a)
  const file = new SaveFile()
  const logIn = (node: MeshNode) => mesh.passUntil(new Login(node, file).open())
  const pay = (login: Login) => {
    login.diamonds -= 10
    return chestOf(login.node).deposit(DIAMOND, 10, { scope: login.session.scope, operationId: 'order-1' })
  }
  await mesh.passUntil(pay(await logIn(a)).reached('STRONG'))
  const restartA = async () => {
    mesh.crash('a')
    const again = await mesh.start('a', HOST)
    await mesh.pass(10_000)
    return again
  }
  /** Cuts c off from the other hosts. Messages still reach it through the lobby, but the world's writes do not. */
  const cutC = () => {
    mesh.cut('a', 'c')
    mesh.cut('b', 'c')
  }
  const payOnceMore = async (node: MeshNode) => {
    mesh.heal()
    await mesh.pass(20_000)
    const login = await logIn(node)
    await mesh.passUntil(pay(login).reached('STRONG'))
    await mesh.passUntil(login.session.close())
    return [login.diamonds, chestOf(b).quantity(DIAMOND)]
  }
  /** Logs in and out, and returns whether the save was closed cleanly. */
  const visit = async (node: MeshNode) => {
    const { session } = await logIn(node)
    await mesh.pass(2_000)
    await mesh.passUntil(session.close())
    return /:closed:/.test(String(file.stored?.mark))
  }
  return { mesh, b, c, lobby, file, logIn, restartA, cutC, payOnceMore, visit }
}

const WAITS = { code: 'SAVE_OWNER_UNAVAILABLE', message: /undo of its operations in nether has not arrived/ }

t.test('a login waits for the undo that frees an id, also after the owner has restarted again', async (t) => {
  const { c, cutC, file, logIn, payOnceMore, restartA } = await paidOnA(t)
  cutC()
  for (let restarts = 0; restarts < 2; restarts++) {
    await restartA()
    await t.rejects(logIn(c), WAITS)
  }
  t.same(await payOnceMore(c), [54, 10n])
  t.match(file.stored?.mark, /:closed:/, 'once every host has the undo, saves are clean again')
})

for (const stop of ['a', 'b', 'lobby'] as const) {
  t.test(`a visit to ${stop} does not let the player overtake the undo`, async (t) => {
    const { mesh, cutC, logIn, payOnceMore, restartA, ...nodes } = await paidOnA(t)
    cutC()
    const a = await restartA()
    const { session } = await logIn({ ...nodes, a }[stop])
    await mesh.passUntil(session.close())
    await t.rejects(logIn(nodes.c), WAITS)
    t.same(await payOnceMore(nodes.c), [54, 10n])
  })
}

t.test('an operation that is settled by a correction frees its id too', async (t) => {
  const { mesh, b, payOnceMore, restartA } = await paidOnA(t, withoutWithholding)
  await mesh.passUntil(chestOf(b).withdraw(DIAMOND, 6, { mode: 'backed' }))
  await restartA()
  t.same(await payOnceMore(b), [64 - 6 - 10, 10n])
})

t.test('a server that does not host the world saves cleanly again after a host has', async (t) => {
  const { mesh, b, cutC, lobby, restartA, visit } = await paidOnA(t)
  cutC()
  await restartA()
  t.notOk(await visit(lobby))
  mesh.heal()
  await mesh.pass(20_000)
  t.same([await visit(b), await visit(lobby)], [true, true])
})

t.test('saves are clean again once the server that made the undo has been folded', async (t) => {
  const { mesh, b, cutC, restartA, visit } = await paidOnA(t)
  cutC()
  await restartA()
  t.notOk(await visit(b))
  mesh.heal()
  await mesh.pass(20_000)
  mesh.crash('a')
  await mesh.pass(40_000)
  await mesh.passUntil(b.members.retire(['a']))
  await mesh.pass(120_000)
  t.ok(await visit(b))
})
