import t, { type Test } from 'tap'
import { DiskError } from '../../../src/base/model/errors.js'
import { type MeshNode, StorageDamagedError } from '../../../src/index.js'
import { coreOf } from '../../../src/node/internals.js'
import type { TestMesh } from '../../../src/testing.js'
import { ProcessDisk } from '../../../src/virtual/disk/process-disk.js'
import {
  awakeStorages,
  contents,
  diskOf,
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

/** A server whose vaults sleep in a pack, and which has then durably taken one ore from each. */
async function changedAfterPacking(t: Test): Promise<[TestMesh, MeshNode]> {
  const mesh = sleepyMesh(t)
  const node = await mesh.start('a')
  stock(node)
  await untilAsleep(mesh, node)
  for (let number = 0; number < VAULTS; number++) node.storage(vault(number)).tryWithdraw(ORE, 1)
  await mesh.passUntil(node.flush())
  return [mesh, node]
}

/** Like that, but the vaults lie above a larger pack, and the next pack takes in an upper one or stays above it. */
const changedOnAStack =
  (packGrowth: number) =>
  async (t: Test): Promise<[TestMesh, MeshNode]> => {
    const mesh = sleepyMesh(t, { packGrowth })
    const node = await mesh.start('a')
    for (let number = 0; number < 40; number++) node.storage(`bottom-${number}`).deposit(GOLD, FORTUNE)
    await untilAsleep(mesh, node)
    stock(node)
    node.storage('middle').deposit(ORE, 1)
    await untilAsleep(mesh, node)
    for (let number = 0; number < VAULTS; number++) node.storage(vault(number)).tryWithdraw(ORE, 1)
    await mesh.passUntil(node.flush())
    return [mesh, node]
  }

/** Lets time pass in steps that are shorter than a call of the disk, until packing has lasted that many of them. */
async function intoPacking(mesh: TestMesh, node: MeshNode, steps: number): Promise<boolean> {
  const { durableState } = coreOf(node)
  while (!durableState.isSnapshotting) await mesh.pass(1)
  for (let step = 0; step < steps && durableState.isSnapshotting; step++) await mesh.pass(0.25)
  return durableState.isSnapshotting
}

function flipBit(node: MeshNode, position: number): void {
  diskOf(node)
    .get(`/data/${packsOf(node)[0]}`)
    .flipBit(position, 3)
}

const indexOf = (node: MeshNode) => sharedOf(node).sleepers.cells.stack!.packs[0]!.index

const ONE_PACK = { what: 'packing', prepare: changedAfterPacking, storages: VAULTS, packs: 1 }
const STACKING = { what: 'stacking', prepare: changedOnAStack(0), storages: VAULTS + 41, packs: 3 }
const MERGING = {
  what: 'merging the upper packs',
  prepare: changedOnAStack(0.5),
  storages: VAULTS + 41,
  packs: 2,
}

for (const [fault, { packs, prepare, storages, what }] of [
  ['a kill', ONE_PACK],
  ['a loss of power', ONE_PACK],
  ['a loss of power', STACKING],
  ['a loss of power', MERGING],
  ['a full disk', ONE_PACK],
  ['a stop', ONE_PACK],
] as const) {
  t.test(`${fault} at any step of ${what} and of its snapshot loses nothing`, async (t) => {
    const seenFiles = new Set<string>()
    for (let steps = 0, isUnderWay = true; isUnderWay; steps++) {
      await t.test(`after ${steps} steps`, async (t) => {
        const [mesh, node] = await prepare(t)
        isUnderWay = await intoPacking(mesh, node, steps)
        const disk = diskOf(node)
        seenFiles.add(
          disk
            .list('/data')
            .join()
            .replace(/[0-9a-f]{8,}/g, ''),
        )
        if (fault === 'a full disk') {
          disk.full = true
          await mesh.pass(500)
          t.same(contents(node), stocked(1))
          disk.full = false
        }
        if (fault === 'a stop') await mesh.passUntil(node.stop())
        else mesh.crash('a', { losePower: fault !== 'a kill' })
        const restarted = await mesh.start('a')
        t.same(contents(restarted), stocked(1))
        await untilAsleep(mesh, restarted)
        t.equal(restarted.storageIds().length, storages)
        t.equal(packsOf(restarted).length, packs, 'no unfinished or replaced pack stays')
      })
    }
    t.ok(seenFiles.size >= 5, 'the steps met the directory in all its stages')
  })
}

t.test('a damaged block or page is rebuilt from the other copy, and the pack is written anew', async (t) => {
  for (const part of ['block', 'page'] as const) {
    await t.test(part, async (t) => {
      const [mesh, node] = await changedAfterPacking(t)
      await untilAsleep(mesh, node)
      const [damaged] = packsOf(node)
      const { blocks, writers } = indexOf(node)
      const starts = part === 'block' ? blocks.starts : writers[0]!.starts
      for (const frame of [2, 3]) flipBit(node, starts[frame]! + 1)
      mesh.crash('a')
      const restarted = await mesh.start('a')
      t.same(contents(restarted), stocked(1))
      const peer = await mesh.start('b')
      await mesh.passUntil(peer.ready)
      t.same(contents(peer), stocked(1))
      await passUntil(mesh, () => !packsOf(restarted).includes(damaged!))
    })
  }
})

t.test('a server finds damage that no call has met', async (t) => {
  const [mesh, node] = await changedAfterPacking(t)
  await untilAsleep(mesh, node)
  const [damaged] = packsOf(node)
  flipBit(node, indexOf(node).blocks.starts[7]!)
  mesh.crash('a')
  const restarted = await mesh.start('a')
  await passUntil(mesh, () => !packsOf(restarted).includes(damaged!))
  t.same(awakeStorages(restarted), [])
  t.same(contents(restarted), stocked(1))
})

t.test('with both copies damaged, calls on that storage fail and the others go on', async (t) => {
  const [mesh, node] = await changedAfterPacking(t)
  const peer = await mesh.start('b')
  await mesh.passUntil(peer.ready)
  await untilAsleep(mesh, node)
  const { blocks, writers } = indexOf(node)
  flipBit(node, blocks.starts[0]!)
  for (const start of writers[0]!.starts.slice(0, -1)) flipBit(node, start)
  mesh.crash('a')
  const restarted = await mesh.start('a')
  const refusal = { code: 'STORAGE_DAMAGED', storage: vault(0), message: /rejoin/ }
  const lost = restarted.storage(vault(0))
  t.throws(() => lost.quantity(ORE), refusal)
  t.throws(() => lost.deposit(ORE, 1), StorageDamagedError)
  await t.rejects(mesh.passUntil(lost.preload()), refusal)
  t.throws(() => lost.fitting(restarted.item(ORE), 1), refusal, 'no container is emptied for such a deposit')

  peer.storage(vault(0)).deposit(ORE, 5)
  peer.storage(vault(0)).withdrawNow(ORE, 50, { mode: 'optimistic' })
  peer.storage(vault(1)).deposit(ORE, 5)
  await passUntil(mesh, () => restarted.storage(vault(1)).quantity(ORE) === 105n)
  t.throws(() => lost.quantity(ORE), refusal, 'cells from a peer do not make it look small')
  t.match(await mesh.passUntil(peer.storage(vault(2)).take(ORE, 10)), { amount: 10n })
  t.not((await mesh.passUntil(restarted.audit.mesh())).outcome, 'balanced')
  t.equal(restarted.storageIds().length, VAULTS)

  // The peer's copy is sound, so it must not be the one that runs the transfer.
  await mesh.passUntil(peer.stop())
  const anchor = (number: number) =>
    mesh.passUntil(
      restarted.anchors.create({ storage: vault(number), world: 'w', position: { x: number, y: 0, z: 0 } }),
    )
  const ends = { from: (await anchor(3)).id, to: (await anchor(0)).id }
  await mesh.passUntil(restarted.transfers.create({ ...ends, items: ['*'], rate: 1_000 }))
  await mesh.pass(3_000)
  t.equal(restarted.storage(vault(3)).quantity(ORE), 102n, 'a transfer into it moves nothing')
  await mesh.passUntil((await mesh.start('b')).ready)
  await t.resolves(mesh.passUntil(restarted.stop({ depart: true })))
})

t.test(
  'a cell that arrives during a passing fault of the disk never counts beside the one that it replaces',
  async (t) => {
    const mesh = sleepyMesh(t)
    const a = await mesh.start('a')
    const b = await mesh.start('b')
    b.storage('v').deposit(ORE, 100)
    await mesh.pass(1_000)
    await untilAsleep(mesh, a)
    const { source } = sharedOf(a).sleepers.cells.stack!.packs[0]!
    const { read } = source
    source.read = () => undefined
    b.storage('v').deposit(ORE, 1)
    await mesh.pass(500)
    source.read = read
    await mesh.pass(5_000)
    t.throws(() => a.storage('v').quantity(ORE), { code: 'STORAGE_DAMAGED', message: /restart/ })
    await mesh.passUntil(a.stop())
    t.equal((await mesh.start('a')).storage('v').quantity(ORE), 101n)
  },
)

t.test('a pack without its journal stops the start, and stays', async (t) => {
  const [mesh, node] = await changedAfterPacking(t)
  await untilAsleep(mesh, node)
  mesh.crash('a')
  const disk = diskOf(node)
  for (const name of disk.list('/data')) if (/\.(log|snap)$/.test(name)) disk.remove(`/data/${name}`)
  for (const attempt of ['first', 'second'])
    await t.rejects(mesh.start('a'), { code: 'JOURNAL_DAMAGED' }, attempt)
  t.equal(packsOf(node).length, 1)
})

t.test('a new server whose first journal write fails writes no pack, and can start again', async (t) => {
  const mesh = sleepyMesh(t)
  stock(await mesh.start('a', { dormantStorages: false }))
  const { openAppend } = ProcessDisk.prototype
  const failing = t.capture(
    ProcessDisk.prototype,
    'openAppend',
    async function (this: ProcessDisk, path: string) {
      const file = await openAppend.call(this, path)
      if (!path.includes('journal-')) return file
      const append = file.append.bind(file)
      file.append = async (chunks, options) => {
        if (file.size === 0) return append(chunks, options)
        await mesh.pass(1_000)
        throw new DiskError('input/output error')
      }
      return file
    },
  )
  const node = await mesh.start('b')
  await mesh.pass(5_000)
  failing.restore()
  t.match(coreOf(node).durableState, { journalStatus: 'failed', durablePosition: 0 })
  t.strictSame(contents(node), stocked(), 'it has merged something to pack')
  t.same(packsOf(node), [])
  mesh.crash('b', { losePower: true })
  const again = await mesh.start('b')
  await mesh.passUntil(again.ready)
  t.strictSame(contents(again), stocked())
})

t.test('a pack that is missing, or whose index is damaged, stops the start', async (t) => {
  for (const fault of ['missing', 'index'] as const) {
    await t.test(fault, async (t) => {
      const [mesh, node] = await changedAfterPacking(t)
      await untilAsleep(mesh, node)
      const path = `/data/${packsOf(node)[0]}`
      if (fault === 'missing') diskOf(node).remove(path)
      else flipBit(node, diskOf(node).get(path).size - 9)
      mesh.crash('a')
      await t.rejects(mesh.start('a'), { code: 'JOURNAL_DAMAGED', file: path })
    })
  }
})

t.test('a pack that is deleted under a running server is reported and rewritten', async (t) => {
  const mesh = sleepyMesh(t)
  const node = await mesh.start('a')
  stock(node)
  await untilAsleep(mesh, node)
  const { durableState, environment } = coreOf(node)
  const dormancy = durableState.dormancy!
  const file = `/data/${packsOf(node)[0]}`
  await mesh.passUntil(environment.disk.remove(file))
  t.same(await mesh.passUntil(dormancy.findDeleted().then(() => dormancy.faults())), [
    { file, fault: 'deleted' },
  ])
  await passUntil(mesh, () => dormancy.faults().length === 0 && !durableState.isSnapshotting)
  mesh.crash('a')
  t.same(contents(await mesh.start('a')), stocked())
})

t.test('a stop rewrites a deleted pack that nobody has noticed', async (t) => {
  const mesh = sleepyMesh(t)
  const node = await mesh.start('a')
  stock(node)
  await untilAsleep(mesh, node)
  await mesh.passUntil(coreOf(node).environment.disk.remove(`/data/${packsOf(node)[0]}`))
  await mesh.passUntil(node.stop())
  t.same(contents(await mesh.start('a')), stocked())
})
