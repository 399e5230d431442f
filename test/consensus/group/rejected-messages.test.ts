import t from 'tap'
import { FrameError } from '../../../src/base/model/errors.js'
import { silentLogger } from '../../../src/base/model/logger.js'
import { RejectedMessages } from '../../../src/consensus/group/rejected-messages.js'
import type { Message } from '../../../src/consensus/raft/messages.js'

const message: Message = { type: 'heartbeat', from: 'x@1', to: 'a@1', term: 9, commit: 99, readSequence: 0 }

t.test('only the link to the server that wrote an impossible message is closed', async (t) => {
  let nowMs = 0
  const logged: unknown[] = []
  const clock = { monotonicMs: () => nowMs, wallMs: () => nowMs }
  const logger = { ...silentLogger, warn: (fields: object) => logged.push(fields) }
  const rejected = new RejectedMessages(logger, clock)
  t.throws(() => rejected.take(message, 'stranger-commits-beyond-log', 'x'), FrameError)
  t.equal(logged.length, 1)
  rejected.take(message, 'stranger-commits-beyond-log', 'relay')
  rejected.take(message, 'not-a-member', 'x')
  t.equal(logged.length, 2, 'a reason is logged now and then')
  nowMs += 10_000
  rejected.take(message, 'not-a-member', 'x')
  t.match(logged.at(-1), { from: 'x@1', reason: 'not-a-member' })
  t.equal(logged.length, 3)
})
