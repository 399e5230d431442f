import { deepStrictEqual } from 'node:assert'
import t, { type Test } from 'tap'
import { SeededRandom } from '../../../src/base/util/seeded-random.js'
import type { ItemPage, Storage } from '../../../src/index.js'
import { WithdrawalDriver } from '../../../src/items/withdrawals/withdrawal-driver.js'
import { virtualMesh } from '../../node/virtual-mesh.js'

const ITEMS = ['clay', 'coal', 'dirt', 'sand', 'stone', 'wheat']
const QUERY = { sort: 'quantity', limit: 5 } as const

/** Compares each page with a fresh listing of the same turn. */
function openWindow(t: Test, storage: Storage): { page?: ItemPage } {
  const window: { page?: ItemPage } = {}
  const draw = async () => {
    for await (const page of storage.watch(QUERY)) {
      window.page = page
      deepStrictEqual(page, await storage.list(QUERY))
    }
  }
  draw().catch((error) => t.error(error))
  return window
}

t.test('a window describes only the item that has changed', async (t) => {
  const mesh = virtualMesh(t)
  const chest = (await mesh.start('a')).storage('chest')
  for (const item of ITEMS) chest.deposit(item, 10)
  const pages = chest.watch(QUERY)
  await mesh.passUntil(pages.next())
  const described = t.capture(WithdrawalDriver.prototype, 'holders', WithdrawalDriver.prototype.holders)
  chest.deposit('dirt', 1)
  const { value: page } = await mesh.passUntil(pages.next())
  t.equal(new Set(described().map(({ args }) => args[0])).size, 1)
  t.same(page, await mesh.passUntil(chest.list(QUERY)))
})

t.test('a window equals a fresh listing through moves, grants, a split and a retirement', async (t) => {
  const mesh = virtualMesh(t)
  const nodes = [await mesh.start('a'), await mesh.start('b', { keeper: true }), await mesh.start('c')]
  const chests = nodes.map((node) => node.storage('chest'))
  for (const chest of chests) for (const item of ITEMS) chest.deposit(item, 10)
  const window = openWindow(t, chests[0]!)
  await mesh.pass(100)
  const random = new SeededRandom(1)
  const play = async (servers: number) => {
    for (let step = 0; step < 12; step++) {
      const [chest, item] = [random.pick(chests.slice(0, servers)), random.pick(ITEMS)]
      if (random.chance(0.5)) chest.deposit(item, random.integer(1, 9))
      else await mesh.passUntil(chest.take(item, random.integer(1, 9)))
      await mesh.pass(900)
    }
  }
  const hasLocked = () => window.page!.entries.some(({ locked }) => locked)
  await play(3)
  for (const server of ['a', 'c']) mesh.cut('b', server)
  await play(3)
  // The failure detector needs longer than that play.
  await mesh.pass(10_000)
  t.ok(hasLocked())
  mesh.heal()
  await play(3)
  mesh.crash('c')
  await play(2)
  await mesh.passUntil(nodes[0]!.members.retire(['c']))
  await play(2)
  t.notOk(hasLocked())
})
