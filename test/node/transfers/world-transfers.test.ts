import t from 'tap'
import { coreOf } from '../../../src/node/internals.js'
import type { MeshNode } from '../../../src/node/mesh-node.js'
import { countInTransit } from '../../../src/node/status/storage-scan.js'
import { TestMesh } from '../../../src/testing/test-mesh.js'

const ORE = 'minecraft:iron_ore'

interface End {
  readonly storage: string
  readonly world: string
}

const MINE: End = { storage: 'mine', world: 'overworld' }
const CHEST: End = { storage: 'chest', world: 'nether' }

/** Links storages of two worlds. */
async function link(mesh: TestMesh, node: MeshNode, from: End, to: End): Promise<string> {
  let x = 0
  const anchors = [from, to].map((end) =>
    node.anchors.create({ ...end, ownWorld: true, position: { x: x++, y: 64, z: 0 } }),
  )
  const [source, target] = await mesh.passUntil(Promise.all(anchors))
  const transfer = { from: source!.id, to: target!.id, items: ['*'], rate: 1_000 }
  return (await mesh.passUntil(node.transfers.create(transfer))).id
}

function held(node: MeshNode, { storage, world }: End): bigint {
  return node.worlds.list().includes(world) ? node.storage(storage, { world }).visible(ORE) : 0n
}

/** All that there is, as far as the hosts of the worlds and their audits say. */
async function total(mesh: TestMesh, hosts: readonly [MeshNode, End][]): Promise<bigint> {
  let sum = hosts.reduce((all, [node, end]) => all + held(node, end), 0n)
  const audit = async () => {
    for await (const entry of hosts[0]![0].audit.items()) if (entry.inTransit) sum += entry.quantity
  }
  await mesh.passUntil(audit())
  return sum
}

t.test('a server that hosts both worlds moves items between them', async (t) => {
  await using mesh = new TestMesh()
  const a = await mesh.start('a', { worlds: ['overworld'] })
  const b = await mesh.start('b', { worlds: ['overworld', 'nether'] })
  await mesh.passUntil(b.ready)
  a.storage('mine', { world: 'overworld' }).deposit(ORE, 100)
  const id = await link(mesh, a, MINE, CHEST)
  await mesh.pass(10_000)
  t.same([held(a, MINE), held(b, MINE), held(b, CHEST)], [0n, 0n, 100n])
  t.equal(b.transfers.status(id).owner, 'b', 'not the one that hosts only one of them')
  t.equal(b.transfers.progress()[0]!.moved, 100n)
})

t.test('where nobody hosts both worlds, the items are handed over', async (t) => {
  await using mesh = new TestMesh()
  const a = await mesh.start('a', { worlds: ['overworld'] })
  const b = await mesh.start('b', { worlds: ['nether'] })
  const c = await mesh.start('c')
  await mesh.passUntil(Promise.all([b.ready, c.ready]))
  a.storage('mine', { world: 'overworld' }).deposit(ORE, 100)
  const id = await link(mesh, c, MINE, CHEST)
  await mesh.pass(10_000)
  t.same([held(a, MINE), held(b, CHEST)], [0n, 100n])
  t.equal(c.transfers.status(id).owner, 'a')
  t.same(c.storageIds(), [], 'items in transit are in no storage')
  t.equal(
    await total(mesh, [
      [a, MINE],
      [b, CHEST],
    ]),
    100n,
  )
})

t.test('a crash at any moment loses and doubles nothing', async (t) => {
  const seen = new Set<string>()
  for (let afterMs = 200; afterMs < 1_400; afterMs += 50) {
    await using mesh = new TestMesh({ seed: afterMs })
    const a = await mesh.start('a', { worlds: ['overworld'] })
    const b = await mesh.start('b', { worlds: ['nether'] })
    await mesh.passUntil(b.ready)
    a.storage('mine', { world: 'overworld' }).deposit(ORE, 500)
    await link(mesh, a, MINE, CHEST)
    await mesh.pass(afterMs)
    const crashed = afterMs % 100 === 0 ? 'a' : 'b'
    mesh.crash(crashed, { losePower: true })
    const again = await mesh.start(crashed, { worlds: [crashed === 'a' ? 'overworld' : 'nether'] })
    await mesh.passUntil(again.ready)
    const hosts: [MeshNode, End][] = [
      [crashed === 'a' ? again : a, MINE],
      [crashed === 'b' ? again : b, CHEST],
    ]
    seen.add(held(...hosts[0]!) > 0n ? 'before the end' : 'after it')
    await mesh.pass(20_000)
    t.same(
      hosts.map(([node, end]) => held(node, end)),
      [0n, 500n],
      `${crashed} after ${afterMs} ms`,
    )
  }
  t.equal(seen.size, 2)
})

t.test(
  'items in transit wait for their receiver, and go to another one when it drops the world',
  async (t) => {
    await using mesh = new TestMesh()
    const a = await mesh.start('a', { worlds: ['overworld'] })
    const b = await mesh.start('b', { worlds: ['nether'] })
    const c = await mesh.start('c')
    await mesh.passUntil(Promise.all([b.ready, c.ready]))
    await link(mesh, a, MINE, CHEST)
    await mesh.pass(3_000)
    mesh.cut('a', 'b')
    mesh.cut('b', 'c')
    // Not known yet to be away: b is named.
    a.storage('mine', { world: 'overworld' }).deposit(ORE, 100)
    await mesh.pass(10_000)
    await mesh.passUntil(
      c.worlds.add('nether').catch(() => undefined),
      { timeoutMs: 90_000 },
    )
    await mesh.pass(5_000)
    const sum = () =>
      total(mesh, [
        [a, MINE],
        [c, CHEST],
      ])
    t.equal(await sum(), 100n, 'wherever they are')
    t.equal(held(c, CHEST), 0n, 'b may have put them in')
    mesh.heal()
    await mesh.pass(20_000)
    t.same([held(b, CHEST), held(c, CHEST)], [100n, 100n])

    a.storage('mine', { world: 'overworld' }).deposit(ORE, 100)
    const dropped = b.worlds.drop('nether')
    await mesh.passUntil(dropped)
    await mesh.pass(10_000)
    t.same([held(a, MINE), held(c, CHEST)], [0n, 200n])
    t.equal(await sum(), 200n)
  },
)

t.test(
  'items in transit to a server that is gone for good go to another one once it is retired',
  async (t) => {
    await using mesh = new TestMesh()
    const a = await mesh.start('a', { worlds: ['overworld'] })
    const b = await mesh.start('b', { worlds: ['nether'] })
    const c = await mesh.start('c', { worlds: ['nether'] })
    await mesh.passUntil(Promise.all([b.ready, c.ready]))
    await link(mesh, a, MINE, CHEST)
    await mesh.pass(3_000)
    // Not known yet to be away: one of them is named.
    for (const other of ['a', 'c']) mesh.cut('b', other)
    a.storage('mine', { world: 'overworld' }).deposit(ORE, 100)
    await mesh.pass(500)
    const isNamed = held(a, MINE) === 0n && held(c, CHEST) === 0n
    mesh.crash('b')
    await mesh.pass(20_000)
    t.equal(held(c, CHEST), isNamed ? 0n : 100n, 'b may have put them in')
    t.ok(isNamed)
    await mesh.passUntil(a.members.retire(['b']))
    for (let waited = 0; held(c, CHEST) < 100n && waited < 60; waited++) await mesh.pass(1_000)
    t.equal(held(c, CHEST), 100n)
    t.equal(
      await total(mesh, [
        [a, MINE],
        [c, CHEST],
      ]),
      100n,
    )
  },
)

t.test('a receiver that has lost its disk goes on with what is in transit to it', async (t) => {
  await using mesh = new TestMesh()
  const a = await mesh.start('a', { worlds: ['overworld'] })
  const b = await mesh.start('b', { worlds: ['nether'] })
  const c = await mesh.start('c')
  await mesh.passUntil(Promise.all([b.ready, c.ready]))
  await link(mesh, a, MINE, CHEST)
  a.storage('mine', { world: 'overworld' }).deposit(ORE, 30)
  await mesh.pass(5_000)
  t.equal(held(b, CHEST), 30n)
  for (const other of ['a', 'c']) mesh.cut('b', other)
  a.storage('mine', { world: 'overworld' }).deposit(ORE, 100)
  await mesh.pass(500)
  t.equal(held(a, MINE), 0n)
  mesh.crash('b')
  await mesh.pass(20_000)
  const disk = mesh.diskOf('b')
  disk.restore(new Map([...disk.image()].filter(([path]) => path.endsWith('.key'))))
  mesh.heal()
  const again = await mesh.start('b', { worlds: ['nether'] })
  await mesh.passUntil(again.ready)
  await mesh.pass(20_000)
  // The world was on that disk alone. What had arrived there is gone with it, and does not arrive again.
  t.equal(held(again, CHEST), 100n)
  t.equal(
    await total(mesh, [
      [a, MINE],
      [again, CHEST],
    ]),
    100n,
  )
})

/** A transfer of 20 items a second from a's mine to b's chest, which is full. */
async function blocked(mesh: TestMesh, capacity: object) {
  const a = await mesh.start('a', { worlds: ['overworld'] })
  const b = await mesh.start('b', { worlds: ['nether'] })
  await mesh.passUntil(a.storages.create({ id: 'chest', world: 'nether', capacity }))
  const [mine, chest] = [a.storage('mine', { world: 'overworld' }), b.storage('chest', { world: 'nether' })]
  chest.deposit('dirt', 10)
  const id = await link(mesh, a, MINE, CHEST)
  await mesh.passUntil(a.transfers.update(id, { rate: 20 }))
  return { a, b, id, mine, chest }
}

t.test('a transfer has one bound on what is in transit, and its deletion returns that', async (t) => {
  await using mesh = new TestMesh()
  const { a, id, mine, chest } = await blocked(mesh, { items: 10 })
  for (let damage = 1; damage <= 200; damage++) mine.deposit(`bow[damage=${damage}]`, 1)
  await mesh.pass(30_000)
  t.same([mine.totals().items, countInTransit(coreOf(a))], [160n, 40n])

  await mesh.passUntil(a.storages.create({ id: 'mine', world: 'overworld', capacity: { items: 160 } }))
  await mesh.passUntil(a.transfers.update(id, { enabled: false }))
  await mesh.pass(5_000)
  t.equal(countInTransit(coreOf(a)), 40n, 'a pause returns nothing')
  chest.tryWithdraw('dirt', 3)
  await mesh.passUntil(a.transfers.delete(id))
  await mesh.pass(5_000)
  t.same([mine.totals().items, chest.totals().items, countInTransit(coreOf(a))], [197n, 10n, 0n])
})

t.test('a kind that the target refuses does not hold up the others', async (t) => {
  await using mesh = new TestMesh()
  const { mine, chest } = await blocked(mesh, { perKind: 10 })
  mine.deposit('dirt', 500)
  await mesh.pass(10_000)
  mine.deposit(ORE, 10)
  await mesh.pass(10_000)
  t.same([mine.quantity('dirt'), chest.quantity(ORE)], [480n, 10n])
})

t.test('returned items wait for the host of their source, through a crash of their holder', async (t) => {
  await using mesh = new TestMesh()
  const { b, id, mine } = await blocked(mesh, { items: 10 })
  await mesh.start('c')
  mine.deposit(ORE, 100)
  await mesh.pass(15_000)
  mesh.crash('a')
  await mesh.pass(15_000)
  await mesh.passUntil(b.transfers.delete(id))
  await mesh.pass(5_000)
  mesh.crash('b')
  await mesh.start('b')
  const a = await mesh.start('a')
  await mesh.pass(20_000)
  t.same([held(a, MINE), countInTransit(coreOf(a))], [100n, 0n])
})

t.test('items return when the target anchor opens another storage', async (t) => {
  await using mesh = new TestMesh()
  const { a, b, id, mine } = await blocked(mesh, { items: 10 })
  mine.deposit(ORE, 100)
  await mesh.pass(10_000)
  await mesh.passUntil(a.anchors.update((await a.transfers.get(id))!.to, { storage: 'barrel' }))
  await mesh.pass(20_000)
  t.equal(held(b, { storage: 'barrel', world: 'nether' }), 100n)
})

for (const end of ['delivered', 'returned'] as const) {
  t.test(`items that are renamed while they wait in transit are still ${end}`, async (t) => {
    await using mesh = new TestMesh()
    const { a, id, mine, chest } = await blocked(mesh, { items: 10 })
    mine.deposit('grass', 8)
    await mesh.pass(15_000)
    t.equal(countInTransit(coreOf(a)), 8n)
    await mesh.passUntil(a.renames.create('grass', 'short_grass'))
    await mesh.pass(10_000)
    if (end === 'delivered') chest.tryWithdraw('dirt', 10)
    else await mesh.passUntil(a.transfers.delete(id))
    await mesh.pass(10_000)
    t.equal((end === 'delivered' ? chest : mine).quantity('short_grass'), 8n)
  })
}
