import t from 'tap'
import { isViolation, MAX_TERM } from '../../../src/consensus/raft/admission.js'
import type { Message } from '../../../src/consensus/raft/messages.js'
import { RaftNode } from '../../../src/consensus/raft/raft-node.js'
import type { Entry } from '../../../src/consensus/raft/types.js'
import { SeededRandom } from './random.js'

const SEEDS = 300
const MESSAGES = 150

const entriesOf = (terms: readonly number[], after = 0): Entry[] =>
  terms.map((term, at) => ({ index: after + at + 1, term, kind: 'no-op' }))

function member(id: string, random: () => number, extra: Partial<{ term: number; terms: number[] }> = {}) {
  const { term = 3, terms = [1, 1, 2, 3, 3] } = extra
  return new RaftNode({
    id,
    random,
    restored: {
      hardState: { term, vote: undefined, commit: 2 },
      snapshot: { index: 0, term: 0, configuration: { voters: ['a', 'b', 'c'], learners: ['d'] } },
      entries: entriesOf(terms),
      isConfirmed: true,
    },
  })
}

/** Does what a host does, with a disk that is done at once. */
function work(node: RaftNode): void {
  for (let ready = node.ready(); ready !== undefined; ready = node.ready()) {
    for (const read of ready.snapshotReads) node.snapshotUnavailable(read.to, read.snapshot.index)
    node.advance(ready)
  }
}

/** Well formed, as the decoder would let it pass; every field is arbitrary. */
function arbitraryMessage(random: SeededRandom, from: string): Message {
  const small = () => random.below(12)
  const any = () => (random.chance(0.9) ? small() : Math.floor(random.uniform() * Number.MAX_SAFE_INTEGER))
  const flag = () => random.chance(0.5)
  const term = any()
  const head = { from, to: 'a', term }
  const termless = { from, to: 'a', term: 0, requestId: `r${small()}` }
  const data = new Uint8Array(small() + 1)
  switch (random.below(17)) {
    case 0:
      return {
        ...head,
        type: 'pre-vote',
        lastIndex: any(),
        lastTerm: any(),
        isConfirmed: flag(),
        ballot: any(),
      }
    case 1:
      return { ...head, type: 'pre-vote-response', granted: flag(), isConfirmed: flag(), ballot: any() }
    case 2:
      return {
        ...head,
        type: 'vote',
        lastIndex: any(),
        lastTerm: any(),
        transfer: flag(),
        isConfirmed: flag(),
        ballot: any(),
      }
    case 3:
      return { ...head, type: 'vote-response', granted: flag(), isConfirmed: flag(), ballot: any() }
    case 4: {
      const previousIndex = small()
      const previousTerm = small()
      let last = Math.max(1, previousTerm)
      const terms = Array.from({ length: small() }, () => (last += random.below(2)))
      const entries = entriesOf(terms, previousIndex).map((entry): Entry => {
        if (random.chance(0.8)) return entry
        const configuration = { voters: ['a', 'b'], learners: flag() ? ['x'] : [] }
        return { index: entry.index, term: entry.term, kind: 'configuration', configuration }
      })
      return { ...head, type: 'append', previousIndex, previousTerm, entries, commit: any() }
    }
    case 5:
      return {
        ...head,
        type: 'append-response',
        rejected: flag(),
        index: any(),
        hintIndex: any(),
        hintTerm: any(),
        isConfirmed: flag(),
      }
    case 6:
      return { ...head, type: 'heartbeat', commit: any(), readSequence: any() }
    case 7:
      return { ...head, type: 'commit', commit: any() }
    case 8:
      return { ...head, type: 'heartbeat-response', readSequence: any(), isConfirmed: flag() }
    case 9: {
      const configuration = { voters: ['a', 'b', 'c'], learners: [] }
      const snapshot = { index: any(), term: any(), configuration }
      return { ...head, type: 'snapshot', snapshot, offset: flag() ? 0 : any(), data, last: flag() }
    }
    case 10:
      return { ...head, type: 'snapshot-response', snapshotIndex: any(), rejected: flag(), nextOffset: any() }
    case 11:
      return { ...head, type: 'timeout-now' }
    case 12: {
      const kind = random.pick(['add-learner', 'promote', 'demote', 'remove'] as const)
      const change = { kind, node: random.pick(['a', 'b', 'c', 'd', 'x']) }
      const proposal = flag() ? ({ kind: 'command', data } as const) : ({ kind: 'change', change } as const)
      return { ...termless, type: 'propose', proposals: [proposal] }
    }
    case 13:
      return {
        ...termless,
        type: 'propose-response',
        answers: [{ status: 'accepted', index: any() + 1, term: any() + 1 }],
      }
    case 14:
      return { ...termless, type: 'read' }
    case 15:
      return { ...termless, type: 'read-response', answer: { status: 'confirmed', index: any() } }
    default:
      return { from, to: 'a', term: 0, type: 'transfer', target: random.pick(['b', 'c', 'x']) }
  }
}

t.test('no well-formed message of a member or a stranger breaks an invariant', async (t) => {
  const reasons = new Set<string>()
  for (const senders of [['x'], ['b', 'c', 'd'], ['b', 'c', 'd', 'x', 'y']]) {
    for (let seed = 1; seed <= SEEDS; seed++) {
      const random = new SeededRandom(seed)
      const node = member('a', () => random.uniform())
      if (random.chance(0.5)) node.campaign()
      for (let count = 0; count < MESSAGES; count++) {
        const message = arbitraryMessage(random, random.pick(senders))
        try {
          const reason = node.step(message)
          if (reason !== undefined) reasons.add(reason)
          if (random.chance(0.3)) node.tick()
          work(node)
        } catch (error) {
          t.fail(`${senders}, seed ${seed}, ${JSON.stringify(message)}: ${(error as Error).message}`)
          return
        }
      }
      // What is on disk after all that can be started from.
      const { term, vote, commit, lastIndex, persisted } = node.status()
      t.ok(commit <= lastIndex && persisted <= lastIndex && term <= MAX_TERM, `seed ${seed}: ${vote}`)
    }
  }
  t.ok(reasons.size >= 6, `the messages have met nearly every check: ${[...reasons]}`)
})

t.test('a stranger changes nothing in a member that hears its leader', async (t) => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const random = new SeededRandom(seed)
    const node = member('a', () => random.uniform())
    node.step({ type: 'heartbeat', from: 'b', to: 'a', term: 3, commit: 2, readSequence: 0 })
    work(node)
    const { rejections: _, ...before } = node.status()
    node.step(arbitraryMessage(random, 'x'))
    const { rejections: __, ...after } = node.status()
    t.same(after, before, `seed ${seed}`)
  }
})

t.test('a leader that this log does not know is followed once its own leader is silent', async (t) => {
  const node = member('a', () => 0)
  node.step({ type: 'heartbeat', from: 'b', to: 'a', term: 3, commit: 2, readSequence: 0 })
  const promoted = { type: 'heartbeat', from: 'x', to: 'a', term: 4, commit: 0, readSequence: 0 } as const
  t.equal(node.step(promoted), 'not-a-member')
  for (let tick = 0; tick < 10; tick++) node.tick()
  t.equal(node.step(promoted), undefined)
  t.match(node.status(), { leader: 'x', term: 4 })
})

t.test('only what no race explains is a violation', async (t) => {
  const node = member('a', () => 0)
  const heartbeat = { type: 'heartbeat', to: 'a', term: 3, commit: 2, readSequence: 0 } as const
  t.equal(node.step({ ...heartbeat, from: 'x', commit: 6 }), 'stranger-commits-beyond-log')
  t.equal(node.step({ ...heartbeat, from: 'b', commit: 6 }), 'commit-beyond-log')
  t.equal(node.step({ ...heartbeat, from: 'b' }), undefined)
  t.equal(node.step({ ...heartbeat, from: 'c' }), 'second-leader')
  t.equal(node.step({ ...heartbeat, from: 'b', term: MAX_TERM + 1 }), 'term-out-of-range')
  const append = { type: 'append', from: 'b', to: 'a', previousIndex: 5, previousTerm: 3, commit: 2 } as const
  t.equal(node.step({ ...append, term: 3, entries: entriesOf([4], 5) }), 'entries-of-a-later-term')
  t.equal(node.step({ type: 'timeout-now', from: 'c', to: 'a', term: 3 }), 'not-the-leader')
  const reasons = Object.keys(node.status().rejections)
  t.same(Object.fromEntries(reasons.map((reason) => [reason, isViolation(reason as 'second-leader')])), {
    'term-out-of-range': true,
    'entries-of-a-later-term': true,
    'second-leader': true,
    'stranger-commits-beyond-log': true,
    'commit-beyond-log': false,
    'not-the-leader': false,
  })
})
