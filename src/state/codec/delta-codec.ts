import {
  bigintToWire,
  expectArray,
  expectBigint,
  expectBoolean,
  expectInteger,
  expectNumber,
  expectString,
  expectTuple,
  expectUint,
} from '../../base/codec/expect.js'
import { MessageType } from '../../base/codec/message-type.js'
import type { WireTuple, WireValue } from '../../base/codec/wire-value.js'
import { FrameError } from '../../base/model/errors.js'
import type { ReplicaId } from '../../base/model/identity.js'
import {
  type BatchSpan,
  type Cell,
  CellKind,
  type CounterCell,
  type CounterValue,
  type Delta,
  isCounterCell,
  MAX_CELL_KIND,
  type ObjectValue,
  type PassedItems,
  type PassName,
} from '../model/cell.js'
import { isUpTo } from '../model/fold.js'
import {
  MAX_CELL_KEY_LENGTH,
  MAX_DELTA_CELLS,
  MAX_GRANTS,
  MAX_NAMESPACE_LENGTH,
  MAX_PARTITION_LENGTH,
  MAX_REPLICA_LENGTH,
  MAX_SPAN_CELLS,
} from '../model/limits.js'
import { narrowQuantity } from '../model/quantity.js'

const NO_GRANTS: CounterCell['value']['granted'] = []

/**
 * [type, partition, replica, from, to, horizon, repair, cells, batches?]; the same bytes go to peers and journals.
 * Batches are a flat list of first and last numbers, absent when there are none.
 */
export function deltaToTuple(delta: Delta): WireTuple {
  const { partition, replica, from, to, horizon, repair, batches } = delta
  const cells = delta.cells.map(cellToTuple)
  const tuple: WireTuple = [MessageType.delta, partition, replica, from, to, horizon, repair, cells]
  return batches && batches.length > 0 ? [...tuple, batches.flat()] : tuple
}

/**
 * Checks the whole delta before anything of it can be applied.
 * @throws FrameError
 */
export function deltaFromTuple(tuple: WireTuple): Delta {
  const fields = expectTuple(tuple, 8, 'delta')
  const from = expectUint(fields[3], 'delta.from')
  const to = expectUint(fields[4], 'delta.to')
  const horizon = expectUint(fields[5], 'delta.horizon')
  if (to <= from || horizon < to) throw new FrameError(`delta interval (${from}, ${to}] up to ${horizon}`)
  const tuples = expectArray(fields[7], MAX_DELTA_CELLS, 'delta.cells')
  const cells: Cell[] = new Array(tuples.length)
  let previous = from
  for (let position = 0; position < tuples.length; position++) {
    const cell = cellFromTuple(tuples[position])
    if (cell.number <= previous || cell.number > to) {
      throw new FrameError(`cell number ${cell.number} out of order in (${from}, ${to}]`)
    }
    previous = cell.number
    cells[position] = cell
  }
  const batches = readBatches(fields[8], from, to)
  const replica = expectString(fields[2], MAX_REPLICA_LENGTH, 'delta.replica')
  for (const cell of cells) if (isCounterCell(cell)) requireOwnClaims(cell, replica)
  return {
    partition: expectString(fields[1], MAX_PARTITION_LENGTH, 'delta.partition'),
    replica,
    from,
    to,
    horizon,
    repair: expectBoolean(fields[6], 'delta.repair'),
    cells,
    ...(batches.length > 0 && { batches }),
  }
}

/** Applies the checks of a delta to a counter cell that has arrived in another form. @throws FrameError */
export function checkCounterCell(cell: CounterCell, replica: ReplicaId): void {
  const { compensated, deposited, granted, passed = [], withdrawn } = cell.value
  // The encoder takes only what the decoder could have produced.
  for (const amount of [deposited, withdrawn, compensated, ...passed.map((each) => each.amount)])
    if (amount < 0) throw new FrameError('a total is negative')
  for (const [, amount] of granted) if (amount < 0) expectInteger(amount, 'cell.granted.amount')
  requireOwnClaims(cellFromTuple(cellToTuple(cell)) as CounterCell, replica)
}

/** Rejects claims (negative grants) on anything but an earlier replica of the same server. */
function requireOwnClaims({ value: { granted } }: CounterCell, replica: ReplicaId): void {
  for (const [former, amount] of granted) {
    if (amount >= 0 || (former !== replica && isUpTo(former, replica))) continue
    throw new FrameError(`${replica} claims rights of ${former}`)
  }
}

function readBatches(value: WireValue | undefined, from: number, to: number): BatchSpan[] {
  if (value === undefined) return []
  const flat = expectArray(value, 2 * MAX_DELTA_CELLS, 'delta.batches')
  if (flat.length % 2 !== 0) throw new FrameError('delta.batches: pairs expected')
  const batches: BatchSpan[] = []
  let previous = from
  for (let position = 0; position < flat.length; position += 2) {
    const first = expectUint(flat[position], 'delta.batches.first')
    const last = expectUint(flat[position + 1], 'delta.batches.last', to)
    if (first <= previous || last <= first || last - first >= MAX_SPAN_CELLS) {
      throw new FrameError(`delta.batches: [${first}, ${last}] in (${from}, ${to}]`)
    }
    previous = last
    batches.push([first, last])
  }
  return batches
}

/**
 * [kind, number, namespace, key, …value]. An older version would drop any field that a newer one adds to a known kind.
 * So additions come as new kinds, which every version passes on unchanged.
 */
export function cellToTuple(cell: Cell): WireTuple {
  if (!isCounterCell(cell)) {
    const tuple = [cell.kind, cell.number, cell.namespace, cell.key, cell.value]
    return cell.keepUntilMs === undefined ? tuple : [...tuple, cell.keepUntilMs]
  }
  const { deposited, withdrawn, compensated, granted, passed, taken } = cell.value
  const totals = [
    cell.kind,
    cell.number,
    cell.namespace,
    cell.key,
    wireQuantity(deposited),
    wireQuantity(withdrawn),
  ]
  const isPlain = passed === undefined && taken === undefined
  if (isPlain && compensated === 0 && granted.length === 0) return totals
  const grants: WireValue[] = []
  // Claims are negative grants, and always fit a safe integer.
  for (const [replica, amount] of granted)
    grants.push(replica, amount < 0 ? Number(amount) : wireQuantity(amount))
  const whole = [...totals, wireQuantity(compensated), grants]
  return isPlain ? whole : [...whole, ...passedToWire(cell.value)]
}

/** @throws FrameError */
export function cellFromTuple(value: WireValue | undefined): Cell {
  const fields = expectTuple(value, 5, 'cell')
  const kind = expectUint(fields[0], 'cell.kind', MAX_CELL_KIND)
  const number = expectUint(fields[1], 'cell.number')
  const namespace = expectString(fields[2], MAX_NAMESPACE_LENGTH, 'cell.namespace')
  const key = expectString(fields[3], MAX_CELL_KEY_LENGTH, 'cell.key')
  if (kind !== CellKind.counter) {
    const rest = expectTuple(fields[4], 1, 'cell.value')
    if (expectNumber(rest[0], 'cell.expires') < 0) throw new FrameError('cell.expires is negative')
    const cell = { kind, number, namespace, key, value: rest as ObjectValue }
    return fields.length > 5 ? { ...cell, keepUntilMs: expectUint(fields[5], 'cell.keepUntil') } : cell
  }
  return {
    kind: CellKind.counter,
    number,
    namespace,
    key,
    value: {
      deposited: readQuantity(fields[4], 'cell.deposited'),
      withdrawn: readQuantity(fields[5], 'cell.withdrawn'),
      compensated: fields.length > 6 ? readQuantity(fields[6], 'cell.compensated') : 0,
      granted: fields.length > 7 ? readGrants(fields[7]) : NO_GRANTS,
      ...(fields.length > 9 && passedFromWire(fields[8], fields[9])),
    },
  }
}

function readGrants(value: WireValue | undefined): CounterCell['value']['granted'] {
  const flat = expectArray(value, 2 * MAX_GRANTS, 'cell.granted')
  if (flat.length % 2 !== 0) throw new FrameError('cell.granted: pairs expected')
  const granted: [string, number | bigint][] = []
  for (let position = 0; position < flat.length; position += 2) {
    const replica = expectString(flat[position], MAX_REPLICA_LENGTH, 'cell.granted.replica')
    const before = granted.at(-1)
    if (before && before[0] >= replica) throw new FrameError('cell.granted: replicas out of order')
    granted.push([replica, readGrant(flat[position + 1])])
  }
  return granted
}

function readGrant(value: WireValue | undefined): number | bigint {
  const field = 'cell.granted.amount'
  return typeof value === 'number' ? expectInteger(value, field) : readQuantity(value, field)
}

type Passed = Pick<CounterValue, 'passed' | 'taken'>

/**
 * Encodes two flat lists: (giver, number, receiver, amount) for passed items, and (giver, number) for taken ones.
 */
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

export function wireQuantity(value: number | bigint): WireValue {
  return typeof value === 'number' ? value : bigintToWire(value)
}

export function readQuantity(value: WireValue | undefined, field: string): number | bigint {
  return typeof value === 'number' ? expectUint(value, field) : narrowQuantity(expectBigint(value, field))
}
