import t from 'tap'
import { put, remove } from '../../../src/consensus/registry/values.js'
import type { CapacityExcess, MeshNode, NewStorageCapacity } from '../../../src/index.js'
import { coreOf } from '../../../src/node/internals.js'
import { TestMesh } from '../../../src/testing/test-mesh.js'

async function vaultOf(mesh: TestMesh, capacity: NewStorageCapacity) {
  const node = await mesh.start('a')
  await mesh.passUntil(node.storages.create({ id: 'vault', capacity }))
  return { node, vault: node.storage('vault') }
}

async function link(mesh: TestMesh, node: MeshNode, items: string[], targetWorld?: string) {
  const position = (x: number) => ({ x, y: 64, z: 0 })
  const source = { storage: 'mine', world: 'w', ownWorld: targetWorld !== undefined }
  const from = await mesh.passUntil(node.anchors.create({ ...source, position: position(0) }))
  const target = { storage: 'vault', world: targetWorld ?? 'w', ownWorld: targetWorld !== undefined }
  const to = await mesh.passUntil(node.anchors.create({ ...target, position: position(1) }))
  return mesh.passUntil(node.transfers.create({ from: from.id, to: to.id, items, rate: 20 }))
}

t.test('insert takes what fits under each limit', async (t) => {
  await using mesh = new TestMesh()
  const { vault } = await vaultOf(mesh, { items: 100, kinds: 2, perKind: 64 })
  const amounts = [
    vault.insert('stone', 70),
    vault.insert('stone', 1),
    vault.insert('dirt', 10),
    vault.insert('sand', 1),
    vault.insert('dirt', 64),
  ].map(({ amount }) => amount)
  t.same(amounts, [64n, 0n, 10n, 0n, 26n])
  t.match(vault.totals(), { items: 100n, kinds: 2, free: { items: 0n, kinds: 0 }, excess: { items: 0n } })
  vault.withdrawNow('dirt', 36)
  t.equal(vault.insert('sand', 50).amount, 36n, 'a kind that is gone frees its place')
  t.equal(vault.deposit('gold', 5).amount, 5n, 'a deposit is unconditional')
  t.same(JSON.parse(JSON.stringify(vault.totals())), {
    items: '105',
    kinds: 3,
    capacity: { items: '100', kinds: 2, perKind: '64' },
    free: { items: '0', kinds: 0 },
    excess: { items: '5', kinds: 1 },
  })
})

t.test(
  'without a capacity everything fits, and totals are exact at any size and after a restart',
  async (t) => {
    await using mesh = new TestMesh()
    const vault = (await mesh.start('a')).storage('vault')
    t.match(vault.totals(), { items: 0n, kinds: 0, capacity: undefined, free: { items: undefined } })
    vault.insert('stone', Number.MAX_SAFE_INTEGER)
    await mesh.passUntil(vault.insert('dirt', 10n ** 30n).durable)
    mesh.crash('a')
    const totals = (await mesh.start('a')).storage('vault').totals()
    t.match(totals, { items: 10n ** 30n + BigInt(Number.MAX_SAFE_INTEGER), kinds: 2 })
  },
)

t.test('a repeated insert reports the first amount', async (t) => {
  await using mesh = new TestMesh()
  const { vault } = await vaultOf(mesh, { items: 10 })
  t.equal(vault.insert('stone', 64, { operationId: 'x' }).amount, 10n)
  vault.withdrawNow('stone', 4)
  t.equal(vault.insert('stone', 64, { operationId: 'x' }).amount, 10n)
  t.equal(vault.quantity('stone'), 6n)
})

t.test('a capacity of 0, or below the content, stops insertions and destroys nothing', async (t) => {
  await using mesh = new TestMesh()
  const { node, vault } = await vaultOf(mesh, { items: 0 })
  t.equal(vault.insert('stone', 1).amount, 0n)
  await mesh.passUntil(node.storages.update('vault', { metadata: { name: 'Vault' } }))
  const unlimited = await mesh.passUntil(node.storages.update('vault', { capacity: null }))
  t.same([unlimited.capacity, unlimited.metadata], [undefined, { name: 'Vault' }])
  t.equal(vault.insert('stone', 50).amount, 50n)
  await mesh.passUntil(node.storages.update('vault', { capacity: { items: 20 } }))
  t.equal(vault.insert('stone', 1).amount, 0n)
  t.match(vault.totals(), { items: 50n, excess: { items: 30n } })
  t.equal((await mesh.passUntil(vault.take('stone', 64))).amount, 50n)
  for (const capacity of [{ items: -1 }, { kinds: 1.5 }, { perKind: '5' }, { item: 5 }, 5])
    await t.rejects(node.storages.update('vault', { capacity: capacity as never }), {
      code: 'INVALID_ARGUMENT',
    })
  await t.rejects(mesh.passUntil(node.storages.create({ id: 'vault', metadata: { name: 'Vault' } })), {
    code: 'CONFLICT',
  })
})

t.test('a transaction respects the capacity, with its own earlier steps', async (t) => {
  await using mesh = new TestMesh()
  const { node, vault } = await vaultOf(mesh, { items: 10, kinds: 1 })
  vault.insert('stone', 10)
  const swap = node.storage('other').transaction()
  const inVault = { storage: 'vault' }
  t.equal(swap.insert('dirt', 5, inVault), 0n)
  t.equal(swap.extract('stone', 64, inVault), 10n)
  t.equal(swap.insert('dirt', 64, inVault), 10n)
  t.equal(swap.insert('dirt', 64), 64n, 'the other storage has no limit')
  swap.commit()
  vault.withdrawNow('dirt', 5)

  const [late, first, repeat] = [1, 2, 3].map(() => vault.transaction())
  for (const transaction of [late, first, repeat]) transaction!.insert('dirt', 5)
  first!.commit({ operationId: 'x' })
  t.throws(() => late!.commit(), { code: 'STORAGE_FULL' })
  repeat!.commit({ operationId: 'x' })
  t.equal(vault.quantity('dirt'), 10n)
})

t.test('a transaction inserts a large item that no storage holds yet', async (t) => {
  await using mesh = new TestMesh()
  const vault = (await mesh.start('a')).storage('vault')
  const book = `minecraft:written_book{pages:["${'x'.repeat(5_000)}"]}`
  using transaction = vault.transaction()
  transaction.insert(book, 2)
  transaction.commit()
  t.equal(vault.quantity(book), 2n)
})

t.test(
  'a split overshoots by at most the free space for each further side, and reports it once',
  async (t) => {
    await using mesh = new TestMesh()
    const { node, vault } = await vaultOf(mesh, { items: 100, perKind: 120 })
    const other = (await mesh.start('b')).storage('vault')
    const reports: CapacityExcess[] = []
    node.on('overCapacity', (excess) => reports.push(excess))
    vault.insert('stone', 40)
    await mesh.pass(3_000)
    mesh.cut('a', 'b')
    for (const side of [vault, other]) t.equal(side.insert('stone', 1_000).amount, 60n)
    mesh.heal()
    await mesh.pass(10_000)
    await mesh.passUntil(other.withdraw('stone', 1))
    await mesh.pass(1_000)
    t.match(vault.totals(), { items: 159n, excess: { items: 59n } })
    t.match(reports, {
      length: 2,
      0: { storage: 'vault', limit: 'items', excess: 60n },
      1: { limit: 'perKind', item: 'minecraft:stone', excess: 40n },
    })
  },
)

t.test('a server that predates capacities neither erases one nor revives one', async (t) => {
  await using mesh = new TestMesh()
  const { node } = await vaultOf(mesh, { items: 5 })
  const { store } = coreOf(node).registry.parts
  const key = 'storage/vault'
  // Such a server writes the definition's key alone.
  await mesh.passUntil(store.transact({ success: [put(key, store.get(key)!.value)] }))
  t.equal(node.storages.peek('vault')?.capacity?.items, 5n)
  const orphan = store.get('storage-capacity/vault')!
  await mesh.passUntil(store.transact({ success: [remove(key)] }))
  await mesh.pass(10)
  await mesh.passUntil(node.storages.create({ id: 'vault' }))
  await mesh.passUntil(store.transact({ success: [put(orphan.key, orphan.value)] }))
  t.equal(node.storages.peek('vault')?.capacity, undefined)
})

t.test('a transfer fills its target, waits, and goes on when there is space', async (t) => {
  await using mesh = new TestMesh()
  const { node, vault } = await vaultOf(mesh, { items: 30 })
  const mine = node.storage('mine')
  mine.deposit('stone', 100)
  mine.deposit('dirt', 100)
  const { id, items } = await link(mesh, node, ['!dirt', '*'])
  t.same(items, ['!minecraft:dirt', '*'])
  await mesh.pass(10_000)
  t.same([vault.quantity('stone'), mine.totals().items], [30n, 170n])
  t.equal(node.transfers.progress().find(({ transferId }) => transferId === id)?.state, 'target-full')
  vault.withdrawNow('stone', 30)
  await mesh.pass(10_000)
  t.same([vault.quantity('stone'), mine.quantity('stone'), mine.quantity('dirt')], [30n, 40n, 100n])
})

t.test('a transfer to a full storage of another server keeps one second of items in transit', async (t) => {
  await using mesh = new TestMesh()
  const a = await mesh.start('a', { worlds: ['w'] })
  const b = await mesh.start('b', { worlds: ['nether'] })
  await mesh.passUntil(a.storages.create({ id: 'vault', world: 'nether', capacity: { items: 30 } }))
  a.storage('mine', { world: 'w' }).deposit('stone', 500)
  await link(mesh, a, ['*'], 'nether')
  await mesh.pass(30_000)
  const vault = b.storage('vault', { world: 'nether' })
  t.equal(vault.quantity('stone'), 30n)
  t.ok(a.storage('mine', { world: 'w' }).quantity('stone') >= 450n)
  await mesh.passUntil(a.storages.update('vault', { capacity: null }))
  await mesh.pass(60_000)
  t.equal(vault.quantity('stone'), 500n)
})
