import t from 'tap'
import { Claims, MAX_CLAIMS, POLLERS } from '../../../../src/items/withdrawals/core/claims.js'
import type { EntryRow } from '../../../../src/state/model/rows.js'

t.test('claims are bounded, and leave when they expire or are released', async (t) => {
  const claims = new Claims()
  const waiter = POLLERS + 1
  claims.set(0 as EntryRow, waiter, { amount: 1, acceptsFewer: true })
  for (let entry = 1; entry < MAX_CLAIMS; entry++)
    claims.set(entry as EntryRow, POLLERS, { amount: 1, acceptsFewer: true, untilMs: 1_000 })
  t.equal([...claims.expire(999)].length, MAX_CLAIMS)
  t.notOk(claims.hasRoom(1))
  t.same([...claims.expire(1_000)], [0], 'a claim without a deadline stays')
  claims.release(0 as EntryRow, waiter)
  t.same([claims.isEmpty, claims.hasRoom(MAX_CLAIMS)], [true, true])
})
