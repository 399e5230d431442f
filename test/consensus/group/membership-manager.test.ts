import t from 'tap'
import { MembershipManager, type ServerView } from '../../../src/consensus/group/membership-manager.js'
import { MAX_MEMBERS } from '../../../src/consensus/raft/configuration.js'
import type { RaftStatus } from '../../../src/consensus/raft/status.js'

const GRACE_MS = 1_000

const server = (replica: string, alive = true): ServerView => ({
  serverId: replica.split('@')[0]!,
  replica,
  alive,
  departed: false,
  memoryOnly: false,
})

/** What the leader `a@1` sees: all who answer are level with it. */
function statusOf(voters: string[], learners: string[], answering: string[]): RaftStatus {
  const members = [...voters, ...learners].map((node) => ({
    node,
    match: 9,
    next: 10,
    state: 'replicate' as const,
    active: answering.includes(node),
    inflight: 0,
    snapshot: undefined,
  }))
  return { id: 'a@1', commit: 9, configuration: { voters, learners }, members } as unknown as RaftStatus
}

t.test('a voter that is gone for longer than the grace time gives its place to a learner', async (t) => {
  const manager = new MembershipManager({ maxVoters: 3, voterGraceMs: GRACE_MS })
  const servers = [server('a@1'), server('b@1'), server('c@1', false), server('d@1')]
  const answering = ['a@1', 'b@1', 'd@1']
  const before = statusOf(['a@1', 'b@1', 'c@1'], ['d@1'], answering)
  t.equal(manager.next(before, servers, 0), undefined, 'it may come back')
  t.equal(manager.next(before, servers, GRACE_MS - 1), undefined)
  t.same(manager.next(before, servers, GRACE_MS), { kind: 'promote', node: 'd@1' }, 'its successor first')
  const between = statusOf(['a@1', 'b@1', 'c@1', 'd@1'], [], answering)
  t.same(manager.next(between, servers, GRACE_MS + 1), { kind: 'demote', node: 'c@1' })
  const back = servers.map((one) => ({ ...one, alive: true }))
  t.equal(manager.next(before, back, GRACE_MS + 2), undefined, 'a server that is heard again starts afresh')
  t.equal(manager.next(before, servers, GRACE_MS + 3), undefined)
})

t.test('of two voters that are gone, the one that never returns makes way', async (t) => {
  const manager = new MembershipManager({ maxVoters: 3, voterGraceMs: GRACE_MS })
  // b is frozen; c has lost its disk and is another replica by now.
  const servers = [server('a@1'), server('b@1', false), server('c@2'), server('d@1')]
  const four = statusOf(['a@1', 'b@1', 'c@1', 'd@1'], ['c@2'], ['a@1', 'd@1', 'c@2'])
  manager.next(four, servers, 0)
  t.same(manager.next(four, servers, GRACE_MS), { kind: 'remove', node: 'c@1' })
})

t.test('a server that has lost its disk never has two votes', async (t) => {
  for (const maxVoters of [3, 5]) {
    const manager = new MembershipManager({ maxVoters, voterGraceMs: GRACE_MS })
    const answering = ['a@1', 'b@1', 'c@2', 'd@1']
    const servers = answering.map((replica) => server(replica))
    const before = statusOf(['a@1', 'b@1', 'c@1'], ['c@2', 'd@1'], answering)
    manager.next(before, servers, 0)
    t.same(manager.next(before, servers, GRACE_MS), { kind: 'remove', node: 'c@1' })
    const between = statusOf(['a@1', 'b@1'], ['c@2', 'd@1'], answering)
    t.same(manager.next(between, servers, GRACE_MS), { kind: 'promote', node: 'c@2' })
  }
})

t.test('the voter that was to be replaced is back: one of the four goes, and not the leader', async (t) => {
  const manager = new MembershipManager({ maxVoters: 3, voterGraceMs: GRACE_MS })
  const all = ['a@1', 'b@1', 'c@1', 'd@1']
  const servers = all.map((replica) => server(replica))
  t.same(manager.next(statusOf(all, [], all), servers, 0), { kind: 'demote', node: 'd@1' })
  t.same(manager.next(statusOf(all, [], ['a@1', 'b@1', 'd@1']), servers, 0), { kind: 'demote', node: 'c@1' })
})

t.test(
  'a voter that returns without its disk is another member: learner first, and the old one goes',
  async (t) => {
    const manager = new MembershipManager({ maxVoters: 3, voterGraceMs: GRACE_MS })
    const servers = [server('a@1'), server('b@1'), server('c@2')]
    const answering = ['a@1', 'b@1', 'c@2']
    const voters = ['a@1', 'b@1', 'c@1']
    t.same(manager.next(statusOf(voters, [], answering), servers, 0), { kind: 'add-learner', node: 'c@2' })
    t.same(manager.next(statusOf(voters, ['c@2'], answering), servers, 1), { kind: 'remove', node: 'c@1' })
    const two = statusOf(['a@1', 'b@1'], ['c@2'], answering)
    t.same(manager.next(two, servers, 2), { kind: 'promote', node: 'c@2' })
  },
)

t.test('a full group removes replicas that no longer exist before it adds another', async (t) => {
  const manager = new MembershipManager({ maxVoters: 1, voterGraceMs: GRACE_MS })
  const former = Array.from({ length: MAX_MEMBERS - 2 }, (_, number) => `b@${number}`)
  const servers = [server('a@1'), server('b@9999'), server('c@1')]
  const full = statusOf(['a@1'], ['c@1', ...former], ['a@1', 'c@1'])
  t.same(manager.next(full, servers, 0), { kind: 'remove', node: 'b@0' })
  const spare = statusOf(['a@1'], ['c@1', ...former.slice(1)], ['a@1', 'c@1'])
  t.same(manager.next(spare, servers, 0), { kind: 'add-learner', node: 'b@9999' })
})

t.test('a founder without a disk votes until a member with one has taken its place', async (t) => {
  const manager = new MembershipManager({ maxVoters: 3, voterGraceMs: GRACE_MS })
  const forgetful = (replica: string) => ({ ...server(replica), memoryOnly: true })
  const all = ['a@1', 'b@1', 'm@1']
  const inMemory = [forgetful('a@1'), forgetful('b@1'), forgetful('m@1')]
  t.same(manager.next(statusOf(['a@1'], ['b@1', 'm@1'], all), inMemory, 0), { kind: 'promote', node: 'b@1' })
  t.equal(manager.heir(statusOf(['a@1', 'b@1', 'm@1'], [], all), inMemory), undefined)

  const servers = [forgetful('a@1'), server('b@1'), forgetful('m@1')]
  const alone = statusOf(['a@1'], ['b@1', 'm@1'], all)
  t.same(manager.next(alone, servers, 1), { kind: 'take-over', node: 'b@1' }, 'the one with a disk')
  t.equal(manager.heir(alone, servers), undefined)
  t.same(manager.next(statusOf(['a@1', 'm@1'], ['b@1'], all), servers, 2), { kind: 'promote', node: 'b@1' })
  t.same(manager.next(statusOf(all, [], all), servers, 3), { kind: 'demote', node: 'm@1' })
  const both = statusOf(['a@1', 'b@1'], ['m@1'], all)
  t.equal(manager.next(both, servers, 4), undefined, 'no leader demotes itself')
  t.equal(manager.heir(both, servers), 'b@1', 'it hands over')
  const next = { ...both, id: 'b@1' }
  t.equal(manager.heir(next, servers), undefined)
  t.same(manager.next(next, servers, 5), { kind: 'demote', node: 'a@1' })
  t.equal(manager.next({ ...statusOf(['b@1'], ['a@1', 'm@1'], all), id: 'b@1' }, servers, 6), undefined)
})

t.test('a voter that returned as another replica holds up nothing, and counts for no majority', async (t) => {
  const manager = new MembershipManager({ maxVoters: 3, voterGraceMs: GRACE_MS })
  const forgetful = (replica: string) => ({ ...server(replica), memoryOnly: true })
  // The leader a has heard from the former replica of b a moment ago.
  const all = ['a@1', 'b@1', 'b@2', 'c@1']
  const three = statusOf(['a@1', 'b@1', 'c@1'], ['b@2'], all)
  const inMemory = [forgetful('a@1'), forgetful('b@2'), forgetful('c@1')]
  t.same(manager.next(three, inMemory, 0), { kind: 'remove', node: 'b@1' }, 'and c keeps its vote')
  const mixed = [server('a@1'), forgetful('b@2'), forgetful('c@1')]
  t.same(manager.next(three, mixed, 0), { kind: 'remove', node: 'b@1' }, 'first: without c, a would be alone')
  const two = statusOf(['a@1', 'c@1'], ['b@2'], all)
  t.same(manager.next(two, mixed, 0), { kind: 'demote', node: 'c@1' })
})

t.test('in a mass start the group gets its voters before it admits the other servers', async (t) => {
  const manager = new MembershipManager({ maxVoters: 3, voterGraceMs: GRACE_MS })
  const all = ['a@1', 'b@1', 'c@1', 'd@1', 'e@1']
  const next = (voters: string[], learners: string[]) =>
    manager.next(
      statusOf(voters, learners, all),
      all.map((replica) => server(replica)),
      0,
    )
  t.same(next(['a@1'], ['b@1']), { kind: 'add-learner', node: 'c@1' })
  t.same(next(['a@1'], ['b@1', 'c@1']), { kind: 'promote', node: 'b@1' })
  t.same(next(['a@1', 'b@1'], ['c@1']), { kind: 'promote', node: 'c@1' })
  t.same(next(['a@1', 'b@1', 'c@1'], []), { kind: 'add-learner', node: 'd@1' })
})

t.test('a new leader lets a voter go only once the remaining majority has answered it', async (t) => {
  const manager = new MembershipManager({ maxVoters: 3, voterGraceMs: GRACE_MS })
  const voters = ['a@1', 'b@1', 'c@1']
  const servers = [server('a@1'), server('b@1'), { ...server('c@1'), departed: true, isLeaving: true }]
  const answered = statusOf(voters, [], voters)
  const members = answered.members.map((member) => (member.node === 'b@1' ? { ...member, match: 0 } : member))
  t.equal(manager.next({ ...answered, members }, servers, 0), undefined)
  t.same(manager.next(answered, servers, 0), { kind: 'demote', node: 'c@1' })
})
