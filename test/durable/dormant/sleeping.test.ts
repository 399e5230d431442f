import t, { type Test } from 'tap'
import { coreOf } from '../../../src/node/internals.js'
import { takeCensus } from '../../../src/node/status/census.js'
import { CellKind } from '../../../src/state/model/cell.js'
import {
  awakeStorages,
  BOOK,
  contents,
  FORTUNE,
  GOLD,
  ORE,
  packsOf,
  passUntil,
  sharedOf,
  sleepyMesh,
  stock,
  stocked,
  untilAsleep,
  VAULTS,
  vault,
} from './vaults.js'

const vaults = Array.from({ length: VAULTS }, (_, number) => vault(number))

async function stockedPair(t: Test) {
  const mesh = sleepyMesh(t)
  const a = await mesh.start('a')
  const b = await mesh.start('b')
  stock(a)
  await mesh.pass(1_000)
  return { mesh, a, b }
}

t.test(
  'storages with two writers, grants, large numbers, large items and operation ids sleep and wake',
  async (t) => {
    const mesh = sleepyMesh(t)
    const a = await mesh.start('a')
    const b = await mesh.start('b')
    stock(a)
    await passUntil(mesh, () => b.storage(vault(VAULTS - 1)).quantity(BOOK) === 1n)
    for (const id of vaults) await mesh.passUntil(b.storage(id).take(ORE, 30))
    await untilAsleep(mesh, a, b)
    const { cells, dormantCells } = a.status().partitions[0]!
    t.equal(dormantCells, 4 * VAULTS)
    t.ok(cells > dormantCells)
    t.equal(packsOf(a).length, sharedOf(a).sleepers.cells.stack!.packs.length, 'merged packs are removed')

    mesh.crash('a', { losePower: true })
    const restarted = await mesh.start('a')
    t.same(awakeStorages(restarted), [], 'a start wakes nothing, whatever operation ids it holds')
    t.same(
      restarted.storageIds().map(({ id }) => id),
      vaults,
    )
    t.same(awakeStorages(restarted), [], 'nor does a list of the storages')
    restarted.storage(vault(3)).deposit(ORE, 103, { operationId: 'first-3' })
    t.same(contents(restarted), stocked(30))
    t.same(contents(b), stocked(30))
    t.equal(restarted.item([...restarted.storage(vault(0)).items()][2]!.item).text, restarted.item(BOOK).text)
    await mesh.passUntil(restarted.ready)
    t.match(await mesh.passUntil(b.storage(vault(5)).take(GOLD, FORTUNE)), { amount: FORTUNE })
    t.equal((await mesh.passUntil(restarted.audit.mesh())).outcome, 'balanced')
  },
)

t.test(
  'an iteration over items goes on where it was, although its storage has slept meanwhile',
  async (t) => {
    const mesh = sleepyMesh(t)
    const node = await mesh.start('a')
    stock(node)
    const seen: bigint[] = []
    for (const { quantity } of node.storage(vault(1)).items()) {
      seen.push(quantity)
      await untilAsleep(mesh, node)
    }
    t.same(seen, [101n, FORTUNE, 1n])
  },
)

t.test('feeding a new peer wakes no storage on either side', async (t) => {
  const mesh = sleepyMesh(t)
  const a = await mesh.start('a')
  for (let number = 0; number < 200; number++) a.storage(vault(number)).deposit(ORE, 1 + number)
  await untilAsleep(mesh, a)
  const wakes = t.capture(sharedOf(a).sleepers, 'wake', sharedOf(a).sleepers.wake)
  const b = await mesh.start('b')
  await mesh.passUntil(b.ready)
  t.equal(wakes().length, 0)
  await untilAsleep(mesh, b)
  t.same(b.status().partitions[0]!.checksum, a.status().partitions[0]!.checksum)
  t.equal(b.storage(vault(199)).quantity(ORE), 200n)
})

for (const [storages, kinds, packs] of [
  [200, 1, 1],
  [10, 20, 0],
] as const)
  t.test(
    `a load of 200 cells in ${storages} storages is worth ${packs} packs to the next start`,
    async (t) => {
      const mesh = sleepyMesh(t, { worthPackingCells: 1_000, backlogCells: 1_000 })
      const a = await mesh.start('a')
      const b = await mesh.start('b')
      stock(a)
      await mesh.pass(1_000)
      for (let number = 0; number < storages; number++)
        for (let kind = 0; kind < kinds; kind++) a.storage(`new-${number}`).deposit(`test:item_${kind}`, 1)
      await mesh.pass(5_000)
      t.equal(packsOf(b).length, packs)
    },
  )

t.test('storages that another server keeps changing wake once, and then stay awake', async (t) => {
  const { mesh, a, b } = await stockedPair(t)
  await untilAsleep(mesh, a, b)
  const wakes = t.capture(sharedOf(b).sleepers, 'wake', sharedOf(b).sleepers.wake)
  for (let round = 0; round < 30; round++) {
    for (const id of vaults) a.storage(id).tryWithdraw(ORE, 1)
    await mesh.pass(20)
  }
  await mesh.passUntil(a.flush('STRONG'))
  t.equal(wakes().length, VAULTS)
  t.equal(sharedOf(b).sleepers.cells.tailCells, 0)
  t.same(contents(b), stocked(30))
})

t.test('cells that replace dormant ones keep the checksum and the totals exact', async (t) => {
  const { mesh, a, b } = await stockedPair(t)
  await untilAsleep(mesh, a, b)
  const wakes = t.capture(sharedOf(b).sleepers, 'wake', sharedOf(b).sleepers.wake)
  for (const id of vaults) a.storage(id).tryWithdraw(ORE, 7)
  await mesh.passUntil(a.flush('STRONG'))
  t.equal(sharedOf(b).sleepers.cells.tailCells, VAULTS)
  const census = await mesh.passUntil(takeCensus(coreOf(b), new Set(), new AbortController().signal))
  t.match(census, {
    storages: VAULTS,
    items: stocked(7)
      .flat()
      .reduce((sum, each) => sum + each),
  })
  t.equal(wakes().length, 0)
  t.equal(b.status().partitions[0]!.checksum, a.status().partitions[0]!.checksum)
  t.same(contents(b), stocked(7))
})

t.test('a watched storage reports a change that arrives while it sleeps', async (t) => {
  const { mesh, a, b } = await stockedPair(t)
  const changes = b.storage(vault(2)).changes()
  await untilAsleep(mesh, a, b)
  a.storage(vault(2)).deposit(ORE, 1)
  t.match((await mesh.passUntil(changes.next())).value, { item: ORE, quantity: 103n })
})

t.test('a subscriber is told to read again after a load that is too long to report', async (t) => {
  const mesh = sleepyMesh(t, { unreportedWrites: 2_000 })
  const a = await mesh.start('a')
  const b = await mesh.start('b')
  await mesh.passUntil(b.ready)
  const types: string[] = []
  const totalsAtGaps: number[] = []
  b.events.listen({
    types: ['STORAGE_DEPOSIT'],
    onEvent: ({ type }) => {
      types.push(type)
      if (type === 'STORAGE_SYNC_FULL') totalsAtGaps.push(b.storageIds().length)
    },
  })
  a.storage('first').deposit(ORE, 1)
  await mesh.pass(1_000)
  await untilAsleep(mesh, b)
  t.same(types, ['STORAGE_DEPOSIT'])
  mesh.cut('a', 'b')
  await mesh.pass(40_000)
  for (let number = 0; number < 8_000; number++) a.storage(vault(number)).deposit(ORE, 1)
  await mesh.pass(1_000)
  mesh.heal()
  await passUntil(mesh, () => b.storageIds().length === 8_001)
  await mesh.pass(1_000)
  const reported = types.filter((type) => type === 'STORAGE_DEPOSIT').length
  t.ok(reported < 4_000, 'most storages were not woken for an event')
  t.ok(totalsAtGaps.at(-1)! + reported >= 8_001, 'what came after the last gap was reported')
})

t.test('an audit leaves the storages asleep', async (t) => {
  const mesh = sleepyMesh(t)
  const node = await mesh.start('a')
  stock(node)
  await untilAsleep(mesh, node)
  const audit = async () => {
    let items = 0
    for await (const _ of node.audit.items()) items += 1
    return [items, awakeStorages(node)]
  }
  t.same(await mesh.passUntil(audit()), [3 * VAULTS, []])
})

t.test('a server that leaves hands over the rights in its dormant storages', async (t) => {
  const mesh = sleepyMesh(t)
  const a = await mesh.start('a')
  const b = await mesh.start('b')
  await mesh.passUntil(b.ready)
  stock(b)
  await mesh.passUntil(b.flush('STRONG'))
  await untilAsleep(mesh, a, b)
  await mesh.passUntil(b.stop({ depart: true }))
  t.same(
    vaults.map((id) => a.storage(id).tryWithdraw(ORE, 100)?.amount),
    vaults.map(() => 100n),
  )
})

t.test('a rename moves the items of dormant storages, and can then end', async (t) => {
  const mesh = sleepyMesh(t)
  const node = await mesh.start('a')
  stock(node)
  await untilAsleep(mesh, node)
  t.equal(await mesh.passUntil(node.renames.isStored(ORE)), true)
  await mesh.passUntil(node.renames.create(ORE, 'minecraft:raw_iron'))
  await mesh.pass(5_000)
  await mesh.passUntil(node.renames.delete(ORE))
  t.same(
    vaults.map((id) => node.storage(id).quantity('minecraft:raw_iron')),
    stocked().map(([ore]) => ore),
  )
})

t.test('used-up items are collected from dormant storages, and do not return at a start', async (t) => {
  const mesh = sleepyMesh(t)
  const node = await mesh.start('a')
  for (const id of vaults) node.storage(id).deposit(BOOK, 5)
  await untilAsleep(mesh, node)
  for (const id of vaults) node.storage(id).tryWithdraw(BOOK, 5)
  await passUntil(mesh, () => node.storageIds().length === 0)
  mesh.crash('a')
  const restarted = await mesh.start('a')
  await mesh.pass(2_000)
  t.same(restarted.storageIds(), [])
  t.equal(restarted.storage(vault(0)).quantity(BOOK), 0n)
  t.same([...sharedOf(restarted).definitions.records()], [], 'the text of the large item is gone too')
})

t.test('garbage collection stops waking a storage once the cells of a used-up item are empty', async (t) => {
  const mesh = sleepyMesh(t)
  mesh.tuning = { ...mesh.tuning, cellFreeingMs: 1_000 }
  const [giver, taker] = [await mesh.start('a'), await mesh.start('b')]
  await mesh.passUntil(taker.ready)
  // These live cells outnumber the empty one, so no sweep removes it.
  for (const node of [giver, taker]) stock(node)
  giver.storage('mailbox').deposit(ORE, 1)
  await mesh.pass(1_000)
  t.equal((await mesh.passUntil(taker.storage('mailbox').take(ORE, 1))).amount, 1n)
  await mesh.pass(20_000)
  await untilAsleep(mesh, giver, taker)
  const { sleepers } = sharedOf(taker)
  const wakings = t.capture(sleepers, 'wake', sleepers.wake)
  await mesh.pass(5_000)
  t.equal(wakings().length, 0)
})

t.test('a successor collects the items that it had passed to the retired server', async (t) => {
  const mesh = sleepyMesh(t)
  mesh.tuning = { ...mesh.tuning, cellFreeingMs: 1_000 }
  const [giver, taker] = [await mesh.start('a'), await mesh.start('b', { role: 'member' })]
  await mesh.passUntil(taker.ready)
  giver.storage('mailbox').deposit(ORE, 1)
  await mesh.pass(1_000)
  t.equal((await mesh.passUntil(taker.storage('mailbox').take(ORE, 1))).amount, 1n)
  await mesh.pass(300)
  mesh.crash('b')
  await mesh.pass(10_000)
  await mesh.passUntil(giver.members.retire(['b']))
  await mesh.pass(20_000)
  t.equal(giver.storage('mailbox').quantity(ORE), 0n)
  t.equal(sharedOf(giver).table.findNamespace(CellKind.counter, 'mailbox')?.entries.get(ORE), undefined)
})

t.test('rows and namespaces reach a plateau while ever new players come and go', async (t) => {
  const mesh = sleepyMesh(t)
  const node = await mesh.start('a')
  const { table } = sharedOf(node)
  const sizes: number[][] = []
  for (let wave = 0; wave < 6; wave++) {
    for (let player = 0; player < 50; player++)
      node.storage(vault(50 * wave + player)).deposit(ORE, 1, { operationId: 'welcome' })
    await mesh.pass(200)
    await untilAsleep(mesh, node)
    sizes.push([table.rowCapacity, [...table.awakeNamespaces()].length])
  }
  t.same(sizes.at(-1), sizes[2])
  t.equal(node.storageIds().length, 300)
})

t.test('preload wakes a storage, and accepts one that does not exist', async (t) => {
  const mesh = sleepyMesh(t)
  const node = await mesh.start('a')
  stock(node)
  await untilAsleep(mesh, node)
  await mesh.passUntil(Promise.all([node.storage(vault(4)).preload(), node.storage('nobody').preload()]))
  t.same(awakeStorages(node), [vault(4)])
})

t.test('with dormantStorages off, the next snapshot takes the pack in', async (t) => {
  const mesh = sleepyMesh(t)
  const node = await mesh.start('a')
  stock(node)
  await untilAsleep(mesh, node)
  await mesh.passUntil(node.stop())
  const off = await mesh.start('a', { dormantStorages: false })
  await mesh.pass(1_000)
  t.same(contents(off), stocked())
  await mesh.passUntil(off.stop())
  const again = await mesh.start('a', { dormantStorages: false })
  t.same(packsOf(again), [])
  t.equal(awakeStorages(again).length, VAULTS)
  t.same(contents(again), stocked())
})
