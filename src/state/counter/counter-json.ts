import { checkServerId } from '../../base/model/checks.js'
import { InvalidArgumentError } from '../../base/model/errors.js'
import { isReplicaId, type ReplicaId } from '../../base/model/identity.js'
import type { PassName } from '../model/cell.js'
import { MAX_REPLICA_LENGTH } from '../model/limits.js'
import type { CounterCell, CounterCopy, PassedAmount } from './counter-copy.js'

const FORMAT = 1
/** The largest serialised counter that is accepted. An item's counter takes about 100 bytes per server. */
export const MAX_COUNTER_COPY_BYTES = 1024 * 1024

/** A `CrdtCounter` as JSON. Apart from `format` and the totals in `shares`, the fields are merge metadata. */
export interface CrdtCounterJson {
  /** The version of this format. */
  readonly format: 1
  /** Each server's cell, with its deposits and withdrawals. In a counter from a storage, the keys are replica ids. */
  readonly shares: Readonly<Record<string, CounterShareJson>>
  /** The version vector entries that are ahead of their writer's cell. */
  readonly seen?: Readonly<Record<string, number>>
  /** Replicas whose cells are part of later ones. */
  readonly ended?: readonly ReplicaId[]
}

/** One server's cell, which records what it has put in and taken out. */
export interface CounterShareJson {
  /** The sequence number of the server's last write to this cell. */
  readonly number: number
  /** The total deposited, as a decimal string. */
  readonly deposits: string
  /** The total withdrawn, as a decimal string. */
  readonly withdrawals: string
  /** Items that are moving into another cell. */
  readonly passed?: readonly { readonly giver: string; readonly number: number; readonly amount: string }[]
  /** Items that have moved into this cell. */
  readonly taken?: readonly { readonly giver: string; readonly number: number }[]
}

export function copyToJson({ cells, seen, ended }: CounterCopy): CrdtCounterJson {
  const more = [...seen].filter(([writer, number]) => number > (cells.get(writer)?.number ?? 0))
  return {
    format: FORMAT,
    shares: Object.fromEntries(sorted(cells).map(([writer, cell]) => [writer, cellToJson(cell)])),
    ...(more.length > 0 && { seen: Object.fromEntries(sorted(more)) }),
    ...(ended.length > 0 && { ended }),
  }
}

function cellToJson({ number, deposits, withdrawals, passed, taken }: CounterCell): CounterShareJson {
  return {
    number,
    deposits: String(deposits),
    withdrawals: String(withdrawals),
    ...(passed.length > 0 && {
      passed: passed.map(({ giver, number, amount }) => ({ giver, number, amount: String(amount) })),
    }),
    ...(taken.length > 0 && { taken: taken.map(({ giver, number }) => ({ giver, number })) }),
  }
}

function sorted<Value>(entries: Iterable<readonly [string, Value]>): (readonly [string, Value])[] {
  return [...entries].sort(([left], [right]) => (left < right ? -1 : 1))
}

/** @throws InvalidArgumentError */
export function copyFromBytes(bytes: Uint8Array): CounterCopy {
  if (!(bytes instanceof Uint8Array) || bytes.length > MAX_COUNTER_COPY_BYTES)
    throw malformed(`a Uint8Array of at most ${MAX_COUNTER_COPY_BYTES} bytes expected`)
  let json: unknown
  try {
    json = JSON.parse(new TextDecoder('utf-8', { fatal: true }).decode(bytes))
  } catch (error) {
    throw malformed((error as Error).message, error)
  }
  return copyFromJson(json)
}

/** @throws InvalidArgumentError */
export function copyFromJson(json: unknown): CounterCopy {
  const { format, shares: written, seen: more = {}, ended = [] } = objectOf(json, 'it')
  if (format !== FORMAT) throw malformed(`format ${String(format)} is not known to this version`)
  const cells = new Map<string, CounterCell>()
  const seen = new Map<string, number>()
  for (const [writer, cell] of Object.entries(objectOf(written, 'shares'))) {
    cells.set(writerOf(writer), cellFromJson(cell, writer))
    seen.set(writer, cells.get(writer)!.number)
  }
  for (const [writer, number] of Object.entries(objectOf(more, 'seen')))
    seen.set(writerOf(writer), Math.max(numberOf(number), seen.get(writer) ?? 0))
  return { cells, seen, ended: listOf(ended, 'ended').map(replicaOf) }
}

function cellFromJson(json: unknown, writer: string): CounterCell {
  const { number, deposits, withdrawals, passed = [], taken = [] } = objectOf(json, writer)
  return {
    number: numberOf(number),
    deposits: decimalOf(deposits),
    withdrawals: decimalOf(withdrawals),
    passed: listOf(passed, 'passed').map((items): PassedAmount => {
      return { ...passOf(items), amount: decimalOf(objectOf(items, 'passed').amount) }
    }),
    taken: listOf(taken, 'taken').map(passOf),
  }
}

function passOf(json: unknown): PassName {
  const { giver, number } = objectOf(json, 'a pass')
  return { giver: replicaOf(giver), number: numberOf(number) }
}

function writerOf(value: string): string {
  return value.includes('@') ? replicaOf(value) : checkServerId(value)
}

function replicaOf(value: unknown): ReplicaId {
  if (typeof value === 'string' && value.length <= MAX_REPLICA_LENGTH && isReplicaId(value)) return value
  throw malformed(`${JSON.stringify(value)} is no replica`)
}

function numberOf(value: unknown): number {
  if (Number.isSafeInteger(value) && (value as number) > 0) return value as number
  throw malformed('numbers of writes are positive whole numbers')
}

/** Accepts as many digits as a 1,024-bit number can have. */
const DECIMAL = /^(?:0|[1-9]\d{0,308})$/

function decimalOf(value: unknown): bigint {
  if (typeof value === 'string' && DECIMAL.test(value)) return BigInt(value)
  throw malformed('totals are whole numbers in decimal strings')
}

function listOf(value: unknown, what: string): readonly unknown[] {
  if (Array.isArray(value)) return value
  throw malformed(`${what}: a list expected`)
}

function objectOf(value: unknown, what: string): Record<string, unknown> {
  if (typeof value === 'object' && value !== null && !Array.isArray(value))
    return value as Record<string, unknown>
  throw malformed(`${what}: an object expected`)
}

function malformed(detail: string, cause?: unknown): InvalidArgumentError {
  return new InvalidArgumentError(`this is no counter: ${detail}`, { cause })
}
