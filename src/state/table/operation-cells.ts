import type { ObjectValue } from '../model/cell.js'
import type { CellRow } from '../model/rows.js'
import { MAX_SHARED_TEXTS, NOT_SHARED, SharedTexts } from './shared-texts.js'
import { SparseColumn } from './sparse-column.js'
import { LONGEST_TEXT, TextColumn } from './text-column.js'

/** The value of nearly every operation cell. items/retries/core/operation-cell.ts explains the fields. */
type UsualValue = readonly [
  expiresAtMs: number,
  content: string,
  withdrawalId: string,
  amount: string | null,
  origin: string,
  madeAtMs: number,
  isReversible: boolean,
]

/** A cell's head is its origin's number (15 bits), its content's number (15), and `isReversible` (1). */
const CONTENT_SHIFT = 1
const ORIGIN_SHIFT = 16
const SEPARATOR = '\n'

/**
 * Stores the values of operation cells outside the heap, because a mesh keeps millions of them for a day. A value takes
 * 20 bytes if its content is shared with other cells and it names no withdrawal or amount. What is not shared goes into
 * a text of the cell's own.
 */
export class OperationCells {
  /** Never 0 for a cell that is here, since its origin has a number. */
  private readonly heads = new SparseColumn<CellRow>(Int32Array)
  private readonly expiries = new SparseColumn<CellRow>(Float64Array)
  private readonly madeAt = new SparseColumn<CellRow>(Float64Array)
  /** The withdrawal id, the amount and the content unless it is shared, with separators. Empty if all three are. */
  private readonly ownTexts = new TextColumn(new SparseColumn(Float64Array))
  private readonly origins = new SharedTexts()
  private readonly contents = new SharedTexts()
  size = 0

  get isNearlyFull(): boolean {
    return this.ownTexts.isNearlyFull
  }

  has(cell: CellRow): boolean {
    return this.heads.get(cell) !== 0
  }

  /** Stores the value of a cell that is not here. Returns false for an unusual value, which the caller must keep. */
  add(cell: CellRow, value: ObjectValue): boolean {
    if (!isUsual(value)) return false
    const [expiresAtMs, content, withdrawalId, amount, origin, madeAtMs, isReversible] = value
    const originNumber = this.origins.acquire(origin)
    if (originNumber === NOT_SHARED) return false
    const contentNumber = this.contents.acquire(content)
    const unshared = contentNumber === NOT_SHARED ? content : ''
    if (withdrawalId !== '' || amount !== null || contentNumber === NOT_SHARED)
      this.ownTexts.set(cell, withdrawalId + SEPARATOR + (amount ?? '') + SEPARATOR + unshared)
    const flag = isReversible ? 1 : 0
    this.heads.set(cell, (originNumber << ORIGIN_SHIFT) | (contentNumber << CONTENT_SHIFT) | flag)
    this.expiries.set(cell, expiresAtMs)
    this.madeAt.set(cell, madeAtMs)
    this.size += 1
    return true
  }

  get(cell: CellRow): ObjectValue | undefined {
    const head = this.heads.get(cell)
    if (head === 0) return undefined
    const text = this.ownTexts.get(cell)
    const first = text.indexOf(SEPARATOR)
    const second = text.indexOf(SEPARATOR, first + 1)
    const contentNumber = contentOf(head)
    return [
      this.expiries.get(cell),
      contentNumber === NOT_SHARED ? text.slice(second + 1) : this.contents.textOf(contentNumber),
      first > 0 ? text.slice(0, first) : '',
      second > first + 1 ? text.slice(first + 1, second) : null,
      this.origins.textOf(head >>> ORIGIN_SHIFT),
      this.madeAt.get(cell),
      (head & 1) === 1,
    ] satisfies UsualValue
  }

  expiresAtMs(cell: CellRow): number {
    return this.expiries.get(cell)
  }

  /** Returns whether the cell was here. */
  delete(cell: CellRow): boolean {
    const head = this.heads.get(cell)
    if (head === 0) return false
    this.origins.release(head >>> ORIGIN_SHIFT)
    this.contents.release(contentOf(head))
    this.ownTexts.drop(cell)
    for (const column of [this.heads, this.expiries, this.madeAt]) column.set(cell, 0)
    this.size -= 1
    return true
  }

  /** Cells may come and go meanwhile. */
  rows(): IterableIterator<CellRow> {
    return this.heads.rows()
  }
}

function contentOf(head: number): number {
  return (head >>> CONTENT_SHIFT) & MAX_SHARED_TEXTS
}

/** Whether `get` would return exactly this value. Values of other versions, and of duplicates, have other lengths. */
function isUsual(value: ObjectValue): value is UsualValue {
  if (value.length !== 7) return false
  const [, content, withdrawalId, amount, origin, madeAtMs, isReversible] = value
  if (typeof content !== 'string' || typeof origin !== 'string' || !isField(withdrawalId)) return false
  if (amount !== null && (amount === '' || !isField(amount))) return false
  const length = content.length + withdrawalId.length + (amount?.length ?? 0) + 2 * SEPARATOR.length
  return length <= LONGEST_TEXT && typeof madeAtMs === 'number' && typeof isReversible === 'boolean'
}

function isField(value: unknown): value is string {
  return typeof value === 'string' && !value.includes(SEPARATOR)
}
