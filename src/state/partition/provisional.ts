import {
  bigintToWire,
  expectArray,
  expectBigint,
  expectString,
  expectTuple,
  expectUint,
} from '../../base/codec/expect.js'
import type { WireValue } from '../../base/codec/wire-value.js'
import { FrameError } from '../../base/model/errors.js'
import { isReplicaId, type ReplicaId, serverOfReplica } from '../../base/model/identity.js'
import { CellKind, type ObjectValue } from '../model/cell.js'
import { MAX_KEY_LENGTH, MAX_REPLICA_LENGTH } from '../model/limits.js'
import { narrowQuantity } from '../model/quantity.js'
import type { Quantity } from '../model/rights.js'
import type { EntryRow } from '../model/rows.js'
import type { CellTable } from '../table/cell-table.js'
import type { Partition } from './partition.js'

/**
 * The state of a provisional withdrawal:
 * - 'open': its debt is not covered yet.
 * - 'parked': it lost a conflict, and an operator must decide.
 * - 'confirmed': its debt was covered.
 * - 'compensated': it was reversed, and the application has not acknowledged that yet.
 * - 'acknowledged': it was reversed, and the application has acknowledged that.
 * - 'kept': it lost a conflict, but an operator let it stand.
 */
export type ProvisionalState = 'open' | 'parked' | 'confirmed' | 'compensated' | 'acknowledged' | 'kept'

/** A cell stores the state as its index in this list. */
const STATES: readonly ProvisionalState[] = [
  'open',
  'parked',
  'confirmed',
  'compensated',
  'acknowledged',
  'kept',
]

/**
 * How a provisional withdrawal ended. 'confirmed': its debt was covered. 'compensated': it was taken back.
 * 'kept': it lost a conflict, and a person kept it.
 */
export type ProvisionalOutcome = 'confirmed' | 'compensated' | 'kept'

/**
 * A withdrawal beyond its server's rights. Its cell is written by the replica that made it, and by later
 * incarnations of the same server for what that one left open.
 */
export interface ProvisionalWithdrawal {
  /** UUIDv7, so ids order by time. */
  readonly id: string
  /** The replica that made it, whose rights its debt is part of. */
  readonly replica: ReplicaId
  /** Id of the storage. */
  readonly storage: string
  /** Canonical item key. */
  readonly item: string
  /** How many items. */
  readonly amount: Quantity
  /** Wall time of its server, in milliseconds since the Unix epoch. */
  readonly madeAtMs: number
  /** The withdrawal's current state. */
  readonly state: ProvisionalState
  /** Absent if the caller gave no attribution. */
  readonly caller?: WithdrawalCaller
}

/** The attribution of a provisional withdrawal, which tells the game whom a compensation concerns. */
export interface WithdrawalCaller {
  /** The `by` that the caller gave. */
  readonly by: string | undefined
  /** The operation id that the caller gave. */
  readonly operationId: string | undefined
  /** The scopes that the caller gave, each as `world:<id>` or `player:<id>`. */
  readonly scopes: readonly string[]
}

/** The position in a cell's value of the replica that made the withdrawal. */
const MAKER_FIELD = 5

/** Generous bounds for reading an attribution. The options of a withdrawal have tighter ones. */
const MAX_CALLER_TEXT_LENGTH = 256
const MAX_CALLER_SCOPES = 16

/**
 * How long a cell lives after its last write. Its server rewrites a cell that is still needed after half of this
 * time, so every server can expire its copy by the same rule, however long it was cut off.
 */
export const PROVISIONAL_KEPT_MS = 30 * 24 * 60 * 60 * 1000

/** Whether a withdrawal in this state is unsettled, and so still explains a debt. */
export function isUndecided(state: ProvisionalState): boolean {
  return outcomeOf(state) === undefined
}

/** Returns the outcome, or undefined while undecided. Acknowledging a compensation does not change the outcome. */
export function outcomeOf(state: ProvisionalState): ProvisionalOutcome | undefined {
  if (state === 'open' || state === 'parked') return undefined
  return state === 'acknowledged' ? 'compensated' : state
}

/** Whether the withdrawal's own server still has to settle or report it. */
export function isUnfinished(state: ProvisionalState): boolean {
  return isUndecided(state) || state === 'compensated'
}

/**
 * Encodes [expiresAtMs, state, item, amount, madeAtMs], followed by the original replica if that is not `writer`.
 * The storage and id are the cell's namespace and key.
 */
export function provisionalToValue(
  withdrawal: ProvisionalWithdrawal,
  expiresAtMs: number,
  writer: ReplicaId,
): ObjectValue {
  const { state, item, amount, madeAtMs, replica, caller } = withdrawal
  const value = [expiresAtMs, STATES.indexOf(state), item, bigintToWire(BigInt(amount)), madeAtMs] as const
  // The attribution comes last, where versions that do not know it ignore it.
  if (caller) return [...value, replica, [caller.by ?? null, caller.operationId ?? null, [...caller.scopes]]]
  return replica === writer ? value : [...value, replica]
}

/** Whether a cell's value says that its withdrawal is decided. A state that this version does not know counts as such. */
export function hasOutcome([, state]: ObjectValue): boolean {
  const known = STATES.find((_, index) => index === state)
  return known === undefined || !isUndecided(known)
}

/**
 * Returns a local write of a withdrawal as it will be numbered. A withdrawal that has no numbered cell yet passes to
 * the replica that numbers it, as its debt does. Its value may still name the replica that this server wrote as before
 * a change of incarnation, because an attribution forces the maker to be spelled out.
 */
export function withCurrentMaker(table: CellTable, entry: EntryRow, value: ObjectValue): ObjectValue {
  const maker = value[MAKER_FIELD]
  if (maker === undefined || maker === table.selfReplica || table.cellsOf(entry).length > 0) return value
  const [expiresAtMs, ...fields] = value
  return [expiresAtMs, ...fields.with(MAKER_FIELD - 1, table.selfReplica!)]
}

/**
 * `place.replica` is the writer of the cell.
 * @throws FrameError when another version or a defect wrote something else.
 */
export function provisionalFromValue(
  value: ObjectValue,
  place: Pick<ProvisionalWithdrawal, 'id' | 'replica' | 'storage'>,
): ProvisionalWithdrawal {
  const fields = expectTuple(value, 5, 'provisional')
  return {
    ...place,
    replica: fields.length > MAKER_FIELD ? makerOf(fields[MAKER_FIELD], place.replica) : place.replica,
    state: STATES[expectUint(fields[1], 'provisional.state', STATES.length - 1)]!,
    item: expectString(fields[2], MAX_KEY_LENGTH, 'provisional.item'),
    amount: narrowQuantity(expectBigint(fields[3], 'provisional.amount')),
    madeAtMs: expectUint(fields[4], 'provisional.madeAt'),
    ...(fields.length > 6 && { caller: callerOf(fields[6]) }),
  }
}

function callerOf(value: WireValue | undefined): WithdrawalCaller {
  const [by, operationId, scopes] = expectTuple(value, 3, 'provisional.caller')
  const text = (field: WireValue | undefined) =>
    expectString(field, MAX_CALLER_TEXT_LENGTH, 'provisional.caller')
  return {
    by: by === null ? undefined : text(by),
    operationId: operationId === null ? undefined : text(operationId),
    scopes: expectArray(scopes, MAX_CALLER_SCOPES, 'provisional.scopes').map(text),
  }
}

/**
 * A server may name only its own former incarnations as the maker. Withdrawals reclaimed from another server are
 * listed as its own.
 */
function makerOf(value: WireValue | undefined, writer: ReplicaId): ReplicaId {
  const maker = expectString(value, MAX_REPLICA_LENGTH, 'provisional.made_by')
  if (!isReplicaId(maker) || serverOfReplica(maker) !== serverOfReplica(writer))
    throw new FrameError(`provisional.made_by: ${maker} is not of the server of ${writer}`)
  return maker
}

/** How final a state is: of several cells for one withdrawal the most final one counts. */
const FINALITY: Readonly<Record<ProvisionalState, number>> = {
  open: 0,
  parked: 1,
  confirmed: 2,
  kept: 3,
  // Compensation outranks the other outcomes: it is already in the counters, and a replica that decided otherwise
  // had not seen it.
  compensated: 4,
  acknowledged: 5,
}

/**
 * Combines an entry's cells and any pending local write into one withdrawal, or undefined if there is none.
 * `expiresAtMs` is in this server's running time.
 */
export function readProvisional(
  partition: Partition,
  entry: EntryRow,
): { withdrawal: ProvisionalWithdrawal; expiresAtMs: number } | undefined {
  const { table, own } = partition
  const place = { id: table.keyOf(entry), storage: table.namespaceOf(entry).name }
  let found: ProvisionalWithdrawal | undefined
  let expiresAtMs = 0
  const take = (value: ObjectValue, replica: ReplicaId) => {
    const read = provisionalFromValue(value, { ...place, replica })
    expiresAtMs = Math.max(expiresAtMs, partition.inOwnTime(value[0], replica))
    const isOther = found !== undefined && serverOfReplica(found.replica) !== serverOfReplica(replica)
    // A successor's cell wins, because it was written with full knowledge of the retired server's writes.
    if (isOther && !partition.folds.isSuccessor(replica, found!.replica)) return
    if (!found || isOther || FINALITY[read.state] > FINALITY[found.state]) found = read
  }
  for (const cell of table.cellsOf(entry))
    take(table.objectValue(cell), partition.replicaAt(table.replicaOf(cell)))
  const pending = own.pendingObject(entry)
  if (pending) {
    const original = partition.leftTo?.(entry)
    if (original) take(pending, original)
    else take(withCurrentMaker(table, entry, pending), partition.ownReplica.replica)
  }
  return found && { withdrawal: found, expiresAtMs }
}

/** Whether one of the given replicas still has to settle or report a withdrawal. Only counters fall dormant, so this sees them all. */
export function hasUnfinishedWithdrawals(
  partition: Partition,
  isAmong: (replica: ReplicaId) => boolean,
): boolean {
  const { table } = partition
  for (const namespace of table.awakeNamespaces()) {
    if (namespace.kind !== CellKind.provisional) continue
    for (const entry of namespace.entries.values()) {
      if (!table.cellsOf(entry).some((cell) => isAmong(partition.replicaAt(table.replicaOf(cell))))) continue
      try {
        const { withdrawal } = readProvisional(partition, entry)!
        if (isUnfinished(withdrawal.state) && isAmong(withdrawal.replica)) return true
      } catch (error) {
        if (!(error instanceof FrameError)) throw error
      }
    }
  }
  return false
}
