import type { Clock } from '../../src/base/ports/environment.js'
import { RunningTime } from '../../src/durable/commit/running-time.js'
import { Publications, type PublicationsOptions } from '../../src/items/shared/publications.js'
import { MeshTime } from '../../src/mesh/gossip/core/mesh-time.js'
import { Replicator } from '../../src/mesh/gossip/core/replicator.js'
import { ExpirySweep } from '../../src/state/gc/expiry.js'
import { WriterClocks } from '../../src/state/partition/writer-clocks.js'
import { SPREAD_MS } from '../checkers/times-to-live.js'
import { neverFolds } from './folds.js'
import type { Mutant } from './mutant.js'

/** A view of a class's methods that includes the private ones. */
type Methods = Record<string, (...given: never[]) => unknown>

const byWallClock: Mutant = {
  name: 'forgets-by-the-wall-clock',
  invariant: 'K1',
  alsoInvariants: ['K2'],
  withinSeeds: 20,
  workload: 'expiry',
  weather: { 'clock-jump': 10 },
  apply(run) {
    run.override(RunningTime.prototype, 'nowMs', () => {
      return function (this: RunningTime) {
        const { clock } = this as unknown as { clock: Clock }
        return Math.max(1, clock.wallMs())
      }
    })
  },
}

const beginsAnew: Mutant = {
  name: 'a-restart-begins-the-running-time-anew',
  invariant: 'K1',
  withinSeeds: 20,
  workload: 'expiry',
  weather: { crash: 10 },
  apply: (run) => run.override(RunningTime.prototype, 'resume', () => () => undefined),
}

const formersStandStill: Mutant = {
  name: 'the-running-time-of-a-former-replica-stands-still',
  invariant: 'K2',
  withinSeeds: 20,
  workload: 'expiry',
  weather: { crash: 10, wipe: 6 },
  apply(run) {
    // A fold copies what a former replica has left, and gives it the time of its successor.
    neverFolds(run)
    run.override(WriterClocks.prototype as unknown as Methods, 'afterwards', () => () => 0)
  },
}

const eventsByWallClock: Mutant = {
  name: 'an-event-expires-by-the-wall-clock-of-who-hears-it',
  invariant: 'E1',
  withinSeeds: 20,
  workload: 'expiry',
  apply(run) {
    run.override(Publications.prototype, 'arrived', (original) => {
      return function (this: Publications, partition, entry) {
        const { options } = this as unknown as { options: PublicationsOptions }
        const [cell] = partition.table.cellsOf(entry)
        const publishedMs = partition.table.objectValue(cell!)[5] as number
        if (publishedMs + options.retentionMs > options.environment.clock.wallMs())
          original.call(this, partition, entry)
      }
    })
  },
}

const stateByWallClock: Mutant = {
  name: 'a-time-to-live-follows-the-own-wall-clock',
  invariant: 'K3',
  withinSeeds: 20,
  workload: 'expiry',
  apply(run) {
    run.override(MeshTime.prototype, 'nowMs', () => {
      return function (this: MeshTime) {
        return (this as unknown as { readWallMs: () => number }).readWallMs()
      }
    })
  },
}

/** A value that is gone leaves no entry, so with tiers only the version vector shows that a server has had it. */
const sweepsEarly: Mutant = {
  name: 'a-value-is-swept-before-it-expires',
  invariant: 'K3',
  withinSeeds: 20,
  workload: 'expiry',
  replaceOptions: ({ node }) => ({ node: { ...node, tiersAbove: 2 } }),
  apply(run) {
    run.override(ExpirySweep.prototype as unknown as Methods, 'isPast', (original) => {
      return function (this: unknown, row: never, isOfRegister: never) {
        return isOfRegister || original.call(this, row, isOfRegister)
      }
    })
  },
}

/** The servers converge in the end, so only a deadline shows the delay. */
const spreadsLate: Mutant = {
  name: 'a-value-spreads-late-through-tiers',
  invariant: 'K3',
  withinSeeds: 20,
  workload: 'expiry',
  replaceOptions: ({ node }) => ({ node: { ...node, tiersAbove: 2 } }),
  apply(run) {
    const isDelayed = () =>
      run.timedValues.some(
        ({ isCalm, setUs }) => isCalm && (run.nowUs - setUs) / 1_000 < SPREAD_MS.tiered + 2_000,
      )
    run.override(Replicator.prototype as unknown as Methods, 'accepts', (original) => {
      return function (this: unknown, ...given: never[]) {
        return !isDelayed() && original.apply(this, given)
      }
    })
  },
}

export const expiryMutants: readonly Mutant[] = [
  byWallClock,
  beginsAnew,
  formersStandStill,
  eventsByWallClock,
  stateByWallClock,
  sweepsEarly,
  spreadsLate,
]
