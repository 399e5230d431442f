import type { WireTuple } from '../../src/base/codec/wire-value.js'
import { SnapshotRestore } from '../../src/consensus/kv/snapshot-restore.js'
import { ConfigurationHistory } from '../../src/consensus/raft/configuration.js'
import { RaftLog } from '../../src/consensus/raft/log.js'
import type { Mutant } from './mutant.js'

/** The invariants that a broken log may violate first, depending on which checker runs first. */
const LOG_BROKEN = ['RAFT-2', 'RAFT-5', 'RAFT-6', 'RAFT-11', 'RAFT-12', 'RAFT-13', 'RAFT-14']
const SNAPSHOT_HUNT = { workload: 'snapshot-hunt', withinSeeds: 12 }

/** A follower with a tail of its own keeps it behind the leader's snapshot. */
const tailStaysInMemory: Mutant = {
  ...SNAPSHOT_HUNT,
  name: 'a-snapshot-is-installed-before-a-conflicting-tail',
  invariant: 'RAFT-6',
  apply(run) {
    run.override(RaftLog.prototype, 'restore', (original) => {
      return function (this: RaftLog, snapshot) {
        const follows = snapshot.index >= this.baseIndex && snapshot.index < this.lastIndex
        const tail = follows ? this.slice(snapshot.index + 1, { maxBytes: Infinity }) : []
        original.call(this, snapshot)
        this.append(tail)
      }
    })
  },
}

/** The member goes on with the voters that it knew before the snapshot came. */
const membershipIsIgnored: Mutant = {
  ...SNAPSHOT_HUNT,
  name: 'the-membership-of-a-snapshot-is-ignored',
  invariant: 'RAFT-10',
  alsoInvariants: [...LOG_BROKEN, 'C3'],
  withinSeeds: 40,
  apply(run) {
    run.override(ConfigurationHistory.prototype, 'restore', (original) => {
      return function (this: ConfigurationHistory, index, configuration) {
        const { current } = this
        original.call(this, index, current.voters.length > 0 ? current : configuration)
      }
    })
  },
}

/** Kinds of chunks, as in `CHUNK_KINDS`. */
const KIND = { sessions: 3, end: 4 }

/** A member that starts from a snapshot takes a retried command for a new one. */
const sessionsAreMissing: Mutant = {
  ...SNAPSHOT_HUNT,
  name: 'a-snapshot-without-its-sessions',
  invariant: 'RAFT-12',
  alsoInvariants: ['RAFT-11', 'RAFT-14'],
  apply(run) {
    run.override(SnapshotRestore.prototype, 'add', (original) => {
      return function (this: SnapshotRestore, chunk) {
        const [kind, keys, leases] = chunk as WireTuple
        if (kind === KIND.sessions) return
        original.call(this, kind === KIND.end ? [kind, keys, leases, 0] : chunk)
      }
    })
  },
}

export const snapshotMutants: readonly Mutant[] = [tailStaysInMemory, membershipIsIgnored, sessionsAreMissing]
