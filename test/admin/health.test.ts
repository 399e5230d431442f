import t from 'tap'
import { SILENCE } from '../../src/mesh/link/open-link.js'
import { RefusalLog } from '../../src/mesh/link/refusal-log.js'
import { advise } from '../../src/node/health/advice.js'
import { CHECKS } from '../../src/node/health/checks.js'
import type { DiskFacts } from '../../src/node/health/disk-checks.js'
import type { HealthFacts } from '../../src/node/health/health-facts.js'
import { judge } from '../../src/node/health/verdict.js'

const GIB = 2 ** 30
const server = (serverId: string, facts = {}) => ({
  ...{
    serverId,
    self: serverId === 'a',
    status: 'alive',
    role: 'voter',
    version: '0.2.0',
    reason: 'no heartbeat',
  },
  ...{ forMs: 5_000, outOfReach: 0n, ...facts },
})
const voters = (...names: string[]) => names.map((serverId) => ({ serverId, voter: true }))

function facts({
  status = {},
  a = { keeper: true },
  b = {},
  c = {},
  ...rest
}: Record<string, unknown> = {}): HealthFacts {
  const lists = {
    freeingWaitsFor: [],
    formersWaitFor: [],
    retiring: [],
    writtenElsewhere: [],
    nearlyFull: [],
  }
  return {
    status: {
      serverId: 'a',
      journal: 'ok',
      standing: 'ready',
      address: 'ws://a:1',
      ...lists,
      ...(status as object),
    },
    servers: [server('a', a as object), server('b', b as object), server('c', c as object)],
    raft: { leader: 'a', peers: voters('a', 'b', 'c') },
    disk: { freeBytes: 50 * GIB, totalBytes: 100 * GIB },
    loopDelayMs: 3,
    packFaults: [],
    withdrawals: { open: 1, oldestMs: 500, conflicts: 0, compensations: 0 },
    duplicates: 0,
    warnings: [],
    refusals: [],
    settingSkews: [],
    locked: new Map(),
    ...rest,
  } as unknown as HealthFacts
}

const dead = { status: 'dead' }
const offDuty = { status: 'left', role: 'member', outOfReach: 0n }
const wrongSecret = { serverId: '', dialled: '', by: 'local', reason: 'wrong-secret', detail: 'they differ' }
const formerVoters = voters('a', 'b', 'c').map((voter) => ({ ...voter, replica: `${voter.serverId}@1` }))
const away = { name: 'redis', connected: false }
const COPIES = { reachMs: 1_800_000, bytes: GIB / 4, maxBytes: GIB / 4, isCutBySize: true }

function diskThatIs(condition: DiskFacts['condition'], facts: Partial<DiskFacts>): DiskFacts {
  const well = { isAside: false, isLow: false, isSlow: false, hangsAlone: false, waitedMs: 0 }
  return { ...well, condition, problem: `the disk is ${condition}`, ...facts }
}

const CASES: [given: Record<string, unknown>, found: string][] = [
  [{}, ''],
  [{ b: { status: 'suspect', linked: true } }, ''],
  [{ b: { status: 'suspect', linked: false } }, 'warning members'],
  [{ b: dead }, 'warning members'],
  [{ b: dead, c: { status: 'left' } }, 'failure majority, warning members, warning members'],
  [{ b: dead, raft: { leader: 'a', peers: voters('a', 'b') } }, 'failure majority, warning members'],
  [
    { b: { ...dead, role: 'observer' }, c: { ...dead, role: 'observer' }, raft: undefined },
    'warning members, warning members',
  ],
  [{ b: dead, status: { freeingWaitsFor: ['b'] } }, 'warning members'],
  [{ b: { ...dead, forMs: 3_600_000 } }, 'warning members'],
  [
    { b: { ...dead, forMs: 3_600_000 }, status: { freeingWaitsFor: ['b'] } },
    'warning members, warning garbage_collection',
  ],
  [{ b: offDuty, c: offDuty, raft: { leader: 'a', peers: voters('a') } }, ''],
  [{ b: offDuty, c: { ...offDuty, ...dead }, raft: undefined }, 'failure majority, warning members'],
  [{ b: { ...offDuty, lag: { writes: 9, ms: 3_600_000 } } }, ''],
  [{ b: { ...offDuty, forMs: 16 * 3_600_000 }, status: { freeingWaitsFor: ['b'] } }, ''],
  [
    { b: { ...offDuty, forMs: 24 * 3_600_000 }, status: { freeingWaitsFor: ['b'] } },
    'warning garbage_collection',
  ],
  [{ b: { ...offDuty, status: 'unknown' } }, ''],
  [{ b: { ...offDuty, status: 'unknown', role: 'voter' } }, 'warning members'],
  [{ b: { ...offDuty, keeper: true } }, 'warning members'],
  [{ b: { ...offDuty, outOfReach: 5n } }, 'warning members, warning rights'],
  [{ status: { standing: 'loading' } }, 'warning replication'],
  [{ status: { journal: 'full' } }, 'failure journal'],
  [{ status: { crowdedOut: 'b has no link left' } }, 'failure links'],
  [{ refusals: [wrongSecret] }, ''],
  [{ refusals: [wrongSecret], b: dead }, 'warning links, warning members'],
  [{ refusals: [{ ...wrongSecret, dialled: 'ws://elsewhere:1' }] }, 'warning links'],
  [{ refusals: [{ ...wrongSecret, serverId: 'b' }], b: { linked: true } }, ''],
  [{ writesRefused: 'it was retired' }, 'failure identity'],
  [{ writesRefused: 'it was retired', isRetired: true, b: dead, c: dead }, 'failure identity'],
  [{ locked: new Map([['d', 5n]]) }, 'warning rights'],
  [{ settingSkews: [{ name: 'tiersAbove', values: [] }] }, 'warning settings'],
  [{ status: { nameRefused: 'b' } }, 'failure identity'],
  [{ status: { strongStopped: 'defect' } }, 'failure strong_group'],
  [{ raft: { peers: voters('a', 'b', 'c') } }, 'warning strong_group'],
  [{ raft: { peers: formerVoters }, b: { replica: 'b@2' } }, 'warning strong_group'],
  [{ raft: { peers: formerVoters }, b: { replica: 'b@2' }, c: { replica: 'c@2' } }, 'failure strong_group'],
  [{ refusals: [{ ...wrongSecret, serverId: 'd', reason: 'other-restore' }] }, 'failure links'],
  [{ status: { backend: away } }, 'warning backend'],
  [{ status: { backend: away, address: '' } }, 'failure backend'],
  [{ status: { numberingHeld: true } }, 'warning replication'],
  [{ b: { lag: { writes: 900, ms: 2_000 } } }, ''],
  [{ b: { lag: { writes: 1, ms: 20_000 } } }, 'warning lag'],
  [{ b: { outOfReach: 5n } }, 'warning rights'],
  [{ status: { writtenElsewhere: ['a@1'] } }, 'warning rights'],
  [{ withdrawals: { open: 1, oldestMs: 90_000, conflicts: 0, compensations: 0 } }, 'warning withdrawals'],
  [{ warnings: ['the URL parameter pool_size has no effect'] }, 'warning settings'],
  [{ saves: { worst: { scope: 'player:ann', unsavedMs: 60_000 } } }, ''],
  [{ saves: { worst: { scope: 'player:ann', unsavedMs: 3_600_000 } } }, 'warning saves'],
  [
    {
      saves: {
        failing: 1,
        sessions: 1,
        worst: { scope: 'player:ann', unsavedMs: 3_000, problem: 'the store is down' },
      },
    },
    'warning saves',
  ],
  [{ duplicates: 1 }, 'warning duplicates'],
  [{ notDisposed: 'b runs a version before 0.6.0' }, 'warning retirements'],
  [{ b: { clockOffsetMs: -5_000 } }, 'warning clocks'],
  [{ b: { version: '0.1.0' } }, 'warning versions'],
  [{ diskHealth: diskThatIs('slow', { isSlow: true }) }, 'warning journal'],
  [{ diskHealth: diskThatIs('hung', { waitedMs: 9_000 }) }, 'warning journal'],
  [{ diskHealth: diskThatIs('hung', { waitedMs: 9_000, hangsAlone: true }) }, 'failure journal'],
  [{ diskHealth: diskThatIs('hung', { waitedMs: 30_000 }) }, 'failure journal'],
  [{ diskHealth: diskThatIs('well', { isAside: true }) }, 'failure journal'],
  [{ disk: { freeBytes: 0.5 * GIB, totalBytes: GIB } }, ''],
  [{ disk: { freeBytes: 0.5 * GIB, totalBytes: 100 * GIB } }, 'warning disk'],
  [
    {
      disk: { freeBytes: 0.01 * GIB, totalBytes: 100 * GIB },
      diskHealth: diskThatIs('low', { isLow: true }),
      duplicates: 1,
    },
    'failure disk, warning duplicates',
  ],
  [{ packFaults: [{ file: 'a.pack', fault: 'deleted' }] }, 'failure packs'],
  [{ packFaults: [{ file: 'a.pack', fault: 'damaged' }] }, 'failure packs'],
  [{ packFaults: [{ file: 'a.pack', fault: 'repaired' }] }, 'warning packs'],
  [{ loopDelayMs: 1_500 }, 'warning event_loop'],
  [
    { status: { tier: 'core' }, load: { backlogShare: 0.9, isHub: true, usesRounds: true } },
    'warning hub_load',
  ],
  [{ status: { tier: 'core' }, load: { backlogShare: 0.5, isHub: true, usesRounds: true } }, ''],
  [{ status: { ledgerCopies: { ...COPIES, isCutBySize: false } } }, ''],
  [{ status: { ledgerCopies: { ...COPIES, reachMs: 3_600_000 } } }, ''],
  [{ status: { ledgerCopies: COPIES } }, 'warning ledger_copies'],
  [{ status: { nearlyFull: [{ what: 'leases', used: 90, most: 100 }] } }, 'warning limits'],
]

t.test('each condition gives its finding, and the worst is the verdict', async (t) => {
  const seen = new Set<string>()
  for (const [given, expected] of CASES) {
    const { findings, verdict } = judge(facts(given))
    t.equal(findings.map(({ check, severity }) => `${severity} ${check}`).join(', '), expected)
    t.equal(verdict, expected.split(' ')[0] || 'healthy')
    for (const { check } of findings) seen.add(check)
  }
  t.same([...seen].sort(), Object.keys(CHECKS).sort(), 'every check has a case')
})

t.test('copies that are cut short name the limit for a day, as far as a keeper can hold it', async (t) => {
  const remedyFor = (reachMs: number) =>
    judge(facts({ status: { ledgerCopies: { ...COPIES, reachMs } } })).findings[0]!.remedy
  t.match(remedyFor(1_800_000), /^For a day, set `ledger.maxCopiedBytes` to 12884901888 \(12 GiB\)/)
  t.match(remedyFor(120_000), /^A day would take 180 GiB.* to 107374182400 \(100 GiB\).*add keepers/)
})

t.test('an absent keeper is named as such', async (t) => {
  t.match(judge(facts({ b: { ...dead, keeper: true } })).findings, [
    { message: /^the keeper b has been away/ },
  ])
})

t.test('advice follows from what a stop has cost', async (t) => {
  const advised = (given: Record<string, unknown>) =>
    advise(facts(given)).map(({ remedy }) => remedy.match(/`(.*?)`/)![1])
  const stopped = { status: 'left' }
  const holder = { ...stopped, outOfReach: 40n }
  const raft = { leader: 'a', peers: voters('a') }
  t.same(advised({}), [])
  t.same(advised({ b: { ...holder, ...dead } }), [], 'a crash is no stop')
  t.same(advised({ raft, b: stopped }), [])
  t.match(advise(facts({ a: {} })), [{ topic: 'keepers', message: /has no keeper/ }])
  t.same(advised({ a: {}, status: { standing: 'loading' } }), [], 'a new mesh has yet to get them')
  t.same(advised({ servers: [server('a')], raft }), [], 'a single server needs none')
  t.same(advised({ raft, a: {}, b: holder }), ['keeper: true'])
  t.same(advised({ raft, a: {}, b: { ...holder, keeper: true } }), ['keeper: true'])
  t.same(advised({ raft, b: holder, c: { keeper: true } }), ['hand-over'])
  t.same(advised({ b: stopped }), ["kind: 'game'"])
  t.same(advised({ b: stopped, raft: { peers: voters(...'abcde') } }), [])
  t.match(advise(facts({ b: stopped, c: dead })), [{ message: /with b stopped.* no majority/ }])
})

t.test('a stopped member gets advice if backups and rollbacks would wait for it', async (t) => {
  const raft = { leader: 'a', peers: voters('a') }
  t.match(advise(facts({ raft, b: offDuty })), [
    { message: /^without b, no backup with saves is consistent/ },
  ])
  t.same(advise(facts({ raft, b: { ...offDuty, hasStandingReport: true } })), [])
  t.same(advise(facts({ raft, b: { ...offDuty, isDisposable: true } })), [])
})

t.test('a mesh that depends on its only listener gets advice', async (t) => {
  const dialler = { address: '', linkedWith: ['a'] }
  t.match(advise(facts({ b: dialler, c: dialler })), [{ topic: 'links', message: /^only a listens/ }])
  t.same(advise(facts({ b: dialler })), [])
  const inSwarm = (other: string) => ({ address: '', linkedWith: ['a', other] })
  t.same(advise(facts({ b: inSwarm('c'), c: inSwarm('b') })), [])
})

t.test('a destructive step is advised only when nothing else explains an absence', async (t) => {
  const advised = (given: Record<string, unknown>) =>
    judge(facts(given)).findings.flatMap(
      ({ remedy }) => remedy.match(/members retire \w|raft recover/g) ?? [],
    )
  const both = { b: dead, c: dead }
  t.same(advised(both), ['raft recover', 'members retire b', 'members retire c'])
  t.same(advised({ ...both, refusals: [wrongSecret] }), [])
  t.same(advised({ ...both, refusals: [{ ...wrongSecret, serverId: 'b', reason: 'old-secret' }] }), [
    'members retire c',
  ])
  t.same(advised({ b: { ...dead, hasSilentLink: true } }), [])
  const frozen = { ...dead, reason: `its link closed: ${SILENCE} in 30000 ms` }
  t.same(advised({ b: frozen, c: frozen }), [])
  t.same(advised({ b: { ...frozen, silentMs: 3_600_000 } }), ['members retire b'])
  t.same(advised({ b: { ...dead, address: '' }, status: { backend: away } }), [])
  t.same(advised({ b: dead, raft: { groupId: '', peers: [] }, status: { strongProblem: 'no group' } }), [
    'members retire b',
  ])
})

t.test('a refusal without a name is forgotten once a server links', async (t) => {
  const log = new RefusalLog({ monotonicMs: () => 0, wallMs: () => 0 })
  log.note(wrongSecret as Parameters<RefusalLog['note']>[0])
  t.equal(log.current().length, 1)
  log.linked('c', 'ws://c:1')
  t.same(log.current(), [])
})

t.test('items out of reach come with the remedy for the member that a reclaim waits for', async (t) => {
  const remedyOf = (given: Record<string, unknown>) =>
    judge(facts({ b: offDuty, ...given })).findings[0]!.remedy
  const retiring = [{ serverId: 'd', phase: 'fenced', waitsFor: ['b'] }]
  t.match(remedyOf({ locked: new Map([['d', 5n]]), status: { retiring } }), /Start b\..*no standing report/)
  t.match(remedyOf({ locked: new Map([['a', 5n]]), status: { formersWaitFor: ['b'] } }), /Start b\./)
  t.notMatch(remedyOf({ locked: new Map([['a', 5n]]) }), /Start b/)
})

t.test('a recovery that locks no item still names the absent server that it waits for', async (t) => {
  const found = (status: object) => judge(facts({ b: offDuty, status })).findings
  const retiring = (...waitsFor: string[]) => [{ serverId: 'd', phase: 'fenced', waitsFor }]
  t.match(found({ retiring: retiring('b', 'c') }), [
    { check: 'retirements', message: /^the retirement of d waits for b$/, remedy: /^Start b\./ },
  ])
  t.match(found({ formersWaitFor: ['b'] }), [{ message: /^the recovery of what a wrote.* waits for b$/ }])
  t.strictSame(found({ retiring: retiring('c') }), [])
})

t.test('advice calls an absence a stop only if it knows that, and a retired server gives none', async (t) => {
  const messagesOf = (given: Record<string, unknown>) =>
    advise(facts({ raft: undefined, ...given })).map(({ message }) => message)
  const b = { status: 'unknown', outOfReach: 5_000n }
  t.strictSame(messagesOf({ b }), ['the absence of b has put 5,000 items out of reach'])
  t.strictSame(messagesOf({ b, isRetired: true }), [])
})

t.test('a stopped member gets advice on backups unless it has left a standing report', async (t) => {
  t.match(advise(facts({ raft: undefined, b: offDuty })), [{ message: /^without b, no backup/ }])
  t.strictSame(advise(facts({ raft: undefined, b: { ...offDuty, hasStandingReport: true } })), [])
})

t.test('a founder that waits for its peers is told to start them', async (t) => {
  const remedyOf = (reason: string, foundingRemedy?: string) => {
    const status = { strongProblem: `no Raft group is founded yet: ${reason}` }
    const raft = { groupId: '', peers: [] }
    const { findings } = judge(facts({ foundingRemedy, raft, status, servers: [server('a')] }))
    return findings.find(({ check }) => check === 'strong_group')?.remedy
  }
  t.equal(remedyOf('ws://b:1 must first confirm that none exists', 'Start ws://b:1.'), 'Start ws://b:1.')
  t.match(remedyOf('b already belongs to one, whose leader has yet to add this server'), /^A leader adds/)
})

t.test('the remedy for a name in use says which name to free, and where', async (t) => {
  const remedyOf = (by: string) => {
    const refusals = [{ ...wrongSecret, serverId: 'b', reason: 'name-in-use', by }]
    return judge(facts({ b: dead, refusals })).findings.find(({ check }) => check === 'links')?.remedy
  }
  t.match(remedyOf('local'), /only its key, run `silo-mesh release b`\..*`silo-mesh members retire b`\.$/)
  t.match(remedyOf('remote'), /`silo-mesh members retire a` on another server\.$/)
})

t.test('the rights of a retired server wait to reach only those that are away', async (t) => {
  const remedyOf = (phase: string, b = {}) => {
    const status = { retiring: [{ serverId: 'd', phase, waitsFor: ['b', 'c'] }] }
    const { findings } = judge(facts({ b, status, locked: new Map([['d', 5n]]) }))
    return findings.find(({ check }) => check === 'rights')?.remedy
  }
  t.match(remedyOf('taken'), /^They are passing to b, c\./)
  t.match(remedyOf('fenced'), /after the reports of b, c/)
  t.match(remedyOf('fenced', dead), /once b can be reached/)
})

t.test('the rights of a server that has returned empty do not return with it', async (t) => {
  const given = { b: { ...dead, outOfReach: 5n }, replacements: new Map([['b', 'it was not heard']]) }
  const { findings } = judge(facts(given))
  t.match(findings.find(({ check }) => check === 'rights')?.remedy, /once its former self is retired/)
})
