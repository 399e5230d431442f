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
import { CellKind, type CounterValue } from '../../model/cell.js'
import { MAX_CELL_KEY_LENGTH, MAX_SPAN_CELLS } from '../../model/limits.js'
import { addQuantities } from '../../model/quantity.js'
import { counterContribution, type Quantity } from '../../model/rights.js'
import { Layers } from '../../packed/layers.js'
import type { Pack, Summary } from '../../packed/pack.js'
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
import { hasPassed } from '../../table/counter-cells.js'
import { type StorageNames, storageHash } from '../../table/storage-names.js'
import { bitOf, IS_ZEROING } from './summary.js'
import { WriterTotals } from './writer-totals.js'

/** Each takes two or three milliseconds. */
const BLOCK_BYTES_A_SLICE = 32 * 1024
const PAGE_BYTES_A_SLICE = 256 * 1024
const MERGED_CELLS_A_SLICE = 16_384

/** At each pause, the check may name the place from which it will read next. */
type Slices<Result = void> = Generator<{ readonly level: number; readonly start: number } | undefined, Result>

/** What the cells of a block say about its summary. */
interface Found {
  writers: number
  receivers: number
  totalItems: Quantity
  totalKinds: number
  /** Whether they have one writer and no passes. */
  isPlain: boolean
}

function check(holds: boolean, problem: string): asserts holds {
  if (!holds) throw new FrameError(problem)
}

export class StackCheck {
  private readonly totals: WriterTotals
  /** By writer, the highest number that one of its cells, or the batch of one, has. */
  private readonly lastNumbers: number[] = []
  /** By the number of a key: the last block that had it, and the bits of its writers there. */
  private readonly keyBlocks = new Uint32Array(MAX_NUMBERED_KEYS + 1)
  private readonly keyWriters = new Int32Array(MAX_NUMBERED_KEYS + 1)
  private blockCount = 0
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
      const place = this.stack.placeOf(ordinal)!
      const found = this.checkCells(name, slot, block, place.level === level && place.slot === slot)
      if (!agrees(blocks.summaryOf(slot), found))
        throw new FrameError(`the summary of ${name} does not match its cells`)
    }
  }

  /** A join spends most of its time here, so one reading of each cell serves its check, its checksum and the summary. */
  private checkCells(namespace: string, slot: number, block: Buffer, isPresent: boolean): Found {
    const { lastNumbers, vocabulary } = this
    const seed = storageHash(namespace)
    const found: Found = { writers: 0, receivers: 0, totalItems: 0, totalKinds: 0, isPlain: true }
    let first: number | undefined
    let mayRepeat = false
    this.blockCount += 1
    for (const cell = new PackedCells(vocabulary, block); cell.next(); ) {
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
      const decoded = { kind: CellKind.counter, number, namespace, key, value }
      const isUsual = !isSpelled && !cell.hasLists && isCount(value.deposited) && isCount(value.withdrawn)
      if (!isUsual) checkCounterCell(decoded, replica)
      if (isLarge) this.largeKeys.add(cell.itemKey())
      if (isSpelled || this.markKey(keyNumber, writer)) mayRepeat = true
      lastNumbers[writer] = Math.max(lastNumbers[writer] ?? 0, number + batchRest)
      this.balance = (this.balance + this.hashOf(slot, block, cell)) | 0
      if (isPresent) this.totals.countDecoded(seed, cell, decoded, 1)
      first ??= writer
      found.isPlain &&= writer === first
      found.writers |= bitOf(writer)
      this.addValue(found, value)
    }
    if (mayRepeat) this.checkKeys(block)
    return found
  }

  private addValue(found: Found, value: CounterValue): void {
    const { receivers } = this.vocabulary
    for (const [receiver] of value.granted) found.receivers |= bitOf(receivers.numberOf(receiver))
    if (hasPassed(value)) {
      for (const { receiver } of value.passed ?? []) found.receivers |= bitOf(receivers.numberOf(receiver))
      found.isPlain = false
    }
    const total = counterContribution(value)
    if (total <= 0) return
    found.totalItems = addQuantities(found.totalItems, total)
    found.totalKinds += 1
  }

  /** Returns whether this writer, or one that shares its bit, has had this key in the present block. */
  private markKey(keyNumber: number, writer: number): boolean {
    const { blockCount, keyBlocks, keyWriters } = this
    const before = keyBlocks[keyNumber] === blockCount ? keyWriters[keyNumber]! : 0
    keyBlocks[keyNumber] = blockCount
    keyWriters[keyNumber] = before | bitOf(writer)
    return (before & bitOf(writer)) !== 0
  }

  private checkKeys(block: Buffer): void {
    const seen = new Set<string>()
    for (const cell = new PackedCells(this.vocabulary, block); cell.next(); ) {
      const name = `${cell.writer} ${cell.key()}`
      check(!seen.has(name), 'a storage has a cell twice')
      seen.add(name)
    }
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

function agrees(claimed: Summary, found: Found): boolean {
  // Other totals depend on the folds that the sender knew when it packed. They serve only listings.
  const hasKnownTotals = found.isPlain && found.receivers === 0
  return (
    claimed.writers === found.writers &&
    (claimed.receivers | IS_ZEROING) === (found.receivers | IS_ZEROING) &&
    (!hasKnownTotals || (claimed.totalItems === found.totalItems && claimed.totalKinds === found.totalKinds))
  )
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
