import { HandOver } from '../../src/items/withdrawals/hand-over.js'
import { FoldDriver } from '../../src/mesh/gc/fold-driver.js'
import type { FoldWriter } from '../../src/state/gc/fold-writer.js'
import { RightsReclaimer } from '../../src/state/gc/rights-reclaimer.js'
import { FoldIndex } from '../../src/state/partition/fold-index.js'
import type { Partition } from '../../src/state/partition/partition.js'
import type { Run } from '../run/run.js'
import { foldsOverSlowLinks, foldsSoon, manyDeposits, memoryOnly } from './conditions.js'
import type { Mutant } from './mutant.js'

/** Servers that come back as new replicas, often, and from whom others are cut off. */
const NEW_REPLICAS = { wipe: 6, partition: 6, crash: 4 }

type Methods = Record<string, (...args: never[]) => unknown>

/** Former replicas stay as they are. */
export function neverFolds(run: Run): void {
  run.override(FoldDriver.prototype as unknown as Methods, 'mayBegin', () => () => false)
}

export const foldMutants: readonly Mutant[] = [
  {
    name: 'a-fold-counts-twice',
    invariant: 'W13',
    alsoInvariants: ['C1', 'A1', 'W4'],
    withinSeeds: 10,
    workload: 'withdrawals',
    weather: NEW_REPLICAS,
    replaceOptions: foldsSoon,
    apply: (run) => {
      run.override(FoldIndex.prototype, 'counts', () => () => true)
    },
  },
  {
    // The fold's marker still claims that every replica is included.
    name: 'a-fold-leaves-out-a-replica',
    invariant: 'C1',
    alsoInvariants: ['W13', 'A1', 'W3'],
    withinSeeds: 8,
    // A server must still have all deposits from before its backup was taken.
    weather: { restore: 8 },
    replaceOptions: (drawn) => ({ ...manyDeposits(drawn), ...foldsSoon(drawn) }),
    apply: (run) => {
      run.override(FoldIndex.prototype, 'rowsToReclaim', (original) => {
        return function* (this: FoldIndex, entry, number) {
          const rows = [...original.call(this, entry, number)]
          yield* rows.slice(0, rows.length - 1)
        }
      })
    },
  },
  {
    name: 'grants-to-folded-replicas-are-lost',
    invariant: 'F4',
    alsoInvariants: ['W13', 'A1', 'W4', 'W9', 'C1'],
    withinSeeds: 12,
    workload: 'withdrawals',
    weather: NEW_REPLICAS,
    apply: (run) => {
      run.override(FoldIndex.prototype, 'holderOf', () => (_entry, replica) => replica)
    },
  },
  {
    name: 'a-fold-asks-nobody',
    invariant: 'F3',
    alsoInvariants: ['C1'],
    withinSeeds: 40,
    weather: { wipe: 8 },
    replaceOptions: foldsOverSlowLinks,
    apply: (run) => {
      run.override(FoldDriver.prototype as unknown as Methods, 'mayBegin', () => {
        return (_partition: Partition, fold: FoldWriter, last: string) => fold.last !== last
      })
    },
  },
  {
    name: 'rights-of-former-incarnations-are-not-claimed',
    invariant: 'F4',
    withinSeeds: 12,
    workload: 'withdrawals',
    weather: NEW_REPLICAS,
    apply: (run) => {
      neverFolds(run)
      run.override(RightsReclaimer.prototype, 'step', () => () => undefined)
    },
  },
  {
    name: 'a-server-leaves-with-its-rights',
    invariant: 'F5',
    withinSeeds: 8,
    workload: 'withdrawals',
    weather: { stop: 6 },
    replaceOptions: memoryOnly,
    apply: (run) => {
      run.override(HandOver.prototype as unknown as Methods, 'give', () => async () => [])
    },
  },
]
