import '../without-async-hooks.js'

import t from 'tap'
import { Acquaintances } from '../../simulation/run/acquaintances.js'
import { Holdings } from '../../simulation/run/holdings.js'
import { sumsOf } from '../../simulation/withdrawals/provisionals.js'
import { JOURNAL_START, type JournalPosition } from '../../src/base/model/brand.js'
import { NotRunningError } from '../../src/base/model/errors.js'
import { Committer } from '../../src/durable/commit/committer.js'
import type { Journal } from '../../src/durable/journal/journal.js'
import { Membership } from '../../src/mesh/gossip/core/membership.js'
import type { MemberDirectory, MemberRecord } from '../../src/mesh/membership/members.js'
import { MeshView } from '../../src/mesh/membership/mesh-view.js'
import { StartupCheck } from '../../src/mesh/membership/startup-check.js'
import { registerCore } from '../../src/node/internals.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import type { NodeCore } from '../../src/node/node-core.js'
import { CellKind } from '../../src/state/model/cell.js'
import { Partition } from '../../src/state/partition/partition.js'
import { barrierOf } from '../mesh/membership/barrier.js'
import { calmCluster } from './calm-cluster.js'

// Each of these was a seed that failed; the smallest scenario that shows it is kept here.
// The seeds themselves are in simulation/past-seeds.ts.

/** One item, and a journal whose `append` the test provides. `turns` holds the deferred tasks. */
function committing(append: Journal['append']) {
  const partition = new Partition('')
  partition.writeAs('s1@00000000000000000000000000000001')
  const entry = partition.table.entry(partition.table.namespace(CellKind.counter, 'vault'), 'sim:item')
  const turns: (() => void)[] = []
  const journal = { status: 'ok', pendingBytes: 0, append } as unknown as Journal
  const committer = new Committer({
    journal: () => journal,
    partitions: new Map([['', partition]]),
    soon: (task) => turns.push(task),
    nextId: () => ({ id: 'record-1', expiresAtMs: 1 }),
    committed: () => undefined,
  })
  return { partition, entry, committer, turns }
}

t.test('seed 101: numbering opens while unnumbered writes are on their way to the disk', async (t) => {
  let appended = JOURNAL_START
  const { partition, entry, committer, turns } = committing((records) => {
    appended = (appended + records.length) as JournalPosition
    return appended
  })
  const runTurns = () => {
    for (let task = turns.shift(); task !== undefined; task = turns.shift()) task()
  }
  committer.holdNumbering()
  partition.own.deposit(entry, 36)
  const group = committer.groupOf(partition)
  runTurns()
  t.equal(appended, 1, 'journalled without a number')
  committer.openNumbering()
  runTurns()
  committer.durable(appended)
  runTurns()
  t.notOk(committer.isIdle, 'the held write is being numbered, without waiting for another write')
  committer.durable(appended)
  t.ok(committer.isIdle)
  t.equal(partition.ownReplica.known, 3, 'the write between its two marks')
  t.ok(group.numbered.reached)
})

t.test('seed 25: a flush that was asked for before the end does not reach a closed journal', async (t) => {
  const { partition, entry, committer, turns } = committing(() => {
    throw new NotRunningError('the journal is closed')
  })
  partition.own.deposit(entry, 1)
  const group = committer.groupOf(partition)
  const outcome = group.durable.wait()
  committer.failed(new NotRunningError('the node stopped'), true)
  await t.rejects(outcome, NotRunningError)
  t.equal(turns.length, 1)
  t.doesNotThrow(() => turns[0]?.())
})

t.test('seed 2: a value set after one from the far future was seen wins over it, everywhere', async (t) => {
  const names = ['ahead', 'right']
  const cluster = calmCluster(t, names, (server) => ({
    listen: { host: names[server]!, port: 7000 },
    peers: [`ws://${names[1 - server]}:7000`],
  }))
  const [ahead, right] = cluster.servers as [(typeof cluster.servers)[0], (typeof cluster.servers)[0]]
  ahead.machine.clock.jump(600_000)
  for (const server of cluster.servers) server.start()
  await cluster.pass(5_000)
  cluster.within(ahead, (node) => node.state.set('motd', Uint8Array.of(1)))
  await cluster.pass(5_000)
  t.same(right.node?.state.get('motd'), Uint8Array.of(1))
  cluster.within(right, (node) => node.state.set('motd', Uint8Array.of(2)))
  await cluster.pass(5_000)
  t.same(right.node?.state.get('motd'), Uint8Array.of(2))
  t.same(ahead.node?.state.get('motd'), Uint8Array.of(2))
})

t.test(
  'seeds 138820229340424 and 112370523822410: a number whose first write nobody holds any more',
  async (t) => {
    // The backup of one of two servers is restored after the other server lost everything, in memory or on disk. The
    // first writes of those numbers are gone everywhere, so reusing the numbers confuses nothing.
    const holdings = new Holdings()
    holdings.raised(0, 10, 'vault', 5)
    holdings.raised(0, 20, 'vault', 9)
    holdings.raised(0, 30, 'vault', 7)
    holdings.raised(1, 30, 'vault', 42)
    t.equal(holdings.elsewhere(1, 'vault'), 9)
    t.equal(holdings.elsewhere(2, 'vault'), 42)
    t.equal(holdings.elsewhere(1, 'bank'), 0)
    holdings.forgot(0, 40, 15)
    t.equal(holdings.elsewhere(1, 'vault'), 5, 'a backup from before has less')
    holdings.forgot(0, 50, undefined)
    t.equal(holdings.elsewhere(1, 'vault'), 0, 'an empty disk has nothing')
    holdings.forgot(0, 60, 35)
    t.equal(
      holdings.elsewhere(1, 'vault'),
      9,
      'what was lost in between comes back with a backup from before',
    )
    holdings.counted(0, 70, new Map([['vault', 6]]))
    t.equal(holdings.elsewhere(1, 'vault'), 6, 'a process knows best what its disk had')
  },
)

t.test('seed 62646426659983: servers that nobody has introduced to each other cannot converge', async (t) => {
  // In a chain, a core without the only server that s4 knew.
  const acquaintances = new Acquaintances([[5], [0], [1], [2], [3], [4]])
  t.same(acquaintances.groups([0, 1, 2, 4]), [[0, 1, 2], [4]])
  t.same(acquaintances.groups([0, 1, 2, 3, 4, 5]).length, 1)
  acquaintances.met(1, [4])
  t.same(acquaintances.groups([0, 1, 2, 4]).length, 1, 'one that knows another one is enough')
  t.same(acquaintances.groups([0, 2, 4]), [[0], [2], [4]])
})

t.test(
  'seed 62787547553269: a memory-only server that has left and lost its memory comes by itself',
  async (t) => {
    // Back while those that it dials were away; the others had heard that it had left, and dialled it no more.
    const acquaintances = new Acquaintances([[], [0], [0]])
    acquaintances.met(1, [2])
    t.same(acquaintances.groups([1, 2]), [[1, 2]])
    acquaintances.parted(1, [2, 0])
    t.same(acquaintances.groups([1, 2]), [[1], [2]])
    t.same(acquaintances.groups([0, 1, 2]), [[0, 1, 2]], 'what is configured is dialled all the same')
  },
)

t.test('seed 30469899428181: a memory-only server is back, and its new card does not come', async (t) => {
  // One server with a full disk had accepted it and announced its new process, yet could forward nothing. All others
  // still counted the name as used by a process that was gone.
  const [before, after] = ['s3@00000000000000000000000000000001', 's3@00000000000000000000000000000002']
  const patience = { intervalMs: 500, suspectPhi: 5, deadPhi: 10, acceptablePauseMs: 3_000 }
  const membership = new Membership('s0@0000000000000000000000000000000a', 1, patience, () => undefined)
  const publicKey = new Uint8Array(32).fill(3)
  const card: MemberRecord = {
    replica: before,
    address: 'ws://s3:7000',
    worlds: [],
    version: '',
    publicKey,
    memoryOnly: true,
    departed: false,
    startedMs: 0,
  }
  const cards = new Map([['s3', card]])
  const directory = { get: (server: string) => cards.get(server) } as unknown as MemberDirectory
  const view = new MeshView('s0', directory, membership, () => undefined)
  membership.hear({ server: 's3', replica: before, starts: 1, beat: 9 }, 0)
  t.equal(view.nameOwner('s3'), publicKey, 'nobody takes the name of a server that lives')
  membership.hear({ server: 's3', replica: after, starts: 1, beat: 1 }, 1_000)
  t.equal(view.nameOwner('s3'), undefined, 'the process with that key is gone')
  cards.set('s3', { ...card, memoryOnly: false })
  t.equal(view.nameOwner('s3'), publicKey, 'a key on a disk is kept')
})

t.test(
  'seeds 90947731857414, 8941688040019, 2108825432228, 107212541063977: a backup knows few others',
  async (t) => {
    // All that were known had been heard, the first peer itself was new, and numbering went on at once.
    const timers: (() => void)[] = []
    const done: string[] = []
    const scheduler = {
      soon: () => undefined,
      after: (_: number, task: () => void) => {
        timers.push(task)
        return { cancel: () => undefined }
      },
    }
    const rejoin = (others: string[]) =>
      new StartupCheck({
        partitions: new Map(),
        scheduler,
        nowMs: () => 0,
        graceMs: 2_000,
        formerWrites: barrierOf('s1', others, new Partition('')),
        isNew: false,
        isClockSet: true,
        hasDisk: true,
        others: () => others,
        onVerified: () => done.push('verified'),
        expected: () => others,
        possibleHolders: () => [],
        isFirstOfMesh: false,
        hasNeverLoaded: false,
        onStage: (stage) => stage === 'loaded' && done.push('ready'),
      })
    const digest = { partitions: [], received: 0, afterGap: false, wantsReply: false, more: false }
    const restarted = rejoin(['s0'])
    restarted.start()
    restarted.heardFrom('s0', digest)
    t.same(done.splice(0), ['ready'], 'others may come who know more')
    restarted.heardFrom('s0', digest)
    t.equal(timers.length, 1)
    timers[0]?.()
    t.same(done.splice(0), ['verified'])
    rejoin([]).start()
    t.same(done, ['verified', 'ready'], 'a server that is alone has nobody to wait for')

    const card = (server: string) => ({ address: `ws://${server}:7000`, worlds: [], departed: false })
    const cards = new Map([['s1', card('s1')]])
    const directory = { all: () => cards, members: () => cards } as unknown as MemberDirectory
    const view = new MeshView('s1', directory, {} as Membership, () => undefined)
    t.same(view.others(['ws://s1:7000']), [], 'its own address, configured, means nobody')
    cards.set('s2', card('s2'))
    t.same(view.others(['ws://s0:7000', 'ws://s2:7000']), ['s2', 'ws://s0:7000'])
  },
)

t.test(
  'seed 62091090176306: a restored server settles when those that it did not know have been heard',
  async (t) => {
    // The few servers in its backup had answered at once. Servers that knew more of its lost writes came a moment
    // later.
    const partition = new Partition('')
    const formerWrites = barrierOf('s1', ['s1'], partition)
    partition.writeAs('s1@0002')
    t.equal(formerWrites.areKnown(partition), false)
    formerWrites.graceIsOver()
    t.equal(formerWrites.areKnown(partition), true)
  },
)

t.test('seed 101004119026567: an older backup is put back, then a newer one', async (t) => {
  // All others had lost everything when the older one was put back, so its numbers went on; the newer backup has
  // other writes of the same numbers. That is a documented limit: such a run ends without a verdict.
  const holdings = new Holdings()
  holdings.raised(3, 10, 'vault', 5)
  holdings.raised(3, 20, 'vault', 55)
  holdings.forgot(3, 30, 10)
  holdings.raised(3, 40, 'vault', 9)
  t.equal(holdings.at(3, 25, 'vault'), 55)
  t.equal(holdings.of(3, 'vault'), 9)
  holdings.forgot(3, 50, 25)
  t.equal(holdings.of(3, 'vault'), 55, 'the other writes 6 to 9 are back')
})

t.test('seeds 38335434560773, 78060319911082: a reserve moves while the run ends', async (t) => {
  // Rights that were on their way to the journal were taken for lost ones.
  const partition = new Partition('')
  partition.writeAs('s0@00000000000000000000000000000001')
  const entry = partition.table.entry(partition.table.namespace(CellKind.counter, 'bank'), 'sim:item')
  partition.own.deposit(entry, 60)
  partition.completeFlush(partition.prepareFlush(1000)!)
  partition.own.grant(entry, 's1@00000000000000000000000000000001', 3)
  const node = {} as MeshNode
  const committer = { unnumberedGenerations: () => [] }
  const durableState = { committer, incarnation: {}, partitions: { byName: new Map([['', partition]]) } }
  registerCore(node, { durableState, links: {} } as unknown as NodeCore)
  const counted = () => [...sumsOf(node)].map(({ quantity, rightsSum }) => [quantity, rightsSum])
  t.same(counted(), [[60n, 60n]], 'neither here nor there')
  const flush = partition.prepareFlush(1000)!
  t.same(counted(), [[60n, 60n]], 'nor while the disk is busy with it')
  partition.completeFlush(flush)
  t.same(counted(), [[60n, 60n]])
  partition.table.addRightsElsewhere(entry, 1)
  t.same(counted(), [[60n, 59n]], 'rights that are gone for good show')
})
