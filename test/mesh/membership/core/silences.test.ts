import t from 'tap'
import { type SilenceLook, Silences } from '../../../../src/mesh/membership/core/silences.js'

const SILENT = new Map([['match@1', 5_000]])

/** Looks once a second, and returns the second in which the server's time is up. */
function dueAt(lookIn: (second: number) => Partial<SilenceLook>): number | undefined {
  const silences = new Silences(2_000)
  for (let second = 0; second < 30; second++) {
    const look = {
      nowMs: second * 1_000,
      reign: 'first',
      hearsMajority: true,
      silent: SILENT,
      ...lookIn(second),
    }
    if (silences.look(look).length > 0) return second
  }
  return undefined
}

t.test('silence counts only for one leader that hears a majority', async (t) => {
  t.equal(
    dueAt(() => ({})),
    5,
  )
  t.equal(
    dueAt(() => ({ reign: undefined })),
    undefined,
    'a follower counts nothing',
  )
  t.equal(
    dueAt((second) => (second >= 3 ? { reign: 'second' } : {})),
    8,
    'a new leadership begins anew',
  )
  t.equal(
    dueAt((second) => ({ hearsMajority: second < 3 || second > 10 })),
    14,
    'a minority pauses',
  )
  t.equal(
    dueAt((second) => (second === 4 ? { silent: new Map() } : {})),
    10,
    'a sign of life begins anew',
  )
  t.equal(
    dueAt((second) => ({ nowMs: second * 1_000 + (second >= 1 ? 3_600_000 : 0) })),
    4,
    'a stall is no silence',
  )
})
