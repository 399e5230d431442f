import t, { type Test } from 'tap'
import type { DormancyLimits } from '../../../src/base/model/tuning.js'
import { adminAccess } from '../../../src/node/access/admin.js'
import { coreOf } from '../../../src/node/internals.js'
import { scanHoldings } from '../../../src/node/status/storage-scan.js'
import {
  awakeStorages,
  contents,
  FORTUNE,
  GOLD,
  ORE,
  packsOf,
  sharedOf,
  sleepyMesh,
  stock,
  stocked,
  VAULTS,
  vault,
} from './vaults.js'

/** A server whose storages have just been filled, and will not be idle for an hour. */
async function loaded(t: Test, limits: Partial<DormancyLimits> = {}) {
  const mesh = sleepyMesh(t, { idleMs: 3_600_000, bulkCells: 256, worthPackingCells: 30, ...limits })
  const node = await mesh.start('a')
  stock(node)
  await mesh.passUntil(node.flush())
  return { mesh, node }
}

for (const [title, limits, packs] of [
  ['a stop after a load packs the storages in use', {}, 1],
  ['a stop after few changes packs nothing', { worthPackingCells: 1_000 }, 0],
  ['a stop whose time is up packs nothing', { stopMs: 0 }, 0],
] as const)
  t.test(title, async (t) => {
    const { mesh, node } = await loaded(t, limits)
    await mesh.passUntil(node.stop())
    t.equal(packsOf(node).length, packs)
    const restarted = await mesh.start('a')
    t.equal(awakeStorages(restarted).length, packs > 0 ? 0 : VAULTS)
    t.same(contents(restarted), stocked())
  })

t.test('a departure after a load neither packs nor snapshots, and the server can join again', async (t) => {
  const { mesh, node } = await loaded(t)
  const leaving = await mesh.start('b', { role: 'member' })
  await mesh.passUntil(leaving.ready)
  await mesh.pass(5_000)
  const { disk } = coreOf(leaving).environment
  const files = async () =>
    (await mesh.passUntil(disk.list('/data'))).filter((name) => /^(pack|snapshot)/.test(name))
  const before = await files()
  const { notLeft } = await mesh.passUntil(leaving.stop({ depart: true }))
  t.equal(notLeft, undefined)
  t.same(packsOf(leaving), [])
  t.same(await files(), before)
  await mesh.pass(5_000)
  const returned = await mesh.start('b')
  await mesh.passUntil(returned.ready)
  for (const each of [node, returned]) t.same(contents(each), stocked())
})

t.test('a stop on a slow machine packs the storages for which it has time', async (t) => {
  const { mesh, node } = await loaded(t)
  const { clock } = coreOf(node).environment
  const { cells } = sharedOf(node).sleepers
  const captures = t.capture(cells, 'replacing', cells.replacing)
  const virtualMs = clock.monotonicMs.bind(clock)
  t.capture(clock, 'monotonicMs', () => virtualMs() + 2_500 * captures.calls.length)
  await mesh.passUntil(node.stop())
  t.equal(cells.stack?.cells, 9, 'three vaults of three kinds are packed')
  t.equal(packsOf(node).length, 1)
  t.same(contents(await mesh.start('a')), stocked())
})

t.test('an import is packed at its end, and the replay of later changes wakes nothing', async (t) => {
  const { mesh, node } = await loaded(t)
  t.equal(await mesh.passUntil(adminAccess(node).packImport()), true)
  for (let number = 0; number < VAULTS; number++)
    await mesh.passUntil(node.storage(vault(number)).tryWithdraw(ORE, 1)!.durable)
  mesh.crash('a')
  const restarted = await mesh.start('a')
  t.same(awakeStorages(restarted), [])
  t.same(contents(restarted), stocked(1))
})

t.test('the supply is summed from blocks, under the present names', async (t) => {
  const { mesh, node } = await loaded(t)
  await mesh.passUntil(node.stop())
  const restarted = await mesh.start('a')
  const { itemNames, storages } = adminAccess(restarted)
  const scanAsleep = () =>
    Array.from(scanHoldings(storages), (holding) => {
      if (awakeStorages(restarted).length > 0) t.fail('a storage is awake')
      return holding
    })
  t.equal(scanAsleep().length, 3 * VAULTS)
  itemNames.replace([{ from: ORE, to: GOLD }])
  itemNames.setCurrent(true)
  const asleep = scanAsleep()
  t.match(asleep[0], { place: { storage: vault(0) }, item: GOLD, quantity: FORTUNE + 100n })
  contents(restarted)
  t.same(
    [...scanHoldings(storages)].filter(({ quantity }) => quantity > 0),
    asleep,
  )
})
