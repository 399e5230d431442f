import type { ReplicaId } from '../../../base/model/identity.js'
import type { InsertionsView } from '../../../durable/checkpoints/core/insertions-view.js'
import type { EntryRow } from '../../../state/model/rows.js'

/**
 * The facts about servers that settlement needs in addition to the cells. They are queried on every use, and a
 * change takes effect by the next tick.
 */
export interface SettlementConditions {
  /** Without it, no rights are withheld. */
  readonly insertions?: InsertionsView | undefined
  readonly rationing: RationingConditions
  /**
   * Whether this server is sure to have all of its own replica's writes. After a restart it may be running on an
   * older copy of its state, in which rights that look unspent were spent and withdrawals that look open were
   * settled.
   */
  isCertain(): boolean
  /** Whether this server merges the writes of others. Otherwise it lends nothing, since nobody might keep a copy of the borrower's takes. */
  isMerging(): boolean
  /** Whether this server holds every write of its former incarnations that any server knows of, and no heir can settle their withdrawals unawares. */
  knowsFormer(): boolean
  /**
   * Whether the replica's server now writes as another incarnation, which strands the replica's remaining rights.
   */
  isSuperseded(replica: ReplicaId): boolean
  /**
   * Whether some write of the replica has arrived here. If it lost its disk before that, nobody could retire it or claim what it
   * had borrowed.
   */
  hasWritten(replica: ReplicaId): boolean
  /**
   * Whether this server knows every rename that its linked peers know. Otherwise an item that looks overdrawn may
   * just have moved to another name.
   */
  knowsNames(): boolean
  /**
   * Whether this server holds the grants that others have made to it. A server that hosts a world again starts with
   * only its own cells, and appears to owe everything it borrowed until those grants arrive.
   */
  knowsGrants(): boolean
  /**
   * Whether every known server has acknowledged this replica's writes up to `number`. This server has then most likely
   * received the withdrawals that they made before.
   */
  isHeldByAll(number: number): boolean
  /**
   * Whether this partition's deltas can travel between this server and the replica's. A grant is such a delta, and may
   * have no path even though the request for it has one.
   */
  exchangesDeltasWith(replica: ReplicaId): boolean
}

export interface RationingConditions {
  /**
   * Whether a standing claim of the replica may be served now. It may be minutes old, and the replica's server may have dropped
   * the world since. Rights must not move either while this server cannot write.
   */
  mayServe(replica: ReplicaId): boolean
  /** How many of the item its storage can hold beside the other kinds. It is infinite without a capacity. */
  capacityOf(entry: EntryRow): number
  /** Is told, every second while it holds, that very many machines have asked for the item once and never again. */
  reportOneOffs(entry: EntryRow, machines: number): void
}

/** The replicas that can be asked for rights now. It may be a live view. */
export type Reachable = Pick<ReadonlySet<ReplicaId>, 'has'>

/** The conditions of a mesh in which no server has lost state or changed incarnation. */
export const ALL_CERTAIN: SettlementConditions = {
  rationing: {
    mayServe: () => true,
    capacityOf: () => Number.POSITIVE_INFINITY,
    reportOneOffs: () => undefined,
  },
  isCertain: () => true,
  isMerging: () => true,
  knowsFormer: () => true,
  isSuperseded: () => false,
  hasWritten: () => true,
  knowsNames: () => true,
  knowsGrants: () => true,
  isHeldByAll: () => true,
  exchangesDeltasWith: () => true,
}
