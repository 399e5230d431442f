import t, { type Test } from 'tap'
import type { DormancyLimits } from '../../../src/base/model/tuning.js'
import type { MeshNode } from '../../../src/index.js'
import { coreOf } from '../../../src/node/internals.js'
import { listStorages } from '../../../src/node/status/storage-scan.js'
import type { TestMesh } from '../../../src/testing.js'
import {
  awakeStorages,
  BOOK,
  contents,
  diskOf,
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

const copiesOf = (node: MeshNode) => packsOf(node).filter((name) => name.endsWith('.copy.tmp'))
const checksumOf = (node: MeshNode) => node.status().partitions[0]!.checksum

/** The vaults lie in two packs, and a last change is in neither. */
async function source(t: Test, limits: Partial<DormancyLimits> = {}) {
  const mesh = sleepyMesh(t, { packGrowth: 0, ...limits })
  const a = await mesh.start('a', { worlds: ['w'] })
  stock(a)
  a.storage('chest', { world: 'w' }).deposit(BOOK, 2)
  await untilAsleep(mesh, a)
  for (let number = 1; number < VAULTS; number++) a.storage(vault(number)).tryWithdraw(ORE, 1)
  await untilAsleep(mesh, a)
  Object.assign(mesh.tuning.dormancy!, { idleMs: 3_600_000 })
  await mesh.passUntil(a.storage(vault(0)).tryWithdraw(ORE, 1)!.durable)
  return { mesh, a }
}

function recordLog() {
  const lines: string[] = []
  const note = (_: object, line: string) => void lines.push(line)
  return { lines, logger: { debug: note, info: note, warn: note, error: note } }
}

async function passWhile(mesh: TestMesh, holds: () => boolean): Promise<void> {
  for (let step = 0; holds(); step++) {
    if (step > 100_000) throw new Error(`${holds} still holds`)
    await mesh.pass(0.25)
  }
}

t.test(
  'a new server takes the packs of its peer, for worlds too, and gets only the rest as deltas',
  async (t) => {
    const { mesh, a } = await source(t)
    const b = await mesh.start('b', { worlds: ['w'] })
    const changes = b.storage(vault(3)).changes()
    await passWhile(mesh, () => !b.status().copying?.bytes)
    t.equal(b.status().copying?.source, 'a')
    await mesh.passUntil(b.ready)
    t.equal(b.status().copying, undefined)
    t.same(packsOf(b), packsOf(a))
    t.equal(packsOf(b).length, 3)
    t.same(awakeStorages(b), [vault(3)])
    t.equal((await mesh.passUntil(changes.next())).value?.quantity, 102n)
    t.same(contents(b), stocked(1))
    t.equal(b.item([...b.storage('chest', { world: 'w' }).items()][0]!.item).text, b.item(BOOK).text)
    b.storage(vault(3)).deposit(ORE, 103, { operationId: 'first-3' })
    t.same(contents(b), stocked(1), 'operation ids have come too')
    await mesh.passUntil(a.flush('STRONG'))
    t.equal((await mesh.passUntil(b.audit.mesh())).outcome, 'balanced')
    await mesh.passUntil(a.stop())
    mesh.crash('b', { losePower: true })
    t.same(contents(await mesh.start('b')), stocked(1))
  },
)

t.test(
  'a deposit that a new server makes during its copy counts once, also if the packs have it',
  async (t) => {
    const { mesh, a } = await source(t)
    const b = await mesh.start('b')
    b.storage(vault(0)).deposit(ORE, 1)
    // The first attempt fails once the source has packed the deposit.
    const { lender } = coreOf(a).gossip
    const receive = lender.receive
    lender.receive = () => undefined
    await passUntil(mesh, () => a.storage(vault(0)).quantity(ORE) === 100n)
    await mesh.passUntil(coreOf(a).durableState.packImport())
    lender.receive = receive
    await mesh.passUntil(b.ready)
    t.equal(sharedOf(b).sleepers.cells.droppedWriters().length, 1)
    t.equal(b.storage(vault(0)).quantity(ORE), 100n)
    await mesh.pass(1_000)
    t.equal(checksumOf(b), checksumOf(a))
    mesh.crash('b')
    t.equal((await mesh.start('b')).storage(vault(0)).quantity(ORE), 100n)
  },
)

t.test('a deposit that still waits for its number survives the arrival of cells with grants', async (t) => {
  const mesh = sleepyMesh(t)
  const a = await mesh.start('a')
  const b = await mesh.start('b')
  a.storage('v').deposit(ORE, 10)
  await mesh.pass(500)
  await mesh.passUntil(b.storage('v').take(ORE, 3))
  await mesh.pass(500)
  await untilAsleep(mesh, a, b)
  await mesh.start('c')
  mesh.crash('c')
  // After a restart, numbering waits for the peers for longer than the copy takes.
  const c = await mesh.start('c')
  c.storage('v').deposit(ORE, 5)
  await mesh.passUntil(c.ready)
  t.equal(packsOf(c).length, 1)
  t.equal(c.storage('v').quantity(ORE), 12n)
  t.equal(c.storage('v').tryWithdraw(ORE, 6), undefined)
})

for (const fault of ['a loss of power', 'a stop', 'a full disk', 'the loss of the source'] as const)
  t.test(`${fault} at any step of an installation leaves all of the image or none`, async (t) => {
    const outcomes = new Set<boolean>()
    for (let steps = 0, isUnderWay = true; isUnderWay; steps += 3)
      await t.test(`after ${steps} steps`, async (t) => {
        const { mesh } = await source(t, { pageBytes: 16_384 })
        let b = await mesh.start('b')
        await passWhile(mesh, () => b.status().copying?.phase !== 'checking')
        await passWhile(mesh, () => b.status().copying?.phase === 'checking')
        for (let step = 0; step < steps; step++) await mesh.pass(0.25)
        isUnderWay = b.status().copying !== undefined
        if (fault === 'a full disk') {
          Object.assign(mesh.tuning.dormancy!, { idleMs: 100 })
          diskOf(b).full = true
          await mesh.pass(500)
          diskOf(b).full = false
          await mesh.passUntil(b.ready)
          t.same(contents(b), stocked(1))
          await untilAsleep(mesh, b)
          const { shelf } = coreOf(b).durableState.dormancy!
          t.equal(packsOf(b).length, shelf.filesOf(sharedOf(b)).length, 'it packs, and keeps no unused copy')
          return
        }
        mesh.crash('a')
        if (fault === 'the loss of the source') await mesh.pass(500)
        if (fault === 'a stop') await mesh.passUntil(b.stop())
        else mesh.crash('b', { losePower: true })
        b = await mesh.start('b')
        const hasImage = [...listStorages(coreOf(b))].length > 0
        outcomes.add(hasImage)
        t.same(contents(b), hasImage ? stocked(1) : stocked().map(() => [0n, 0n, 0n]))
        const back = await mesh.start('a')
        await passUntil(mesh, () => checksumOf(b) === checksumOf(back))
        t.same([contents(b), copiesOf(b)], [stocked(1), []])
      })
    if (fault === 'a loss of power') t.same([...outcomes], [false, true])
  })

t.test(
  'a copy goes on where it was after a restart, and with another source that has the same packs',
  async (t) => {
    const { mesh, a } = await source(t)
    const b = await mesh.start('b')
    await mesh.passUntil(b.ready)
    let c = await mesh.start('c')
    await passWhile(mesh, () => copiesOf(c).length < 2)
    const { bytes, source: first, totalBytes } = c.status().copying!
    mesh.crash('c')
    mesh.crash(first)
    const other = coreOf(first === 'a' ? b : a)
    const reads = other.durableState
      .dormancy!.shelf.filesOf(other.durableState.partitions.shared)
      .map((file) => t.capture(file, 'load', file.load))
    c = await mesh.start('c')
    await mesh.passUntil(c.ready)
    t.ok(bytes > 0 && bytes < totalBytes)
    t.same(
      reads.map(({ calls }) => calls.some(({ args }) => args[1] === 96)),
      [true, false],
      'only the lower pack is read',
    )
    t.same([contents(c), copiesOf(c)], [stocked(1), []])
  },
)

t.test('damaged packs are refused with a clear message, and another source is tried', async (t) => {
  const { mesh, a } = await source(t)
  const b = await mesh.start('b')
  await mesh.passUntil(b.ready)
  const { lines, logger } = recordLog()
  const c = await mesh.start('c', { logger })
  await passWhile(mesh, () => !c.status().copying)
  const bad = c.status().copying!.source
  const { durableState } = coreOf(bad === 'a' ? a : b)
  const [file] = durableState.dormancy!.shelf.filesOf(durableState.partitions.shared)
  const load = file!.load.bind(file)
  file!.load = async (start, length) =>
    Buffer.from(await load(start, length)).fill(7, 20, start === 0 ? 21 : 20)
  await mesh.passUntil(c.ready)
  // A copy also begins anew when two servers have dialled each other, and one link replaces the other.
  t.same(
    lines.filter((line) => /packs .*(are refused|were copied)/.test(line)),
    [
      `the copied packs of ${bad} are refused: the frame at byte 16 fails its checksum. Check the disk of ${bad}. This server loads in another way`,
      'the packs of a peer were copied',
    ],
  )
  t.same([contents(c), copiesOf(c)], [stocked(1), []])
})

t.test('a server loads by deltas if it has no disk, or if its only source never answers', async (t) => {
  const { mesh, a } = await source(t)
  const requests = t.capture(coreOf(a).gossip.lender, 'receive', () => undefined)
  const diskless = await mesh.start('b', { dataDir: undefined, durability: 'memory' } as never)
  await mesh.passUntil(diskless.ready)
  t.equal(requests.calls.length, 0)
  await mesh.passUntil(diskless.stop())
  const c = await mesh.start('c')
  await mesh.passUntil(c.ready, { timeoutMs: 120_000 })
  t.ok(requests.calls.length > 0)
  t.same([contents(diskless), contents(c)], [stocked(1), stocked(1)])
})

t.test('items that were spent and collected after the last packing do not return in a copy', async (t) => {
  const mesh = sleepyMesh(t)
  const a = await mesh.start('a')
  a.storage('spent').deposit(GOLD, 5)
  a.storage('kept').deposit(GOLD, 1)
  await untilAsleep(mesh, a)
  Object.assign(mesh.tuning.dormancy!, { idleMs: 3_600_000, worthPackingCells: 1_000 })
  a.storage('spent').tryWithdraw(GOLD, 5)
  await passUntil(mesh, () => sharedOf(a).ownReplica.removedTo > 0)
  const b = await mesh.start('b')
  await mesh.passUntil(b.ready)
  t.same(packsOf(b), packsOf(a))
  t.same([b.storage('spent').quantity(GOLD), b.storage('kept').quantity(GOLD)], [0n, 1n])
})

/** Holds a new server back between the snapshot of its installation and the attaching of its packs. */
async function beforeAttaching(mesh: TestMesh, node: MeshNode): Promise<() => void> {
  const { shelf } = coreOf(node).durableState.dormancy!
  const attach = shelf.attach.bind(shelf)
  let goOn: (() => void) | undefined
  shelf.attach = async (...args) => {
    shelf.attach = attach
    await new Promise<void>((resolve) => {
      goOn = resolve
    })
    return attach(...args)
  }
  await passUntil(mesh, () => goOn !== undefined)
  return goOn!
}

t.test('a stop keeps the images that are durable but not merged yet', async (t) => {
  const { mesh } = await source(t)
  let b = await mesh.start('b', { worlds: ['w'] })
  const goOn = await beforeAttaching(mesh, b)
  mesh.crash('a')
  const stopped = b.stop()
  await mesh.pass(10_000)
  goOn()
  await mesh.passUntil(stopped)
  b = await mesh.start('b', { worlds: ['w'] })
  t.same([contents(b), b.storage('chest', { world: 'w' }).visible(BOOK)], [stocked(1), 2n])
})

t.test(
  'the packed cells of a server whose retirement ends during an installation do not count',
  async (t) => {
    const mesh = sleepyMesh(t)
    const [, b] = [await mesh.start('a'), await mesh.start('b'), await mesh.start('c')]
    const [d, stale] = [await mesh.start('d'), await mesh.start('stale')]
    const retiredAt = (node: MeshNode) => coreOf(node).durableState.partitions.gone.retired.size
    d.storage('left').deposit(ORE, 3)
    await mesh.pass(15_000)
    const disk = diskOf(stale)
    const backup = disk.image()
    // With `a`, the successor of `d`, goes the only cell that says that `d` may be dropped.
    for (const [before, server] of ['d', 'a'].entries()) {
      mesh.crash(server)
      await mesh.pass(15_000)
      await mesh.passUntil(b.members.retire([server], { timeoutMs: 60_000 }))
      await passUntil(mesh, () => retiredAt(b) > before)
    }
    mesh.crash('stale')
    disk.restore(backup)
    for (const server of ['b', 'c']) mesh.cut(server, 'stale')
    await mesh.start('stale')
    const e = await mesh.start('e')
    for (const server of ['b', 'c']) mesh.cut(server, 'e')
    const goOn = await beforeAttaching(mesh, e)
    mesh.heal()
    await passUntil(mesh, () => retiredAt(e) === 2)
    goOn()
    await mesh.passUntil(e.ready)
    t.equal(e.storage('left').quantity(ORE), 3n)
  },
)

for (const isLost of [false, true])
  t.test(
    `a new server waits for a first peer that is copying, ${isLost ? 'unless it gives up' : 'and copies from it'}`,
    async (t) => {
      const { mesh, a } = await source(t)
      const b = await mesh.start('b')
      const { lender } = coreOf(a).gossip
      const { receive } = lender
      lender.receive = () => undefined
      await passWhile(mesh, () => !b.status().copying)
      const { lines, logger } = recordLog()
      const c = await mesh.start('c', { logger, peers: [b.address] })
      mesh.cut('a', 'c')
      await mesh.pass(1_000)
      if (!isLost) lender.receive = receive
      await mesh.passUntil(c.ready, { timeoutMs: 120_000 })
      t.equal(lines.includes('the packs of a peer were copied'), !isLost)
      t.same(contents(c), stocked(1))
    },
  )
