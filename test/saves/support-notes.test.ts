import t from 'tap'
import { earliestLogoutMs, parseOpenings, withLogin, withLogout } from '../../src/saves/core/openings.js'
import { SupportNotes } from '../../src/saves/session/support-notes.js'

/** Logs in at 100 s, takes a snapshot at each further pair of a monotonic and a wall time, and logs out at the last. */
function spanOf(...readings: [monotonic: number, wall: number][]) {
  let now: [number, number] = [0, 100]
  const clock = { monotonicMs: () => now[0] * 1_000, wallMs: () => now[1] * 1_000 }
  const parts = { host: { environment: { clock } }, replica: () => 'a@1', serverId: 'a' }
  const notes = new SupportNotes(parts as never, 'abcdef123456', undefined)
  notes.loaded({ state: {} } as never)
  for (now of readings) notes.currentFacts()
  notes.ended()
  const { sinceMs, untilMs } = parseOpenings(notes.currentFacts().openedBy)!.entries[0]!
  return [sinceMs / 1_000, untilMs! / 1_000]
}

t.test('an opening spans the times that its clock may have shown, and no others', async (t) => {
  t.strictSame(spanOf([10, 110]), [100, 110], 'a correct clock')
  t.strictSame(spanOf([10, 50]), [40, 110], 'a step to before the login')
  t.strictSame(spanOf([60, 160], [65, 163], [90, 188]), [100, 188], 'a small step in a long session')
  t.strictSame(spanOf([10, 50], [20, 120]), [40, 120], 'a step that is corrected')
  t.strictSame(spanOf([0, 99.75], [0, 99.5], [10, 109.5]), [99.5, 109.5], 'small steps that add up')
})

t.test('a session after a step back ends no earlier than the previous one on that replica', async (t) => {
  const login = { serverId: 'a', replica: 'a@1', session: 'abcdef123456', nowMs: 900_000 }
  const before = withLogout(withLogin(undefined, login), 960_000)
  t.equal(earliestLogoutMs(before, login), 960_000)
  t.equal(earliestLogoutMs(before, { ...login, replica: 'b@1' }), 0, 'another clock')
  t.equal(
    earliestLogoutMs(before, { ...login, nowMs: 1_000 }),
    0,
    'a large step must not end every later list',
  )
})
