import { type ReplicaId, serverOfReplica } from '../base/model/identity.js'
import { jsonSafe } from '../base/util/json-safe.js'
import { worldOfPartition } from '../durable/commit/partitions.js'
import type { DuplicateOperation } from '../items/retries/duplicate-operation.js'
import type { ForgeryState } from '../mesh/gossip/core/signed-sum.js'
import { CellKind } from '../state/model/cell.js'
import { transitOf } from '../state/table/namespace.js'
import type { AuditOutcome, ComparisonOutcome, Difference, ServerFindings } from './core/report.js'
import type { OverdrawnItem, OwnVerdict, Place } from './core/survey.js'
import { type AuditEntry, auditEntry } from './item-audit.js'

/** What an audit of the mesh has found. */
export interface MeshAudit {
  /** The overall verdict. 'incomplete' means that no fault was found, but not everything could be checked. */
  readonly outcome: AuditOutcome
  /** The auditing server, followed by the others. */
  readonly servers: readonly ServerAudit[]
  /** Linked servers that belong to another strong group than the server that was asked: a mismatch. */
  readonly otherGroups: readonly OtherGroupMember[]
  /**
   * The operation ids that took effect more than once, in the storages of the auditing server. An unresolved one is a
   * mismatch, and one that is still being reversed leaves the audit incomplete.
   */
  readonly duplicates: readonly DuplicateOperation[]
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
   * How this server's state compares with the auditing server's, or 'self' for the auditing server itself. See
   * `ComparisonOutcome`.
   */
  readonly state: ComparisonOutcome | 'self'
  /**
   * The replicas for which both servers have seen the same writes but hold different cells, which indicates a fault.
   */
  readonly differences: readonly StateDifference[]
  /** What could not be compared. */
  readonly undecided: readonly ReplicaPlace[]
  /** The server's check of its own totals, or undefined if it did not report one. */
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
   * have spent the same rights.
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

/** A server's own check that its totals add up. Each list has at most 20 entries. */
export interface ServerBooks {
  /** How many items the server has checked. */
  readonly items: number
  /** The number of items whose totals break the equations of `AuditEntry`. */
  readonly wrongCount: number
  /** Up to 20 of the items counted in `wrongCount`. */
  readonly wrong: readonly AuditEntry[]
  /**
   * Items with a negative quantity that no provisional withdrawal explains. Either this server lacks writes of others,
   * or two processes have spent the same rights.
   */
  readonly overdrawnCount: number
  /** Up to 20 of the items counted in `overdrawnCount`. */
  readonly overdrawn: readonly OverdrawnEntry[]
  /** The replicas whose cells no longer match their running checksum. */
  readonly altered: readonly ReplicaPlace[]
  /**
   * The suspected forgeries that this server has seen since it started. They do not by themselves make the outcome a
   * mismatch.
   */
  readonly forgeries: readonly Forgery[]
}

/** Cells of a replica that were relayed by others and are not covered by a valid signature from their writer. */
export interface Forgery extends ReplicaPlace {
  /** What is wrong with them. */
  readonly state: ForgeryState
  /** The replica's sequence number at which the problem was detected. */
  readonly number: number
  /** Up to 8 servers and backends that delivered the cells. A carrier may merely have relayed what it received. */
  readonly carriers: readonly string[]
}

export function describeAudit(
  outcome: AuditOutcome,
  self: string,
  own: OwnVerdict | undefined,
  findings: readonly ServerFindings[],
  { otherGroups, duplicates }: Pick<MeshAudit, 'otherGroups' | 'duplicates'>,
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
  const found = { servers: [first, ...others], otherGroups, duplicates }
  if (otherGroups.length > 0 || duplicates.some(({ state }) => state === 'unresolved'))
    return { outcome: 'mismatch', ...found }
  return { outcome: outcome === 'balanced' && duplicates.length > 0 ? 'incomplete' : outcome, ...found }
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
  const target = transitOf(namespace)?.target
  return target ? `in transit to ${target.storage} (${target.world})` : namespace
}

function describePlace({ partition, replica }: Place): ReplicaPlace {
  return { world: worldOfPartition(partition), replica }
}
