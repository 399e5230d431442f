import type { Environment } from '../base/ports/environment.js'
import type { Limit } from '../base/util/deadline.js'
import type { DurableState } from '../durable/commit/durable-state.js'
import type { GossipDriver } from '../mesh/gossip/gossip-driver.js'
import type { MemberDirectory } from '../mesh/membership/members.js'
import type { MeshView } from '../mesh/membership/mesh-view.js'
import type { Retirements } from '../mesh/membership/retirements.js'
import type { StoppedMembers } from '../mesh/membership/stopped-members.js'
import type { FailedReply, LedgerReply, LedgerSearch } from './core/search.js'

/** Each question to another server resolves to undefined if no answer arrives in time. */
interface LedgerQuestions {
  searchHere(search: LedgerSearch): Promise<LedgerReply>
  searchThere(
    server: string,
    search: LedgerSearch,
    limit: Limit,
  ): Promise<LedgerReply | FailedReply | undefined>
  readClock(server: string, limit: Limit): Promise<number | undefined>
}

/** What the readers of the mesh's ledgers need of a node. */
export interface HistoryParts {
  readonly config: { readonly serverId: string }
  readonly environment: Pick<Environment, 'clock' | 'scheduler'>
  readonly auditor: { readonly reportRequests: LedgerQuestions }
  readonly directory: Pick<MemberDirectory, 'all'>
  readonly durableState: Pick<DurableState, 'partitions'>
  readonly gossip: Pick<GossipDriver, 'linkTo' | 'time'>
  readonly retirements: Pick<Retirements, 'firstSeenMs' | 'get'>
  readonly stoppedMembers: Pick<StoppedMembers, 'read'>
  readonly view: Pick<MeshView, 'knownServers'>
}
