import t from 'tap'
import { transferOf } from '../../../src/consensus/registry/transfer.js'
import { SyncAwareTransferRegistry, type Transfer } from '../../../src/index.js'
import { coreOf } from '../../../src/node/internals.js'
import { TestMesh } from '../../../src/testing.js'

async function anchored(mesh: TestMesh) {
  const node = await mesh.start('a')
  const anchor = async (storage: string, x: number) =>
    (await mesh.passUntil(node.anchors.create({ storage, world: 'w', position: { x, y: 0, z: 0 } }))).id
  return { node, link: { from: await anchor('mine', 0), to: await anchor('vault', 1), items: ['*'] } }
}

t.test('a transfer leaves a stock of each kind in its source', async (t) => {
  await using mesh = new TestMesh()
  const { node, link } = await anchored(mesh)
  const mine = node.storage('mine')
  const left = () => [mine.quantity('stone'), mine.quantity('dirt')]
  mine.deposit('stone', 100)
  mine.deposit('dirt', 5)
  const { id } = await mesh.passUntil(node.transfers.create({ ...link, leaveInStorage: 16 }))
  await mesh.pass(5_000)
  t.same(left(), [16n, 5n])
  t.match(node.transfers.progress(), [{ state: 'idle' }])
  mine.deposit('dirt', 20)
  await mesh.pass(2_000)
  t.same(left(), [16n, 16n])
  await t.rejects(mesh.passUntil(node.transfers.update(id, { leaveInStorage: -1 })), {
    code: 'INVALID_ARGUMENT',
  })
  await mesh.passUntil(node.transfers.update(id, { leaveInStorage: null }))
  await mesh.pass(2_000)
  t.same(left(), [0n, 0n])
})

t.test(
  'a transfer that gets a stock level stays one entity, out of the sight of older servers',
  async (t) => {
    await using mesh = new TestMesh()
    const { node, link } = await anchored(mesh)
    const ids: string[] = []
    for (let count = 0; count < 3; count++) ids.push((await mesh.passUntil(node.transfers.create(link))).id)
    const id = ids[1]!
    const mirrored = new Map<string, Transfer>()
    const registry = new SyncAwareTransferRegistry(node, {
      ids: () => [],
      register: (entity) => void mirrored.set(entity.id, entity),
      unregister: (gone) => void mirrored.delete(gone),
    })
    const changes = node.transfers.watch()
    await mesh.passUntil(node.transfers.update(id, { leaveInStorage: 3 }))
    await mesh.pass(2_000)
    await mesh.passUntil(registry.caughtUp())
    t.equal(mirrored.get(id)?.leaveInStorage, 3)
    t.ok(node.transfers.owned().has(id))
    const { store } = coreOf(node).registry.parts
    t.equal(store.list('registry/transfer/').length, 2)

    const first = await node.transfers.list({ limit: 2 })
    const second = await node.transfers.list({ limit: 2, after: first.next })
    t.same(
      [...first.entries, ...second.entries].map((each) => each.id),
      ids.toSorted(),
    )
    await t.rejects(mesh.passUntil(node.transfers.create({ ...link, id })), { code: 'CONFLICT' })

    await mesh.passUntil(node.transfers.delete(id))
    t.same([(await changes.next()).value.kind, (await changes.next()).value.kind], ['updated', 'deleted'])
    await mesh.passUntil(node.transfers.create({ ...link, leaveInStorage: 1 }))
    const place = { world: 'w', position: { x: 5, y: 0, z: 0 }, anchor: link.from }
    await mesh.passUntil(node.containerTransfers.create({ ...place, direction: 'input', keepInContainer: 1 }))
    t.equal((await node.containerTransfers.list()).entries.length, 1)
    await mesh.passUntil(node.anchors.delete(link.from, { cascade: true }))
    t.same([...store.list('registry/transfer'), ...store.list('container/')], [])
  },
)

t.test('a stored transfer of format 2 is read', async (t) => {
  // [2, "a", 1, "a", 1, ["f", "t", ["*"], 64, true, [], 16]]
  const value = Buffer.from('8602616101616101876166617481612a1840f58010', 'hex')
  t.has(transferOf({ key: 'registry/transfer-2/id', modRevision: 1, value }), {
    rate: 64,
    leaveInStorage: 16,
  })
})
