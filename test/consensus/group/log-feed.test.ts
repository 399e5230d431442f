import t from 'tap'
import { MessageType } from '../../../src/base/codec/message-type.js'
import { LogFeed, type LogFeedPorts } from '../../../src/consensus/group/log-feed.js'
import { messageToTuple } from '../../../src/consensus/raft/message-codec.js'
import type { Message } from '../../../src/consensus/raft/messages.js'
import { RaftNode } from '../../../src/consensus/raft/raft-node.js'

const [FORMER, LEADER, VOTER] = ['former@1', 'leader@1', 'voter@1']
const TERM = 2

/** A voter that has not heard its leader, and to which a lagging feeder has named the former one. */
function misinformedVoter() {
  const raft = new RaftNode({
    id: VOTER,
    random: () => 0.5,
    restored: {
      hardState: { term: TERM, vote: undefined, commit: 5 },
      snapshot: { index: 5, term: 1, configuration: { voters: [FORMER, LEADER, VOTER], learners: [] } },
      entries: [],
      isConfirmed: true,
    },
  } as unknown as ConstructorParameters<typeof RaftNode>[0])
  const driver = {
    get leader() {
      return raft.leader
    },
    position: () => raft.position(),
    linkLost: (node: string) => raft.reportLinkLost(node),
    dropIncomingSnapshot() {},
  }
  const feed = new LogFeed({
    clock: { monotonicMs: () => 0 },
    electionMs: 1_000,
    group: () => ({ groupId: 'group', epoch: 1 }),
    driver: () => driver,
    feeders: () => ['hub'],
    send() {},
  } as unknown as LogFeedPorts)
  const header = { to: VOTER, term: TERM, commit: 5 }
  const fed = { ...header, type: 'append', from: FORMER, previousIndex: 5, previousTerm: 1, entries: [] }
  feed.tick()
  feed.onFeed(
    'hub',
    [MessageType.feed, 'group', 1, messageToTuple(fed as unknown as Message)],
    ({ message }) => raft.step(message),
  )
  const hear = (type: string, from: string) => {
    const message = { ...header, type, from, readSequence: 0 } as Message
    feed.heardDirectly(message)
    return raft.step(message)
  }
  return { feed, hear, raft }
}

for (const type of ['heartbeat', 'commit'])
  t.test(`a ${type} of the term's leader overrules the leader that a feeder has named`, async (t) => {
    const { hear, raft } = misinformedVoter()
    t.equal(raft.leader, FORMER)
    t.equal(hear(type, LEADER), undefined)
    t.equal(raft.leader, LEADER)
    t.equal(hear(type, FORMER), 'second-leader', 'a leader that was heard itself is not overruled')
  })

t.test("a feeder's term excuses no second leader in the next group", async (t) => {
  const { feed, hear } = misinformedVoter()
  feed.reset()
  t.equal(hear('heartbeat', LEADER), 'second-leader')
})
