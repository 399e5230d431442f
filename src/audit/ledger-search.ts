import { inSlices, type Pacing } from '../base/util/slices.js'
import { LINE_LAG_MS, Reversals } from '../durable/ledger/core/reversals.js'
import type { LedgerEntry, LedgerGroup, LedgerSum } from '../durable/ledger/entry.js'
import type { Ledger } from '../durable/ledger/ledger.js'
import { encodeLines, entryBytes } from '../durable/ledger/lines.js'
import { newestOf } from '../durable/ledger/store.js'
import { LedgerSums } from '../durable/ledger/sums.js'
import { type LedgerSearch, MAX_ANSWER_BYTES, MAX_SUMS_SENT, type Reply } from './core/inquiry-messages.js'

type LedgerReply = Extract<Reply, { type: 'ledger' }>

/** Answers a search from this server's ledger. @throws DiskError */
export async function searchLedger(
  pacing: Pacing,
  ledger: Ledger | undefined,
  search: LedgerSearch,
): Promise<LedgerReply> {
  if (!ledger) return { type: 'ledger', lines: undefined, isTruncated: false }
  const { entries, isTruncated, ...found } = search.groupBy
    ? await sumsOf(pacing, ledger, search, search.groupBy)
    : await pageOf(ledger, search)
  const { by, scope } = search
  const keptSinceMs = await (scope === undefined ? ledger.keptSinceMs(by) : ledger.scopeKeptSinceMs(scope))
  const details = { ...found, keptSinceMs, hasScopes: true }
  return { type: 'ledger', lines: encodeLines(entries), isTruncated, details }
}

async function pageOf(ledger: Ledger, search: LedgerSearch) {
  const found = await newestOf(ledger.backwards(search, search.before), search.limit + 1)
  const wanted = found.slice(-search.limit)
  let bytes = 0
  const lastLeftOut = wanted.findLastIndex(({ entry }) => {
    bytes += entryBytes(entry)
    return bytes > MAX_ANSWER_BYTES
  })
  const page = wanted.slice(lastLeftOut + 1)
  return {
    entries: page.map(({ entry }) => entry),
    positions: page.map(({ position }) => position),
    isTruncated: lastLeftOut >= 0,
    hasOlder: page.length < found.length,
    sums: [],
    gaps: 0,
  }
}

async function sumsOf(pacing: Pacing, ledger: Ledger, search: LedgerSearch, groupBy: readonly LedgerGroup[]) {
  const all = new LedgerSums(groupBy)
  const { sinceMs = 0, untilMs = Number.POSITIVE_INFINITY } = search
  const add = (entry: LedgerEntry) => {
    if (sinceMs <= entry.timeMs && entry.timeMs < untilMs) all.addEntry(entry)
  }
  const reversals = new Reversals()
  // An operation's undo or compensation may come after the end of the range.
  for await (const run of ledger.backwards({ ...search, sinceMs: sinceMs - LINE_LAG_MS, untilMs: undefined }))
    await inSlices(pacing, run.toReversed(), ({ entry }) => {
      if (entry.type === 'gap' || !reversals.holds(entry)) add(entry)
    })
  await inSlices(pacing, reversals.paired(), add)
  const listed = await all.list(pacing)
  const sums = await largestOf(pacing, listed)
  const isTruncated = all.isTruncated || sums.length < listed.length
  return { entries: [], positions: [], isTruncated, hasOlder: false, sums, gaps: all.gaps }
}

/** Takes sums from both ends of the sorted list for as long as they fit into an answer. */
async function largestOf(pacing: Pacing, sorted: readonly LedgerSum[]): Promise<LedgerSum[]> {
  const largest: LedgerSum[] = []
  let [first, last, bytes] = [0, sorted.length - 1, 0]
  await inSlices(pacing, sorted, () => {
    if (largest.length >= MAX_SUMS_SENT || bytes >= MAX_ANSWER_BYTES) return
    const sum = sorted[first]!.net >= -sorted[last]!.net ? sorted[first++]! : sorted[last--]!
    bytes += Buffer.byteLength(Object.values(sum).join())
    largest.push(sum)
  })
  return largest
}
