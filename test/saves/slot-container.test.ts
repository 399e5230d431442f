import fc from 'fast-check'
import t from 'tap'
import { prepareItem } from '../../src/base/model/items/item-key.js'
import { type SlotMapping, slotContainer } from '../../src/index.js'

type Slot = { id: number; count: number; isWorn?: boolean }
const item = (id: number) => prepareItem(`game:${id}`)
/** An item's number is also its stack size. */
const MAPPING: SlotMapping<Slot> = {
  size: 4,
  read: ({ count, id }) => ({ item: `game:${id}`, amount: count }),
  make: ({ id }, count, { before }) => ({ ...before, id: Number(id.slice(5)), count }),
  stackSize: ({ id }) => id,
}

t.test('partial stacks are filled first, and keep their other fields', async (t) => {
  const slots = [null, { id: 8, count: 7, isWorn: true }, { id: 1, count: 1 }]
  t.equal(slotContainer<Slot>(slots, MAPPING).insert(item(8), 12), 12)
  t.strictSame(slots, [
    { id: 8, count: 8 },
    { id: 8, count: 8, isWorn: true },
    { id: 1, count: 1 },
    { id: 8, count: 3 },
  ])
})

t.test('each form of empty slots counts like a model', async (t) => {
  const move = fc.record({ id: fc.constantFrom(1, 3, 8), most: fc.integer({ min: -20, max: 20 }) })
  for (const empty of [undefined, 'remove', () => ({ id: -1, count: -1 })] as const) {
    const holds = fc.property(fc.array(move, { maxLength: 30 }), (moves) => {
      const slots: (Slot | null)[] = []
      const container = slotContainer<Slot>(slots, { ...MAPPING, empty })
      const held = (id: number) => slots.reduce((sum, slot) => sum + (slot?.id === id ? slot.count : 0), 0)
      return moves.every(({ id, most }) => {
        const [before, others] = [
          held(id),
          slots.filter((slot) => slot && slot.count > 0 && slot.id !== id).length,
        ]
        const space = (MAPPING.size - others) * id - before
        if (container.spaceFor(item(id)) !== space) return false
        const moved = most > 0 ? container.insert(item(id), most) : -container.extract(item(id), -most)
        const isWellFormed =
          slots.length <= MAPPING.size && slots.every((slot) => (slot ? slot.count <= slot.id : !empty))
        return (
          isWellFormed && moved === Math.min(space, Math.max(-before, most)) && held(id) === before + moved
        )
      })
    })
    t.doesNotThrow(() => fc.assert(holds))
  }
})

t.test('an item that the mapping would change does not fit', async (t) => {
  const container = slotContainer([], MAPPING)
  for (const text of ['game:8{wear:3}', 'game:sword', 'mods:8'])
    t.equal(container.insert(prepareItem(text), 1), 0, text)
})

t.test('a wrong mapping is refused, and changes no slot', async (t) => {
  const slots = [{ id: 8, count: 5 }]
  const using = (more: object) => slotContainer(slots, { ...MAPPING, ...more })
  t.throws(
    () => using({ make: () => ({ id: 8, count: 1 }) }).extract(item(8), 1),
    /make\(\) must return a slot/,
  )
  t.throws(() => using({ read: () => ({ item: 'game:8' }) }).insert(item(8), 1), /read\(\) must return/)
  t.throws(() => using({ stackSize: () => undefined }).insert(item(8), 1), /stackSize\(\) must return/)
  t.throws(() => using({ size: undefined }), /size must be/)
  t.strictSame(slots, [{ id: 8, count: 5 }])
})

t.test('a move looks at no more slots in an unlimited list than in a small one', async (t) => {
  const looksWith = (size: number) => {
    let looks = 0
    const slots: Slot[] = []
    const get = (array: Slot[], key: string) => {
      looks += 1
      return Reflect.get(array, key)
    }
    const container = slotContainer(new Proxy(slots, { get }), { ...MAPPING, size })
    t.ok(container.spaceFor(item(8)) >= 32)
    t.strictSame([container.insert(item(8), 20), slots.map(({ count }) => count)], [20, [8, 8, 4]])
    return looks
  }
  for (const size of [Number.MAX_SAFE_INTEGER, Number.POSITIVE_INFINITY])
    t.equal(looksWith(size), looksWith(4))
  t.equal(slotContainer([], { ...MAPPING, size: Number.POSITIVE_INFINITY }).spaceFor(item(1)), 100_000)
})

t.test('items go only to places that accept them, and leave no holes in the array', async (t) => {
  const none = { id: 0, count: 0 }
  const after = (empty: SlotMapping<Slot>['empty']) => {
    const slots: Slot[] = []
    const mapping = { ...MAPPING, size: Number.POSITIVE_INFINITY, empty }
    slotContainer(slots, { ...mapping, accepts: ({ id }, index) => id === index }).insert(item(2), 5)
    return slots
  }
  t.strictSame(after(undefined), [null, null, { id: 2, count: 2 }])
  t.strictSame(
    after(() => none),
    [none, none, { id: 2, count: 2 }],
  )
  t.strictSame(after('remove'), [])
})
