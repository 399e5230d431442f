import { CborWriter } from '../../base/codec/cbor-writer.js'
import { encodeMessage } from '../../base/codec/encode.js'
import { bigintToWire } from '../../base/codec/expect.js'
import { MessageType } from '../../base/codec/message-type.js'
import { MAX_PARTED_BYTES, type WireValue } from '../../base/codec/wire-value.js'
import {
  type Cell,
  CellKind,
  type CounterCell,
  type CounterValue,
  type Delta,
  isCounterCell,
  type ObjectCell,
} from '../model/cell.js'
import type { Quantity } from '../model/rights.js'
import { cellToTuple } from './delta-codec.js'

const writer = new CborWriter()

/**
 * Encodes a delta for peers and the journal, in at most `MAX_PARTED_BYTES`. The bytes equal those of
 * `encodeMessage(deltaToTuple(delta))`, which is the reference implementation. This specialised encoder exists
 * because every local write and every loaded cell passes through it: it takes 0.17 us of CPU per cell rather than
 * 0.39.
 * @throws InvalidArgumentError as `encodeMessage` does
 */
export function encodeDelta(delta: Delta): Uint8Array {
  const { batches, cells } = delta
  const hasBatches = batches !== undefined && batches.length > 0
  writer.begin()
  writer.array(hasBatches ? 9 : 8)
  writer.uint(MessageType.delta)
  writer.text(delta.partition)
  writer.text(delta.replica)
  writer.uint(delta.from)
  writer.uint(delta.to)
  writer.uint(delta.horizon)
  writer.boolean(delta.repair)
  writer.array(cells.length)
  for (const cell of cells) writeCell(cell)
  if (hasBatches) {
    writer.array(2 * batches.length)
    for (const [first, last] of batches) {
      writer.uint(first)
      writer.uint(last)
    }
  }
  return writer.finish(MAX_PARTED_BYTES)
}

function writeCell(cell: Cell): void {
  if (isCounterCell(cell)) writeCounter(cell)
  else if (cell.kind === CellKind.operation && cell.keepUntilMs === undefined) writeOperation(cell)
  else writer.encoded(encodeMessage(cellToTuple(cell)))
}

/** Operation cells can be as frequent as counters. */
function writeOperation(cell: ObjectCell): void {
  const { kind, number, namespace, key, value } = cell
  if (!areScalars(value)) {
    writer.encoded(encodeMessage(cellToTuple(cell)))
    return
  }
  writer.array(5)
  writer.uint(kind)
  writer.uint(number)
  writer.text(namespace)
  writer.text(key)
  writer.array(value.length)
  for (const field of value) {
    if (typeof field === 'string') writer.text(field)
    else if (typeof field === 'number') writer.number(field)
    else if (typeof field === 'boolean') writer.boolean(field)
    else writer.null()
  }
}

function areScalars(values: readonly WireValue[]): boolean {
  for (const value of values) {
    if (typeof value === 'number' ? !Number.isFinite(value) : typeof value === 'object' && value !== null)
      return false
  }
  return true
}

function writeCounter({ kind, number, namespace, key, value }: CounterCell): void {
  const { deposited, withdrawn, compensated, granted, passed, taken } = value
  const isPlain = passed === undefined && taken === undefined
  const isShort = isPlain && compensated === 0 && granted.length === 0
  writer.array(isShort ? 6 : isPlain ? 8 : 10)
  writer.uint(kind)
  writer.uint(number)
  writer.text(namespace)
  writer.text(key)
  writeQuantity(deposited)
  writeQuantity(withdrawn)
  if (isShort) return
  writeQuantity(compensated)
  writer.array(2 * granted.length)
  for (const [replica, amount] of granted) {
    writer.text(replica)
    // Claims are negative grants, and always fit a safe integer.
    if (amount < 0) writer.integer(Number(amount))
    else writeQuantity(amount)
  }
  if (!isPlain) writePassed(value)
}

function writePassed({ passed = [], taken = [] }: CounterValue): void {
  writer.array(4 * passed.length)
  for (const { amount, giver, number, receiver } of passed) {
    writer.text(giver)
    writer.uint(number)
    writer.text(receiver)
    writeQuantity(amount)
  }
  writer.array(2 * taken.length)
  for (const { giver, number } of taken) {
    writer.text(giver)
    writer.uint(number)
  }
}

function writeQuantity(value: Quantity): void {
  const wire = typeof value === 'number' ? value : bigintToWire(value)
  if (typeof wire === 'number') writer.uint(wire)
  else writer.byteString(wire)
}
