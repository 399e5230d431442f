import assert from 'node:assert/strict'
import fc from 'fast-check'
import t from 'tap'
import { mix } from '../../../src/base/util/text-hash.js'
import { HashSlots, NO_SLOT } from '../../../src/state/table/hash-slots.js'

function valuesOf(slots: HashSlots, hash: number): number[] {
  const values: number[] = []
  for (let slot = slots.first(hash); slot !== NO_SLOT; slot = slots.next(hash, slot))
    values.push(slots.valueAt(hash, slot))
  return values.sort((left, right) => left - right)
}

t.test('the slots are a multimap, also when hashes collide and runs wrap around', async () => {
  const all = Array.from({ length: 80 }, (_, value) => value)
  for (const hashOf of [mix, (value: number) => value % 5, (value: number) => -1 - (value % 23), () => 0]) {
    fc.assert(
      fc.property(fc.array(fc.constantFrom(...all), { maxLength: 400, size: 'max' }), (toggles) => {
        const slots = new HashSlots()
        const present = new Set<number>()
        const check = (hash: number) =>
          assert.deepEqual(
            valuesOf(slots, hash),
            all.filter((value) => present.has(value) && hashOf(value) === hash),
          )
        for (const value of toggles) {
          if (present.delete(value)) slots.remove(hashOf(value), value)
          else {
            slots.add(hashOf(value), value)
            present.add(value)
          }
          check(hashOf(value))
        }
        for (const value of all) check(hashOf(value))
      }),
    )
  }
})

t.test('every value is found after the shards have grown, and after they have shrunk', async (t) => {
  const slots = new HashSlots()
  const all = Array.from({ length: 50_000 }, (_, value) => value)
  const found = () => all.filter((value) => valuesOf(slots, mix(value)).includes(value))
  for (const value of all) slots.add(mix(value), value)
  t.equal(found().length, all.length)
  for (const value of all.slice(100)) slots.remove(mix(value), value)
  t.same(found(), all.slice(0, 100))
  t.throws(() => slots.remove(mix(100), 100), RangeError)
})
