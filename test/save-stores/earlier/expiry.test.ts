import fc from 'fast-check'
import t from 'tap'
import { expiredBefore } from '../../../src/save-stores/earlier/expiry.js'
import { timelineOf } from '../../../src/save-stores/earlier/save-history.js'

const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS
const WEEK_MS = 7 * DAY_MS
const RETENTION = { forMs: WEEK_MS, most: 50 }

t.test('in a busy store, a copy expires after eight days', async (t) => {
  const times = Array.from({ length: 500 }, (_, hour) => hour * HOUR_MS)
  t.equal(await expiredBefore(timelineOf(times), 20 * DAY_MS, RETENTION), 12 * DAY_MS + 1)
  t.equal(await expiredBefore(timelineOf(times), 7 * DAY_MS, RETENTION), undefined)
})

t.test('a clock that runs ahead for any time lets no copy expire before its week is over', async (t) => {
  const pauses = fc.array(fc.nat(2 * DAY_MS), { maxLength: 60, size: 'max' })
  const property = fc.asyncProperty(
    pauses,
    fc.nat(30),
    fc.nat(30),
    fc.nat(4_000),
    fc.integer({ min: 2, max: 60 }),
    async (gaps, from, length, days, most) => {
      let copies: { trueMs: number; timeMs: number }[] = []
      let trueMs = 0
      for (const [at, gapMs] of gaps.entries()) {
        trueMs += gapMs
        const timeMs = trueMs + (at >= from && at < from + length ? days * DAY_MS : 0)
        copies.push({ trueMs, timeMs })
        const beforeMs =
          (await expiredBefore(timelineOf(copies.map((copy) => copy.timeMs)), timeMs, {
            ...RETENTION,
            most,
          })) ?? 0
        if (copies.some((copy) => copy.timeMs < beforeMs && trueMs - copy.trueMs < WEEK_MS)) return false
        copies = copies.filter((copy) => copy.timeMs >= beforeMs)
      }
      return true
    },
  )
  await t.resolves(fc.assert(property))
})
