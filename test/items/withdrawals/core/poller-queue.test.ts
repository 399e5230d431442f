import t from 'tap'
import { POLL_CLAIM_MS } from '../../../../src/items/withdrawals/core/claims.js'
import { PollerQueue } from '../../../../src/items/withdrawals/core/poller-queue.js'

const hopper = (replica: string) => ({ replica, isTentative: true })

t.test('pollers that will spend come first, and the others follow along the ring', async (t) => {
  const queue = new PollerQueue('c@1')
  const inOrder = [{ replica: 'b@1', isTentative: false }, hopper('d@1'), hopper('e@1'), hopper('a@1')]
  for (const poller of inOrder.toReversed()) queue.add(poller, 10, 0)
  t.same(
    inOrder.map((poller) => queue.keptFrom(poller, 0)),
    [0, 10, 20, 30],
  )
  queue.remove('b@1')
  t.equal(queue.keptFrom(undefined, POLL_CLAIM_MS - 1), 30, 'a reserve comes after all of them')
  t.equal(queue.keptFrom(undefined, POLL_CLAIM_MS), 0, 'a server that stops asking holds up nobody')
})
