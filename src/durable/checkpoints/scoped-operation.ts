import { encodeMessage } from '../../base/codec/encode.js'
import { expectArray, expectString, expectTuple, expectUint } from '../../base/codec/expect.js'
import { MessageType } from '../../base/codec/message-type.js'
import { MAX_PARTED_BYTES, type WireTuple, type WireValue } from '../../base/codec/wire-value.js'
import { readQuantity, wireQuantity } from '../../state/codec/delta-codec.js'
import {
  MAX_BATCH_CHANGES,
  MAX_KEY_LENGTH,
  MAX_NAMESPACE_LENGTH,
  MAX_PARTITION_LENGTH,
} from '../../state/model/limits.js'
import type { Quantity } from '../../state/model/rights.js'
import { MAX_SCOPE_LENGTH, MAX_SCOPES_OF_OPERATION } from './scope.js'

/** Longest text that names an operation in any way. */
const MAX_NAME_LENGTH = 128

/** What an operation did to one item of a storage. */
export interface ScopedChange {
  readonly storage: string
  /** Canonical item key. */
  readonly item: string
  readonly deposited: Quantity
  readonly withdrawn: Quantity
}

/** An operation that named scopes. */
export interface ScopedOperation {
  /** Its place in the order of all operations. */
  readonly number: number
  /** Of a withdrawal that may be provisional, the id of that. */
  readonly id: string
  /** Wall time of this server. */
  readonly madeAtMs: number
  /** Keys of its scopes. */
  readonly scopes: readonly string[]
  readonly by: string | undefined
  readonly operationId: string | undefined
  /** It may be a provisional withdrawal: then the cells of the partition say how that ended. */
  readonly isWithdrawal: boolean
  readonly partition: string
  /** The storage whose method was called: it knows the operation id. */
  readonly storage: string
  readonly changes: readonly ScopedChange[]
  /** Of its only change so many; of several changes all or 0. */
  undone: Quantity
}

/** How much there is to undo. */
export function amountOf({ changes }: ScopedOperation): Quantity {
  const { deposited, withdrawn } = changes[0]!
  return deposited > 0 ? deposited : withdrawn
}

/** Nothing is left of it. */
export function isUndone(operation: ScopedOperation): boolean {
  return operation.undone >= amountOf(operation)
}

/** `undone`: as far as the journal has it, or is about to. */
export function encodeOperation(operation: ScopedOperation, undone: Quantity): Uint8Array {
  const { by, changes, id, isWithdrawal, madeAtMs, number, operationId, partition, scopes } = operation
  const tuple: WireTuple = [
    MessageType.scopedOperation,
    number,
    id,
    madeAtMs,
    scopes,
    by ?? null,
    operationId ?? null,
    isWithdrawal,
    partition,
    operation.storage,
    changes.map(({ deposited, item, storage, withdrawn }) => [
      storage,
      item,
      wireQuantity(deposited),
      wireQuantity(withdrawn),
    ]),
    wireQuantity(undone),
  ]
  return encodeMessage(tuple, MAX_PARTED_BYTES)
}

/** @throws FrameError */
export function operationFromTuple(tuple: WireTuple): ScopedOperation {
  const fields = expectTuple(tuple, 12, 'scoped')
  const name = (value: WireValue | undefined, field: string) =>
    value === null ? undefined : expectString(value, MAX_NAME_LENGTH, field)
  return {
    number: expectUint(fields[1], 'scoped.number'),
    id: expectString(fields[2], MAX_NAME_LENGTH, 'scoped.id'),
    madeAtMs: expectUint(fields[3], 'scoped.made_at'),
    scopes: expectArray(fields[4], MAX_SCOPES_OF_OPERATION, 'scoped.scopes').map((scope) =>
      expectString(scope, MAX_SCOPE_LENGTH, 'scoped.scope'),
    ),
    by: name(fields[5], 'scoped.by'),
    operationId: name(fields[6], 'scoped.operation_id'),
    isWithdrawal: fields[7] === true,
    partition: expectString(fields[8], MAX_PARTITION_LENGTH, 'scoped.partition'),
    storage: expectString(fields[9], MAX_NAMESPACE_LENGTH, 'scoped.called'),
    changes: expectArray(fields[10], MAX_BATCH_CHANGES, 'scoped.changes').map(changeFromWire),
    undone: readQuantity(fields[11], 'scoped.undone'),
  }
}

function changeFromWire(value: WireValue): ScopedChange {
  const fields = expectTuple(value, 4, 'scoped.change')
  return {
    storage: expectString(fields[0], MAX_NAMESPACE_LENGTH, 'scoped.storage'),
    item: expectString(fields[1], MAX_KEY_LENGTH, 'scoped.item'),
    deposited: readQuantity(fields[2], 'scoped.deposited'),
    withdrawn: readQuantity(fields[3], 'scoped.withdrawn'),
  }
}
