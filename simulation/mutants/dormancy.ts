import { decodeTuple } from '../../src/base/codec/safe-cbor.js'
import { Image } from '../../src/durable/dormant/image.js'
import type { PackRecord } from '../../src/durable/dormant/pack-records.js'
import { PackShelf } from '../../src/durable/dormant/pack-shelf.js'
import { deltaFromTuple } from '../../src/state/codec/delta-codec.js'
import { encodeDelta } from '../../src/state/codec/delta-encoder.js'
import { isCounterCell } from '../../src/state/model/cell.js'
import { Pack } from '../../src/state/packed/pack.js'
import { PackStack } from '../../src/state/packed/pack-stack.js'
import { NO_BYTES } from '../../src/state/packed/packed-cells.js'
import { DormantCells } from '../../src/state/partition/dormant/dormant-cells.js'
import { type PackScope, Sleepers } from '../../src/state/partition/dormant/sleepers.js'
import type { Partition } from '../../src/state/partition/partition.js'
import type { Namespace } from '../../src/state/table/namespace.js'
import type { RunOptions } from '../run/options.js'
import { RESTLESS } from '../run/sleep-sooner.js'
import type { Mutant } from './mutant.js'

/** Few operations leave the storages time to fall asleep. */
const asleepOften = (): Partial<RunOptions> => ({ dormancy: RESTLESS, operationsPerSecond: 10 })

/** A pack then stays for as long as it has the present block of any storage. */
const stackedOften = (): Partial<RunOptions> => ({
  ...asleepOften(),
  dormancy: { ...RESTLESS, packGrowth: 0 },
})

/** Which checker first notices that cells are gone, or out of date, depends on what the server does next. */
const CELLS_ARE_WRONG = { invariant: 'C1', alsoInvariants: ['A1', 'R1', 'S1', 'D3', 'W3', 'W13', 'N1'] }

const IN_COPIES = {
  ...CELLS_ARE_WRONG,
  workload: 'mixed+packs',
  withinSeeds: 12,
  replaceOptions: asleepOften,
}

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
          function (this: Pack, slot: number) {
            const { starts } = this.index.blocks
            return this.source.read(starts[slot]!, starts[slot + 1]!) ?? NO_BYTES
          },
      )
    },
  },
  {
    name: 'a-start-forgets-the-lower-packs',
    ...CELLS_ARE_WRONG,
    withinSeeds: 12,
    weather: { stop: 8 },
    replaceOptions: stackedOften,
    apply: (run) => {
      run.override(
        PackShelf.prototype,
        'attach',
        (original) =>
          function (this: PackShelf, partition: Partition, record: PackRecord) {
            return original.call(this, partition, { ...record, packs: record.packs.slice(-1) })
          },
      )
    },
  },
  {
    name: 'an-emptied-storage-shows-its-lower-block',
    ...IN_COPIES,
    replaceOptions: stackedOften,
    apply: (run) => {
      run.override(PackStack.prototype, 'placeOf', (original) => {
        return function (this: PackStack, ordinal: number) {
          const place = original.call(this, ordinal)
          if (place?.pack.index.blocks.writers[place.slot] !== 0) return place
          const below = this.packs.slice(0, place.level)
          return below.length > 0 ? new PackStack(below, ordinal + 1).placeOf(ordinal) : place
        }
      })
    },
  },
  {
    // Peers and later packs get the cells of a block that a newer pack has replaced.
    name: 'a-hidden-block-stays-in-the-pages',
    ...CELLS_ARE_WRONG,
    withinSeeds: 12,
    replaceOptions: stackedOften,
    apply: (run) => {
      run.override(
        PackStack.prototype,
        'pagesOf',
        (original) =>
          function (this: PackStack, writer: number, level: number) {
            const { ordinals } = this.packs[level]!.index.blocks
            return { ...original.call(this, writer, level), ordinalOf: (slot: number) => ordinals[slot]! }
          },
      )
    },
  },
  {
    // The deltas of an image leave out all counter cells, and not only those that its packs hold.
    name: 'an-image-lacks-the-unpacked-cells',
    ...IN_COPIES,
    apply: (run) => {
      run.override(
        Image.prototype,
        'addDelta',
        (original) =>
          function (this: Image, bytes: Uint8Array) {
            const { batches: _, ...delta } = deltaFromTuple(decodeTuple(bytes))
            original.call(
              this,
              encodeDelta({ ...delta, cells: delta.cells.filter((cell) => !isCounterCell(cell)) }),
            )
          },
      )
    },
  },
  {
    name: 'an-image-brings-back-own-writes',
    ...IN_COPIES,
    apply: (run) => {
      run.override(Image.prototype, 'leaveOutKnown', () => () => undefined)
    },
  },
  {
    // A storage that a player has opened on the new server never gets the cells of the copied packs.
    name: 'copied-packs-miss-awake-storages',
    ...IN_COPIES,
    apply: (run) => {
      run.override(Sleepers.prototype, 'packsArrived', () => () => undefined)
    },
  },
  {
    // Every search goes over the rows alone, so a fold is released although it has not reclaimed the dormant cells.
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
  {
    // A server that inherits nothing wakes no storage for a fold, not even one in which it has granted rights.
    name: 'a-dormant-grant-is-not-redirected',
    invariant: 'F9',
    withinSeeds: 12,
    workload: 'membership',
    replaceOptions: () => ({ dormancy: RESTLESS, operationsPerSecond: 2 }),
    apply: (run) => {
      run.override(DormantCells.prototype, 'testFor', (original) => {
        return function (this: DormantCells, wanted) {
          return wanted.onlyWrittenBy ? undefined : original.call(this, wanted)
        }
      })
    },
  },
]
