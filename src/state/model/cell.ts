import type { WireValue } from '../../base/codec/wire-value.js'
import type { ReplicaId } from '../../base/model/identity.js'

/**
 * The kinds of cell. A *cell* maps (replica, kind, namespace, key) to a value and the sequence number of its last
 * write. Only its own replica ever writes it, and a merge keeps the higher number. Every eventually consistent type
 * is built from cells.
 */
export const CellKind = {
  /** Quantity of an item: namespace = storage id, key = canonical item key. */
  counter: 0,
  /** Shared state, last writer wins: namespace '', key = state key. */
  register: 1,
  /** A server's own description of itself: namespace '', key = server id. */
  member: 2,
  /** A published event, append-only: namespace '', key = event id. */
  event: 3,
  /**
   * Marks that a set of unnumbered writes has been fully numbered: see numbered-marks.ts. Namespace '', key = the
   * set's id.
   */
  unnumberedRecord: 6,
  /** An operation id that has taken effect: namespace = storage id, key = operation id. */
  operation: 5,
  /** A withdrawal beyond its server's rights: namespace = storage id, key = its UUIDv7 (see provisional.ts). */
  provisional: 4,
  /** A replica's counters from here on include those of its server's earlier replicas: see fold.ts. Key = the last of them. */
  fold: 8,
  /** Releases a fold that every member holds, so that the folded replicas may be dropped. Keyed like the fold. */
  freed: 9,
  /** A replica's running time, by which its cells expire: see writer-clocks.ts. Key = replica. */
  clock: 10,
  /** Every known server holds the writes of this replica up to a number: see passed-items.ts. Key ''. */
  held: 11,
  /** The watermark up to which this replica's counter cells are gone: see gc-watermark.ts. Key ''. */
  swept: 12,
  /** Marks where the numbering of a set of unnumbered writes begins. Namespace '', key = the set's id. */
  numberedFrom: 13,
  /** Reports an operation id that took effect more than once: namespace = storage id, key = operation id. */
  duplicate: 14,
  /** A successor's copy of an event of a folded replica: see folded-event.ts. Namespace '', key = event id. */
  foldedEvent: 15,
  /** What a container has moved since its save: see tally-cells.ts. Namespace = a hash of the replica, key = a slot. */
  tally: 16,
  /** The latest session of a save on this replica: see save-numbers.ts. Namespace '', key = a hash of the scope. */
  saveNumber: 17,
} as const

/** Highest kind number accepted; kinds unknown to this version are kept and passed on, never dropped. */
export const MAX_CELL_KIND = 63

/**
 * A counter's monotone totals of one replica. Numbers are safe integers; beyond that they are bigints.
 * `granted` lists rights handed to other replicas: (replica, total).
 */
export interface CounterValue {
  readonly deposited: number | bigint
  readonly withdrawn: number | bigint
  readonly compensated: number | bigint
  readonly granted: readonly (readonly [ReplicaId, number | bigint])[]
  /** Items moved out of these totals for another replica to take (see passed-items.ts). Absent if there are none. */
  readonly passed?: readonly PassedItems[] | undefined
  /** The passes from other replicas that these totals include. Absent if there are none. */
  readonly taken?: readonly PassName[] | undefined
}

/** Identifies a pass by its dot: the replica that wrote it and the sequence number of that write. */
export interface PassName {
  readonly giver: ReplicaId
  readonly number: number
}

export interface PassedItems extends PassName {
  readonly receiver: ReplicaId
  readonly amount: number | bigint
}

/**
 * The value of every other kind is a tuple. Its first element is the time in ms at which the value expires, 0 for
 * never. Registers use wall time, all other kinds the running time of the writer (see writer-clocks.ts). The other
 * elements depend on the kind and are opaque here.
 */
export type ObjectValue = readonly [expiresAtMs: number, ...rest: WireValue[]]

interface CellHead {
  readonly kind: number
  readonly number: number
  readonly namespace: string
  readonly key: string
}

export interface CounterCell extends CellHead {
  readonly kind: 0
  readonly value: CounterValue
}

export interface ObjectCell extends CellHead {
  readonly value: ObjectValue
  /**
   * The cell must be kept until this time (ms as in the value, 0 for ever), also after its value has expired. Until
   * then another server may still have an earlier value of the cell. Absent when the cell's own expiry is late enough.
   */
  readonly keepUntilMs?: number
}

export type Cell = CounterCell | ObjectCell

export function isCounterCell(cell: Cell): cell is CounterCell {
  return cell.kind === CellKind.counter
}

export function isOperationCell(cell: Cell): cell is ObjectCell & { readonly kind: 5 } {
  return cell.kind === CellKind.operation
}

/**
 * Everything that one replica wrote with numbers in (from, to], without the cells that it has overwritten since.
 * `horizon` is the highest number that the sender knew when it made the delta. Cells overwritten by writes in (to,
 * horizon] are absent. So a receiver's state is exact again only once it has reached the horizon (invariant D3).
 */
export interface Delta {
  readonly partition: string
  readonly replica: ReplicaId
  readonly from: number
  readonly to: number
  readonly horizon: number
  /** Set in a full repair, whose cells are compared even if the interval is already known. */
  readonly repair: boolean
  /** In ascending order of number. */
  readonly cells: readonly Cell[]
  /** Spans of numbers written as one batch; none reaches beyond `to`. Ascending, disjoint. */
  readonly batches?: readonly BatchSpan[]
}

/**
 * Cells that were written together. A server that has one of them has all that are still current (invariant D4). A cell
 * that is overwritten later leaves its batch; `Delta.horizon` says what its absence means.
 */
export type BatchSpan = readonly [first: number, last: number]
