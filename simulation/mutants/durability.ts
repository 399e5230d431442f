import type { JournalPosition } from '../../src/base/model/brand.js'
import { Committer } from '../../src/durable/commit/committer.js'
import type { Move } from '../../src/durable/commit/copied-directory.js'
import { DurableState } from '../../src/durable/commit/durable-state.js'
import { Replay } from '../../src/durable/commit/replay.js'
import { UnnumberedBuffer } from '../../src/durable/commit/unnumbered-buffer.js'
import { Replicator } from '../../src/mesh/gossip/core/replicator.js'
import { NameClaim, type NameClaimOptions } from '../../src/mesh/membership/name-claim.js'
import { coreOf } from '../../src/node/internals.js'
import { CellKind } from '../../src/state/model/cell.js'
import { CellTable } from '../../src/state/table/cell-table.js'
import { manyDeposits, slowDisks } from './conditions.js'
import type { Mutant } from './mutant.js'

const gossipBeforePersist: Mutant = {
  name: 'gossip-before-persist',
  invariant: 'J1',
  withinSeeds: 8,
  weather: { crash: 12 },
  replaceOptions: slowDisks,
  apply(run) {
    const committer = Committer.prototype as unknown as {
      run(): void
      flight: { position: JournalPosition } | undefined
    }
    run.override(committer, 'run', (original) => {
      return function (this: typeof committer) {
        original.call(this)
        // The group commit has only been handed over, and counts as done.
        if (this.flight !== undefined) (this as unknown as Committer).durable(this.flight.position)
      }
    })
  },
}

const acknowledgeBeforePersist: Mutant = {
  name: 'acknowledge-before-persist',
  invariant: 'J3',
  withinSeeds: 8,
  weather: { crash: 12 },
  replaceOptions: slowDisks,
  apply(run) {
    run.override(Replicator.prototype, 'onDelta', (original) => {
      return function (this: Replicator, peer, tuple, bytes) {
        original.call(this, peer, tuple, bytes)
        this.durable(Number.MAX_SAFE_INTEGER)
      }
    })
  },
}

const replaySkipsTail: Mutant = {
  name: 'replay-skips-the-last-record',
  invariant: 'J3',
  withinSeeds: 40,
  apply(run) {
    const held = new WeakMap<Replay, Uint8Array>()
    run.override(Replay.prototype, 'take', (original) => {
      return function (this: Replay, record) {
        const before = held.get(this)
        held.set(this, record.slice())
        if (before !== undefined) original.call(this, before)
      }
    })
  },
}

const incarnationReused: Mutant = {
  name: 'incarnation-reused-after-a-restored-backup',
  invariant: 'I2',
  withinSeeds: 8,
  weather: { restore: 8 },
  replaceOptions: manyDeposits,
  apply(run) {
    run.override(DurableState.prototype, 'takeNewIncarnation', () => {
      return function (this: DurableState) {
        return Promise.resolve(this.incarnation)
      }
    })
  },
}

const backupNotNoticed: Mutant = {
  name: 'numbers-before-the-peers-were-heard',
  invariant: 'I2',
  withinSeeds: 8,
  weather: { restore: 8 },
  replaceOptions: manyDeposits,
  apply(run) {
    // A server that may have lost its own writes starts numbering at once, without asking the others first.
    run.onRunning((_, node) => {
      coreOf(node).durableState.committer.openNumbering()
    })
  },
}

const heldWritesPileUp: Mutant = {
  name: 'writes-without-a-number-pile-up',
  invariant: 'Q1',
  workload: 'alone',
  withinSeeds: 5,
  apply(run) {
    run.override(UnnumberedBuffer.prototype, 'takes', () => () => false)
  },
}

const halfNumbered: Mutant = {
  name: 'what-was-numbered-before-a-crash-is-numbered-again',
  invariant: 'C1',
  alsoInvariants: ['W13'],
  workload: 'alone',
  withinSeeds: 40,
  apply(run) {
    // Hide the marker that tells from which sequence number the cells include formerly unnumbered writes.
    run.override(CellTable.prototype, 'findNamespace', (original) => {
      return function (this: CellTable, kind, name) {
        return kind === CellKind.numberedFrom ? undefined : original.call(this, kind, name)
      }
    })
  },
}

const replayRefuses: Mutant = {
  name: 'replay-refuses-writes-that-had-no-number-yet',
  invariant: 'N2',
  withinSeeds: 40,
  apply(run) {
    run.override(Replay.prototype, 'take', (original) => {
      return function (this: Replay, record) {
        original.call(this, record)
        if (this.unnumberedWrites().length > 0) throw new TypeError('an unexpected record')
      }
    })
  },
}

const copyWritesOn: Mutant = {
  name: 'a-copy-writes-as-the-original',
  invariant: 'I2',
  workload: 'copy-hunt',
  withinSeeds: 10,
  apply(run) {
    const durableState = DurableState.prototype as unknown as { findMove(): Promise<Move> }
    run.override(durableState, 'findMove', () => () => Promise.resolve('none'))
  },
}

const namesOutdone: Mutant = {
  name: 'two-processes-with-one-name-outdo-each-other',
  invariant: 'I5',
  workload: 'copy-hunt',
  withinSeeds: 20,
  apply(run) {
    run.override(NameClaim.prototype, 'contest', () => {
      return function (this: NameClaim) {
        const { options } = this as unknown as { options: NameClaimOptions }
        options.onFree(options.duplicateCheck.later()!)
      }
    })
  },
}

export const durabilityMutants: readonly Mutant[] = [
  gossipBeforePersist,
  acknowledgeBeforePersist,
  replaySkipsTail,
  heldWritesPileUp,
  halfNumbered,
  replayRefuses,
  incarnationReused,
  backupNotNoticed,
  copyWritesOn,
  namesOutdone,
]
