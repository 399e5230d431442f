import { bigintToWire, expectBigint, expectUint } from '../../base/codec/expect.js'
import type { WireValue } from '../../base/codec/wire-value.js'
import { narrowQuantity } from '../model/quantity.js'

export function wireQuantity(value: number | bigint): WireValue {
  return typeof value === 'number' ? value : bigintToWire(value)
}

export function readQuantity(value: WireValue | undefined, field: string): number | bigint {
  return typeof value === 'number' ? expectUint(value, field) : narrowQuantity(expectBigint(value, field))
}
