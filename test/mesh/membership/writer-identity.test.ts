import t from 'tap'
import { DiskFullError } from '../../../src/base/model/errors.js'
import { silentLogger } from '../../../src/base/model/logger.js'
import type { Scheduler } from '../../../src/base/ports/environment.js'
import type { DurableState } from '../../../src/durable/commit/durable-state.js'
import type { DigestMessage } from '../../../src/mesh/gossip/core/messages.js'
import { WriterIdentity } from '../../../src/mesh/membership/writer-identity.js'
import { Partition } from '../../../src/state/partition/partition.js'
import { barrierOf } from './barrier.js'

const OLD = 's1@0001'
const BETWEEN = 's1@0002'
const NEW = 's1@0003'

/** What s1 holds of its former incarnation arrives as a delta that ends at `to`. */
function arrive(partition: Partition, to: number): void {
  partition.merge({ partition: '', replica: OLD, from: 0, to, horizon: to, repair: false, cells: [] })
}

function digest(known: number, replica: string): DigestMessage {
  const rows = [{ replica, sequence: known, horizon: 0 }]
  return {
    partitions: [{ partition: '', rows }],
    received: 0,
    afterGap: false,
    wantsReply: false,
    more: false,
  } as unknown as DigestMessage
}

/** s1 of the mesh s1, s2, s3, put back from a backup; `adopted`: that has writes without a number. */
function restored(adopted: boolean, starts = 2) {
  const partition = new Partition('')
  partition.writeAs(OLD)
  const timers: (() => void)[] = []
  const committer = {
    numberingHeld: true,
    holdNumbering: () => {
      committer.numberingHeld = true
    },
    openNumbering: () => {
      committer.numberingHeld = false
    },
    // Journalled as the old incarnation.
    held: {
      formerPartitions: () => new Set(adopted && partition.ownReplica.replica !== OLD ? [partition] : []),
    },
  }
  const disk = { full: false }
  /** What the next incarnation leaves to other processes. */
  const elsewhere: string[] = []
  const durableState = {
    committer,
    incarnation: { replica: OLD, starts, place: { machine: 'm', node: '1', born: '' } },
    partitions: { byName: new Map([['', partition]]) },
    isCopy: false,
    raftDisk: { isAloneSinceRecovery: () => false },
    takeNewIncarnation: async (writtenElsewhere: readonly string[]) => {
      if (disk.full) throw new DiskFullError('the disk is full')
      elsewhere.push(...writtenElsewhere)
      durableState.isCopy = false
      partition.writeAs(NEW)
      durableState.incarnation = { ...durableState.incarnation, replica: NEW, starts: 1 }
      return durableState.incarnation
    },
  }
  const formerWrites = barrierOf('s1', ['s1', 's2', 's3'], partition)
  formerWrites.graceIsOver()
  const scheduler = {
    soon: (task: () => void) => task(),
    after: (_: number, task: () => void) => {
      timers.push(task)
      return { cancel: () => undefined }
    },
  } as Scheduler
  const writership = new WriterIdentity({
    durableState: durableState as unknown as DurableState,
    formerWrites,
    logger: silentLogger,
    scheduler,
    isNewReplica: durableState.incarnation.starts === 1,
    patienceMs: 4_000,
    duplicateCheck: {
      listenMs: 1,
      later: () => formerWrites.laterThan(durableState.incarnation.replica),
      lastHeartbeat: () => undefined,
      canHear: () => true,
      giveWay: () => undefined,
    },
    onMayVote: () => undefined,
    onIncarnation: () => undefined,
  })
  const hear = (server: string, known: number, replica = OLD) => {
    formerWrites.heardFrom(server, digest(known, replica))
    writership.progressed()
  }
  return { partition, committer, disk, durableState, elsewhere, writership, timers, hear }
}

t.test('a restored backup without unnumbered writes goes on when the patience ends', async (t) => {
  const { committer, writership, timers, hear } = restored(false)
  hear('s2', 21)
  writership.writesLost(OLD, 21, '')
  await new Promise(setImmediate)
  t.equal(committer.numberingHeld, true, 'the lost writes come back first')
  timers[0]?.()
  t.equal(committer.numberingHeld, false)
})

t.test(
  'writes without a number wait until all have reported how far the lost incarnation came',
  async (t) => {
    const { partition, committer, writership, timers, hear } = restored(true)
    hear('s2', 21)
    writership.writesLost(OLD, 21, '')
    await new Promise(setImmediate)
    arrive(partition, 21)
    writership.progressed()
    timers[0]?.()
    t.equal(committer.numberingHeld, true, 's3 may know that they were numbered as 22')
    hear('s3', 22)
    t.equal(committer.numberingHeld, true, 'and does')
    arrive(partition, 22)
    writership.progressed()
    t.equal(committer.numberingHeld, false)
  },
)

t.test('a restart that has lost nothing waits for nobody else, unnumbered writes or not', async (t) => {
  const { committer, writership } = restored(true)
  writership.verified()
  t.equal(committer.numberingHeld, false)
})

t.test('a full disk delays a new incarnation until it has space', async (t) => {
  const { committer, disk, partition, writership } = restored(false)
  writership.journalRecovered()
  t.equal(partition.ownReplica.replica, OLD, 'which nobody has asked for')
  disk.full = true
  writership.writesLost(OLD, 0, '')
  await new Promise(setImmediate)
  writership.verified()
  t.equal(committer.numberingHeld, true, 'nothing is numbered as the old one')
  disk.full = false
  writership.journalRecovered()
  await new Promise(setImmediate)
  t.equal(partition.ownReplica.replica, NEW)
  t.equal(committer.numberingHeld, false)
})

t.test('a peer names a later incarnation: nothing is numbered until this server is the latest', async (t) => {
  const { partition, committer, writership, timers, hear } = restored(false)
  hear('s2', 0, BETWEEN)
  writership.verified()
  t.equal(committer.numberingHeld, true, 'peers may have folded the old one, and forgotten what it wrote')
  timers.shift()?.()
  timers.shift()?.()
  await new Promise(setImmediate)
  t.equal(partition.ownReplica.replica, NEW)
  t.equal(committer.numberingHeld, false)
})

t.test('a later incarnation that is named after the grace time stops the numbering, too', async (t) => {
  const { committer, writership, hear } = restored(false)
  writership.verified()
  t.equal(committer.numberingHeld, false)
  hear('s2', 0, BETWEEN)
  t.equal(committer.numberingHeld, true)
})

t.test('a copy leaves its replica to the original, also when it first learns of lost writes', async (t) => {
  const { disk, durableState, elsewhere, writership } = restored(false)
  durableState.isCopy = true
  disk.full = true
  writership.writesLost(OLD, 21, '')
  await new Promise(setImmediate)
  disk.full = false
  writership.journalRecovered()
  await new Promise(setImmediate)
  t.same(elsewhere, [OLD])
})

t.test('a first run that meets its peers late leaves a later incarnation to its process', async (t) => {
  const { elsewhere, partition, timers, hear, writership } = restored(false, 1)
  writership.start(false)
  timers.shift()?.()
  hear('s2', 0, BETWEEN)
  t.equal(partition.ownReplica.replica, OLD, 'it listens first')
  timers.shift()?.()
  timers.shift()?.()
  await new Promise(setImmediate)
  t.same(elsewhere, [BETWEEN])
})
