import { type Cell, CellKind, type CounterValue } from '../model/cell.js'
import { MAX_PASSES } from '../model/limits.js'
import { addGrants } from '../model/rights.js'
import { type CellRow, NO_CELL, type ReplicaIndex } from '../model/rows.js'

/**
 * The list of those to whom a replica has granted rights to an item has no bound, but a cell has one. So what a list has
 * beyond `LISTED_GRANTS.inMainCell` names goes into further cells of the same replica, its *pages*. They are counters without totals
 * under the key `+<page> <item key>`, and belong to the entry of the item. A write that changes both is one batch.
 */

/** How many names a cell lists. Simulated runs make both small, since few servers take part in them. */
export const LISTED_GRANTS = {
  /** In the main cell, which every write of the item carries. */
  inMainCell: 64,
  onPage: 512,
}

type Granted = CounterValue['granted']
type Lengths = { readonly [List in 'passed' | 'taken']?: { readonly length: number } | undefined }

/**
 * How many names a main cell lists that has such lists of passes. A server that has taken over many former replicas
 * may list more passes than one replica makes. They take the bytes of the grants then, which go to pages.
 */
export function mostGrants({ passed, taken }: Lengths): number {
  const isUsual = (passed?.length ?? 0) <= MAX_PASSES && (taken?.length ?? 0) <= MAX_PASSES
  return isUsual ? LISTED_GRANTS.inMainCell : 0
}

/** Set in the replica of a row that is a page, so that a search for the main cell passes it by. */
const PAGE_BIT = 1 << 24
const PLUS = 0x2b
const PAGE_KEY = /^\+([1-9]\d{0,8}) (.+)$/s

/** The page that a cell is; 0: the main cell, or no counter. */
export function pageOf(cell: Pick<Cell, 'kind' | 'key'>): number {
  const match = matchOf(cell)
  return match ? Number(match[1]) : 0
}

/** The key of the item that a cell belongs to; of other kinds, the key. */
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
  private readonly pages = new Map<CellRow, number>()

  of(row: CellRow): number {
    return this.pages.size === 0 ? 0 : (this.pages.get(row) ?? 0)
  }

  /** The row of that page among some, -1 when it is not there. */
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
 * Moves what is too much for the main cell to the last page, and to new ones behind it. Returns what the main cell keeps,
 * and the pages that change.
 */
export function splitGrants(
  granted: Granted,
  most: number,
  pages: ReadonlyMap<number, Granted>,
): { kept: Granted; changed: Map<number, Granted> } {
  const changed = new Map<number, Granted>()
  if (granted.length <= most) return { kept: granted, changed }
  let page = Math.max(1, ...pages.keys())
  for (let from = 0; from < granted.length; page++) {
    const before = pages.get(page) ?? []
    const more = granted.slice(from, from + Math.max(0, LISTED_GRANTS.onPage - before.length))
    if (more.length > 0) changed.set(page, addGrants(before, new Map(more)))
    from += more.length
  }
  return { kept: [], changed }
}
