import fc from 'fast-check'
import t from 'tap'
import { surplusOf, type ThinnedCopy } from '../../../src/save-stores/earlier/thinning.js'

const MINUTE_MS = 60_000
const HOUR_MS = 60 * MINUTE_MS
const WEEK_MS = 168 * HOUR_MS

type Addition = Omit<ThinnedCopy, 'id'>

/** Adds copies as a store does. The list is in the order of the additions. */
function shelfOf(most: number) {
  let count = 0
  const shelf = {
    kept: [] as ThinnedCopy[],
    add(addition: Partial<Addition> & Pick<Addition, 'timeMs'>, surelyPassedMs = addition.timeMs) {
      const id = String(count++).padStart(8, '0')
      const added = { id, fingerprint: id, hasReason: false, ...addition }
      const all = [...shelf.kept, added]
      const surplus = surplusOf(all, added, { forMs: WEEK_MS, most }, surelyPassedMs)
      shelf.kept = all.filter((copy) => !surplus.includes(copy.id))
      return { added, all, removed: all.filter((copy) => surplus.includes(copy.id)) }
    },
    expire(nowMs: number) {
      shelf.kept = shelf.kept.filter(({ timeMs }) => timeMs > nowMs - WEEK_MS - 24 * HOUR_MS)
    },
  }
  return shelf
}

const additions = fc.array(
  fc.record({
    timeMs: fc.oneof(fc.nat(5), fc.nat(HOUR_MS), fc.nat(WEEK_MS)),
    fingerprint: fc.constantFrom('a', 'a', 'b', undefined),
    hasReason: fc.boolean(),
  }),
  { maxLength: 80, size: 'max' },
)
const mosts = fc.integer({ min: 2, max: 12 })
const byTime = (one: Addition, other: Addition) => one.timeMs - other.timeMs

function holds(check: (all: Addition[], most: number) => void): void {
  fc.assert(fc.property(additions, mosts, check), { numRuns: 300 })
}

function ensure(isTrue: boolean, what: string): void {
  if (!isTrue) throw new Error(what)
}

t.test('the bounds hold and the new copy stays, whatever the clocks do', async (t) => {
  holds((all, most) => {
    const shelf = shelfOf(most)
    for (const addition of all) {
      const { added, removed } = shelf.add(addition)
      const withReason = shelf.kept.filter(({ hasReason }) => hasReason).length
      ensure(shelf.kept.length <= most && withReason <= most / 2, 'too many copies')
      ensure(shelf.kept.includes(added), 'the new copy is gone')
      for (const { hasReason } of removed) {
        ensure(hasReason ? withReason === Math.floor(most / 2) : shelf.kept.length === most, 'there was room')
        ensure(!hasReason || added.hasReason, 'a routine copy has pushed out one with a reason')
      }
    }
  })
  t.pass()
})

t.test('the oldest and newest of each kind stay, and the middles of equal ones go first', async (t) => {
  holds((all, most) => {
    const shelf = shelfOf(most + 2)
    for (const addition of all.toSorted(byTime)) {
      const { all: before, removed } = shelf.add(addition)
      for (const copy of removed) {
        const kind = before.filter(({ hasReason }) => hasReason === copy.hasReason)
        const middles = kind.filter(
          ({ fingerprint }, at) =>
            fingerprint &&
            kind[at - 1]?.fingerprint === fingerprint &&
            kind[at + 1]?.fingerprint === fingerprint,
        )
        ensure(copy !== kind[0] && copy !== kind.at(-1), 'an end is gone')
        ensure(middles.length === 0 || middles.includes(copy), 'a needed copy went before a middle')
      }
    }
  })
  t.pass()
})

t.test('a lowered bound is met at once, and the order of the listing does not matter', async (t) => {
  holds((all, most) => {
    const copies = all.map((copy, at) => ({ ...copy, id: String(at) }))
    const surplus = (listed: ThinnedCopy[]) => surplusOf(listed, { id: '0' }, { forMs: WEEK_MS, most }, 0)
    ensure(copies.length - new Set(surplus(copies)).size <= most, 'too many copies')
    ensure(surplus(copies).join() === surplus(copies.toReversed()).join(), 'the order matters')
  })
  t.pass()
})

t.test('an overdue copy goes before any other', async (t) => {
  const shelf = shelfOf(3)
  for (const timeMs of [0, 2 * WEEK_MS, 2 * WEEK_MS + 1]) shelf.add({ timeMs })
  t.match(shelf.add({ timeMs: 2 * WEEK_MS + 2 }).removed, [{ timeMs: 0 }])
})

t.test('the copies of a clock that is weeks ahead do not push out all others', async (t) => {
  const shelf = shelfOf(50)
  for (let hour = 0; hour < 168; hour++) shelf.add({ timeMs: hour * HOUR_MS })
  for (let minute = 0; minute < 100; minute++)
    shelf.add({ timeMs: 7 * WEEK_MS + minute * MINUTE_MS }, WEEK_MS)
  const days = shelf.kept.map(({ timeMs }) => Math.floor(timeMs / (24 * HOUR_MS)))
  t.same([...new Set(days)], [0, 1, 2, 3, 4, 5, 6, 49])
})

for (const everyMs of [20_000, 15 * MINUTE_MS])
  t.test(`with a copy every ${everyMs} ms, 50 cover a week, and the recent ones are dense`, async (t) => {
    const shelf = shelfOf(50)
    /** The widest gap that has ever begun within an hour, a day and a week. The end of the week counts as a copy. */
    const widest = new Map([HOUR_MS, 24 * HOUR_MS, WEEK_MS].map((ageMs) => [ageMs, 0]))
    for (let nowMs = 0; nowMs < 2 * WEEK_MS; nowMs += everyMs) {
      shelf.add({ timeMs: nowMs })
      if (nowMs % HOUR_MS !== 0) continue
      shelf.expire(nowMs)
      const times = [Math.max(0, nowMs - WEEK_MS), ...shelf.kept.map(({ timeMs }) => timeMs)]
      for (const [ageMs, gapMs] of widest) {
        const gaps = times.slice(1).map((timeMs, at) => (nowMs - timeMs < ageMs ? timeMs - times[at]! : 0))
        widest.set(ageMs, Math.max(gapMs, ...gaps))
      }
    }
    const [ofHour, ofDay, ofWeek] = [...widest.values()].map((ms) => ms / HOUR_MS)
    t.ok(ofHour! <= 0.5 && ofDay! <= 6 && ofWeek! <= 12, `gaps of ${ofHour}, ${ofDay} and ${ofWeek} hours`)
  })

t.test('a burst of deaths leaves the first one, and half of the places to routine copies', async (t) => {
  const shelf = shelfOf(10)
  for (let hour = 0; hour < 24; hour++) shelf.add({ timeMs: hour * HOUR_MS })
  const { added } = shelf.add({ timeMs: 24 * HOUR_MS, hasReason: true })
  for (let death = 1; death <= 200; death++)
    shelf.add({ timeMs: 24 * HOUR_MS + death * 5_000, hasReason: true })
  t.ok(shelf.kept.includes(added))
  t.equal(shelf.kept.filter(({ hasReason }) => !hasReason).length, 5)
})
