import type { Limit } from '../base/util/deadline.js'
import type { LedgerSearch } from './core/search.js'
import type { HistoryParts } from './history-parts.js'
import { readReply, type ServerLedger } from './mesh-ledger.js'

type AskingParts = Pick<HistoryParts, 'auditor' | 'config' | 'gossip'>

/** Searches the ledger of one server, which may be this one. @throws DiskError from this server's ledger */
export async function askLedger(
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
