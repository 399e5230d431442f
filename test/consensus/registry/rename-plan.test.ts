import fc from 'fast-check'
import t from 'tap'
import { MAX_FORMER_IDS, MAX_RENAMES, planRename } from '../../../src/consensus/registry/rename-plan.js'

function apply(renames: Map<string, string>, from: string, to: string, merge: boolean): void {
  const plan = planRename(renames, from, to, merge)
  for (const id of plan?.remove ?? []) renames.delete(id)
  for (const [id, target] of plan?.put ?? []) renames.set(id, target)
}

t.test('what would join items is refused unless the caller asks for it', async (t) => {
  const renames = new Map<string, string>()
  apply(renames, 'a', 'b', false)
  t.equal(planRename(renames, 'a', 'b', false), undefined, 'done already')
  t.throws(() => planRename(renames, 'a', 'a', true), { code: 'INVALID_ARGUMENT' })
  t.throws(() => planRename(renames, 'a', 'c', true), { code: 'CONFLICT', message: /rename that/ })
  t.throws(() => planRename(renames, 'b', 'c', false), { code: 'CONFLICT' }, 'a chain')
  t.throws(() => planRename(renames, 'b', 'a', false), { code: 'CONFLICT' }, 'a cycle')
  t.throws(() => planRename(renames, 'c', 'a', false), { code: 'CONFLICT' }, 'the new id was renamed')
  apply(renames, 'b', 'c', true)
  t.same([...renames].sort(), [
    ['a', 'c'],
    ['b', 'c'],
  ])
  apply(renames, 'd', 'b', true)
  t.equal(renames.get('d'), 'c')
  apply(renames, 'c', 'a', true)
  t.same([...renames].sort(), [
    ['b', 'a'],
    ['c', 'a'],
    ['d', 'a'],
  ])
})

t.test('there are bounds', async (t) => {
  const many = new Map(Array.from({ length: MAX_RENAMES }, (_, number) => [`a${number}`, `b${number}`]))
  t.throws(() => planRename(many, 'x', 'y', false), { code: 'CONFLICT', message: /end one first/ })
  const joined = new Map(Array.from({ length: MAX_FORMER_IDS }, (_, number) => [`a${number}`, 'b']))
  t.throws(() => planRename(joined, 'x', 'b', false), { code: 'CONFLICT', message: /former names/ })
})

/** Which ids are one kind of item: joined by renames, and never separated. */
t.test('any renames leave one present id for each kind of item, reached in one step', async () => {
  const id = fc.constantFrom('a', 'b', 'c', 'd', 'e')
  fc.assert(
    fc.property(fc.array(fc.tuple(id, id), { maxLength: 12 }), (steps) => {
      const renames = new Map<string, string>()
      const kinds = new Map(['a', 'b', 'c', 'd', 'e'].map((each) => [each, new Set([each])]))
      for (const [from, to] of steps) {
        try {
          apply(renames, from, to, true)
        } catch {
          continue
        }
        const joined = new Set([...kinds.get(from)!, ...kinds.get(to)!])
        for (const each of joined) kinds.set(each, joined)
        if ((renames.get(from) ?? from) !== (renames.get(to) ?? to)) return false
      }
      const presentOf = (each: string) => renames.get(each) ?? each
      return [...kinds].every(
        ([each, kind]) =>
          !renames.has(presentOf(each)) && [...kind].every((other) => presentOf(other) === presentOf(each)),
      )
    }),
  )
})
