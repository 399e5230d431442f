import type { OwnRun, Run } from './core/spans.js'
import type { LedgerEntry, LedgerFilter, StoredEntry } from './entry.js'

/** Goes over what a ledger holds, from old to new. */
export interface LedgerCursor {
  /** The next entries, at most a block of them; undefined when there are no more yet. */
  next(): Promise<readonly LedgerEntry[] | undefined>
}

/** An entry with its position, a positive number that grows along the ledger and never changes. */
export interface PlacedEntry {
  readonly entry: StoredEntry
  readonly position: number
}

/** Where a ledger keeps its entries. One `append` at a time. */
export interface LedgerStore {
  /** The wall time before which lines lack their scopes, if an earlier version wrote some of them. */
  readonly scopedSinceMs?: number | undefined
  /** @throws DiskFullError, DiskError: the caller then appends the same entries again, and each is kept once. */
  append(entries: readonly LedgerEntry[], options: { readonly durable: boolean }): Promise<void>
  /** What has been appended survives a power cut. @throws DiskError */
  sync(): Promise<void>
  /** From the oldest entry on. */
  oldest(): LedgerCursor
  /** Behind the last entry that exists now. */
  atEnd(): LedgerCursor
  /**
   * The entries that pass and lie before a position, in runs. The newest run comes first, and each is oldest first. A sum is among
   * them if a part of it may be, and `singleLinesOf` finds that part.
   */
  backwards(filter: LedgerFilter, before: number): AsyncIterable<readonly PlacedEntry[]>
  /** The wall time before which entries have been removed, or undefined if none has. */
  keptSinceMs(withMachines: boolean): Promise<number | undefined>
  /** Whether a line that passes the filter is kept under the budget of machines. */
  hasMachineLine(filter: LedgerFilter): Promise<boolean>
  /** Names the present run, before the first append. */
  begin(run: Omit<Run, 'previous'>): void
  /** The named runs that have lines here, oldest first, and the present one in any case. */
  runs(): OwnRun[]
  /** Whether any line is kept under the budget of machines. */
  readonly hasMachines: boolean
  /** The next entries behind a position, without those of machines. They belong to one run, and are about one read long. */
  after(position: number): Promise<readonly PlacedEntry[]>
  /** A position behind which the entries take up at least so many bytes, and few more. 0 if all of them take less. */
  positionBefore(bytes: number): number
  /** Marks a proper end. */
  close(): Promise<void>
}

/** The last `limit` entries of such runs, oldest first. It reads back only as far as needed. */
export async function newestOf(
  runs: AsyncIterable<readonly PlacedEntry[]>,
  limit: number,
): Promise<PlacedEntry[]> {
  let newest: PlacedEntry[] = []
  for await (const run of runs) {
    newest = [...run, ...newest].slice(-limit)
    if (newest.length >= limit) break
  }
  return newest
}
