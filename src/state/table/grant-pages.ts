import { DEFAULT_TUNING, type Tuning } from '../../base/model/tuning.js'
import { type Cell, CellKind, type CounterValue } from '../model/cell.js'
import { MAX_CLAIM, MAX_PASSES } from '../model/limits.js'
import { addGrants } from '../model/rights.js'
import { type CellRow, NO_CELL, type ReplicaIndex } from '../model/rows.js'

/**
 * A replica may grant rights to any number of receivers, but a cell's size is bounded. Grant lists longer than
 * `listedGrants.inMainCell` therefore overflow into further cells of the same replica, called *pages*. A page is a
 * counter cell without totals, has the key `+<page> <item key>`, and belongs to the item's entry. A write that
 * changes both the main cell and its pages is one batch.
 */

type Limits = Tuning['listedGrants']
type Granted = CounterValue['granted']
type Lengths = { readonly [List in 'passed' | 'taken']?: { readonly length: number } | undefined }

/**
 * Returns how many grants fit in a main cell with these lists of passes. A server that has folded many replicas may
 * list unusually many passes, which then take the space of the grants and push them all to pages.
 */
export function mostGrants({ passed, taken }: Lengths, limits: Limits): number {
  const isUsual = (passed?.length ?? 0) <= MAX_PASSES && (taken?.length ?? 0) <= MAX_PASSES
  return isUsual ? limits.inMainCell : 0
}

/** Set in the replica index of a page's row, so that a search for the main cell skips it. */
const PAGE_BIT = 1 << 24
const PLUS = 0x2b
const PAGE_KEY = /^\+([1-9]\d{0,8}) (.+)$/s

/** Returns a cell's page number, or 0 for a main cell or a cell that is not a counter. */
export function pageOf(cell: Pick<Cell, 'kind' | 'key'>): number {
  const match = matchOf(cell)
  return match ? Number(match[1]) : 0
}

/** Returns a cell's key without its page prefix. */
export function itemKeyOf(cell: Pick<Cell, 'kind' | 'key'>): string {
  return matchOf(cell)?.[2] ?? cell.key
}

/** Called for every merged cell: the first letter rules out nearly all of them. */
function matchOf({ kind, key }: Pick<Cell, 'kind' | 'key'>): RegExpExecArray | null {
  return kind === CellKind.counter && key.charCodeAt(0) === PLUS ? PAGE_KEY.exec(key) : null
}

export function pageKey(page: number, key: string): string {
  return page === 0 ? key : `+${page} ${key}`
}

export function markedAsPage(replica: ReplicaIndex): ReplicaIndex {
  return (replica | PAGE_BIT) as ReplicaIndex
}

export function withoutMark(replica: ReplicaIndex): ReplicaIndex {
  return (replica & ~PAGE_BIT) as ReplicaIndex
}

/** Which rows are pages. */
export class PageRows {
  limits: Limits = DEFAULT_TUNING.listedGrants
  /** The page number of each such row, removed with its cell. */
  private readonly pages = new Map<CellRow, number>()

  of(row: CellRow): number {
    return this.pages.size === 0 ? 0 : (this.pages.get(row) ?? 0)
  }

  /** Returns the row among `rows` that holds this page, or -1. */
  find(page: number, rows: Iterable<CellRow>, isMeant: (row: CellRow) => boolean): CellRow {
    for (const row of rows) if (this.of(row) === page && isMeant(row)) return row
    return NO_CELL
  }

  set(row: CellRow, page: number): void {
    this.pages.set(row, page)
  }

  delete(row: CellRow): void {
    if (this.pages.size > 0) this.pages.delete(row)
  }
}

/**
 * If the grants do not fit in the main cell, moves them to the last page and to new pages. Returns what the main
 * cell keeps and the pages that changed.
 */
export function splitGrants(
  value: CounterValue,
  limits: Limits,
  pages: ReadonlyMap<number, Granted>,
): { kept: Granted; changed: Map<number, Granted> } {
  const changed = new Map<number, Granted>()
  const { granted } = value
  if (granted.length <= mostGrants(value, limits)) return { kept: granted, changed }
  let page = Math.max(1, ...pages.keys())
  for (let from = 0; from < granted.length; page++) {
    const before = pages.get(page) ?? []
    const more = granted.slice(from, from + Math.max(0, limits.onPage - before.length))
    const after = addGrants(before, new Map(more))
    // Two claims whose sum a cell could not hold stay on different pages.
    if (before.length > 0 && after.some(([, total]) => total < -MAX_CLAIM)) continue
    if (more.length > 0) changed.set(page, after)
    from += more.length
  }
  return { kept: [], changed }
}
