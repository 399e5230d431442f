import { expectArray, expectString, expectUint } from '../../base/codec/expect.js'
import type { WireValue } from '../../base/codec/wire-value.js'
import { FrameError } from '../../base/model/errors.js'
import type { CounterValue, PassedItems, PassName } from '../model/cell.js'
import { MAX_GRANTS, MAX_REPLICA_LENGTH } from '../model/limits.js'
import { readQuantity, wireQuantity } from './quantity-codec.js'

type Passed = Pick<CounterValue, 'passed' | 'taken'>

/** Two flat lists: giver, number, receiver, amount; then giver, number. */
export function passedToWire({ passed = [], taken = [] }: Passed): WireValue[] {
  const given = passed.flatMap(({ amount, giver, number, receiver }) => {
    return [giver, number, receiver, wireQuantity(amount)]
  })
  return [given, taken.flatMap(({ giver, number }) => [giver, number])]
}

/** @throws FrameError */
export function passedFromWire(given: WireValue | undefined, names: WireValue | undefined): Passed {
  const passed: PassedItems[] = rowsOf(given, 4, 'cell.passed').map(([giver, number, receiver, amount]) => ({
    ...nameOf(giver, number, 'cell.passed'),
    receiver: expectString(receiver, MAX_REPLICA_LENGTH, 'cell.passed.receiver'),
    amount: readQuantity(amount, 'cell.passed.amount'),
  }))
  const taken = rowsOf(names, 2, 'cell.taken').map(([giver, number]) => nameOf(giver, number, 'cell.taken'))
  return { ...(passed.length > 0 && { passed }), ...(taken.length > 0 && { taken }) }
}

function rowsOf(value: WireValue | undefined, width: number, field: string): (readonly WireValue[])[] {
  const flat = expectArray(value, width * MAX_GRANTS, field)
  if (flat.length % width !== 0) throw new FrameError(`${field}: groups of ${width} expected`)
  return Array.from({ length: flat.length / width }, (_, row) => flat.slice(width * row, width * (row + 1)))
}

function nameOf(giver: WireValue | undefined, number: WireValue | undefined, field: string): PassName {
  return {
    giver: expectString(giver, MAX_REPLICA_LENGTH, `${field}.giver`),
    number: expectUint(number, `${field}.number`),
  }
}
