import { Float64Column, Int32Column } from '../table/column.js'
import { hashNumber } from '../table/hash.js'
import { HashSlots, NO_SLOT } from '../table/hash-slots.js'
import { SparseColumn } from '../table/sparse-column.js'
import { type CellToPack, type PackedCells, type Pages, packCell, type Vocabulary } from './packed-cells.js'
import { ByteWriter } from './varints.js'

/** A cell's position is the number of its page, followed by its start in that page. */
const START_BITS = 15
const MAX_PAGES = 60_000
const START_MASK = (1 << START_BITS) - 1
/** Room for the usual last cell of a page, which begins before `pageBytes` and ends after it. */
const SPARE_BYTES = 64

interface TailPages extends Pages {
  readonly lastNumbers: number[]
  /** The numbers of the writer's pages among all pages of the tail. */
  readonly numbers: number[]
}

/**
 * What has happened to dormant storages since their pack was written: the cells that arrived for them, in the format
 * of pages, and which older cells those replace. A cell takes about 23 bytes here, a fifth of what its row would.
 * The next pack takes the whole tail in, and is urgent once the tail has `backlogCells`.
 */
export class Tail {
  /** The keys of the large items that the cells name, at most one for each cell. */
  readonly largeKeys = new Set<string>()
  /** By writer. */
  readonly pages: (TailPages | undefined)[] = []
  /** How many storages have a cell here. */
  storages = 0
  prunedCells = 0
  hasUnchecked = false
  private readonly allPages: ByteWriter[] = []
  /** The cells of a storage form a chain from its newest one. A link is the index of a cell plus 1. */
  private readonly newest = new SparseColumn(Int32Array)
  private readonly older = new Int32Column()
  private readonly positions = new Int32Column()
  /** 1 for each storage that has lost a cell to garbage collection. */
  private readonly pruned = new SparseColumn(Int32Array)
  /** 1 for each storage that got a cell while it could not be read, so that no older cell is marked as replaced. */
  private readonly unchecked = new SparseColumn(Int32Array)
  /** 1 for each storage in which a cell of this tail replaces an older one. */
  private readonly overwritten = new SparseColumn(Int32Array)
  /** The sequence numbers of the replaced cells, found by the hash of writer and number. */
  private readonly replacedNumbers = new Float64Column()
  private readonly replacedSlots = new HashSlots()

  constructor(
    private readonly vocabulary: Vocabulary,
    private readonly pageBytes: number,
  ) {}

  get cells(): number {
    return this.positions.length
  }

  /** True only if no pack could be written for a long time. Further cells then wake their storages. */
  get isFull(): boolean {
    return this.allPages.length >= MAX_PAGES
  }

  get isEmpty(): boolean {
    return this.cells + this.prunedCells === 0
  }

  /** Appends a cell whose number is above all that its writer has here. */
  add(ordinal: number, cell: CellToPack): void {
    const pages = this.pagesOf(cell.writer)
    const last = pages.numbers.at(-1)
    if (last === undefined || this.allPages[last]!.length >= this.pageBytes) {
      // A writer's first page begins small, because most writers of a large mesh add few cells.
      const page = last === undefined ? new ByteWriter() : new ByteWriter(this.pageBytes + SPARE_BYTES)
      pages.numbers.push(this.allPages.push(page) - 1)
    }
    const number = pages.numbers.at(-1)!
    const page = this.allPages[number]!
    page.uint(ordinal)
    this.positions.push((number << START_BITS) | page.length)
    packCell(page, this.vocabulary, cell)
    pages.lastNumbers[pages.numbers.length - 1] = cell.number
    const previous = this.newest.get(ordinal)
    if (previous === 0) this.storages += 1
    this.newest.set(ordinal, this.older.push(previous) + 1)
  }

  /** Notes that a cell in this tail replaces that older one. */
  replace(ordinal: number, { number, writer }: PackedCells): void {
    this.overwritten.set(ordinal, 1)
    this.replacedSlots.add(hashNumber(writer, number), this.replacedNumbers.push(number))
  }

  hasOverwritten(ordinal: number): boolean {
    return this.overwritten.get(ordinal) !== 0
  }

  /** For one number, different writers have different hashes, so equal numbers under one hash have one writer. */
  replaces(ordinal: number, { number, writer }: PackedCells): boolean {
    if (this.replacedNumbers.length === 0 || this.newest.get(ordinal) === 0) return false
    const slots = this.replacedSlots
    const hash = hashNumber(writer, number)
    for (let slot = slots.first(hash); slot !== NO_SLOT; slot = slots.next(hash, slot))
      if (this.replacedNumbers.get(slots.valueAt(hash, slot)) === number) return true
    return false
  }

  markUnchecked(ordinal: number): void {
    this.unchecked.set(ordinal, 1)
    this.hasUnchecked = true
  }

  isUnchecked(ordinal: number): boolean {
    return this.unchecked.get(ordinal) !== 0
  }

  prune(ordinal: number): void {
    this.pruned.set(ordinal, 1)
    this.prunedCells += 1
  }

  /** Whether the storage is no longer what its block says. */
  concerns(ordinal: number): boolean {
    return this.newest.get(ordinal) !== 0 || this.pruned.get(ordinal) !== 0
  }

  /** Moves `cell` over the storage's cells from the oldest on, and calls `visit` at each. */
  forEachOf(ordinal: number, cell: PackedCells, visit: () => void): void {
    const chain: number[] = []
    for (let link = this.newest.get(ordinal); link !== 0; link = this.older.get(link - 1))
      chain.push(this.positions.get(link - 1))
    for (const position of chain.reverse()) {
      cell.moveTo(this.allPages[position >>> START_BITS]!.bytes, position & START_MASK)
      visit()
    }
  }

  private pagesOf(writer: number): TailPages {
    const known = this.pages[writer]
    if (known) return known
    const numbers: number[] = []
    const pages = { lastNumbers: [], numbers, page: (at: number) => this.allPages[numbers[at]!]!.written }
    this.pages[writer] = pages
    return pages
  }
}
