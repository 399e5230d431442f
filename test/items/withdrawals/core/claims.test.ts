import t from 'tap'
import {
  Claims,
  MAX_CLAIMS,
  MAX_POLL_CLAIMS,
  POLL_CLAIM_MS,
} from '../../../../src/items/withdrawals/core/claims.js'
import type { EntryRow } from '../../../../src/state/model/rows.js'

const ONE = { amount: 1, acceptsFewer: true }

t.test(
  'pollers and waiting calls have separate bounds, and their claims expire or are released',
  async (t) => {
    const claims = new Claims()
    for (let entry = 0; entry <= MAX_POLL_CLAIMS; entry++) claims.poll(entry as EntryRow, ONE, 0)
    claims.expire(POLL_CLAIM_MS - 1)
    t.equal(claims.entries().length, MAX_POLL_CLAIMS)
    t.ok(claims.hasRoom(MAX_CLAIMS), 'pollers use none of the quota of waiting calls')
    claims.add(0 as EntryRow, 1, ONE)
    t.notOk(claims.hasRoom(MAX_CLAIMS))
    claims.expire(POLL_CLAIM_MS)
    t.same(claims.entries(), [0], 'the claim of a waiting call stays')
    claims.release(0 as EntryRow, 1)
    t.same([claims.isEmpty, claims.hasRoom(MAX_CLAIMS)], [true, true])
  },
)
