import type { LedgerSearch } from '../audit/core/inquiry-messages.js'
import { readReply, type ServerLedger } from '../audit/mesh-ledger.js'
import type { Limit } from '../base/util/deadline.js'
import type { RollbackAccess } from './access/rollback.js'

/** Searches the ledger of one server, which may be this one. @throws DiskError from this server's ledger */
export async function askLedger(
  { auditor: { reportRequests }, config, gossip }: Pick<RollbackAccess, 'auditor' | 'config' | 'gossip'>,
  serverId: string,
  search: LedgerSearch,
  limit: Limit,
): Promise<ServerLedger> {
  if (serverId === config.serverId)
    return readReply(serverId, search, await reportRequests.searchHere(search))
  if (!gossip.linkTo(serverId)) return { serverId, state: 'unreachable', entries: [] }
  return readReply(serverId, search, await reportRequests.ask(serverId, { type: 'ledger', ...search }, limit))
}
