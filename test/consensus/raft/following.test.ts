import t from 'tap'
import { joining, RaftNode } from '../../../src/consensus/raft/raft-node.js'

const snapshot = { index: 39, term: 1, configuration: { voters: ['a', 'b', 'c'], learners: [] } }
const CHUNKS = 4

/** Answers the follower's position with one byte of the snapshot, as a feeder does in the name of its leader. */
function feed(follower: RaftNode, from: string, term: number): void {
  const { offset } = follower.position()
  const chunk = { snapshot, offset, data: Uint8Array.of(offset), last: offset === CHUNKS - 1 }
  follower.step({ type: 'snapshot', from, to: 'edge', term, ...chunk })
}

for (const [what, leader, term] of [
  ['another leader', 'b', 3],
  ['the same leader in a later term', 'a', 3],
  ['another leader in a term that only the follower has reached', 'b', 2],
] as const)
  t.test(`a follower of the log begins its snapshot again under ${what}`, async (t) => {
    const follower = new RaftNode({ id: 'edge', random: () => 0.5, restored: joining() })
    feed(follower, 'a', 2)
    feed(follower, 'a', 2)
    t.match(follower.position(), { snapshotIndex: 39, offset: 2 })
    // Within one term, the follower listens to another leader only after it has given up on the first.
    if (term === 2) for (let tick = 0; tick < 100; tick++) follower.tick()
    feed(follower, leader, term)
    t.ok(follower.position().offset < 2, 'it asks for the beginning')
    for (let chunk = follower.position().offset; chunk < CHUNKS; chunk++) feed(follower, leader, term)
    t.equal(follower.position().commit, 39)
  })
