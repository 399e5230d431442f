import t from 'tap'
import { silentLogger } from '../../../src/base/model/logger.js'
import type { GroupAdvertisement } from '../../../src/consensus/group/core/group-advertisement.js'
import { GroupGuard, type GroupGuardOptions } from '../../../src/consensus/group/group-guard.js'
import type { StrongTransaction } from '../../../src/consensus/group/strong-keys.js'
import { GROUP_ENDED_KEY, GROUP_MEMBERS_KEY } from '../../../src/consensus/kv/group-keys.js'

const LOOK_MS = 250

/** The guard of a member whose group has counted one member with a disk. */
function guarding(
  raft: object = { leader: 'a@1', configuration: { voters: ['a@1'], learners: [] }, members: [] },
  isHeard = (_: string) => false,
) {
  let nowMs = 0
  let look = () => {}
  const ends: string[] = []
  const disk = { belongsTo: 'small', group: { groupId: 'small' }, past: { ended: [], revision: 0 } }
  const strong = {
    start: () => undefined,
    status: () => ({ raft }),
    suspend: () => {
      throw new Error('the group was given up')
    },
    get: (key: string) =>
      key === GROUP_MEMBERS_KEY ? { value: Buffer.from('65536'), modRevision: 1 } : undefined,
    list: () => [],
    revision: 1,
    transact: async ({ success }: StrongTransaction) => {
      for (const operation of success)
        if (operation.kind === 'put' && operation.key === GROUP_ENDED_KEY)
          ends.push(Buffer.from(operation.value).toString())
    },
  }
  const scheduler = {
    after: (_: number, task: () => void) => {
      look = task
      return { cancel: () => undefined }
    },
  }
  const guard = new GroupGuard({
    environment: { clock: { monotonicMs: () => nowMs, wallMs: () => nowMs }, scheduler },
    logger: silentLogger,
    serverId: 'a',
    isMemoryOnly: () => false,
    disk,
    strong,
    store: strong,
    isFounder: false,
    choice: { current: () => undefined },
    servers: () => [{ serverId: 'hub' }],
    otherServers: () => ['hub', 'leader'],
    isHeard,
    unlinkedPeers: () => [],
    onEnded: () => undefined,
    advertisementChanged: () => undefined,
    electionMs: 500,
  } as unknown as GroupGuardOptions)
  guard.start('a@1', 'rejoin')
  const pass = (ms: number) => {
    for (const untilMs = nowMs + ms; nowMs < untilMs; ) {
      nowMs += LOOK_MS
      look()
    }
  }
  return { guard, disk, ends, pass }
}

const advertisement = (
  groupId: string,
  members: number,
  ended: readonly string[] = [],
): GroupAdvertisement => ({
  groupId,
  members,
  isLed: groupId !== '',
  isFounding: false,
  ended,
  renamesAt: 0,
  retirementsAt: 0,
})

t.test('founders, seed 20755530822122: no group ends for one that has ended', async (t) => {
  const { guard, ends, pass } = guarding()
  // The link to b is silent: what b said last is out of date. c has left the group of b meanwhile.
  guard.heard('b', advertisement('great', 131_072))
  guard.heard('c', advertisement('', 0, ['great']))
  t.same(guard.others, [])
  pass(5_000)
  t.same(ends, [])
  guard.heard('c', advertisement('', 0))
  pass(2_000)
  t.equal(ends[0], 'great')
})

t.test('a member that has changed its group waits again before it compares', async (t) => {
  const { guard, disk, ends, pass } = guarding()
  guard.heard('b', advertisement('great', 131_072))
  pass(750)
  disk.belongsTo = 'next'
  pass(1_000)
  t.same(ends, [], 'the new group has not counted its members yet')
  pass(LOOK_MS)
  t.same(ends, ['great'])
})

t.test(
  'a follower that knows no voters keeps its group while a server without a seat may lead it',
  async (t) => {
    const { guard, pass } = guarding({ configuration: { voters: [], learners: [] }, members: [] })
    guard.heard('hub', advertisement('', 0))
    t.doesNotThrow(() => pass(5_000), 'the leader is not linked')
    guard.heard('leader', advertisement('small', 65_536))
    t.doesNotThrow(() => pass(5_000), 'the leader is cut off')
    guard.heard('leader', advertisement('', 0))
    t.throws(() => pass(5_000), /given up/)
  },
)

t.test('with tiers, such a follower gives its group up once all have been heard for a minute', async (t) => {
  let isHeard = false
  const { guard, pass } = guarding(
    { configuration: { voters: [], learners: [] }, members: [] },
    () => isHeard,
  )
  guard.heard('hub', advertisement('', 0))
  t.doesNotThrow(() => pass(120_000), 'the leader may be on the other side of a split')
  isHeard = true
  guard.heard('hub', advertisement('small', 65_536))
  t.doesNotThrow(() => pass(120_000), 'its hub is in the group')
  guard.heard('hub', advertisement('', 0))
  t.doesNotThrow(() => pass(55_000), 'a leader may yet add the hub')
  t.throws(() => pass(10_000), /given up/)
})
