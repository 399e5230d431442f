/**
 * Checks a stack that comes from another server. The code that reads packs trusts their bytes, and takes each writer's
 * checksum from the index. After this check every cell is one that a delta could have carried, the pages hold the cells of
 * the blocks, and the checksums are those of the cells. An altered cell is then found by its writer's signed sum, as in a delta.
 */

import { FrameError } from '../../../base/model/errors.js'
import { isReplicaId, type ReplicaId } from '../../../base/model/identity.js'
import { definitionHash } from '../../../base/model/items/large-item.js'
import { mix } from '../../../base/util/text-hash.js'
import { checkCounterCell } from '../../codec/delta-codec.js'
import { CellKind } from '../../model/cell.js'
import { MAX_CELL_KEY_LENGTH, MAX_SPAN_CELLS } from '../../model/limits.js'
import { Layers } from '../../packed/layers.js'
import type { Pack } from '../../packed/pack.js'
import type { PackStack } from '../../packed/pack-stack.js'
import {
  HIDDEN,
  isEmptyValue,
  MAX_NUMBERED_KEYS,
  MergedCursors,
  NO_BYTES,
  PackedCells,
  SPELLED_OUT,
  type Vocabulary,
} from '../../packed/packed-cells.js'
import { ByteReader } from '../../packed/varints.js'
import type { StorageNames } from '../../table/storage-names.js'
import { IS_ZEROING, summarize } from './summary.js'
import { WriterTotals } from './writer-totals.js'

/** Each takes two or three milliseconds. */
const BLOCK_BYTES_A_SLICE = 32 * 1024
const PAGE_BYTES_A_SLICE = 256 * 1024
const MERGED_CELLS_A_SLICE = 16_384
const UNFOLDED = { coveredBy: [] }

/** At each pause, the check may name the place from which it will read next. */
type Slices<Result = void> = Generator<{ readonly level: number; readonly start: number } | undefined, Result>

function check(holds: boolean, problem: string): asserts holds {
  if (!holds) throw new FrameError(problem)
}

export class StackCheck {
  private readonly totals: WriterTotals
  /** By writer, the highest number that one of its cells, or the batch of one, has. */
  private readonly lastNumbers: number[] = []
  /** The writers and keys of the block that is being checked. */
  private readonly seen = new Set<number | string>()
  /** Of the pack that is being checked: its large items, and the hashes of its blocks' cells less those of its pages'. */
  private largeKeys = new Set<string>()
  private balance = 0

  /** `seed` must be random, so that the sender cannot make pages that differ from the blocks and yet hash alike. */
  constructor(
    private readonly stack: PackStack,
    private readonly storages: StorageNames,
    private readonly vocabulary: Vocabulary,
    private readonly seed: number,
  ) {
    this.totals = new WriterTotals(vocabulary)
  }

  /** Returns for each replica that is not `dropped` how far its deltas must reach to cover its cells. @throws FrameError */
  *run(dropped: ReadonlySet<number>): Slices<Map<ReplicaId, number>> {
    this.checkVocabulary()
    for (const [level, pack] of this.stack.packs.entries()) {
      this.largeKeys = new Set()
      yield* this.checkBlocks(pack, level)
      for (const writer of pack.index.writers.keys()) yield* this.checkPages(pack, level, writer)
      check(this.balance === 0, 'the pages do not hold the cells of the blocks')
      const { largeKeys } = pack.index
      const isListed =
        largeKeys.size === this.largeKeys.size && [...largeKeys].every((key) => this.largeKeys.has(key))
      check(isListed, 'the list of large items does not match the cells')
    }
    const lastNumbers = new Map<ReplicaId, number>()
    for (const [writer, claimed] of this.stack.writers.entries()) {
      if (!claimed) continue
      const { replica } = claimed
      const { cells = 0, emptyCells = 0, sums } = this.totals.byWriter[writer] ?? {}
      const isTrue =
        claimed.cells === cells &&
        claimed.emptyCells === emptyCells &&
        claimed.sums.every((sum, bucket) => sum === (sums?.[bucket] ?? 0))
      check(isReplicaId(replica), 'a writer is not a replica')
      check(isTrue, `the cells of ${replica} do not have the checksum that the index claims`)
      if (dropped.has(writer)) continue
      check(!lastNumbers.has(replica), `${replica} is listed twice`)
      lastNumbers.set(replica, this.lastNumbers[writer] ?? 0)
      if (this.stack.packs.length > 1) yield* this.checkNumbersAcrossPacks(writer)
    }
    return lastNumbers
  }

  private checkVocabulary(): void {
    const { keys, receivers } = this.vocabulary
    for (const dictionary of [keys, receivers])
      for (const [number, text] of dictionary.texts.entries())
        check(text === '' || dictionary.find(text) === number, 'a name has two numbers')
    for (const key of keys.texts)
      check(
        key.length <= MAX_CELL_KEY_LENGTH && definitionHash(key) === undefined,
        'a key must not have a number',
      )
  }

  private *checkBlocks(pack: Pack, level: number): Slices {
    const { blocks } = pack.index
    let sliceEnd = 0
    for (let slot = 0; slot < blocks.count; slot++) {
      if (blocks.bytesOf(slot) === 0) continue
      const start = blocks.starts[slot]!
      if (start >= sliceEnd) {
        sliceEnd = start + BLOCK_BYTES_A_SLICE
        yield { level, start }
      }
      const block = frameOf(pack, blocks.starts, slot)
      const ordinal = blocks.ordinals[slot]!
      const name = this.storages.nameOf(ordinal)
      const hasOneWriter = this.checkCells(name, slot, block)
      const claimed = blocks.summaryOf(slot)
      const found = summarize(
        new PackedCells(this.vocabulary, block),
        () => UNFOLDED,
        this.vocabulary.receivers,
      )
      // Other totals depend on the folds that the sender knew when it packed. They serve only listings.
      const hasOtherTotals =
        claimed.totalItems !== found.totalItems || claimed.totalKinds !== found.totalKinds
      const isTrue =
        claimed.writers === found.writers &&
        (claimed.receivers | IS_ZEROING) === (found.receivers | IS_ZEROING) &&
        !(hasOtherTotals && hasOneWriter && found.receivers === 0)
      if (!isTrue) throw new FrameError(`the summary of ${name} does not match its cells`)
      const place = this.stack.placeOf(ordinal)!
      if (place.level === level && place.slot === slot) this.totals.replace(name, NO_BYTES, block)
    }
  }

  /** Returns whether all cells have the same writer. */
  private checkCells(namespace: string, slot: number, block: Buffer): boolean {
    const { keys } = this.vocabulary
    const { lastNumbers, seen } = this
    let first: number | undefined
    let hasOneWriter = true
    seen.clear()
    for (const cell = new PackedCells(this.vocabulary, block); cell.next(); ) {
      const { batchRest, end, keyNumber, number, writer } = cell
      const replica = this.stack.writers[writer]?.replica
      check(end <= block.length && replica !== undefined, 'a cell is cut short, or has no writer')
      check(number > 0 && Number.isSafeInteger(number + batchRest), 'a cell has no valid number')
      check(batchRest < MAX_SPAN_CELLS, 'a batch is too long')
      const key = cell.key()
      const isSpelled = keyNumber === SPELLED_OUT
      check(isSpelled || Boolean(key), 'a cell has no key')
      const value = cell.value()
      const isLarge = isSpelled && definitionHash(key) !== undefined
      const hasTrueFlags = cell.isEmpty === isEmptyValue(value) && cell.isLargeItem === isLarge
      check(cell.isRead && hasTrueFlags, 'a cell does not match its length or its flags')
      const isPlain = !isSpelled && !cell.hasLists && isCount(value.deposited) && isCount(value.withdrawn)
      if (!isPlain) checkCounterCell({ kind: CellKind.counter, number, namespace, key, value }, replica)
      if (isLarge) this.largeKeys.add(cell.itemKey())
      const keyId = isSpelled ? keys.find(key) : keyNumber
      const count = seen.size
      seen.add(keyId === undefined ? `${writer} ${key}` : writer * (MAX_NUMBERED_KEYS + 1) + keyId)
      check(seen.size > count, 'a storage has a cell twice')
      lastNumbers[writer] = Math.max(lastNumbers[writer] ?? 0, number + batchRest)
      this.balance = (this.balance + this.hashOf(slot, block, cell)) | 0
      first ??= writer
      hasOneWriter &&= writer === first
    }
    return hasOneWriter
  }

  /** The cells themselves need no second look if they hash like those of the blocks. */
  private *checkPages(pack: Pack, level: number, writer: number): Slices {
    const { lastNumbers = [], starts = [] } = pack.index.writers[writer] ?? {}
    const cell = new PackedCells(this.vocabulary, NO_BYTES)
    let [number, sliceEnd] = [0, 0]
    for (const [position, last] of lastNumbers.entries()) {
      const start = starts[position]!
      if (start >= sliceEnd) {
        sliceEnd = start + PAGE_BYTES_A_SLICE
        yield { level, start }
      }
      const page = frameOf(pack, starts, position)
      const reader = new ByteReader(page)
      do {
        const slot = reader.uint()
        cell.moveTo(page, reader.at)
        check(slot < pack.index.blocks.count && cell.end <= page.length, 'a page is cut short')
        check(cell.writer === writer && cell.number > number, 'a page is out of order')
        number = cell.number
        this.balance = (this.balance - this.hashOf(slot, page, cell)) | 0
        reader.at = cell.end
      } while (reader.at < page.length)
      check(number === last, 'a page does not end where the index says')
    }
  }

  private *checkNumbersAcrossPacks(writer: number): Slices {
    const cells = new MergedCursors(new Layers(this.vocabulary, this.stack, [], () => 0).cursors(writer, 0))
    let number = 0
    for (let count = 1, cell = cells.next(); cell; count++, cell = cells.next()) {
      if (count % MERGED_CELLS_A_SLICE === 0) yield
      if (cell.ordinal === HIDDEN) continue
      check(cell.number > number, 'two cells have one number')
      number = cell.number
    }
  }

  private hashOf(slot: number, bytes: Buffer, { end, start }: PackedCells): number {
    let hash = mix(this.seed ^ slot)
    for (let at = start; at < end; at++) {
      hash = Math.imul(hash ^ bytes[at]!, 0x9e37_79b1)
      hash ^= hash >>> 15
    }
    return mix(hash)
  }
}

/** A copy must be whole, so a frame is not rebuilt from the other copy of its cells. */
function frameOf({ source }: Pack, starts: ArrayLike<number>, position: number): Buffer {
  const frame = source.read(starts[position]!, starts[position + 1]!)
  if (!frame) throw new FrameError(`the frame at byte ${starts[position]} fails its checksum`)
  return frame
}

function isCount(quantity: number | bigint): boolean {
  return Number.isSafeInteger(quantity) && quantity >= 0
}
