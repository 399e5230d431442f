import t, { type Test } from 'tap'
import { generationOf, LoggedMesh, linksOf } from './mesh.js'

const ITEM = 'minecraft:diamond'

async function withObserver(t: Test, observer: boolean) {
  const mesh = new LoggedMesh(t)
  const [a] = await mesh.three()
  a.storage('vault').deposit(ITEM, 5)
  await mesh.passUntil(a.keys.rotate())
  const { token } = await mesh.passUntil(a.invites.create({ role: 'observer' }))
  return { mesh, a, o: await mesh.join(token, 'o', observer ? {} : { observer }) }
}

t.test('an observer reads, writes nothing, and counts in no level', async (t) => {
  const { a, mesh, o } = await withObserver(t, true)
  t.equal(o.storage('vault').quantity(ITEM), 5n)
  t.match(a.members.list().at(-1), { serverId: 'o', role: 'observer', status: 'alive' })
  t.equal(generationOf(o), 0, 'it has no secret with which it could take another name')
  t.throws(() => o.storage('vault').deposit(ITEM, 1), { code: 'OBSERVER' })
  await t.rejects(o.invites.create(), { code: 'OBSERVER' })
  await t.resolves(mesh.passUntil(o.anchors.list({ linearizable: true })))
  mesh.crash('o')
  await t.resolves(mesh.passUntil(a.storage('vault').deposit(ITEM, 1).reached('STRONG')))
  const again = await mesh.start('o', { observer: true })
  await mesh.pass(120_000)
  t.equal(again.storage('vault').quantity(ITEM), 6n)
  t.notOk(mesh.hasLogged(/broke the protocol/))

  mesh.crash('c')
  await mesh.pass(6_000)
  await mesh.passUntil(a.members.retire(['c']))
  await mesh.pass(10_000)
  t.notMatch(a.status().retiring, [{ phase: 'fenced' }], 'a retirement does not wait for its report')
  mesh.crash('b')
  const receipt = a.storage('vault').deposit(ITEM, 1)
  await t.rejects(mesh.passUntil(receipt.reached('QUORUM', { timeoutMs: 2_000 })), {
    code: 'LEVEL_NOT_REACHED',
  })
})

t.test('the others refuse what an observer writes', async (t) => {
  const { a, mesh, o } = await withObserver(t, false)
  await t.rejects(mesh.passUntil(o.invites.create()))
  t.ok(mesh.hasLogged(/^a: link closed.*an observer neither borrows nor changes the strong keys/))
  o.storage('vault').deposit(ITEM, 100)
  await mesh.pass(20_000)
  t.ok(mesh.hasLogged(/^b: link closed.*an observer writes only its member cell/))
  t.equal(a.storage('vault').quantity(ITEM), 5n)
  t.equal(a.invites.list().length, 1)
  t.match(linksOf(a), ['b', 'c'])
})
