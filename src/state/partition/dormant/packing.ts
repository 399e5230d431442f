import { hashString } from '../../../base/util/text-hash.js'
import { CellKind } from '../../model/cell.js'
import type { Layers } from '../../packed/layers.js'
import { BlockIndex, type PackedWriter, type PackIndex } from '../../packed/pack.js'
import {
  MAX_NUMBERED_KEYS,
  MergedCursors,
  NO_BYTES,
  PackedCells,
  PageCursor,
} from '../../packed/packed-cells.js'
import { ByteWriter } from '../../packed/varints.js'
import { itemKeyOf } from '../../table/grant-pages.js'
import { hashCounterCell } from '../../table/hash.js'
import { storageHash } from '../../table/storage-names.js'
import { addToSums, emptySums } from '../bucket-sums.js'
import type { Partition } from '../partition.js'
import type { DormantCells, UsedNames } from './dormant-cells.js'
import type { PackScope } from './sleepers.js'
import { bitOf } from './summary.js'

/** The work between two pauses, each two or three milliseconds: copying cells, decoding them, and sorting them. */
const COPIED_A_SLICE = 8_192
const DECODED_BYTES_A_SLICE = 12_288
const SORTED_A_SLICE = 2_048
/** Decoding a block costs about as much as copying this many. */
const DECODING_FACTOR = 12

/** What has become of a storage's block. */
const COPIED = 0
const MERGED_WITH_TAIL = 1
const REPLACED_BY_ROWS = 2

/** Takes the frames of a new pack, one after another. */
export interface FrameSink {
  /** Where the next frame will start. */
  readonly end: number
  add(frame: Buffer): void
}

export type Packed = PackIndex & UsedNames

interface CapturedCell extends Pick<PackedCells, 'start' | 'end' | 'writer' | 'number'> {
  readonly ordinal: number
  readonly block: Buffer
}

/** At each pause, packing names the place in the old pack from which it will read next. */
type Slices<Result> = Generator<number | undefined, Result>

/**
 * Writes the blocks and pages of a new pack, from the old one, the tail and the rows of changed storages. The partition
 * goes on meanwhile. Once the rows are captured, every input is immutable, so the pages hold exactly the cells of the
 * blocks. The storages may be of different moments: the snapshot that names the pack has everything that is newer.
 */
export class Packing {
  private readonly cells: DormantCells
  /** By writer. */
  private readonly sums: (Int32Array | undefined)[] = []
  /** By writer, the captured cells in sorted runs. */
  private readonly runs: (PageCursor[] | undefined)[] = []
  /** The large items that the cells name. The set goes with the new pack. */
  private readonly largeKeys = new Set<string>()
  private readonly usedKeys = new Uint8Array(MAX_NUMBERED_KEYS + 1)
  /** A part of the vocabulary, which goes when the packing ends. */
  private readonly usedReceivers = new Set<string>()

  constructor(
    private readonly partition: Partition,
    private readonly sink: FrameSink,
  ) {
    this.cells = partition.sleepers.cells
  }

  /** @throws StorageDamagedError */
  *run(scope: PackScope): Slices<Packed> {
    const captured = yield* this.partition.sleepers.capture(scope)
    const layers = this.cells.freeze()
    const blocks = new BlockIndex(this.partition.table.storages.count)
    const fates = new Uint8Array(blocks.count)
    for (const [writer, packed] of layers.pack?.index.writers.entries() ?? [])
      this.sums[writer] = packed?.sums.slice()
    yield* this.sortCaptured(layers, captured)
    yield* this.writeBlocks(layers, captured, blocks, fates)
    captured.clear()
    const writers: (PackedWriter | undefined)[] = []
    for (let writer = 0; writer < this.sums.length; writer++)
      writers.push(yield* this.writePages(layers, writer, fates))
    const { largeKeys, usedKeys, usedReceivers } = this
    return { blocks, writers, largeKeys, usedKeys, usedReceivers }
  }

  private *sortCaptured(layers: Layers, captured: Map<number, Buffer>): Slices<void> {
    const { vocabulary } = this.cells
    let unsorted: CapturedCell[] = []
    let left = captured.size
    for (const [ordinal, rows] of captured) {
      const block = layers.currentOf(ordinal, rows)
      captured.set(ordinal, block)
      for (const cell = new PackedCells(vocabulary, block); cell.next(); ) {
        const { end, number, start, writer } = cell
        unsorted.push({ ordinal, block, start, end, writer, number })
      }
      if (--left > 0 && unsorted.length < SORTED_A_SLICE) continue
      const pages = new Map<number, ByteWriter>()
      for (const cell of unsorted.sort((one, other) => one.number - other.number)) {
        if (!pages.has(cell.writer)) pages.set(cell.writer, new ByteWriter())
        const page = pages.get(cell.writer)!
        page.uint(cell.ordinal)
        page.copy(cell.block, cell.start, cell.end)
      }
      for (const [writer, { written }] of pages) {
        const run = new PageCursor(vocabulary, {
          lastNumbers: [Number.POSITIVE_INFINITY],
          page: () => written,
        })
        if (!this.runs[writer]?.push(run)) this.runs[writer] = [run]
      }
      unsorted = []
      yield
    }
  }

  private *writeBlocks(
    layers: Layers,
    captured: ReadonlyMap<number, Buffer>,
    blocks: BlockIndex,
    fates: Uint8Array,
  ): Slices<void> {
    const { pack } = layers
    const old = pack?.index.blocks ?? new BlockIndex(0)
    let droppedWriters = 0
    for (const [writer, packed] of pack?.index.writers.entries() ?? [])
      if (packed && !Number.isFinite(layers.floorOf(writer))) droppedWriters |= bitOf(writer)
    let work = Number.POSITIVE_INFINITY
    for (let ordinal = 0; ordinal < blocks.count; ordinal++) {
      if (work >= DECODED_BYTES_A_SLICE) {
        yield old.starts[ordinal]
        work = 0
      }
      const before = pack?.block(ordinal) ?? NO_BYTES
      let block = captured.get(ordinal)
      if (block) fates[ordinal] = REPLACED_BY_ROWS
      else if (layers.hasOutgrownBlock(ordinal) || ((old.writers[ordinal] ?? 0) & droppedWriters) !== 0) {
        fates[ordinal] = MERGED_WITH_TAIL
        block = layers.currentOf(ordinal, before, layers.tails)
      }
      if (block) {
        const seed = storageHash(this.partition.table.storages.nameOf(ordinal))
        this.addToSums(seed, before, -1)
        this.addToSums(seed, block, 1)
        blocks.setSummary(ordinal, this.cells.summarize(new PackedCells(this.cells.vocabulary, block)))
        work += block.length + before.length / 2
      } else if (old.has(ordinal)) blocks.setSummary(ordinal, old.summaryOf(ordinal))
      block ??= before
      work += 1 + block.length / DECODING_FACTOR
      blocks.starts[ordinal] = this.sink.end
      if (block.length > 0) this.sink.add(block)
    }
    blocks.starts[blocks.count] = this.sink.end
  }

  private addToSums(seed: number, block: Buffer, sign: 1 | -1): void {
    for (const cell = new PackedCells(this.cells.vocabulary, block); cell.next(); ) {
      const sums = this.sums[cell.writer] ?? emptySums()
      this.sums[cell.writer] = sums
      const named = { kind: CellKind.counter, number: cell.number, key: cell.key(), value: cell.value() }
      const entryHash = hashString(seed, itemKeyOf(named))
      addToSums(sums, entryHash, sign * hashCounterCell(entryHash, named))
    }
  }

  private *writePages(layers: Layers, writer: number, fates: Uint8Array): Slices<PackedWriter | undefined> {
    const sums = this.sums[writer]
    if (!sums || !Number.isFinite(layers.floorOf(writer))) return undefined
    const oldStarts = layers.pack?.index.writers[writer]?.starts
    yield oldStarts?.[0]
    const runs = new Set(this.runs[writer])
    const cursors = layers.cursors(writer, 0)
    const merged = new MergedCursors([...cursors, ...runs])
    const page = new ByteWriter(2 * this.cells.pageBytes)
    const lastNumbers: number[] = []
    const starts = [this.sink.end]
    let lastNumber = 0
    const endPage = () => {
      this.sink.add(page.written)
      page.clear()
      lastNumbers.push(lastNumber)
      starts.push(this.sink.end)
    }
    let cells = 0
    let emptyCells = 0
    let work = 0
    for (let cell = merged.next(); cell; cell = merged.next()) {
      const fate = fates[cell.ordinal]
      work += fate === COPIED ? 1 : 3
      if (work >= COPIED_A_SLICE) {
        work = 0
        yield oldStarts?.[cursors[0]!.position]
      }
      const isKept =
        fate === COPIED || (fate === REPLACED_BY_ROWS ? runs.has(cell) : layers.isCurrent(cell.ordinal, cell))
      if (!isKept) continue
      page.uint(cell.ordinal)
      cell.copyTo(page)
      lastNumber = cell.number
      cells += 1
      emptyCells += Number(cell.isEmpty)
      this.noteNames(cell)
      if (page.length >= this.cells.pageBytes) endPage()
    }
    if (page.length > 0) endPage()
    const { replica } = this.cells.writerAt(writer).state
    return cells > 0 ? { replica, cells, emptyCells, sums, lastNumbers, starts } : undefined
  }

  private noteNames(cell: PackedCells): void {
    this.usedKeys[cell.keyNumber] = 1
    if (cell.isLargeItem) this.largeKeys.add(cell.itemKey())
    if (!cell.hasLists) return
    const { granted, passed = [] } = cell.value()
    for (const [receiver] of granted) this.usedReceivers.add(receiver)
    for (const { receiver } of passed) this.usedReceivers.add(receiver)
  }
}
