import { PackedCells, PageCursor, type Vocabulary } from './packed-cells.js'
import { ByteWriter } from './varints.js'

/** Sorting this many cells takes about a millisecond. */
const RUN_CELLS = 2_048

interface UnsortedCell extends Pick<PackedCells, 'start' | 'end' | 'writer' | 'number'> {
  readonly ordinal: number
  readonly block: Buffer
}

/** Turns blocks into pages for a merge sort: each run has cells of one writer in the order of their numbers. */
export class SortedRuns {
  /** By writer. `take` removes them. */
  private readonly runs: (PageCursor[] | undefined)[] = []
  private unsorted: UnsortedCell[] = []

  constructor(private readonly vocabulary: Vocabulary) {}

  add(ordinal: number, block: Buffer): void {
    for (const cell = new PackedCells(this.vocabulary, block); cell.next(); ) {
      const { end, number, start, writer } = cell
      this.unsorted.push({ ordinal, block, start, end, writer, number })
    }
    if (this.unsorted.length >= RUN_CELLS) this.sort()
  }

  take(writer: number): PageCursor[] {
    this.sort()
    const runs = this.runs[writer] ?? []
    this.runs[writer] = undefined
    return runs
  }

  private sort(): void {
    const pages = new Map<number, ByteWriter>()
    for (const cell of this.unsorted.sort((one, other) => one.number - other.number)) {
      if (!pages.has(cell.writer)) pages.set(cell.writer, new ByteWriter())
      const page = pages.get(cell.writer)!
      page.uint(cell.ordinal)
      page.copy(cell.block, cell.start, cell.end)
    }
    this.unsorted = []
    for (const [writer, { written }] of pages) {
      const pageOfRun = { lastNumbers: [Number.POSITIVE_INFINITY], page: () => written }
      const run = new PageCursor(this.vocabulary, pageOfRun)
      if (!this.runs[writer]?.push(run)) this.runs[writer] = [run]
    }
  }
}
