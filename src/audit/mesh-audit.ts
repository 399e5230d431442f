import { type ReplicaId, serverOfReplica } from '../base/model/identity.js'
import { jsonSafe } from '../base/util/json-safe.js'
import { worldOfPartition } from '../durable/commit/partitions.js'
import type { ForgeryState } from '../mesh/gossip/core/signed-sum.js'
import { CellKind } from '../state/model/cell.js'
import { targetOfTransit } from '../state/table/namespace.js'
import type { AuditOutcome, ComparisonOutcome, Difference, ServerFindings } from './core/report.js'
import type { OverdrawnItem, OwnVerdict, Place } from './core/survey.js'
import { type AuditEntry, auditEntry } from './item-audit.js'

/** What an audit of the mesh has found. */
export interface MeshAudit {
  /** 'incomplete': nothing is wrong as far as it could be seen, and not everything could. */
  readonly outcome: AuditOutcome
  /** The server that was asked first, then the others. */
  readonly servers: readonly ServerAudit[]
  /** Linked servers that belong to another strong group than the server that was asked: a mismatch. */
  readonly otherGroups: readonly OtherGroupMember[]
}

/** A server that belongs to another strong group. */
export interface OtherGroupMember {
  /** Name of the server. */
  readonly serverId: string
  /** Id of its group. */
  readonly groupId: string
}

/** What an audit of the mesh has found about one server. */
export interface ServerAudit {
  /** Name of the server. */
  readonly serverId: string
  /**
   * How its state compares with that of the server that audits. 'self': it is that server. 'undecided': not
   * compared in time, because it did not answer or the two never knew the same writes. 'unreachable': there
   * is no link to it.
   */
  readonly state: ComparisonOutcome | 'self'
  /** Where both know the same writes and have them differently: a defect. */
  readonly differences: readonly StateDifference[]
  /** What could not be compared. */
  readonly undecided: readonly ReplicaPlace[]
  /** Its own books; undefined when it did not report them. */
  readonly books: ServerBooks | undefined
}

/** One replica in one partition. */
export interface ReplicaPlace {
  /** World of the partition. Undefined: the partition that all servers share. */
  readonly world: string | undefined
  /** Replica id: `serverId@incarnation`. */
  readonly replica: ReplicaId
}

/** Cells of one replica that two servers hold differently, although both know the same writes. */
export interface StateDifference extends ReplicaPlace {
  /** Some of the items, at most 20; empty when the state changed too fast to name them. */
  readonly items: readonly Pick<AuditEntry, 'storage' | 'item'>[]
  /** How many entries of other kinds (shared state, members) were found, at most 20. */
  readonly others: number
}

/** An item of which servers withdrew more than there was, without a provisional withdrawal that could be taken back. */
export interface OverdrawnEntry extends AuditEntry {
  /** How much more was withdrawn than there was. */
  readonly missing: bigint
  /**
   * Who withdrew it, at most 8. Two entries of one server are two processes that ran on copies of its data directory, and
   * have spent the same rights. Empty when that server runs an earlier version.
   */
  readonly withdrawnBy: readonly OverdrawnBy[]
}

/** A replica that has withdrawn some of an overdrawn item. */
export interface OverdrawnBy {
  /** Name of the server. */
  readonly serverId: string
  /** Replica id: `serverId@incarnation`. Two processes on copies of one data directory have two. */
  readonly replica: ReplicaId
  /** What it withdrew, less what was compensated. */
  readonly withdrawn: bigint
}

/** Whether what a server holds adds up, by its own account. Lists name at most 20. */
export interface ServerBooks {
  /** How many items the server has checked. */
  readonly items: number
  /** Items whose sums do not fit: see `AuditEntry`. */
  readonly wrongCount: number
  /** At most 20 of them. */
  readonly wrong: readonly AuditEntry[]
  /**
   * Items with a negative quantity that no provisional withdrawal explains. Either this server lacks writes of others,
   * or two processes have spent the same rights.
   */
  readonly overdrawnCount: number
  /** At most 20 of them. */
  readonly overdrawn: readonly OverdrawnEntry[]
  /** Replicas whose cells do not give the checksum that is kept of them. */
  readonly altered: readonly ReplicaPlace[]
  /** What this server has found since it started. A finding alone does not make the outcome a mismatch. */
  readonly forgeries: readonly Forgery[]
}

/** Cells of a replica that came by way of others, and that its server does not vouch for. */
export interface Forgery extends ReplicaPlace {
  /** What is wrong with them. */
  readonly state: ForgeryState
  /** The number of the replica at which it showed. */
  readonly number: number
  /** The servers and backends that brought them, at most 8. A carrier may have passed on what it got from another. */
  readonly carriers: readonly string[]
}

export function describeAudit(
  outcome: AuditOutcome,
  self: string,
  own: OwnVerdict | undefined,
  findings: readonly ServerFindings[],
  otherGroups: readonly OtherGroupMember[],
): MeshAudit {
  const first: ServerAudit = {
    serverId: self,
    state: 'self',
    differences: [],
    undecided: [],
    books: own && describeBooks(own),
  }
  const others = findings.map(
    ({ server, outcome: state, differences, undecided, verdict }): ServerAudit => ({
      serverId: server,
      state,
      differences: differences.map(describeDifference),
      undecided: undecided.map(describePlace),
      books: verdict && describeBooks(verdict),
    }),
  )
  const isOneMesh = otherGroups.length === 0
  return { outcome: isOneMesh ? outcome : 'mismatch', servers: [first, ...others], otherGroups }
}

function describeBooks({ wrong, overdrawn, altered, forgeries, ...counts }: OwnVerdict): ServerBooks {
  return {
    ...counts,
    wrong: wrong.map(auditEntry),
    overdrawn: overdrawn.map(describeOverdrawn),
    altered: altered.map(describePlace),
    forgeries: forgeries.map(({ carriers, number, state, ...place }) => ({
      ...describePlace(place),
      state,
      number,
      carriers,
    })),
  }
}

function describeOverdrawn({ spenders, ...sums }: OverdrawnItem): OverdrawnEntry {
  const withdrawnBy = spenders.map(({ replica, withdrawn }) =>
    jsonSafe({ serverId: serverOfReplica(replica), replica, withdrawn }),
  )
  return jsonSafe({ ...auditEntry(sums), missing: -(sums.quantity + sums.provisional), withdrawnBy })
}

function describeDifference({ cells, ...place }: Difference): StateDifference {
  const counters = cells.filter(({ kind }) => kind === CellKind.counter)
  return {
    ...describePlace(place),
    items: counters.map(({ namespace, key }) => ({ storage: describeStorage(namespace), item: key })),
    others: cells.length - counters.length,
  }
}

function describeStorage(namespace: string): string {
  const target = targetOfTransit(namespace)
  return target ? `in transit to ${target.storage} (${target.world})` : namespace
}

function describePlace({ partition, replica }: Place): ReplicaPlace {
  return { world: worldOfPartition(partition), replica }
}
