import type { WireValue } from '../../base/codec/wire-value.js'
import { type Cell, isCounterCell } from '../model/cell.js'

const SHORT_TEXT = 16

/** Estimates a cell's size on the wire, accurately enough to split deltas without encoding them twice. */
export function cellBytes(cell: Cell): number {
  const head = 12 + textBytes(cell.namespace) + textBytes(cell.key)
  if (!isCounterCell(cell)) return head + valueBytes(cell.value)
  let bytes = head + quantityBytes(cell.value.deposited) + quantityBytes(cell.value.withdrawn)
  bytes += quantityBytes(cell.value.compensated)
  for (const [replica, amount] of cell.value.granted) bytes += replica.length + 4 + quantityBytes(amount)
  for (const { amount, giver, receiver } of cell.value.passed ?? [])
    bytes += giver.length + receiver.length + 13 + quantityBytes(amount)
  for (const { giver } of cell.value.taken ?? []) bytes += giver.length + 11
  return bytes
}

/** Returns the UTF-8 length, which matters because item names can be long and a CJK character takes three bytes. */
export function textBytes(text: string): number {
  const { length } = text
  if (length > SHORT_TEXT) return Buffer.byteLength(text)
  // For short strings, such as the storage name in every cell, a loop is faster than a native call.
  for (let position = 0; position < length; position++) {
    if (text.charCodeAt(position) > 0x7f) return Buffer.byteLength(text)
  }
  return length
}

function quantityBytes(value: number | bigint): number {
  return typeof value === 'number' ? 5 : 3 + value.toString(16).length / 2
}

/** About how many bytes a value takes on the wire. */
export function valueBytes(value: WireValue): number {
  if (typeof value === 'string') return 3 + 3 * value.length
  if (typeof value !== 'object' || value === null) return 9
  if (value instanceof Uint8Array) return 5 + value.length
  let bytes = 3
  for (let position = 0; position < value.length; position++) bytes += valueBytes(value[position]!)
  return bytes
}

/**
 * Splits unnumbered cells into runs of about `maxBytes` each. Neighbours with the same number other than 0
 * are of one batch and stay together (see `Partition.takeUnnumbered`).
 */
export function cutCells(cells: readonly Cell[], maxBytes: number): Cell[][] {
  const runs: Cell[][] = []
  let bytes = Number.POSITIVE_INFINITY
  let batch = 0
  for (const cell of cells) {
    if (bytes >= maxBytes && (cell.number === 0 || cell.number !== batch)) {
      runs.push([])
      bytes = 0
    }
    batch = cell.number
    runs.at(-1)!.push(cell)
    bytes += cellBytes(cell)
  }
  return runs
}
