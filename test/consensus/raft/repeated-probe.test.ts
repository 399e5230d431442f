import t from 'tap'
import type { Message } from '../../../src/consensus/raft/messages.js'
import { RaftNode } from '../../../src/consensus/raft/raft-node.js'

const [LEADER, LEARNER] = ['leader@1', 'learner@1']

/** A leader with one entry of this size, whose first probe of its learner is unanswered. */
function probingLeader(bytes: number) {
  const raft = new RaftNode({
    id: LEADER,
    random: () => 0.5,
    restored: {
      hardState: { term: 1, vote: undefined, commit: 5 },
      snapshot: { index: 5, term: 1, configuration: { voters: [LEADER], learners: [LEARNER] } },
      entries: [],
      isConfirmed: true,
    },
  } as unknown as ConstructorParameters<typeof RaftNode>[0])
  /** The number of entries in each append that is due. */
  const appends = () => {
    const sent: Message[] = []
    for (let ready = raft.ready(); ready; ready = raft.ready()) {
      sent.push(...ready.messages, ...ready.messagesAfterPersist)
      raft.advance(ready)
    }
    return sent.flatMap((message) => (message.type === 'append' ? [message.entries.length] : []))
  }
  const answer = (fields: object) => {
    raft.step({ from: LEARNER, to: LEADER, term: 2, isConfirmed: true, ...fields } as Message)
    return appends()
  }
  raft.campaign()
  appends()
  raft.propose(new Uint8Array(bytes))
  appends()
  return answer
}

const HEARTBEAT_RESPONSE = { type: 'heartbeat-response', readSequence: 0 }

t.test('a large probe is repeated without its entries, which follow its answer', async (t) => {
  const answer = probingLeader(100_000)
  t.same([answer(HEARTBEAT_RESPONSE), answer(HEARTBEAT_RESPONSE)], [[0], [0]])
  t.same(answer({ type: 'append-response', rejected: false, index: 5, hintIndex: 0, hintTerm: 0 }), [2])
})

t.test('a small probe is repeated whole, which saves a round trip after a loss', async (t) => {
  t.same(probingLeader(100)(HEARTBEAT_RESPONSE), [2])
})
