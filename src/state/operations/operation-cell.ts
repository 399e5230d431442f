import type { ReplicaId } from '../../base/model/identity.js'
import type { ObjectValue } from '../model/cell.js'

/** The content of an operation that a checkpoint has undone. */
export const UNDONE = ''

/** The value of an operation cell. A fold copies it unchanged, except for the expiry. */
export interface OperationCell {
  /** In the running time of the replica that holds the cell. */
  readonly expiresAtMs: number
  /** A description of the operation, compared on retry to detect reuse of the id. */
  readonly content: string
  /** The id of the withdrawal that the operation made, or '' for other operations. */
  readonly withdrawalId: string
  /** What an operation that may move fewer items than it was asked for really moved. */
  readonly amount: bigint | undefined
  /** The replica that applied the operation, which tells a copy from a second application. Version 0.1.0 omits it. */
  readonly origin: ReplicaId | undefined
  /** By the wall clock of the origin, or 0 if unknown. It only decides which of two equal deposits stays. */
  readonly madeAtMs: number
  /** True for a deposit without a scope. A checkpoint may undo a scoped one, so nothing else may take that back. */
  readonly isReversible: boolean
  /** How much of a duplicate deposit its origin took back. It is set once, and undefined until then. */
  readonly takenBack: bigint | undefined
}

export function operationToValue(cell: OperationCell): ObjectValue {
  const { amount, content, expiresAtMs, isReversible, madeAtMs, origin, takenBack, withdrawalId } = cell
  const moved = amount === undefined ? null : String(amount)
  const value = [expiresAtMs, content, withdrawalId, moved, origin ?? null, madeAtMs, isReversible] as const
  return takenBack === undefined ? value : [...value, String(takenBack)]
}

export function operationFromValue(value: ObjectValue): OperationCell {
  const [expiresAtMs, content, withdrawalId, amount, origin, madeAtMs, isReversible, takenBack] = value
  return {
    expiresAtMs,
    content: String(content),
    withdrawalId: String(withdrawalId ?? ''),
    amount: amountFromWire(amount),
    origin: typeof origin === 'string' ? origin : undefined,
    madeAtMs: typeof madeAtMs === 'number' ? madeAtMs : 0,
    isReversible: isReversible === true,
    takenBack: amountFromWire(takenBack),
  }
}

/** Whether two cell values record the same application, as a cell and a fold's copy of it do. */
export function isSameApplication(left: ObjectValue, right: ObjectValue): boolean {
  const [one, other] = [operationFromValue(left), operationFromValue(right)]
  return one.origin === other.origin && one.madeAtMs === other.madeAtMs && one.content === other.content
}

/** Reads a decimal amount. Anything else counts as absent. */
export function amountFromWire(value: unknown): bigint | undefined {
  return typeof value === 'string' && /^\d+$/.test(value) ? BigInt(value) : undefined
}

/** Returns the item and amount of a deposit or an insertion, or undefined for any other operation. */
export function depositOf({ amount, content }: OperationCell): { item: string; amount: bigint } | undefined {
  const [, asked, item] = /^(?:deposit|insert) (\d+) (.+)$/s.exec(content) ?? []
  return item === undefined ? undefined : { item, amount: amount ?? BigInt(asked!) }
}
