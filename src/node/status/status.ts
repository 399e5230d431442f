import { type ReplicaId, serverOfReplica } from '../../base/model/identity.js'
import type { ServerStanding } from '../../base/model/standing.js'
import { jsonSafe } from '../../base/util/json-safe.js'
import type { GroupGuard } from '../../consensus/group/group-guard.js'
import type { StrongStatus } from '../../consensus/group/strong-status.js'
import type { DurableState } from '../../durable/commit/durable-state.js'
import type { LedgerCopiesStatus } from '../../durable/ledger/copy-store.js'
import type { RelayStatus } from '../../mesh/link/link-manager-options.js'
import type { RetirementStatus } from '../../mesh/membership/retirements.js'
import type { Partition } from '../../state/partition/partition.js'
import { isComplete } from '../../state/partition/replica-state.js'
import type { NodeConfig } from '../config/config.js'
import type { NodeCore } from '../node-core.js'
import { type Fullness, nearlyFull } from './nearly-full.js'

/** One partition of the replicated state, as this server holds it. */
export interface PartitionStatus {
  /** Name of the partition; the shared one has the empty name. */
  readonly partition: string
  /** Cells of all replicas. */
  readonly cells: number
  /** How many of those cells belong to dormant storages, and take no memory. */
  readonly dormantCells: number
  /**
   * The number of distinct keys, such as an item in a storage. An entry has one cell for each replica that wrote to
   * it. The keys of dormant storages are not counted.
   */
  readonly entries: number
  /** For each replica, the sequence number up to which all of its writes have been seen. */
  readonly versionVector: Readonly<Record<ReplicaId, number>>
  /** False while a catch-up is under way: quantities may lag behind. */
  readonly complete: boolean
  /**
   * The number of entries with local writes that have no sequence number yet. Quantities include these writes, but
   * `versionVector`, `checksum` and other servers do not. They linger only while numbering is held or the disk is
   * full.
   */
  readonly unnumbered: number
  /** A checksum over all cells, which is equal on servers with equal version vectors. */
  readonly checksum: number
}

/** A snapshot of a node's identity and health. */
export interface NodeStatus {
  /** Name of this server. */
  readonly serverId: string
  /** Name of the mesh. */
  readonly clusterId: string
  /** The replica as which it writes now. */
  readonly replica: ReplicaId
  /** `ws://host:port` where others dial it; empty when it only dials. */
  readonly address: string
  /** 'sync', 'group' or 'memory'; see `MeshNodeOptions.durability`. */
  readonly durability: string
  /** 'full': the disk is full, writes are refused until there is space. 'failed': restart the node. */
  readonly journal: 'ok' | 'full' | 'failed'
  /** True after a restart until this server has heard from its peers (docs/internals/invariants.md, I2). */
  readonly numberingHeld: boolean
  /** Why this server's member of the strong group has stopped although the server runs on; undefined while it runs. */
  readonly strongStopped: string | undefined
  /** What is wrong with the strong group, as this server sees it; undefined when nothing is. */
  readonly strongProblem: string | undefined
  /** How far this server takes part in its mesh. */
  readonly standing: ServerStanding
  /** How far this new server has copied the packs of a peer; undefined unless it is doing so. */
  readonly copying:
    | {
        /** The server whose packs are copied. */
        readonly source: string
        /** The packs count once they have been checked and installed. */
        readonly phase: 'receiving' | 'checking' | 'installing'
        /** The bytes of packs that have arrived. */
        readonly bytes: number
        /** The bytes of all packs that the source has named so far. */
        readonly totalBytes: number
      }
    | undefined
  /** Which peer refuses the name of this server, and why; undefined since a link was opened. */
  readonly nameRefused: string | undefined
  /** Why this server is not ready although it reaches its peers: they have no link left for it. */
  readonly crowdedOut: string | undefined
  /** 'flat' in a small mesh. In one with tiers, a 'core' server relays for others and an 'edge' does not. */
  readonly tier: 'flat' | 'core' | 'edge'
  /**
   * The servers that must report before this server's former replicas can be folded or dropped. A server that will
   * never return has to be retired.
   */
  readonly formersWaitFor: readonly string[]
  /** The servers whose acknowledgements are needed before the cells of used-up items can be garbage-collected. */
  readonly freeingWaitsFor: readonly string[]
  /** The retirements in progress, each with the servers that it is waiting for. */
  readonly retiring: readonly RetirementStatus[]
  /**
   * Replicas of this server that a process on another copy of its data directory may still write. Their rights stay out of reach
   * until `node.members.takeOver()` says that this process is gone for good.
   */
  readonly writtenElsewhere: readonly ReplicaId[]
  /** Open links. */
  readonly links: number
  /** The backend of this server; undefined when it has none. */
  readonly backend: RelayStatus | undefined
  /** Its second backend, if it has one. */
  readonly secondBackend: RelayStatus | undefined
  /** The state of DHT discovery, or undefined if it is not used. Open links do not depend on the DHT. */
  readonly swarm: RelayStatus | undefined
  /** Servers of the mesh that it knows of, itself included. */
  readonly members: number
  /** Collections of fixed size that are at least 80 % full; docs/reference/limits.md says what happens then. */
  readonly nearlyFull: readonly Fullness[]
  /** On a keeper with a ledger, how far its copies of the other ledgers reach. It is absent until another server has sent it lines. */
  readonly ledgerCopies?: LedgerCopiesStatus | undefined
  /** The partitions that it hosts. */
  readonly partitions: readonly PartitionStatus[]
  /** Transfers that this server runs. */
  readonly transfers: {
    /** How many transfers this server owns. */
    readonly owned: number
    /** How many items it has moved since it started. */
    readonly moved: bigint
  }
  /** Time since the node started, in milliseconds. */
  readonly uptimeMs: number
}

/** The strong (Raft) group as one server sees it. */
export interface RaftView {
  /** Id of the group; fixed when it was founded. */
  readonly groupId: string
  /** The number of forced recoveries that have dropped lost voters. */
  readonly epoch: number
  /** 'stopped': this member has found an invariant broken or its journal failed; see `stopped`. */
  readonly role: 'follower' | 'pre-candidate' | 'candidate' | 'leader' | 'stopped'
  /** Why this member has stopped although its server runs on; undefined while it runs. */
  readonly stopped: string | undefined
  /**
   * False while the data directory may be an older copy, as after a reboot or a restore. Until a majority of the
   * other voters has confirmed this member, a quorum that includes it needs one extra voter.
   */
  readonly confirmed: boolean
  /** The unreachable voters, listed while this member is unconfirmed. */
  readonly awaited: readonly string[]
  /** Raft term. */
  readonly term: number
  /** Server id of the leader, as far as known. */
  readonly leader: string | undefined
  /** Log index up to which entries are committed, as far as this member knows. */
  readonly commitIndex: number
  /** Log index up to which this member has applied them. */
  readonly appliedIndex: number
  /** Counts, by reason, of the messages rejected for contradicting the membership or the log. */
  readonly rejections: Readonly<Record<string, number>>
  /** All members, voters first. */
  readonly peers: readonly RaftPeerView[]
}

/** One member of the strong group. */
export interface RaftPeerView {
  /** Name of the server. */
  readonly serverId: string
  /** The replica as which it joined the group. */
  readonly replica: ReplicaId
  /** True for a voter, false for a learner. */
  readonly voter: boolean
  /** The index up to which the member's log matches the leader's. Defined only on the leader. */
  readonly matchIndex: number | undefined
  /** Whether the member is answering the leader. Defined only on the leader. */
  readonly active: boolean | undefined
}

export function describeRaft(status: StrongStatus | undefined): RaftView | undefined {
  if (!status) return undefined
  const { awaited, group, raft, stopped } = status
  const progress = new Map(raft.members.map((member) => [member.node, member]))
  const view = (voter: boolean) => (replica: ReplicaId) => ({
    serverId: serverOfReplica(replica),
    replica,
    voter,
    matchIndex: progress.get(replica)?.match,
    active: progress.get(replica)?.active,
  })
  const { voters, learners } = raft.configuration
  return {
    groupId: group.groupId,
    epoch: group.epoch,
    role: stopped === undefined ? raft.role : 'stopped',
    stopped,
    confirmed: raft.isConfirmed,
    awaited: awaited.map(serverOfReplica),
    term: raft.term,
    leader: stopped !== undefined || raft.leader === undefined ? undefined : serverOfReplica(raft.leader),
    commitIndex: raft.commit,
    appliedIndex: raft.applied,
    rejections: { ...raft.rejections },
    peers: [...voters.map(view(true)), ...learners.map(view(false))],
  }
}

interface NodeFacts {
  readonly config: NodeConfig
  readonly durableState: DurableState
  readonly groups: GroupGuard
  readonly isKeeper: boolean
  readonly strongProblem: string | undefined
  readonly secondBackend: RelayStatus | undefined
  readonly standing: ServerStanding
  readonly copying: NodeStatus['copying']
  readonly nameRefused: string | undefined
  readonly crowdedOut: string | undefined
  readonly tier: NodeStatus['tier']
  readonly address: string
  readonly links: number
  readonly backend: RelayStatus | undefined
  readonly swarm: RelayStatus | undefined
  readonly members: number
  readonly partitions: readonly Partition[]
  readonly formersWaitFor: readonly string[]
  readonly freeingWaitsFor: readonly string[]
  readonly retiring: readonly RetirementStatus[]
  readonly transfers: NodeStatus['transfers']
  readonly uptimeMs: number
}

export function describeNode(given: NodeFacts): NodeStatus {
  const { config, durableState, groups, isKeeper, partitions, ...facts } = given
  const { serverId, clusterId, durability } = config
  const { committer, incarnation, journalStatus } = durableState
  const ledgerCopies = isKeeper ? durableState.ledger?.copiesStatus : undefined
  return jsonSafe({
    serverId,
    clusterId,
    replica: incarnation.replica,
    durability,
    journal: journalStatus,
    numberingHeld: committer.numberingHeld,
    strongStopped: groups.stopped,
    ...facts,
    writtenElsewhere: incarnation.elsewhere ?? [],
    nearlyFull: nearlyFull({ ...given, strong: groups.strong }),
    ...(ledgerCopies && { ledgerCopies }),
    partitions: partitions.map((partition) =>
      describePartition(partition, committer.unnumberedEntries(partition)),
    ),
  })
}

/** `unnumbered`: entries with own writes that have no number yet. */
export function describePartition(partition: Partition, unnumbered: number): PartitionStatus {
  const states = partition.replicas().filter(({ known }) => known > 0)
  const complete = states.every(isComplete)
  const dormantCells = partition.sleepers.cells.sleepingCells
  return {
    partition: partition.name,
    cells: partition.table.cellCount + dormantCells,
    dormantCells,
    entries: partition.table.entryCount,
    versionVector: Object.fromEntries(states.map(({ replica, known }) => [replica, known])),
    complete,
    unnumbered,
    checksum: states.reduce((sum, { checksum }) => (sum + checksum) | 0, 0),
  }
}

export function statusOf(core: NodeCore): NodeStatus {
  const { config, durableState, groups, links, transfers } = core
  return describeNode({
    config,
    durableState,
    groups,
    isKeeper: core.presence.isKeeper,
    strongProblem: core.home.problem ?? groups.problem,
    standing: core.readiness.standing,
    copying: core.gossip.copier.progress,
    nameRefused: core.readiness.nameRefused,
    crowdedOut: core.readiness.crowdedOut,
    tier: core.gossip.place.tier,
    address: links.listenAddress,
    links: links.links.size,
    ...links.relayStatus,
    members: core.view.holders().length,
    partitions: [...core.partitions()],
    ...core.garbageCollector.status(),
    retiring: core.retirements.status(),
    transfers: { owned: transfers.count, moved: transfers.moved },
    uptimeMs: core.environment.clock.monotonicMs() - core.startedMs,
  })
}
