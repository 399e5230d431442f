import t from 'tap'
import type { MeshNode, Storage } from '../../../src/index.js'
import { inspect } from '../../../src/node/inspect.js'
import { CellKind } from '../../../src/state/model/cell.js'
import { until } from '../../until.js'
import { LASTING_VOTERS, threeVoters, virtualMesh } from '../virtual-mesh.js'

const vaultOf = (node: MeshNode): Storage => node.storage('vault')

/** Nothing is stored under the former id any more, as this server sees it. */
function isMoved(node: MeshNode): boolean {
  const { table } = inspect(node).partitions.get('')!
  const { entries } = table.findNamespace(CellKind.counter, 'vault')!
  return [...entries].every(([key, entry]) => !/^minecraft:grass\b/.test(key) || table.total(entry) === 0)
}

t.test('sums and rights under both ids add up at once', async (t) => {
  const { mesh, a, b, c } = await threeVoters(t)
  vaultOf(a).deposit('grass', 10)
  vaultOf(a).deposit('grass{age:1}', 3)
  vaultOf(b).deposit('grass', 5)
  await until(() => vaultOf(c).quantity('grass'), { is: 15n, mesh })
  const done = await mesh.passUntil(a.renames.create('grass', 'short_grass'))
  t.match(done, { from: 'minecraft:grass', to: 'minecraft:short_grass', renamedBy: 'a' })
  t.equal(vaultOf(a).quantity('short_grass'), 15n)
  t.equal(vaultOf(a).quantity('grass'), 15n)
  t.equal(vaultOf(a).quantity('grass{age:1}'), 3n)
  t.equal(vaultOf(a).tryWithdraw('short_grass', 9)?.kind, 'backed', 'with the rights under the former id')
  vaultOf(a).batch([
    { item: 'grass', withdraw: 1 },
    { item: 'grass', deposit: 1, storage: 'chest' },
  ])
  t.same(
    [...a.storage('chest').items()].map(({ item }) => item),
    ['minecraft:short_grass'],
  )
  await until(
    () => [a, b, c].every((node) => vaultOf(node).quantity('short_grass') === 5n && isMoved(node)),
    { mesh },
  )
  const taken = await mesh.passUntil(vaultOf(c).withdraw('grass', 5, { mode: 'backed' }))
  t.equal(taken.kind, 'backed')
  t.same(await mesh.passUntil(b.renames.create('grass', 'short_grass')), done, 'again: nothing changes')
  t.same(c.renames.list(), [done])
  vaultOf(b).deposit('grass', 2)
  const found = [...vaultOf(b).items({ items: ['grass'] })].map(({ item, quantity }) => [item, quantity])
  t.same(found, [['minecraft:short_grass', 2n]], 'a filter with the former id')
})

t.test('a server that was away brings what it holds, and settles its withdrawals', async (t) => {
  const { mesh, a, b, c } = await threeVoters(t)
  vaultOf(a).deposit('grass', 10)
  vaultOf(c).deposit('grass', 20)
  await until(() => vaultOf(b).quantity('grass') === 30n && vaultOf(c).quantity('grass') === 30n, { mesh })
  for (const other of ['a', 'b']) mesh.cut('c', other)
  await until(() => c.members.list().every(({ linked, self }) => self || !linked), { mesh })
  const away = await mesh.passUntil(vaultOf(c).withdraw('grass', 25, { mode: 'optimistic' }))
  t.equal(away.kind, 'provisional')

  await mesh.passUntil(a.renames.create('grass', 'short_grass'))
  await until(() => vaultOf(b).quantity('short_grass'), { is: 30n, mesh })
  const taken = await mesh.passUntil(vaultOf(b).withdraw('short_grass', 4, { mode: 'optimistic' }))
  t.equal(await mesh.passUntil(taken.settled), 'confirmed', 'with rights of the server that is there')
  const early = await mesh.passUntil(vaultOf(b).withdraw('short_grass', 1, { mode: 'optimistic' }))
  t.equal(await mesh.passUntil(early.settled), 'confirmed')

  mesh.heal()
  t.equal(await mesh.passUntil(away.settled), 'confirmed', 'there are enough under the new id')
  await until(() => [a, b, c].every((node) => vaultOf(node).quantity('grass') === 0n), { mesh })
  t.same(c.withdrawals.compensations(), [])
  t.same(b.withdrawals.compensations(), [])
})

t.test('an item with much data gets the new id as well', async (t) => {
  const { mesh, a, b } = await threeVoters(t)
  const data = (text: string) =>
    `{Items:[${Array.from({ length: 200 }, (_, slot) => `{Slot:${slot},tag:"${text}"}`)}]}`
  vaultOf(a).deposit(`grass${data('x')}`, 3)
  vaultOf(a).deposit(`grass${data('y')}`, 1)
  await until(() => vaultOf(b).quantity(`grass${data('x')}`), { is: 3n, mesh })
  await mesh.passUntil(a.renames.create('grass', 'short_grass'))
  t.equal(vaultOf(a).quantity(`short_grass${data('x')}`), 3n)
  vaultOf(b).deposit(`short_grass${data('x')}`, 2)
  await until(() => [a, b].every((node) => isMoved(node) && [...vaultOf(node).items()].length === 2), {
    mesh,
  })
  const [large] = [...vaultOf(b).items()].filter(({ quantity }) => quantity === 5n)
  t.match(large?.item, /^minecraft:short_grass#/)
  t.match(b.item(large!.item).text, /^minecraft:short_grass\{Items/)
})

t.test('a withdrawal that is taken back has the new id', async (t) => {
  const { mesh, a, b, c } = await threeVoters(t)
  vaultOf(a).deposit('grass', 10)
  vaultOf(c).deposit('grass', 20)
  await until(() => [a, b, c].every((node) => vaultOf(node).quantity('grass') === 30n), { mesh })
  for (const other of ['a', 'b']) mesh.cut('c', other)
  await until(() => c.members.list().every(({ linked, self }) => self || !linked), { mesh })
  const away = await mesh.passUntil(vaultOf(c).withdraw('grass', 25, { mode: 'optimistic' }))
  await mesh.passUntil(a.renames.create('grass', 'short_grass'))
  t.equal(vaultOf(a).tryWithdraw('short_grass', 10)?.kind, 'backed')
  mesh.heal()
  t.equal(await mesh.passUntil(away.settled), 'compensated')
  t.match(c.withdrawals.compensations(), [{ id: away.id, item: 'minecraft:short_grass', amount: 25n }])
  await until(() => [a, b, c].every((node) => vaultOf(node).quantity('short_grass') === 20n), { mesh })
})

t.test('items of a server that is away can be taken out under the new id', async (t) => {
  const { mesh, a, b, c } = await threeVoters(t)
  vaultOf(c).deposit('grass', 20)
  await until(() => vaultOf(a).quantity('grass') === 20n && vaultOf(b).quantity('grass') === 20n, { mesh })
  mesh.crash('c')
  await mesh.passUntil(a.renames.create('grass', 'short_grass'))
  const taken = await mesh.passUntil(vaultOf(a).withdraw('short_grass', 15, { mode: 'optimistic' }))
  t.equal(taken.kind, 'provisional')
  let outcome: string | undefined
  void taken.settled.then((settled) => {
    outcome = settled
  })
  await mesh.pass(5_000)
  t.equal(outcome, undefined, 'it waits for the rights')
  t.equal(vaultOf(a).quantity('grass'), 5n)
  const again = await mesh.start('c', { raft: LASTING_VOTERS })
  t.equal(await mesh.passUntil(taken.settled), 'confirmed')
  await until(() => vaultOf(again).quantity('short_grass'), { is: 5n, mesh })
})

t.test('a crash in the middle of the moves changes no quantity', async (t) => {
  const { mesh, a, b } = await threeVoters(t)
  const kinds = Array.from({ length: 300 }, (_, number) => `grass{age:${number}}`)
  for (const kind of kinds) vaultOf(a).deposit(kind, 2)
  await until(() => vaultOf(b).quantity(kinds[299]!), { is: 2n, mesh })
  await mesh.passUntil(b.renames.create('grass', 'short_grass'))
  await until(() => a.renames.list().length, { is: 1, mesh })
  await mesh.pass(3)
  mesh.crash('a', { losePower: true })
  const again = await mesh.start('a', { raft: LASTING_VOTERS })
  await until(() => again.renames.list().length, { is: 1, mesh })
  // The listing shows the new ids at once, so only the table tells when the moves have ended.
  await until(() => [again, b].every(isMoved), { mesh })
  for (const node of [again, b]) {
    const moved = [...vaultOf(node).items()].filter(({ item }) => item.startsWith('minecraft:short_grass'))
    t.strictSame(
      moved.map(({ quantity }) => quantity),
      kinds.map(() => 2n),
    )
    t.equal([...vaultOf(node).items()].length, kinds.length)
  }
})

t.test('without a majority nothing is renamed', async (t) => {
  const { mesh, a } = await threeVoters(t)
  vaultOf(a).deposit('grass', 10)
  mesh.crash('b')
  mesh.crash('c')
  await mesh.pass(2_000)
  await t.rejects(mesh.passUntil(a.renames.create('grass', 'short_grass', { timeoutMs: 500 })), {
    code: 'NO_QUORUM',
  })
  t.same(a.renames.list(), [])
  t.equal(vaultOf(a).quantity('short_grass'), 0n)
})

t.test('a new id that is in use needs a word', async (t) => {
  const mesh = virtualMesh(t)
  const a = await mesh.start('a', { raft: LASTING_VOTERS })
  await until(() => a.raft.view()?.role, { is: 'leader', mesh })
  vaultOf(a).deposit('grass', 1)
  vaultOf(a).deposit('short_grass{age:1}', 1)
  const rename = (options = {}) => mesh.passUntil(a.renames.create('grass', 'short_grass', options))
  await t.rejects(rename(), { code: 'CONFLICT', message: /vault holds/ })
  await t.rejects(rename({ mode: 1 }), { code: 'INVALID_ARGUMENT' })
  await t.rejects(mesh.passUntil(a.renames.create('grass{a:1}', 'b')), { code: 'INVALID_ARGUMENT' })
  await rename({ merge: true })
  await t.rejects(mesh.passUntil(a.renames.delete('short_grass')), { code: 'NOT_FOUND' })
  await until(() => isMoved(a), { mesh })
  await mesh.pass(1_000)
  await mesh.passUntil(a.renames.delete('grass'))
  t.same(a.renames.list(), [])
  t.equal(vaultOf(a).quantity('grass'), 0n)
  t.equal(vaultOf(a).quantity('short_grass'), 1n)
})

t.test('operation ids and transfers go on under the former id', async (t) => {
  const mesh = virtualMesh(t)
  const a = await mesh.start('a', { raft: LASTING_VOTERS })
  await until(() => a.raft.view()?.role, { is: 'leader', mesh })
  const anchors = await mesh.passUntil(
    Promise.all(
      ['vault', 'chest'].map((storage, x) =>
        a.anchors.create({ storage, world: 'w', position: { x, y: 0, z: 0 } }),
      ),
    ),
  )
  vaultOf(a).deposit('grass', 10, { operationId: 'one' })
  await mesh.passUntil(a.renames.create('grass', 'short_grass'))
  vaultOf(a).deposit('grass', 10, { operationId: 'one' })
  t.equal(vaultOf(a).quantity('short_grass'), 10n, 'once')
  const [from, to] = anchors.map(({ id }) => id) as [string, string]
  await mesh.passUntil(a.transfers.create({ from, to, items: ['minecraft:grass'] }))
  await until(() => a.storage('chest').quantity('short_grass'), { is: 10n, mesh })
})
