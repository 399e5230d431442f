import t, { type Test } from 'tap'
import type { DormancyLimits } from '../../../src/base/model/tuning.js'
import { readUnsent } from '../../../src/durable/commit/unsent-writes.js'
import type { MeshNode } from '../../../src/index.js'
import { adminAccess } from '../../../src/node/access/admin.js'
import { coreOf } from '../../../src/node/internals.js'
import {
  awakeStorages,
  diskOf,
  GOLD,
  ORE,
  packsOf,
  passUntil,
  sharedOf,
  sleepyMesh,
  untilAsleep,
  vault,
} from './vaults.js'

const MANY = 100

const stackOf = (node: MeshNode) => sharedOf(node).sleepers.cells.stack!.packs
/** How many storages each pack holds, oldest first. */
const shapeOf = (node: MeshNode) => stackOf(node).map(({ index }) => index.blocks.count)
const filesOf = (node: MeshNode) => coreOf(node).durableState.dormancy!.shelf.filesOf(sharedOf(node))
const oreOf = (node: MeshNode) =>
  Array.from({ length: MANY }, (_, number) => Number(node.storage(vault(number)).quantity(ORE)))

/** A server with one pack of many vaults. `add` changes vaults and waits for their pack, and `ore` follows it. */
async function packed(t: Test, limits: Partial<DormancyLimits> = {}) {
  const mesh = sleepyMesh(t, limits)
  const node = await mesh.start('a')
  const ore = Array.from({ length: MANY }, () => 0)
  const add = async (numbers: Iterable<number>, to = node) => {
    for (const number of numbers) {
      to.storage(vault(number)).deposit(ORE, 1)
      ore[number]! += 1
    }
    await mesh.pass(100)
    await untilAsleep(mesh, node)
  }
  await add(ore.keys())
  return { mesh, node, ore, add }
}

t.test(
  'a packing writes only the changed storages, and a start and a peer see the newest of each',
  async (t) => {
    const { add, mesh, node, ore } = await packed(t)
    const [bottom] = packsOf(node)
    await add([1, 2, 3, 4, 5, 6, 7, 8, 9])
    await add([9, 50])
    t.same(shapeOf(node), [MANY, 9, 2])
    t.ok(packsOf(node).includes(bottom!), 'the first pack is untouched')

    mesh.crash('a', { losePower: true })
    const restarted = await mesh.start('a')
    t.same(shapeOf(restarted), [MANY, 9, 2])
    t.equal(restarted.storageIds().length, MANY)
    const peer = await mesh.start('b')
    await mesh.passUntil(peer.ready)
    t.same(awakeStorages(restarted), [])
    t.same([oreOf(restarted), oreOf(peer)], [ore, ore])
    t.equal(peer.status().partitions[0]!.checksum, restarted.status().partitions[0]!.checksum)
  },
)

t.test('cells from a peer change a storage of a lower pack without waking it', async (t) => {
  const { add, mesh, node, ore } = await packed(t)
  const peer = await mesh.start('b')
  await mesh.passUntil(peer.ready)
  const wakes = t.capture(sharedOf(node).sleepers, 'wake', sharedOf(node).sleepers.wake)
  await add([3, 4, 5, 6, 7, 8, 9, 10], peer)
  await add([3], peer)
  t.equal(wakes().length, 0)
  t.same(shapeOf(node), [MANY, 8, 1])
  mesh.crash('a')
  const restarted = await mesh.start('a')
  t.same(oreOf(restarted), ore)
  t.equal((await mesh.passUntil(restarted.audit.mesh())).outcome, 'balanced')
})

t.test('merges keep the packs few, and copy each storage only a few times', async (t) => {
  const { add, node, ore } = await packed(t)
  let [deepest, written] = [0, 0]
  for (let number = 0; number < MANY; number++) {
    await add([number])
    deepest = Math.max(deepest, shapeOf(node).length)
    written += shapeOf(node).at(-1)!
  }
  t.ok(deepest >= 3 && deepest <= 5, `${deepest} packs at most`)
  t.ok(written < 12 * MANY, `${written} blocks were written`)
  t.equal(packsOf(node).length, shapeOf(node).length, 'merged packs are removed')
  t.same(oreOf(node), ore)
})

t.test('a storage that has lost all its cells does not return from a lower pack', async (t) => {
  const mesh = sleepyMesh(t)
  const node = await mesh.start('a')
  node.storage('emptied').deposit(GOLD, 5)
  await mesh.passUntil(node.storage('emptied').tryWithdraw(GOLD, 5)!.durable)
  for (let number = 0; number < MANY; number++) node.storage(vault(number)).deposit(ORE, 1)
  await untilAsleep(mesh, node)
  t.equal(node.storageIds().length, MANY + 1)
  await passUntil(mesh, () => node.storageIds().length === MANY)
  await untilAsleep(mesh, node)
  t.same(shapeOf(node), [MANY + 1, 1])
  mesh.crash('a')
  const restarted = await mesh.start('a')
  t.equal(restarted.storageIds().length, MANY)
  restarted.storage('emptied').deposit(GOLD, 2)
  await untilAsleep(mesh, restarted)
  t.equal(restarted.storage('emptied').quantity(GOLD), 2n)
})

for (const fault of ['damaged', 'deleted'] as const)
  t.test(`a ${fault} pack is replaced together with those above it`, async (t) => {
    const { add, mesh, node, ore } = await packed(t)
    await add([1, 2, 3, 4, 5, 6, 7, 8, 9])
    await add([9])
    const [bottom, middle] = filesOf(node)
    const { durableState, environment } = coreOf(node)
    if (fault === 'damaged')
      diskOf(node).get(middle!.path).flipBit(stackOf(node)[1]!.index.blocks.starts[0]!, 3)
    else await mesh.passUntil(environment.disk.remove(middle!.path))
    if (fault === 'deleted') await mesh.passUntil(durableState.dormancy!.findDeleted())
    else mesh.crash('a')
    const current = fault === 'deleted' ? node : await mesh.start('a')
    await passUntil(mesh, () => shapeOf(current).length === 2)
    await untilAsleep(mesh, current)
    t.equal(filesOf(current)[0]!.path, bottom!.path)
    mesh.crash('a')
    t.same(oreOf(await mesh.start('a')), ore)
  })

t.test('a missing lower pack stops the start', async (t) => {
  const { add, mesh, node } = await packed(t)
  await add([1])
  const { path } = filesOf(node)[0]!
  mesh.crash('a')
  diskOf(node).remove(path)
  await t.rejects(mesh.start('a'), { code: 'JOURNAL_DAMAGED', file: path })
})

t.test('the unsent writes of a retired server come from all its packs, each once', async (t) => {
  const { add, mesh, node, ore } = await packed(t)
  await add([1, 2])
  const { disk, scheduler } = coreOf(node).environment
  const unsent = await mesh.passUntil(readUnsent(disk, scheduler, '/data', node.status().replica, new Map()))
  t.same(
    unsent.map(({ change, storage }) => `${storage} ${change}`).sort(),
    ore.map((amount, number) => `${vault(number)} ${amount}`).sort(),
  )
})

t.test('a stop abandons a long merge, and packs only what has changed', async (t) => {
  const mesh = sleepyMesh(t, { pageBytes: 16_384, bulkCells: 256, crowdedCells: 1_000_000 })
  const node = await mesh.start('a')
  // Keys of this length are spelled out in each cell, so a few thousand cells are more than a stop would merge.
  const long = (kind: number) => `test:${'x'.repeat(200)}_${kind}`
  for (let number = 0; number < MANY; number++)
    for (let kind = 0; kind < 120; kind++) node.storage(vault(number)).deposit(long(kind), 1)
  await untilAsleep(mesh, node)
  t.same(shapeOf(node), [MANY])
  Object.assign(mesh.tuning.dormancy!, { packGrowth: 1_000 })
  node.storage(vault(7)).deposit(ORE, 7)
  const isMerging = () =>
    packsOf(node).some((name) => name.endsWith('.tmp') && diskOf(node).get(`/data/${name}`).size > 100_000)
  while (!isMerging()) await mesh.pass(0.25)
  await mesh.passUntil(node.stop())
  const restarted = await mesh.start('a')
  t.same(shapeOf(restarted), [MANY, 1])
  t.same(awakeStorages(restarted), [])
  t.equal(restarted.storage(vault(7)).quantity(ORE), 7n)
})

t.test('a start that has to pack leaves nothing for a second replay', async (t) => {
  const mesh = sleepyMesh(t, { crowdedIdleMs: 0.001, crowdedCells: 1_500, worthPackingCells: 100 })
  const node = await mesh.start('a', { dormantStorages: false })
  for (let number = 0; number < 40 * MANY; number++) {
    const { durable } = node.storage(vault(number)).deposit(ORE, 1)
    if (number % MANY === MANY - 1) await mesh.passUntil(durable)
  }
  mesh.crash('a')
  const restarted = await mesh.start('a')
  Object.assign(mesh.tuning.dormancy!, { crowdedIdleMs: 100 })
  t.equal(sharedOf(restarted).sleepers.cells.stack?.cells, 40 * MANY)
})

t.test('a loader that outruns a packing waits for its commits, and a player does not', async (t) => {
  const { mesh, node } = await packed(t, { backlogCells: 100, bulkCells: 50, idleMs: 100 })
  const dormancy = coreOf(node).durableState.dormancy!
  const { disk } = coreOf(node).environment
  // The new pack gets no name until the test allows it, so the packing lasts.
  let open = (): void => undefined
  const gate = new Promise<void>((resolve) => {
    open = resolve
  })
  const rename = disk.rename.bind(disk)
  const renames = t.capture(disk, 'rename', (from: string, to: string) => gate.then(() => rename(from, to)))
  node.storage(vault(0)).deposit(ORE, 1)
  await passUntil(mesh, () => renames.calls.length > 0)
  let loaded = 0
  const isDurableSoon = async (cells: number) => {
    for (const end = loaded + cells; loaded < end; loaded++) node.storage(`new-${loaded}`).deposit(ORE, 1)
    let isDurable = false
    const flushed = node.flush().then(() => {
      isDurable = true
    })
    await mesh.pass(500)
    const wasDurable = isDurable
    await mesh.passUntil(flushed)
    return wasDurable
  }
  t.same([await isDurableSoon(100), await isDurableSoon(100), await isDurableSoon(1)], [true, false, true])
  open()
  await mesh.passUntil(adminAccess(node).packImport())
  t.equal(dormancy.delayMs(100), 0)
  t.equal(node.storageIds().length, MANY + loaded)
})
