import assert from 'node:assert/strict'
import fc from 'fast-check'
import t from 'tap'
import { ITEM_FILTER, type ItemFilter, itemTest } from '../../../src/items/storage/item-filter.js'
import {
  checkItemQuery,
  cursorOf,
  firstPlaces,
  type ItemPlace,
  type ItemQuery,
} from '../../../src/items/storage/item-listing.js'
import type { CellRow } from '../../../src/state/model/rows.js'
import { CellTable } from '../../../src/state/table/cell-table.js'
import { TestMesh } from '../../../src/testing.js'

const KEYS = [
  'minecraft:bow{damage:5}',
  'minecraft:diamond',
  'minecraft:diamond_sword',
  'minecraft:diamond_sword{damage:5,enchantments:{sharpness:3}}',
  'minecraft:diamond_sword{damage:5b}',
  'minecraft:iron_sword{custom_name:"damage",lore:["a{b}"]}',
  'rust:"Metal {Pipe}"',
  'shop:coins',
]

const found = (filter: ItemFilter) => {
  const test = itemTest(filter, 'minecraft')
  return KEYS.filter((key) => !test || test.matches(key)).map((key) => KEYS.indexOf(key))
}

t.test('filters', async (t) => {
  const cases: [ItemFilter, number[]][] = [
    [{}, [0, 1, 2, 3, 4, 5, 6, 7]],
    [{ prefix: 'minecraft:diamond' }, [1, 2, 3, 4]],
    [{ items: ['*_sword'] }, [2, 3, 4, 5]],
    [{ items: ['diamond_sword', 'shop:*'] }, [2, 7]],
    [{ has: ['damage'] }, [0, 3, 4]],
    [{ has: ['minecraft:damage', 'enchantments'] }, [3]],
    [{ components: { damage: 5 } }, [0, 3]],
    [{ components: { 'minecraft:enchantments': { sharpness: 3 } } }, [3]],
    [{ components: { lore: ['a{b}'] }, prefix: 'minecraft:iron' }, [5]],
    [{ components: { damage: 6 } }, []],
  ]
  for (const [filter, expected] of cases) t.same(found(filter), expected, JSON.stringify(filter))
  t.same(Object.keys(ITEM_FILTER), ['prefix', 'search', 'items', 'has', 'components'])
  const bad: [ItemFilter, RegExp][] = [
    [{ prefix: 5 as never }, /^prefix: a text/],
    [{ items: [] }, /^items: a list/],
    [{ items: ['*{damage:5}'] }, /no pattern/],
    [{ has: 'damage' as never }, /^has: a list/],
    [{ has: [''] }, /^has: a list/],
    [{ components: 5 as never }, /an object expected/],
    [{ components: { damage: undefined as never } }, /damage: a value of type undefined/],
  ]
  for (const [filter, message] of bad)
    t.throws(() => itemTest(filter, 'minecraft'), { code: 'INVALID_ARGUMENT', message })
})

const noPause = async () => undefined

async function pagesOf(items: () => Iterable<ItemPlace>, query: ItemQuery): Promise<ItemPlace[][]> {
  const pages: ItemPlace[][] = []
  let next: string | undefined
  do {
    const { after, limit, order } = checkItemQuery({ ...query, ...(next !== undefined && { after: next }) })
    const { places } = await firstPlaces(items(), { order, after, count: limit + 1 }, undefined, noPause)
    pages.push(places.slice(0, limit))
    next = places.length > limit ? cursorOf(places[limit - 1]!) : undefined
  } while (next !== undefined)
  return pages
}

t.test('pages are the sorted list, cut', async (t) => {
  const quantity = fc.oneof(
    fc.integer({ min: 1, max: 3 }),
    fc.constantFrom(2 ** 53 - 1, 2n ** 53n, 2n ** 80n),
  )
  const place = fc.record({ key: fc.string({ minLength: 1, maxLength: 3 }), quantity })
  await fc.assert(
    fc.asyncProperty(
      fc.uniqueArray(place, { selector: ({ key }) => key, maxLength: 30 }),
      fc.integer({ min: 1, max: 9 }),
      fc.constantFrom('key' as const, 'quantity' as const),
      fc.boolean(),
      async (places, limit, sort, reverse) => {
        const expected = [...places].sort((left, right) => {
          const byKey = left.key < right.key ? -1 : 1
          if (sort === 'key' || left.quantity === right.quantity) return byKey
          return left.quantity > right.quantity ? -1 : 1
        })
        if (reverse) expected.reverse()
        // Some are met twice.
        const pages = await pagesOf(() => [...places, ...places.slice(0, 9)], { limit, sort, reverse })
        assert.deepEqual(pages.flat(), expected)
        assert.ok(pages.slice(0, -1).every(({ length }) => length === limit))
      },
    ),
  )
  t.pass('for every order and size')
})

t.test('a walk misses no item that stays, whatever comes and goes', async (t) => {
  const draws = fc.array(fc.record({ removes: fc.boolean(), which: fc.nat(40) }), { maxLength: 60 })
  fc.assert(
    fc.property(draws, (steps) => {
      const table = new CellTable()
      const namespace = table.namespace(0, 's')
      const add = (key: string) => {
        const entry = table.entry(namespace, key)
        return table.addCell(entry, 1 as never, true)
      }
      const cells = new Map<string, CellRow>(
        Array.from({ length: 20 }, (_, at) => [`k${at}`, add(`k${at}`)] as const),
      )
      const stays = new Set(cells.keys())
      const seen: string[] = []
      const walk = namespace.entries.fromTheEnd()
      for (const { removes, which } of steps) {
        const next = walk.next()
        if (next.done) break
        seen.push(table.keyOf(next.value))
        const key = `k${which}`
        if (removes && cells.has(key)) {
          table.removeCell(cells.get(key)!)
          cells.delete(key)
          stays.delete(key)
        } else if (!removes && !cells.has(key)) cells.set(key, add(key))
      }
      for (const entry of walk) seen.push(table.keyOf(entry))
      for (const key of stays) assert.ok(seen.includes(key), key)
    }),
  )
  t.pass('none was missed')
})

t.test('bad queries are refused', async (t) => {
  const bad: [object, RegExp][] = [
    [{ sorted: 'key' }, /unknown option sorted/],
    [{ sort: 'name' }, /no order name; key, quantity/],
    [{ reverse: 1 }, /reverse/],
    [{ limit: 0 }, /limit: a whole number of 1 to 10000/],
    [{ after: 'nonsense' }, /after: the `next`/],
    [{ after: Buffer.from('[1]').toString('base64url') }, /after: the `next`/],
    [{ level: 'MOST' }, /no level MOST/],
  ]
  for (const [query, message] of bad)
    t.throws(() => checkItemQuery(query as ItemQuery), { code: 'INVALID_ARGUMENT', message })
})

t.test('turning back from a page that has been emptied skips no item', async (t) => {
  await using mesh = new TestMesh()
  const node = await mesh.start('lobby')
  for (const order of [{}, { reverse: true }, { sort: 'quantity' }] as const) {
    const vault = node.storage(JSON.stringify(order))
    for (const item of 'abcdefgh') vault.deposit(item, 1)
    const list = (query: object) => mesh.passUntil(vault.list({ limit: 3, ...order, ...query }))
    const second = await list({ after: (await list({})).next })
    for (const { item } of (await list({ after: second.next })).entries) vault.withdrawNow(item, 1)
    const { previous } = await list({ after: second.next })
    t.strictSame((await list({ before: previous })).entries, second.entries)
  }
})
