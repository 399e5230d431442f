import type { Limit } from '../base/util/deadline.js'
import type { LedgerFilter, StoredEntry } from '../durable/ledger/entry.js'
import { readCursor } from './core/page-cursor.js'
import { MAX_LINES_ASKED } from './core/search.js'
import type { LedgerShortfall } from './core/shortfalls.js'
import type { HistoryParts } from './history-parts.js'
import { type MeshLedgerEntry, mergeLedgers } from './mesh-ledger.js'
import { searchAll } from './search-all.js'

/** An entry with the id of the run that wrote it and its position there, unless a version before 0.6.0 wrote it. */
export type ReadEntry = MeshLedgerEntry &
  Pick<StoredEntry, 'place' | 'unsure'> & { readonly run: string | undefined; readonly position: number }

/**
 * Reads the matching entries of all ledgers and copies, oldest first, and says what is missing. It asks for no older page once it
 * has `enough` entries. `asWritten` has the same entries with those of each ledger in their written order, even if its clock was set back.
 * @throws AbortedError, DiskError
 */
export async function readLines(
  core: HistoryParts,
  filter: LedgerFilter,
  limit: Limit,
  enough = Number.POSITIVE_INFINITY,
): Promise<{
  entries: ReadEntry[]
  asWritten: ReadEntry[]
  shortfalls: LedgerShortfall[]
  hasOlder: boolean
}> {
  const search = { ...filter, limit: MAX_LINES_ASKED }
  const asWritten: ReadEntry[] = []
  const shortfalls = new Map<string, LedgerShortfall>()
  let before: string | undefined
  do {
    const { cursor, describe, ledgers } = await searchAll(core, search, readCursor(before), limit)
    const page = mergeLedgers(ledgers, search.limit, cursor)
    const taken = [...page.origins].map(([entry, { origin, place, unsure }]) => ({
      ...entry,
      ...(place && { place }),
      ...(unsure && { unsure }),
      run: origin?.run,
      position: origin?.position ?? 0,
    }))
    asWritten.unshift(...taken.reverse())
    before = page.next
    // The next page continues an answer that was cut for its size.
    for (const shortfall of describe(page.servers).shortfalls)
      if (shortfall.cause !== 'truncated' || !before) shortfalls.set(shortfall.message, shortfall)
  } while (before && asWritten.length < enough)
  const entries = asWritten.toSorted((left, right) => left.timeMs - right.timeMs)
  return { entries, asWritten, shortfalls: [...shortfalls.values()], hasOlder: before !== undefined }
}
