import type { Float64Rows } from './column.js'

const PAGE_BITS = 10
const PAGE_ROWS = 1 << PAGE_BITS
const PAGE_MASK = PAGE_ROWS - 1

interface Page {
  readonly values: Float64Array | Int32Array
  /** How many of the values are not 0. */
  used: number
}

/**
 * Numbers by row, for a field that only some rows have. Every row reads as 0 until it is set, and a page in which all
 * is 0 takes no memory. Unlike a `Map`, it lies outside the heap and does not end at 2^24 entries.
 */
export class SparseColumn<Row extends number = number> implements Float64Rows<Row> {
  private readonly pages: (Page | undefined)[] = []

  constructor(private readonly Values: Float64ArrayConstructor | Int32ArrayConstructor) {}

  get(row: Row): number {
    const position = row >>> PAGE_BITS
    const page = position < this.pages.length ? this.pages[position] : undefined
    return page === undefined ? 0 : page.values[row & PAGE_MASK]!
  }

  set(row: Row, value: number): void {
    const before = this.get(row)
    if (before === value) return
    const position = row >>> PAGE_BITS
    const page = this.pages[position] ?? this.addPage(position)
    page.values[row & PAGE_MASK] = value
    if (before === 0) page.used += 1
    else if (value === 0 && --page.used === 0) this.pages[position] = undefined
  }

  private addPage(position: number): Page {
    while (this.pages.length < position) this.pages.push(undefined)
    const page = { values: new this.Values(PAGE_ROWS), used: 0 }
    this.pages[position] = page
    return page
  }
}
