import type { ReplicaId } from '../../base/model/identity.js'
import { REASONS, type ServerStatus } from '../../mesh/gossip/core/membership.js'
import type { MemberRecord } from '../../mesh/membership/members.js'
import type { ServerRole } from '../../mesh/trust/core/entries.js'
import type { NodeCore } from '../node-core.js'

/** One server as this one sees it. */
export interface MemberStatus {
  /** Name of the server. */
  readonly serverId: string
  /** 'unknown': it is a member, but no heartbeat of it arrived since this node started, and no standing report says that it has stopped. */
  readonly status: ServerStatus
  /** A human-readable reason for the status. */
  readonly reason: string
  /** How long it has had that status here, in milliseconds. */
  readonly forMs: number
  /** Milliseconds since its last heartbeat; undefined for this server, and when none has come. */
  readonly silentMs: number | undefined
  /** How often it was suspect or dead, and then alive again without a restart. Counted since this node started. */
  readonly flaps: number
  /** The server's role. `node.raft.view()` shows which servers currently vote. */
  readonly role: ServerRole
  /** Whether it is a keeper, or last was if it is away. False once it has left the mesh for good. */
  readonly keeper: boolean
  /** Whether it is a new server that has yet to load the storages. No write at `QUORUM` waits for it meanwhile. */
  readonly loading: boolean
  /** Whether it is this server. */
  readonly self: boolean
  /** Whether this server has a link to it that is not silent. */
  readonly linked: boolean
  /** `ws://host:port` where others dial it; empty when it only dials. */
  readonly address: string
  /** The replica as which it writes now. */
  readonly replica: ReplicaId
  /** Worlds that it hosts. */
  readonly worlds: readonly string[]
  /** Version of silo-mesh that it runs. */
  readonly version: string
}

export function membersOf(core: NodeCore): MemberStatus[] {
  const { directory, gossip } = core
  // A departed server is listed only while its departure is recent, although its cell stays until it is retired.
  return [...directory.all()]
    .filter(([serverId, { departed }]) => !departed || gossip.membership.status(serverId) !== 'unknown')
    .map(([serverId, record]) => describeMember(core, serverId, record))
    .sort((left, right) => (left.serverId < right.serverId ? -1 : 1))
}

function describeMember(core: NodeCore, serverId: string, record: MemberRecord): MemberStatus {
  const { config, environment, gossip, links, retirements, view } = core
  const { address, departed, replica, version, worlds } = record
  const nowMs = environment.clock.monotonicMs()
  const self = serverId === config.serverId
  const detail = gossip.membership.detail(serverId, nowMs)
  const isSilent = gossip.silence.isSilent(serverId)
  // This server may have missed the farewell, or have forgotten it at its own restart.
  const hasReport = view.isOccasional(serverId) && core.stoppedMembers.seemsStopped(serverId)
  const isStopped = hasReport && !view.isHeard(serverId)
  const heard = self ? 'it is this server' : isStopped ? REASONS.left : (detail?.reason ?? REASONS.unknown)
  const gone = retirements.isGivenUp(replica) ? 'an operator has retired it' : 'it has left the mesh'
  return {
    serverId,
    status: departed || isStopped ? 'left' : gossip.membership.status(serverId),
    reason: departed ? gone : heard + (isSilent ? '; its link is silent' : ''),
    forMs: Math.round(detail?.forMs ?? nowMs - core.startedMs),
    silentMs: detail && Math.round(detail.silentMs),
    flaps: detail?.flaps ?? 0,
    role: view.roleOf(serverId),
    keeper: record.keeper !== undefined && !departed,
    loading: !departed && record.admission === 'loading',
    self,
    linked: links.links.has(serverId) && !isSilent,
    address,
    replica,
    worlds,
    version,
  }
}
