import { CborWriter } from '../../base/codec/cbor-writer.js'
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

/** The maximum length of an operation's `id`, `by` and `operationId`. */
const MAX_NAME_LENGTH = 128
const CBOR_NULL = Uint8Array.of(0xf6)
/** A busy game writes thousands of these records in a tick. */
const writer = new CborWriter()

/** What an operation did to one item of a storage. */
export interface ScopedChange {
  readonly storage: string
  /** Canonical item key. */
  readonly item: string
  readonly deposited: Quantity
  readonly withdrawn: Quantity
}

/** An entry of the undo log: an operation that named at least one scope. */
export interface ScopedOperation {
  /** Its position in the call order of all scoped operations of this server. */
  readonly number: number
  /**
   * A unique id. A withdrawal that may be provisional, and the compensation of one, use the id of the withdrawal.
   */
  readonly id: string
  /** Wall time of this server. */
  readonly madeAtMs: number
  /** Keys of its scopes. */
  readonly scopes: readonly string[]
  readonly by: string | undefined
  readonly operationId: string | undefined
  /** Whether it may be a provisional withdrawal, whose outcome has to be looked up in the partition. */
  readonly isWithdrawal: boolean
  /** Set if the entry records an acknowledged compensation, which is listed as a deposit and never undone. */
  readonly isCompensation?: true
  readonly partition: string
  /** The storage whose method was called, which is where the operation id is recorded. */
  readonly storage: string
  /** Only a rename changes them, and then only their item keys. */
  changes: readonly ScopedChange[]
  /** How much has been undone. A single deposit can be undone in part; anything else has 0 or its whole amount. */
  undone: Quantity
}

/** The value that `undone` reaches when the operation is undone completely. */
export function amountOf({ changes }: ScopedOperation): Quantity {
  const { deposited, withdrawn } = changes[0]!
  return deposited > 0 ? deposited : withdrawn
}

/** Whether the operation has been undone completely. */
export function isUndone(operation: ScopedOperation): boolean {
  return operation.undone >= amountOf(operation)
}

/**
 * Encodes the journal record. `undone` is passed separately because the journal may lag behind the operation in
 * memory.
 */
export function encodeOperation(operation: ScopedOperation, undone: Quantity): Uint8Array {
  const { by, changes, isCompensation, operationId, scopes } = operation
  writer.begin()
  writer.array(isCompensation ? 13 : 12)
  writer.uint(MessageType.scopedOperation)
  writer.uint(operation.number)
  writer.text(operation.id)
  writer.integer(operation.madeAtMs)
  writer.array(scopes.length)
  for (const scope of scopes) writer.text(scope)
  writeName(by)
  writeName(operationId)
  writer.boolean(operation.isWithdrawal)
  writer.text(operation.partition)
  writer.text(operation.storage)
  writer.array(changes.length)
  for (const { deposited, item, storage, withdrawn } of changes) {
    writer.array(4)
    writer.text(storage)
    writer.text(item)
    writeQuantity(deposited)
    writeQuantity(withdrawn)
  }
  writeQuantity(undone)
  if (isCompensation) writer.boolean(true)
  return writer.finishPooled(MAX_PARTED_BYTES)
}

function writeName(name: string | undefined): void {
  if (name === undefined) writer.encoded(CBOR_NULL)
  else writer.text(name)
}

function writeQuantity(quantity: Quantity): void {
  const value = wireQuantity(quantity)
  if (typeof value === 'number') writer.integer(value)
  else writer.byteString(value as Uint8Array)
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
    ...(fields[12] === true && { isCompensation: true }),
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
