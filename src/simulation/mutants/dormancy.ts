import { Pack } from '../../state/packed/pack.js'
import { NO_BYTES } from '../../state/packed/packed-cells.js'
import { DormantCells } from '../../state/partition/dormant/dormant-cells.js'
import { type PackScope, Sleepers } from '../../state/partition/dormant/sleepers.js'
import type { Namespace } from '../../state/table/namespace.js'
import type { RunOptions } from '../run/options.js'
import { RESTLESS } from '../run/sleep-sooner.js'
import type { Mutant } from './mutant.js'

/** Few operations leave the storages time to fall asleep. */
const asleepOften = (): Partial<RunOptions> => ({ dormancy: RESTLESS, operationsPerSecond: 10 })

/** Which checker first notices that cells are gone, or out of date, depends on what the server does next. */
const CELLS_ARE_WRONG = { invariant: 'C1', alsoInvariants: ['A1', 'R1', 'S1', 'D3', 'W3', 'W13', 'N1'] }

type Blocks = Map<number, Buffer>

function alterCapture(alter: (blocks: Blocks, of: Sleepers) => Blocks): Mutant['apply'] {
  return (run) =>
    run.override(Sleepers.prototype, 'capture', (original) => {
      return function* (this: Sleepers, scope: PackScope) {
        return alter(yield* original.call(this, scope), this)
      }
    })
}

export const dormancyMutants: readonly Mutant[] = [
  {
    // A storage falls asleep although the new pack lacks its block.
    name: 'a-block-is-lost',
    ...CELLS_ARE_WRONG,
    withinSeeds: 4,
    replaceOptions: asleepOften,
    apply: alterCapture((blocks) => blocks.set(0, NO_BYTES)),
  },
  {
    // The new pack keeps the old block of a storage that has changed.
    name: 'a-stale-block-is-kept',
    ...CELLS_ARE_WRONG,
    withinSeeds: 4,
    replaceOptions: asleepOften,
    apply: alterCapture(
      (blocks, { cells }) => new Map([...blocks].filter(([ordinal]) => !cells.layers.has(ordinal))),
    ),
  },
  {
    // The last snapshot leaves out the storages that were in use, although the pack lacks them.
    name: 'a-stop-loses-the-storages-in-use',
    ...CELLS_ARE_WRONG,
    withinSeeds: 6,
    weather: { stop: 8 },
    replaceOptions: () => ({ dormancy: { ...RESTLESS, idleMs: 500 } }),
    apply: (run) => {
      run.override(
        Sleepers.prototype,
        'capture',
        (original) =>
          function* (this: Sleepers, scope: PackScope) {
            const inUse = new Set<number>()
            const blocks: Map<number, Buffer> = yield* original.call(this, (storage: Namespace) => {
              if (!this.isIdle(storage)) inUse.add(storage.ordinal)
              return scope(storage)
            })
            return new Map([...blocks].filter(([ordinal]) => !inUse.has(ordinal)))
          },
      )
    },
  },
  {
    name: 'a-damaged-block-reads-as-empty',
    ...CELLS_ARE_WRONG,
    withinSeeds: 6,
    replaceOptions: asleepOften,
    apply: (run) => {
      run.override(
        Pack.prototype,
        'block',
        () =>
          function (this: Pack, ordinal: number) {
            const { blocks } = this.index
            const bytes =
              blocks.has(ordinal) && this.source.read(blocks.starts[ordinal]!, blocks.starts[ordinal + 1]!)
            return bytes || NO_BYTES
          },
      )
    },
  },
  {
    // Every search goes over the rows alone, so a fold is released although it has not taken over the dormant cells.
    name: 'a-fold-misses-dormant-storages',
    invariant: 'F4',
    alsoInvariants: ['C1', 'F1', 'F3', 'W13'],
    withinSeeds: 6,
    weather: { wipe: 8 },
    replaceOptions: () => ({ dormancy: RESTLESS, operationsPerSecond: 2 }),
    apply: (run) => {
      run.override(DormantCells.prototype, 'testFor', () => () => undefined)
    },
  },
]
