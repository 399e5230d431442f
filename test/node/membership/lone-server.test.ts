import t from 'tap'
import { coreOf } from '../../../src/node/internals.js'
import { TestMesh } from '../../../src/testing/test-mesh.js'

/** The lobby holds the rights to 100 coal from before its restart, and its only peer is off. */
async function restartedAlone(mesh: TestMesh) {
  const [before, mine] = [await mesh.start('lobby'), await mesh.start('mine')]
  before.storage('vault').deposit('coal', 100)
  await mesh.pass(5_000)
  for (const node of [mine, before]) await mesh.passUntil(node.stop())
  const lobby = await mesh.start('lobby')
  return { lobby, vault: lobby.storage('vault') }
}

t.test('a lone server gives back what it has received, and older items once a peer is back', async (t) => {
  await using mesh = new TestMesh()
  const { lobby, vault } = await restartedAlone(mesh)
  await mesh.pass(120_000)
  vault.insert('coal', 64)
  await mesh.pass(120_000)
  t.equal(vault.tryWithdraw('coal', 65), undefined)
  t.equal(vault.withdrawNow('coal', 4).kind, 'backed')
  vault.batch([
    { item: 'coal', withdraw: 10 },
    { item: 'coal', deposit: 10, storage: 'bank' },
  ])
  t.equal((await mesh.passUntil(vault.take('coal', 200))).amount, 50n)
  t.equal((await mesh.passUntil(lobby.storage('bank').take('coal', 10), { timeoutMs: 20 })).amount, 10n)
  const mine = await mesh.start('mine')
  await mesh.pass(10_000)
  t.equal((await mesh.passUntil(mine.storage('vault').take('coal', 200))).amount, 100n)
})

t.test('deposits of an earlier start wait for a peer, even if they have no number yet', async (t) => {
  await using mesh = new TestMesh()
  const { vault } = await restartedAlone(mesh)
  await mesh.passUntil(vault.deposit('gold', 5).durable)
  mesh.crash('lobby')
  const again = (await mesh.start('lobby')).storage('vault')
  t.same([again.quantity('gold'), again.tryWithdraw('gold', 1)], [5n, undefined])
})

t.test('a provisional withdrawal uses up fresh deposits, and its debt caps later ones', async (t) => {
  await using mesh = new TestMesh()
  const [lobby, mine] = [await mesh.start('lobby'), await mesh.start('mine')]
  mine.storage('vault').deposit('coal', 100)
  await mesh.pass(5_000)
  coreOf(lobby).durableState.committer.holdNumbering()
  const vault = lobby.storage('vault')
  vault.deposit('coal', 10)
  t.equal(vault.withdrawNow('coal', 15, { mode: 'optimistic' }).kind, 'provisional')
  vault.deposit('coal', 8)
  t.equal(vault.transaction().extract('coal', 8), 3n)
})

t.test('when numbering is held again, what was fresh the last time is old', async (t) => {
  await using mesh = new TestMesh()
  const { lobby, vault } = await restartedAlone(mesh)
  vault.deposit('coal', 64)
  await mesh.start('mine')
  await mesh.pass(10_000)
  await mesh.passUntil(vault.deposit('coal', 7).durable)
  coreOf(lobby).durableState.committer.holdNumbering()
  vault.deposit('coal', 2)
  t.equal(vault.transaction().extract('coal', 200), 2n)
})

t.test('a deposit wakes a call that waits on a lone server', async (t) => {
  await using mesh = new TestMesh()
  const { vault } = await restartedAlone(mesh)
  const taking = vault.take('coal', 5, { timeoutMs: 60_000 })
  await mesh.pass(500)
  vault.deposit('coal', 5)
  t.equal((await mesh.passUntil(taking, { timeoutMs: 1_000 })).amount, 5n)
})
