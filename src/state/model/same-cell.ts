import type { WireValue } from '../../base/codec/wire-value.js'
import { type Cell, isCounterCell } from './cell.js'

/**
 * Whether two cells with the same dot have the same value. Only repairs call this, so it is simple rather than fast.
 */
export function haveSameValue(left: Cell, right: Cell): boolean {
  return JSON.stringify(cellAsJson(left)) === JSON.stringify(cellAsJson(right))
}

function cellAsJson(cell: Cell): unknown {
  if (!isCounterCell(cell)) return cell.value.map(wireValueAsJson)
  const { deposited, withdrawn, compensated, granted, passed = [], taken = [] } = cell.value
  const passes = passed.map(({ amount, giver, number, receiver }) => [giver, number, receiver, amount])
  const takes = taken.map(({ giver, number }) => [giver, number])
  const parts = [deposited, withdrawn, compensated, granted.flat(), passes, takes]
  return parts.map((part) => JSON.stringify(part, bigintAsText))
}

function wireValueAsJson(value: WireValue): unknown {
  if (value instanceof Uint8Array) return { bytes: [...value] }
  return Array.isArray(value) ? value.map(wireValueAsJson) : value
}

function bigintAsText(_key: string, value: unknown): unknown {
  return typeof value === 'bigint' ? value.toString() : value
}
