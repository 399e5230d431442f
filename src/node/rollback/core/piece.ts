import { placeKey } from './restores.js'

/** About the most pairs of storage and item in one plan, which is held in memory and recorded on every server. */
export const MAX_ROLLBACK_ROWS = 200_000
/** So many rows are sorted to find the middle of a piece. */
const SAMPLED_ROWS = 1_000

/** A change of one item in one storage. */
export interface Row {
  readonly storage: string
  readonly world: string | undefined
  readonly item: string
  /** Negative to take items, and positive to give them back. */
  readonly change: bigint
  /** The time of the first operation that it reverses. */
  readonly sinceMs: number
  /** Set on a salvage row: how many items of the take before it pay for what the plan gives back. */
  readonly paidFirst?: bigint
}

/**
 * Sums changes for as many storages as fit into one plan, and leaves the later ones to the next. A cut by time would
 * separate operations that cancel out, and a cut by item would not survive a rename.
 */
export class Piece {
  /** The first storage id that is left out, if any is. */
  endsBefore: string | undefined
  /** Beyond the limit, about half of them are dropped. */
  private readonly rows = new Map<string, Row>()

  constructor(private limit = MAX_ROLLBACK_ROWS) {}

  add(row: Row): void {
    if (!isInPiece(row.storage, this.endsBefore)) return
    addRow(this.rows, placeKey(row), row)
    if (this.rows.size > this.limit) this.halve()
  }

  isChanged(place: string): boolean {
    return (this.rows.get(place)?.change ?? 0n) !== 0n
  }

  changes(): Row[] {
    return [...this.rows.values()].filter(({ change }) => change !== 0n)
  }

  private halve(): void {
    const stride = Math.ceil(this.rows.size / SAMPLED_ROWS)
    const sampled = [...this.rows.values()].filter((_, index) => index % stride === 0)
    const storages = sampled.map(({ storage }) => storage).sort()
    const middle = storages.slice(Math.floor(storages.length / 2)).find((storage) => storage !== storages[0])
    if (middle === undefined) {
      // One storage is never divided.
      this.limit *= 2
      return
    }
    this.endsBefore = middle
    for (const [key, { storage }] of this.rows) if (!isInPiece(storage, middle)) this.rows.delete(key)
  }
}

export function isInPiece(storage: string, endsBefore: string | undefined): boolean {
  return endsBefore === undefined || storage < endsBefore
}

export function addRow<Kind extends Row>(rows: Map<string, Kind>, key: string, row: Kind): void {
  const { change = 0n, sinceMs = row.sinceMs } = rows.get(key) ?? {}
  rows.set(key, { ...row, change: change + row.change, sinceMs: Math.min(sinceMs, row.sinceMs) })
}
