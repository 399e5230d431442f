import { definitionHash } from '../base/model/items/large-item.js'
import { inSlices, type Pacing } from '../base/util/slices.js'
import type { CopyStore } from '../durable/ledger/copy-store.js'
import { LINE_LAG_MS, originalKey, Reversals } from '../durable/ledger/core/reversals.js'
import {
  earliestMsOf,
  type LedgerEntry,
  type LedgerGroup,
  type LedgerSum,
  passes,
  type StoredEntry,
  type StoredLine,
} from '../durable/ledger/entry.js'
import type { Ledger } from '../durable/ledger/ledger.js'
import { encodeLines, entryBytes } from '../durable/ledger/lines.js'
import { newestOf } from '../durable/ledger/store.js'
import { singleLinesOf } from '../durable/ledger/summed-lines.js'
import { LedgerSums } from '../durable/ledger/sums.js'
import { MAX_SPANS } from './core/copy-messages.js'
import { type LedgerReply, type LedgerSearch, MAX_ANSWER_BYTES, MAX_SUMS_SENT } from './core/search.js'

type Searchable = Pick<Ledger | CopyStore, 'backwards'>

const NOTHING = { positions: [], isTruncated: false, hasOlder: false, sums: [], gaps: 0 }

/** Answers a search from this server's ledger, or from its copies of other ledgers. @throws DiskError */
export async function searchLedger(
  pacing: Pacing,
  ledger: Ledger | undefined,
  search: LedgerSearch,
): Promise<LedgerReply> {
  const { by, definitions, groupBy, ranges, scope, withSpans } = search
  const copies = ranges || definitions || withSpans === 'all' ? await ledger?.copies() : undefined
  const searched = ranges ? copies : ledger
  if (!ledger || !searched) return { type: 'ledger', lines: undefined, isTruncated: false }
  const { entries, isTruncated, ...found } = definitions
    ? await definitionsIn(copies ? [ledger, copies] : [ledger], definitions)
    : groupBy
      ? await sumsOf(pacing, searched, search, groupBy, ranges ? [] : ledger.heldLines())
      : await pageOf(searched, search)
  // The spans say what the copies lack.
  const keptSinceMs =
    ranges || definitions
      ? undefined
      : await (scope === undefined ? ledger.keptSinceMs(by) : ledger.scopeKeptSinceMs(scope))
  const spans = withSpans && {
    runs: ledger.written.runs(),
    copies: [...(copies?.spans().values() ?? [])]
      .flat()
      .sort((left, right) => left.untilMs - right.untilMs)
      .slice(-MAX_SPANS),
    copiesSinceMs: copies?.keptSinceMs,
  }
  const details = { ...found, keptSinceMs, hasScopes: true, ...spans }
  return { type: 'ledger', lines: encodeLines(entries), isTruncated, details }
}

/** One line for each of these definitions that is found, as far as they fit into an answer. */
async function definitionsIn(sources: readonly Searchable[], definitions: readonly string[]) {
  const found = new Map<string | undefined, StoredEntry>()
  let bytes = 0
  for (const source of sources) {
    for await (const run of source.backwards({ definitions })) {
      for (const { entry } of run) {
        const hash = entry.type === 'gap' ? undefined : definitionHash(entry.item)
        if (found.has(hash) || bytes + entryBytes(entry) > MAX_ANSWER_BYTES) continue
        bytes += entryBytes(entry)
        found.set(hash, entry)
      }
      if (found.size === definitions.length) return { ...NOTHING, entries: [...found.values()] }
    }
  }
  return { ...NOTHING, entries: [...found.values()] }
}

async function pageOf(ledger: Searchable, search: LedgerSearch) {
  const runs = singleLinesOf(ledger.backwards(search, search.before), search, search.before)
  const found = await newestOf(runs, search.limit + 1)
  const wanted = found.slice(-search.limit).map(({ entry, position }) => ({
    entry: entry.definition === undefined ? entry : { ...entry, definition: undefined },
    position,
  }))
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

async function sumsOf(
  pacing: Pacing,
  ledger: Searchable,
  search: LedgerSearch,
  groupBy: readonly LedgerGroup[],
  heldLines: Iterable<StoredLine>,
) {
  const all = new LedgerSums(groupBy)
  const { sinceMs = 0, untilMs = Number.POSITIVE_INFINITY } = search
  const add = (entry: LedgerEntry) => {
    if (sinceMs <= entry.timeMs && earliestMsOf(entry) < untilMs) all.addEntry(entry)
  }
  const reversals = new Reversals()
  // A save may write held lines during the search, so each counts only if the ledger has not shown it.
  const held = [...heldLines]
  const heldTimes = new Set(held.map(({ timeMs }) => Math.floor(timeMs)))
  const shown = new Set<string>()
  // An operation's undo or compensation may come after the end of the range.
  const filter = { ...search, sinceMs: sinceMs - LINE_LAG_MS, untilMs: undefined }
  for await (const run of singleLinesOf(ledger.backwards(filter), filter))
    await inSlices(pacing, run.toReversed(), ({ entry }) => {
      if (entry.type !== 'gap' && heldTimes.has(Math.floor(entry.timeMs))) shown.add(moveKey(entry))
      if (entry.type === 'gap' || !reversals.holds(entry)) add(entry)
    })
  await inSlices(pacing, reversals.paired(), add)
  await inSlices(pacing, held, (line) => {
    if (passes(line, search) && !shown.has(moveKey(line))) add(line)
  })
  const listed = await all.list(pacing)
  const sums = await largestOf(pacing, listed)
  const isTruncated = all.isTruncated || sums.length < listed.length
  return { entries: [], positions: [], isTruncated, hasOlder: false, sums, gaps: all.gaps }
}

function moveKey(line: StoredLine): string {
  return `${Math.floor(line.timeMs)}\n${line.outcome}\n${originalKey(line)}\n${line.item}`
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
