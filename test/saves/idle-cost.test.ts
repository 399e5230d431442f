import t from 'tap'
import { Pacer } from '../../src/base/util/pacer.js'
import { memorySaves } from '../../src/index.js'
import { ItemView } from '../../src/items/storage/item-view.js'
import { TestMesh } from '../../src/testing.js'
import { Bag } from './carrier.js'

for (const predicts of [true, false])
  t.test(
    `a full output ${predicts ? 'with' : 'without'} spaceFor is asked little, and starts when it has space`,
    async (t) => {
      await using mesh = new TestMesh()
      const node = await mesh.start('farm')
      const place = { world: 'w', position: { x: 0, y: 1, z: 0 } }
      const anchor = await mesh.passUntil(
        node.anchors.create({ storage: 'base', world: 'w', position: { x: 0, y: 0, z: 0 } }),
      )
      await mesh.passUntil(
        node.containerTransfers.create({ ...place, anchor: anchor.id, direction: 'output' }),
      )
      for (let kind = 0; kind < 2_000; kind++) node.storage('base').deposit(`item_${kind}`, 64)
      let fuel = 'minecraft:item_1500'
      const hopper = Object.assign(new Bag(), { capacity: 5, items: { [fuel]: 5 } })
      let [calls, onlyFuel] = [0, true]
      const space = ({ text }: { text: string }) => {
        calls += 1
        return onlyFuel && text !== fuel ? 0 : hopper.spaceFor()
      }
      const attached = node.containers.attach(
        {
          contents: () => hopper.contents(),
          extract: () => 0,
          insert: (item, most) => hopper.insert(item, Math.min(most, space(item))),
          ...(predicts && { spaceFor: space }),
        },
        { ...place, scope: null },
      )
      await mesh.pass(5_000)
      calls = 0
      await mesh.pass(5_000)
      t.ok(calls <= 20 * 16, `${calls} calls in twenty rounds`)
      t.match(attached.progress(), [{ state: 'target-full', moved: 0n }])

      hopper.items[fuel] = 4
      await mesh.pass(1_000)
      t.equal(hopper.spaceFor(), 0, 'what it has used up is refilled')
      await mesh.pass(10_000)
      ;[hopper.capacity, onlyFuel] = [8, false]
      await mesh.pass(1_000)
      t.equal(hopper.spaceFor(), 0, 'so is space that appears without a change of the contents')
      await mesh.pass(10_000)
      ;[hopper.capacity, onlyFuel, fuel] = [9, true, 'minecraft:item_1400']
      attached.wake()
      await mesh.pass(4_000)
      t.equal(hopper.spaceFor(), 0, 'wake() searches all 2,000 kinds for a new recipe')
    },
  )

t.test('equal windows share a listing but not its objects, and each ends on the latest state', async (t) => {
  await using mesh = new TestMesh()
  const market = (await mesh.start('city')).storage('market')
  market.deposit('coal', 1)
  const shown: string[] = []
  for (let number = 0; number < 20; number++) {
    void (async () => {
      for await (const { entries } of market.watch(number === 0 ? { search: 'gold' } : { limit: 54 })) {
        shown[number] = entries.map(({ quantity }) => quantity).join()
        for (const entry of entries) Object.assign(entry, { quantity: 0n })
      }
    })()
    market.deposit('coal', 1)
    await mesh.pass(3)
  }
  const listings = t.capture(ItemView.prototype, 'list', ItemView.prototype.list)
  for (let change = 0; change < 500; change++) {
    market.deposit('coal', 1)
    await mesh.pass(2)
  }
  await mesh.pass(200)
  t.same(shown, ['', ...Array(19).fill('521')])
  t.ok(listings.calls.length <= 45, `${listings.calls.length} listings for twenty intervals`)
})

t.test('a pacer admits a few jobs in each turn, in their order', async (t) => {
  const turns: (() => void)[] = []
  const pacer = new Pacer({ soon: (task) => void turns.push(task) }, 2)
  const begun: number[] = []
  for (const job of [1, 2, 3, 4, 5]) void pacer.admit().then(() => begun.push(job))
  for (const expected of [[1, 2], [3, 4], [5]]) {
    await Promise.resolve()
    t.same(begun.splice(0), expected)
    turns.shift()!()
  }
  t.same(turns, [])
})

t.test('a move that the game saves itself is written once', async (t) => {
  const mesh = new TestMesh()
  t.teardown(() => mesh.stop())
  const saves = memorySaves()
  let writes = 0
  const of: typeof saves.of = (id) => {
    const store = saves.of(id)
    const write: typeof store.write = async (save, context) => {
      writes += 1
      await mesh.after(100)
      return store.write(save, context)
    }
    return { ...store, write }
  }
  const create = () => ({ bag: { coal: 64 } })
  const player = { create, inventory: (hero: ReturnType<typeof create>) => hero.bag, store: { ...saves, of } }
  const { session } = await mesh.passUntil((await mesh.startServer('lobby', { player })).logIn('ann'))
  writes = 0
  for (let move = 0; move < 10; move++) {
    session.storage('vault').insert('coal', 1)
    await mesh.passUntil(session.save())
    await mesh.pass(150)
  }
  t.equal(writes, 10)
})
