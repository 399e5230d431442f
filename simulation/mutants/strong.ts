import { LockCleanup } from '../../src/consensus/group/lock-cleanup.js'
import { type Interruptions, LockRecords } from '../../src/consensus/group/lock-records.js'
import { Locks } from '../../src/consensus/group/locks.js'
import type { RaftTransport } from '../../src/consensus/group/raft-transport.js'
import { StrongGroup, type StrongGroupOptions } from '../../src/consensus/group/strong-group.js'
import { HomeStore } from '../../src/consensus/home/home-store.js'
import { RaftLog } from '../../src/consensus/raft/log.js'
import type { RaftOptions } from '../../src/consensus/raft/options.js'
import { joining } from '../../src/consensus/raft/raft-node.js'
import type { NodeId } from '../../src/consensus/raft/types.js'
import { WritesUnderLocks } from '../../src/items/levels/writes-under-locks.js'
import type { Mutant } from './mutant.js'
import { everyVoterCounts } from './older-copies.js'
import { RAFT_DEFECTS, type RaftDefect } from './raft-defects.js'

/** The invariants that a broken log may violate first, depending on which checker runs first. */
const LOG_BROKEN = ['RAFT-2', 'RAFT-5', 'RAFT-11', 'RAFT-12', 'RAFT-13', 'RAFT-14', 'RAFT-22']

/** A defect of the Raft core, in every member of the run. */
function raftMutant(
  name: string,
  defect: RaftDefect,
  options: Pick<Mutant, 'invariant' | 'withinSeeds' | 'alsoInvariants' | 'workload'>,
  sizes?: Partial<RaftOptions>,
): Mutant {
  return {
    name,
    workload: 'leader-hunt',
    ...options,
    apply(run) {
      RAFT_DEFECTS[defect]((target, method, replace) => run.override(target, method, replace))
      if (sizes === undefined) return
      run.override(StrongGroup.prototype, 'start', (original) => {
        return function (this: StrongGroup, node, entry) {
          const { options: group } = this as unknown as { options: StrongGroupOptions }
          Object.assign(group, { sizes: { ...group.sizes, ...sizes } })
          original.call(this, node, entry)
        }
      })
    },
  }
}

/** Disables confirmation, which would otherwise mask the defect after a crash. */
function withoutConfirmation(mutant: Mutant): Mutant {
  return {
    ...mutant,
    apply(run) {
      everyVoterCounts(run)
      mutant.apply(run)
    },
  }
}

const lockWithoutFencing: Mutant = {
  name: 'lock-without-fencing',
  invariant: 'RAFT-15',
  withinSeeds: 30,
  workload: 'strong',
  apply(run) {
    const target = Locks.prototype as unknown as {
      acquire(key: string): Promise<{ fencingToken: bigint }>
    }
    const counts = new WeakMap<object, bigint>()
    run.override(target, 'acquire', (original) => {
      return async function (...args) {
        // Each server counts by itself.
        const { fencingToken: _, ...acquired } = await original.apply(this, args)
        const tokens = counts.get(this) ?? 1n
        counts.set(this, tokens + 1n)
        return { ...acquired, fencingToken: tokens }
      }
    })
  },
}

const lockWithoutQueue: Mutant = {
  name: 'lock-without-waiting-for-its-turn',
  invariant: 'RAFT-15',
  withinSeeds: 40,
  workload: 'strong',
  apply(run) {
    const target = Locks.prototype as unknown as { turn(prefix: string, waiter: { key: string }): unknown }
    run.override(target, 'turn', () => {
      return function (_, waiter) {
        const { options } = this as unknown as { options: { store: StrongGroup } }
        return options.store.get(waiter.key)?.createRevision
      }
    })
  },
}

const lockWithoutWrites: Mutant = {
  name: 'a-lock-does-not-wait-for-earlier-writes',
  invariant: 'RAFT-23',
  withinSeeds: 20,
  workload: 'lock-hunt',
  apply(run) {
    run.override(WritesUnderLocks.prototype, 'has', () => () => true)
  },
}

const releaseNotAwaited: Mutant = {
  name: 'a-lock-resolves-without-its-release',
  invariant: 'RAFT-25',
  withinSeeds: 40,
  workload: 'lock-hunt',
  apply(run) {
    run.override(LockCleanup.prototype, 'remove', (original) => {
      return function (waiter) {
        waiter.onReleased?.(true)
        return original.call(this, waiter)
      }
    })
  },
}

const onlyNextHolderIsWarned: Mutant = {
  name: 'only-the-next-holder-of-a-lock-is-warned',
  invariant: 'RAFT-23',
  withinSeeds: 40,
  workload: 'lock-hunt',
  apply(run) {
    run.override(LockRecords.prototype, 'interruptions', (original) => {
      return function (this: LockRecords, lock) {
        const found: Interruptions = original.call(this, lock)
        return { ...found, operations: found.operations.filter(({ kind }) => kind !== 'put') }
      }
    })
  },
}

/** A follower appends after a tail of an earlier term, because it compares only the index. */
const staleTailStays: Mutant = {
  name: 'a-follower-keeps-its-stale-tail',
  invariant: 'RAFT-22',
  withinSeeds: 20,
  workload: 'term-hunt',
  apply(run) {
    run.override(RaftLog.prototype, 'accept', (original) => {
      return function (this: RaftLog, previousIndex, previousTerm, entries) {
        const term = Math.min(previousTerm, this.termAt(previousIndex) ?? previousTerm)
        return original.call(this, previousIndex, term, entries)
      }
    })
  },
}

const deletionWithoutALook: Mutant = {
  name: 'an-anchor-goes-without-a-look-at-its-transfers',
  invariant: 'RAFT-16',
  withinSeeds: 30,
  workload: 'strong',
  apply(run) {
    run.override(HomeStore.prototype, 'list', (original) => {
      return function (this: HomeStore, prefix, part) {
        return prefix.startsWith('transfer-at/') ? [] : original.call(this, prefix, part)
      }
    })
  },
}

/** The parts of a strong group that are private to it. */
interface Member {
  readonly options: StrongGroupOptions
  readonly transport: RaftTransport
  readonly node: NodeId
  enter(group: object): void
  run(): void
}

/** A server whose disk was lost goes on as the same member, and answers every vote request. */
const emptiedVoterVotes: Mutant = {
  name: 'a-voter-without-its-disk-votes-at-once',
  invariant: 'RAFT-11',
  alsoInvariants: LOG_BROKEN,
  withinSeeds: 30,
  workload: 'lost-disk-hunt',
  apply(run) {
    const memberOf = new Map<string, NodeId>()
    run.override(StrongGroup.prototype, 'start', (original) => {
      return function (this: StrongGroup, node, entry) {
        const { serverId } = (this as unknown as Member).options
        const member = memberOf.get(serverId) ?? node
        memberOf.set(serverId, member)
        original.call(this, member, entry)
      }
    })
    run.override(StrongGroup.prototype, 'receive', (original) => {
      return function (this: StrongGroup, server, tuple) {
        const member = this as unknown as Member
        const received = member.transport.receive(tuple)
        if (member.options.disk.group.groupId === '' && received?.message.to === member.node) {
          const { groupId, epoch } = received
          member.enter({ groupId, epoch, node: member.node, start: joining().snapshot })
          member.run()
        }
        original.call(this, server, tuple)
      }
    })
  },
}

/**
 * Sends one entry per message, so that a leader can fail between replicating an old entry and the first of its own
 * term.
 */
const ONE_BY_ONE: Partial<RaftOptions> = { maxAppendEntries: 1, maxInflightMessages: 1 }

export const strongMutants: readonly Mutant[] = [
  raftMutant('vote-twice-in-a-term', 'voteTwice', { invariant: 'RAFT-10', withinSeeds: 100 }),
  raftMutant('vote-for-a-log-that-is-behind', 'voteForStaleLogs', {
    invariant: 'RAFT-2',
    alsoInvariants: LOG_BROKEN,
    withinSeeds: 60,
  }),
  withoutConfirmation(
    raftMutant('raft-acknowledges-before-persist', 'acknowledgeBeforePersist', {
      invariant: 'RAFT-5',
      alsoInvariants: [...LOG_BROKEN, 'RAFT-10'],
      withinSeeds: 100,
    }),
  ),
  raftMutant('serve-a-stale-read', 'serveStaleReads', { invariant: 'RAFT-14', withinSeeds: 100 }),
  raftMutant('a-retried-command-happens-again', 'skipRequestDeduplication', {
    invariant: 'RAFT-14',
    alsoInvariants: ['RAFT-12'],
    withinSeeds: 30,
    workload: 'strong',
  }),
  withoutConfirmation(
    raftMutant(
      'entries-of-an-old-term-are-counted-for-commit',
      'countOldTermEntries',
      { invariant: 'RAFT-11', alsoInvariants: LOG_BROKEN, withinSeeds: 40, workload: 'term-hunt' },
      ONE_BY_ONE,
    ),
  ),
  raftMutant('two-membership-changes-at-once', 'allowConcurrentChanges', {
    invariant: 'RAFT-11',
    alsoInvariants: LOG_BROKEN,
    withinSeeds: 3,
    workload: 'membership-hunt',
  }),
  emptiedVoterVotes,
  lockWithoutFencing,
  lockWithoutQueue,
  lockWithoutWrites,
  releaseNotAwaited,
  onlyNextHolderIsWarned,
  staleTailStays,
  deletionWithoutALook,
]
