import { inSlices, type Pacing } from '../base/util/slices.js'
import { originIn, serverOfRun } from '../durable/ledger/core/spans.js'
import type { LedgerFilter, LedgerGroup, LedgerSum } from '../durable/ledger/entry.js'
import {
  isOfLookalike,
  isOfNamesake,
  type LedgerEntry,
  type StoredEntry,
  shownEntry,
} from '../durable/ledger/entry.js'
import { decodeLine, linesIn } from '../durable/ledger/lines.js'
import { LedgerSums } from '../durable/ledger/sums.js'
import { copyOfCursor, type PageCursor, writeCursor } from './core/page-cursor.js'
import type { FailedReply, LedgerDetails, LedgerReply, LedgerSearch } from './core/search.js'
import type { LedgerShortfall, LedgerSource } from './core/shortfalls.js'

/** A ledger entry, with the server that wrote it. */
export type MeshLedgerEntry = LedgerEntry & {
  /** Name of that server. */
  readonly serverId: string
}

/** The result of `node.ledger.search()`. */
export interface MeshLedger {
  /** The newest matching entries, oldest first by the wall clocks of their servers. */
  readonly entries: readonly MeshLedgerEntry[]
  /** Every server that can write, this one included, and those that are gone. */
  readonly servers: readonly LedgerSource[]
  /** What the result lacks, apart from gaps. It is empty if the ledgers cover the search. */
  readonly shortfalls: readonly LedgerShortfall[]
  /** Set if there are older entries. The same search with this value as `before` returns them. */
  readonly next: string | undefined
}

/** The result of `node.ledger.sums()`. */
export interface MeshLedgerSums {
  /** The largest net deposit comes first, and the largest net withdrawal last, unless `order` reverses that. */
  readonly sums: readonly LedgerSum[]
  /** How many sums there are, including those beyond the limit. */
  readonly total: number
  /** How many gaps the ledgers have in the time range. The sums lack whatever those hide. */
  readonly gaps: number
  /** Every server that can write, this one included, and those that are gone. */
  readonly servers: readonly LedgerSource[]
  /** What the result lacks, apart from gaps. It is empty if the ledgers cover the search. */
  readonly shortfalls: readonly LedgerShortfall[]
}

export interface ServerLedger extends LedgerSource {
  readonly entries: readonly StoredEntry[]
  readonly details?: LedgerDetails | undefined
  /** Whether a keeper has answered from its copies of other ledgers. */
  readonly isOfCopies?: true
  /** Whether another keeper's answer supplies that entry. It stays in this one, so that a cursor moves past it. */
  readonly isRepeat?: (entry: StoredEntry) => boolean
}

export function readReply(
  serverId: string,
  search: LedgerSearch,
  reply: LedgerReply | FailedReply | undefined,
): ServerLedger {
  if (reply?.type === 'failed') return { serverId, state: 'silent', error: reply.error, entries: [] }
  if (!reply?.lines) return { serverId, state: reply ? 'no-ledger' : 'silent', entries: [] }
  const { details } = reply
  if (!details) return { serverId, state: 'silent', entries: [] }
  const read = [...linesIn(reply.lines)].map(({ line }) => decodeLine(line))
  const isEntry = (line: (typeof read)[number] | undefined) => typeof line === 'object' && 'timeMs' in line
  const entries = read.filter(isEntry)
  const { keptSinceMs = Number.NEGATIVE_INFINITY } = details
  return {
    serverId,
    state: reply.isTruncated ? 'truncated' : 'answered',
    ...(keptSinceMs > (search.sinceMs ?? 0) && { keptSinceMs }),
    entries,
    details: { ...details, positions: details.positions.filter((_, index) => isEntry(read[index])) },
  }
}

/**
 * Makes one page of the servers' answers. It takes entries from the end of each answer, so that one position for each
 * server separates this page from the next even if times repeat or a clock has stepped back. `origins` has each entry's
 * run and position, and what else only a store knows of it, in the order in which the entries were taken.
 */
export function mergeLedgers(
  ledgers: readonly ServerLedger[],
  limit: number,
  before: PageCursor,
): Omit<MeshLedger, 'shortfalls'> & {
  readonly origins: ReadonlyMap<MeshLedgerEntry, Pick<StoredEntry, 'origin' | 'place' | 'unsure'>>
} {
  const piles = ledgers.map((ledger) => ({ ...ledger, left: ledger.entries.length }))
  const topOf = ({ entries, left }: (typeof piles)[number]) => entries[left - 1]
  const origins = new Map<MeshLedgerEntry, Pick<StoredEntry, 'origin' | 'place' | 'unsure'>>()
  while (origins.size < limit) {
    const newest = piles.reduce((best, each) => (isOlder(topOf(each), topOf(best)) ? best : each))
    if (newest.left === 0) break
    // A line leaves all answers that have it at once, or its repeat could end the page before it.
    const holders = piles.filter((pile) => pile === newest || isSameLine(topOf(pile), topOf(newest)))
    for (const pile of holders) {
      const entry = pile.entries[--pile.left]!
      if (pile.isRepeat?.(entry)) continue
      const origin =
        entry.origin ?? originIn(pile.details?.runs ?? [], pile.details?.positions[pile.left] ?? 0)
      const serverId = origin ? serverOfRun(origin.run) : pile.serverId
      origins.set({ ...shownEntry(entry), serverId }, { origin, place: entry.place, unsure: entry.unsure })
    }
    // That server's next line may be newer than all that are left here.
    if (holders.some(({ details, left }) => left === 0 && details?.hasOlder)) break
  }
  const cursor = copyOfCursor(before)
  const servers = piles.map(({ details, left, ...pile }) => {
    const positions = pile.isOfCopies ? cursor.inCopies : cursor.inLedger
    if (details) positions.set(pile.serverId, details.positions[left] ?? (details.positions.at(-1) ?? -1) + 1)
    else if (pile.state === 'answered') positions.set(pile.serverId, 0)
    return sourceOf(pile)
  })
  const hasOlder = piles.some(({ details, left }) => details && (left > 0 || details.hasOlder))
  return {
    // The sort is stable, so lines of one server with equal times keep their order.
    entries: [...origins.keys()].reverse().sort((left, right) => left.timeMs - right.timeMs),
    origins,
    servers,
    next: hasOlder ? writeCursor(cursor) : undefined,
  }
}

/** Lines of one run that come from different keepers keep their written order. No entry at all is older than any. */
function isOlder(entry: StoredEntry | undefined, other: StoredEntry | undefined): boolean {
  if (!entry || !other) return other !== undefined
  if (entry.origin && entry.origin.run === other.origin?.run)
    return entry.origin.position < other.origin.position
  return entry.timeMs < other.timeMs
}

function isSameLine(entry: StoredEntry | undefined, other: StoredEntry | undefined): boolean {
  if (!entry?.origin || !other?.origin) return false
  return entry.origin.run === other.origin.run && entry.origin.position === other.origin.position
}

/** Adds up the servers' sums. An item counts under its present key. */
export async function mergeSums(
  pacing: Pacing,
  ledgers: readonly ServerLedger[],
  asked: LedgerFilter & { readonly groupBy: readonly LedgerGroup[] },
  presentKey: (item: string) => string,
): Promise<Omit<MeshLedgerSums, 'shortfalls'>> {
  const all = new LedgerSums(asked.groupBy)
  const servers: LedgerSource[] = []
  for (const ledger of ledgers) {
    all.isTruncated = false
    all.gaps += ledger.details?.gaps ?? 0
    await inSlices(pacing, ledger.details?.sums ?? [], (sum) => {
      if (!isOfNamesake(sum, asked) && !isOfLookalike(sum, asked))
        all.add({ ...sum, item: presentKey(sum.item) })
    })
    servers.push(sourceOf(all.isTruncated ? { ...ledger, state: 'truncated' } : ledger))
  }
  const sums = await all.list(pacing)
  return { sums, total: sums.length, gaps: all.gaps, servers }
}

function sourceOf({ error, keptSinceMs, serverId, state }: LedgerSource): LedgerSource {
  return {
    serverId,
    state,
    ...(error !== undefined && { error }),
    ...(keptSinceMs !== undefined && { keptSinceMs }),
  }
}
