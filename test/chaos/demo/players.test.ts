import t from 'tap'
import { gameText } from '../../../src/base/model/items/game-text.js'
import { canonicalItemKey } from '../../../src/base/model/items/item-key.js'
import { SeededRandom } from '../../../src/base/util/seeded-random.js'
import { keyOf } from '../../../src/chaos/core/judge/books.js'
import { CARGOES, chestOf } from '../../../src/chaos/demo/chests.js'
import { unload } from '../../../src/chaos/demo/inventories.js'
import { BLOCKS, ENTITIES, LOOT_DATA_SOURCE, stackSizeOf } from '../../../src/chaos/demo/loot.js'
import { OwnShare, type PlannedOperation, Players, QUARRY } from '../../../src/chaos/demo/players.js'

t.test('players are seeded, bring real drops and take only their own', async (t) => {
  t.match(LOOT_DATA_SOURCE, /minecraft-data .*MIT/)
  t.ok(BLOCKS.length > 800 && ENTITIES.length > 50)
  const play = (seed: number) => {
    const share = new OwnShare()
    const players = new Players(new SeededRandom(seed), share, 20, 1)
    const held = new Map<string, number>()
    const all: PlannedOperation[] = []
    for (let tick = 0; tick < 200; tick++) {
      const operations = players.tick()
      all.push(...operations)
      for (const { kind, storage, item, amount } of operations) {
        if (kind === 'deposit') continue
        const left = (held.get(keyOf({ storage, item })) ?? 0) - amount
        if (left < 0) t.fail(`${item} was taken without having been brought`)
        held.set(keyOf({ storage, item }), left)
      }
      // What was brought in this tick may be taken in the next one: it has been acknowledged by then.
      for (const { kind, storage, item, amount } of operations) {
        if (kind === 'withdraw') continue
        share.add(storage, item, amount)
        held.set(keyOf({ storage, item }), (held.get(keyOf({ storage, item })) ?? 0) + amount)
      }
    }
    return all
  }
  const operations = play(7)
  t.ok(JSON.stringify(play(7)) === JSON.stringify(operations), 'the same seed, the same wishes')
  t.ok(JSON.stringify(play(8)) !== JSON.stringify(operations), 'another seed, others')
  t.ok(operations.every(({ amount }) => Number.isSafeInteger(amount) && amount > 0))
  const chests = new OwnShare()
  chests.add(chestOf('lobby-1', 1), 'minecraft:coal', 64)
  t.equal(chests.pick(new SeededRandom(1)), undefined, 'no player takes what transfers move')
  t.ok(operations.some(({ kind }) => kind === 'withdraw'))
  t.ok(
    operations.some(({ storage }) => storage === QUARRY) &&
      operations.some(({ storage }) => storage !== QUARRY),
  )
})

t.test('an inventory is one batch of tools and blocks', async (t) => {
  const act = unload()
  const random = new SeededRandom(1)
  const [first, second] = [act(random, new OwnShare()), act(random, new OwnShare())] as const
  t.ok(first.length >= 9 && first.every(({ inventory }) => inventory === 1))
  t.ok(second.every(({ inventory }) => inventory === 2))
  const items = [...first, ...second].map(({ item }) => item)
  t.ok(items.some((item) => item.includes('{damage:')))
  t.strictSame(
    items.map((item) => canonicalItemKey(gameText(item))),
    items,
    'players write them as the game does',
  )
})

t.test('builders send full stacks of items that blocks drop', async (t) => {
  const dropped = new Set(BLOCKS.flatMap(({ drops }) => drops.map(({ item }) => item)))
  t.ok(CARGOES.every((item) => dropped.has(item) && stackSizeOf(item) === 64))
})
