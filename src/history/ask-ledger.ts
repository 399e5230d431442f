import type { Limit } from '../base/util/deadline.js'
import { isDeal } from '../durable/ledger/core/deals.js'
import { wantsDeals } from '../durable/ledger/entry.js'
import type { PlacedEntry } from '../durable/ledger/store.js'
import { type LedgerSearch, MAX_LINES_ASKED } from './core/search.js'
import type { HistoryParts } from './history-parts.js'
import { readReply, type ServerLedger } from './mesh-ledger.js'

type AskingParts = Pick<HistoryParts, 'auditor' | 'config' | 'gossip'>

/** Searches the ledger of one server, which may be this one. @throws DiskError from this server's ledger */
export async function askLedger(
  parts: AskingParts,
  serverId: string,
  search: LedgerSearch,
  limit: Limit,
): Promise<ServerLedger> {
  let page = await askOnce(parts, serverId, search, limit)
  if (wantsDeals(search) || !page.details || !page.entries.some(isDeal)) return page
  // A version before 0.9.0 takes the lines of deals for refusals, so older lines have to fill their places.
  const found = withoutDeals(page)
  while (found.length < search.limit && page.details.hasOlder && page.entries.some(isDeal)) {
    const older = { ...search, before: page.details.positions[0], limit: MAX_LINES_ASKED }
    page = await askOnce(parts, serverId, older, limit)
    if (!page.details) return page
    found.unshift(...withoutDeals(page))
  }
  const newest = found.slice(-search.limit)
  return {
    ...page,
    entries: newest.map(({ entry }) => entry),
    details: {
      ...page.details,
      positions: newest.map(({ position }) => position),
      hasOlder: page.details.hasOlder || newest.length < found.length,
    },
  }
}

function withoutDeals({ details, entries }: ServerLedger): PlacedEntry[] {
  return entries
    .map((entry, index) => ({ entry, position: details!.positions[index]! }))
    .filter(({ entry }) => !isDeal(entry))
}

async function askOnce(
  { auditor: { reportRequests }, config, gossip }: AskingParts,
  serverId: string,
  search: LedgerSearch,
  limit: Limit,
): Promise<ServerLedger> {
  if (serverId === config.serverId)
    return readReply(serverId, search, await reportRequests.searchHere(search))
  if (!gossip.linkTo(serverId)) return { serverId, state: 'unreachable', entries: [] }
  return readReply(serverId, search, await reportRequests.searchThere(serverId, search, limit))
}
