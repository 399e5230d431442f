import { TokenBucket } from '../../src/base/util/token-bucket.js'
import { MoveSums, type SummedMove } from '../../src/items/storage/move-sums.js'
import { CycleBackoff } from '../../src/items/transfers/core/cycle-backoff.js'
import { Mover } from '../../src/items/transfers/core/mover.js'
import { TransferRun } from '../../src/items/transfers/core/transfer-run.js'
import { Settlement } from '../../src/items/withdrawals/core/settlement.js'
import { LevelReads } from '../../src/mesh/gossip/core/level-reads.js'
import type { Partition } from '../../src/state/partition/partition.js'
import type { Mutant } from './mutant.js'

const workload = 'transfers'

/** The deposit follows at the next visit: a crash or another owner may come between. */
const halfMove: Mutant = {
  name: 'a-move-in-two-steps',
  invariant: 'T1',
  alsoInvariants: ['T3'],
  withinSeeds: 30,
  workload,
  apply(run) {
    const owed = new WeakMap<object, (() => void)[]>()
    run.override(TransferRun.prototype, 'visit', (original) => {
      return function (this: TransferRun, nowUs, limit, siblings) {
        for (const pay of owed.get(this)?.splice(0) ?? []) pay()
        const { partition } = (this as unknown as { ports: { partition: Partition } }).ports
        const { batch } = partition.own
        partition.own.batch = (writes) => {
          const [taken, ...rest] = writes
          batch.call(partition.own, [taken!])
          const later = owed.get(this) ?? []
          owed.set(this, later)
          later.push(() => batch.call(partition.own, rest))
        }
        try {
          const visit = original.call(this, nowUs, limit, siblings)
          const isOwing = (owed.get(this)?.length ?? 0) > 0
          return isOwing ? { ...visit, nextUs: nowUs + 250_000 } : visit
        } finally {
          partition.own.batch = batch
        }
      }
    })
  },
}

/**
 * The owner moves what it sees, without rights, although a newer owner or players elsewhere may take the same items.
 */
const withoutRights: Mutant = {
  name: 'a-transfer-moves-without-the-rights',
  invariant: 'T1',
  // The checkers look for negative rights in all storages first.
  alsoInvariants: ['W13', 'A1'],
  withinSeeds: 20,
  workload,
  apply(run) {
    run.override(Settlement.prototype, 'available', () => {
      return function (this: Settlement, entry) {
        return (this as unknown as { partition: Partition }).partition.table.total(entry)
      }
    })
  },
}

const savesUp: Mutant = {
  name: 'a-transfer-saves-up-what-it-may-move',
  invariant: 'T2',
  withinSeeds: 20,
  workload,
  apply(run) {
    const target = TokenBucket.prototype as unknown as { most(): number }
    run.override(target, 'most', () => () => Number.MAX_SAFE_INTEGER)
  },
}

const sleeps: Mutant = {
  name: 'a-transfer-sleeps-through-changes',
  invariant: 'T3',
  withinSeeds: 20,
  workload,
  apply(run) {
    run.override(Mover.prototype, 'changed', () => () => undefined)
    run.override(Mover.prototype, 'changedAt', () => () => undefined)
  },
}

/** The owner never looks again at a kind of item that rests, even when new items arrive. */
const restsForEver: Mutant = {
  name: 'what-comes-back-in-a-cycle-stays',
  invariant: 'T3',
  withinSeeds: 20,
  workload,
  apply(run) {
    run.override(CycleBackoff.prototype, 'end', (original) => {
      return function (this: CycleBackoff, nowUs) {
        original.call(this, nowUs)
        return []
      }
    })
  },
}

const forgetsSums: Mutant = {
  name: 'moves-that-were-added-up-are-forgotten-now-and-then',
  invariant: 'G2',
  withinSeeds: 20,
  workload,
  apply(run) {
    let sums = 0
    run.override(MoveSums.prototype, 'all', (original) => {
      return function (this: MoveSums) {
        return original.call(this).filter(() => ++sums % 10 !== 0)
      }
    })
  },
}

const tellsSumsTwice: Mutant = {
  name: 'a-sum-of-moves-is-told-twice-now-and-then',
  invariant: 'G1',
  withinSeeds: 20,
  workload,
  apply(run) {
    let sums = 0
    run.override(MoveSums.prototype, 'all', (original) => {
      return function (this: MoveSums) {
        return original.call(this).flatMap((move: SummedMove) => (++sums % 10 === 0 ? [move, move] : [move]))
      }
    })
  },
}

const asksNobody: Mutant = {
  name: 'a-read-at-quorum-asks-nobody',
  invariant: 'L1',
  withinSeeds: 20,
  workload: 'reads',
  apply(run) {
    run.override(LevelReads.prototype, 'begin', () => {
      return (read) => read.ready(new Map())
    })
  },
}

export const transferMutants: readonly Mutant[] = [
  halfMove,
  withoutRights,
  savesUp,
  sleeps,
  restsForEver,
  forgetsSums,
  tellsSumsTwice,
  asksNobody,
]
