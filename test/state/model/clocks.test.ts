import assert from 'node:assert/strict'
import fc from 'fast-check'
import t from 'tap'
import { compareTimestamps, HybridClock, MAX_CLOCK_AHEAD_MS } from '../../../src/state/model/hybrid-clock.js'

const tick = fc.oneof(
  fc.record({ wallMs: fc.integer({ min: 0, max: 1000 }) }),
  fc.record({ remote: fc.record({ wallMs: fc.integer({ min: 0, max: 100_000 }), counter: fc.nat(3) }) }),
)

t.test('hybrid clock: later than all it has issued or followed, whatever the wall clock does', async (t) => {
  fc.assert(
    fc.property(fc.array(tick, { maxLength: 30 }), (ticks) => {
      let now = 0
      const clock = new HybridClock(() => now)
      const seen = [{ wallMs: 0, counter: 0 }]
      for (const event of ticks) {
        if ('wallMs' in event) now = event.wallMs + 0.75
        else {
          clock.observe(event.remote)
          if (event.remote.wallMs <= now + MAX_CLOCK_AHEAD_MS) seen.push(event.remote)
        }
        const issued = clock.next()
        for (const earlier of seen) assert.ok(compareTimestamps(issued, earlier) > 0)
        const ahead = Math.max(...seen.map(({ wallMs }) => wallMs), Math.floor(now))
        assert.ok(issued.wallMs <= ahead, 'runs ahead only as far as what it followed')
        assert.ok(Number.isInteger(issued.wallMs))
        seen.push(issued)
      }
    }),
  )
  const clock = new HybridClock(() => 1000)
  clock.observe({ wallMs: 1001 + MAX_CLOCK_AHEAD_MS, counter: 0 })
  t.same(clock.next(), { wallMs: 1000, counter: 0 }, 'a far future is not followed')
  clock.restore({ wallMs: 1001 + MAX_CLOCK_AHEAD_MS, counter: 4 })
  t.same(clock.next(), { wallMs: 1001 + MAX_CLOCK_AHEAD_MS, counter: 5 }, 'but an own one is')
})
