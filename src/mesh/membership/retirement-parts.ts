/**
 * The entry of a retirement and the reports on it grow with the worlds of the server, and may exceed the value of a strong
 * key. Such a record is written in parts first, under the hash of its bytes, where nobody reads them. The step's own
 * compare-and-set then puts a *head* that names them in the record's place, so a crash before it changes nothing, and a
 * retry goes on from the parts that are there.
 */

import { encodeMessage } from '../../base/codec/encode.js'
import { expectString, expectUint } from '../../base/codec/expect.js'
import { decodeTuple } from '../../base/codec/safe-cbor.js'
import type { WireTuple } from '../../base/codec/wire-value.js'
import { ConflictError, FrameError } from '../../base/model/errors.js'
import type { Environment } from '../../base/ports/environment.js'
import { contentHash } from '../../base/util/content-hash.js'
import { firstFew } from '../../base/util/first-few.js'
import {
  restOf,
  type StrongKeys,
  type StrongOptions,
  type StrongTransaction,
  type TransactionResult,
} from '../../consensus/group/strong-keys.js'
import type { Comparison, Operation } from '../../consensus/kv/commands.js'
import { HOLDING_PREFIX, RECORD_PART_PREFIX, RETIREMENT_PREFIX } from '../../consensus/kv/group-keys.js'
import { STATE_MACHINE_LIMITS } from '../../consensus/kv/limits.js'
import { type Committed, change, type Plan } from '../../consensus/registry/attempts.js'
import { put } from '../../consensus/registry/values.js'
import { decodeHolding, decodeRetirement, encodeRetirement } from './core/retirement.js'
import type { MeshView } from './mesh-view.js'

const { maxOperations, maxValueBytes } = STATE_MACHINE_LIMITS
const PARTS_SINCE_VERSION = '1.0.0'
const PARTS_TAG = 'parts'
const HASH_LENGTH = 32
/** No head is larger. */
const MAX_HEAD_BYTES = 512
/** With the keys, comparisons and heads of a write that fences many servers, so much fits into an entry of the Raft log. */
const MAX_WHOLE_BYTES = 80 * 1024

export interface RecordWriter {
  readonly store: StrongKeys
  readonly environment: Pick<Environment, 'clock'>
  readonly view: Pick<MeshView, 'membersBefore'>
}

type Put = Extract<Operation, { kind: 'put' }>

/** The bytes of an entry or a report, whether it is stored whole or in parts. @throws FrameError */
export function readRecord(store: Pick<StrongKeys, 'get' | 'list'>, key: string): Uint8Array | undefined {
  const value = store.get(key)?.value
  const last = value && value.length <= MAX_HEAD_BYTES ? decodeTuple(value).at(-1) : undefined
  if (!Array.isArray(last) || last[0] !== PARTS_TAG) return value
  const parts = store.list(`${partsOf(key)}${expectString(last[1], HASH_LENGTH, 'parts.hash')}/`)
  if (parts.length !== expectUint(last[2], 'parts.count')) throw new FrameError(`parts of ${key} are missing`)
  return Buffer.concat(parts.map((part) => part.value))
}

/** Like `change`, for a plan that may write entries or reports. */
export function changeRecords(
  writer: RecordWriter,
  what: string,
  options: StrongOptions,
  prepare: () => Plan | undefined,
): Promise<Committed | undefined> {
  const store = {
    barrier: (limits?: StrongOptions) => writer.store.barrier(limits),
    transact: (transaction: StrongTransaction, limits?: StrongOptions) =>
      writeRecords(writer, transaction, limits),
  }
  return change({ store, environment: writer.environment }, what, options, prepare)
}

/**
 * Like `StrongKeys.transact`, for a transaction that may write entries or reports.
 * @throws ConflictError if it needs parts while a member cannot read them
 */
export function writeRecords(
  writer: RecordWriter,
  transaction: StrongTransaction,
  options: StrongOptions = {},
): Promise<TransactionResult> {
  const { store } = writer
  const { comparisons = [], success } = transaction
  const tooLarge = oversized(success)
  if (tooLarge.length > 0) requireUpgraded(writer, success)
  const split = new Map(tooLarge.map((record): [Operation, Split] => [record, splitRecord(record)]))
  const records = [...split.values()]
  const removals = success.flatMap((operation) => split.get(operation)?.removals ?? stale(store, operation))
  const last = {
    ...transaction,
    comparisons: [...comparisons, ...records.map(({ parts }) => exists(parts.at(-1)!))],
    success: [
      ...success.map((operation) => split.get(operation)?.head ?? operation),
      // A fence of many servers may have no room for these. The next step of each retirement then removes the parts.
      ...removals.slice(0, Math.max(0, maxOperations - success.length)),
    ],
  }
  // Each part needs the one before it, so the last one proves that no other step has removed them in between.
  const first = records.flatMap(({ parts }) =>
    parts.flatMap((part, at) =>
      store.get(part.key)
        ? []
        : {
            comparisons: [...comparisons, ...parts.slice(Math.max(0, at - 1), at).map(exists)],
            success: [part],
          },
    ),
  )
  return first.length === 0 ? store.transact(last, options) : writeInTurn(writer, first, last, options)
}

async function writeInTurn(
  { environment, store }: RecordWriter,
  first: readonly StrongTransaction[],
  last: StrongTransaction,
  options: StrongOptions,
): Promise<TransactionResult> {
  const rest = restOf(environment.clock, options)
  for (const transaction of first) {
    const result = await store.transact(transaction, rest())
    if (!result.succeeded) return result
  }
  return store.transact(last, rest())
}

/** The records that do not fit into a value, or not beside the other values of their transaction. */
function oversized(operations: readonly Operation[]): Put[] {
  const puts = operations.filter((operation) => operation.kind === 'put')
  let bytes = puts.reduce((sum, { key, value }) => sum + (isRecord(key) ? 0 : value.length), 0)
  return puts.filter(({ key, value: { length } }) => {
    if (!isRecord(key) || length <= MAX_HEAD_BYTES) return false
    if (length > maxValueBytes || bytes + length > MAX_WHOLE_BYTES) return true
    bytes += length
    return false
  })
}

/** A member that cannot read the parts would neither report, nor fold, nor merge the last writes. One that this write fences need not. */
function requireUpgraded({ view }: RecordWriter, operations: readonly Operation[]): void {
  const isFenced = (server: string) =>
    operations.some((operation) => operation.kind === 'put' && operation.key === RETIREMENT_PREFIX + server)
  const older = view.membersBefore(PARTS_SINCE_VERSION).filter((server) => !isFenced(server))
  if (older.length === 0) return
  throw new ConflictError(
    `the record of the retirement is too large for releases before ${PARTS_SINCE_VERSION}. Upgrade ${firstFew(older)}, or retire those that are gone for good`,
  )
}

interface Split {
  readonly head: Operation
  readonly parts: readonly Put[]
  /** These delete all other parts of the record, including those of attempts that never got to their heads. */
  readonly removals: readonly Operation[]
}

function splitRecord({ key, value }: Put): Split {
  const hash = contentHash(value).slice(0, HASH_LENGTH)
  const own = partsOf(key) + hash
  const parts = Array.from(
    { length: Math.ceil(value.length / maxValueBytes) },
    (_, at): Put => ({
      kind: 'put',
      key: `${own}/${String(at).padStart(4, '0')}`,
      value: value.subarray(at * maxValueBytes, (at + 1) * maxValueBytes),
      lease: 0,
    }),
  )
  return {
    head: put(key, encodeMessage([...standInFor(key, value), [PARTS_TAG, hash, parts.length]])),
    parts,
    // '0' is the character after the slash.
    removals: [
      { kind: 'delete-range', from: partsOf(key), to: own },
      { kind: 'delete-range', from: `${own}0`, to: `${RECORD_PART_PREFIX}${key}0` },
    ],
  }
}

/**
 * What a server of 0.10.0 reads in a head if it joins after all. An entry keeps the retired server fenced there, and has no step
 * for it to take. A report is unreadable, so it waits for that member. Decoding also keeps a record out that nobody could read.
 */
function standInFor(key: string, value: Uint8Array): WireTuple {
  if (key.startsWith(HOLDING_PREFIX)) {
    decodeHolding(value)
    return []
  }
  const entry = decodeRetirement(value)
  const open = { partition: '', successor: `a server of ${PARTS_SINCE_VERSION}`, rows: [], isDone: false }
  const progress = entry.phase === 'over' ? { portions: [] } : { phase: 'taken' as const, portions: [open] }
  return decodeTuple(encodeRetirement({ atMs: 0, ...entry, ...progress }))
}

/** Deletes the parts of the records that an operation replaces or deletes. */
function stale(store: Pick<StrongKeys, 'list'>, operation: Operation): Operation[] {
  if (operation.kind === 'delete-range') return []
  const isWide = operation.kind === 'delete-prefix'
  if (!isRecord(isWide ? operation.prefix : operation.key)) return []
  const prefix = isWide ? RECORD_PART_PREFIX + operation.prefix : partsOf(operation.key)
  return store.list(prefix, { limit: 1 }).length > 0 ? [{ kind: 'delete-prefix', prefix }] : []
}

function isRecord(key: string): boolean {
  return key.startsWith(HOLDING_PREFIX) || key.startsWith(RETIREMENT_PREFIX)
}

function partsOf(key: string): string {
  return `${RECORD_PART_PREFIX}${key}/`
}

function exists({ key }: Put): Comparison {
  return { key, target: 'exists', exists: true }
}
