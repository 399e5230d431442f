import { expectTuple, expectUint } from '../../base/codec/expect.js'
import * as field from '../../base/codec/fields.js'
import { type Fields, record, sequence, union, variant } from '../../base/codec/layouts.js'
import { MessageType } from '../../base/codec/message-type.js'
import { inParts } from '../../base/codec/row-parts.js'
import type { WireTuple } from '../../base/codec/wire-value.js'
import { FrameError } from '../../base/model/errors.js'
import { expectReplica } from '../../mesh/gossip/core/messages.js'
import { FORGERY_STATES, type ForgeryFinding } from '../../mesh/gossip/core/signed-sum.js'
import { MAX_CARRIERS, MAX_FINDINGS } from '../../mesh/gossip/core/signed-sums.js'
import {
  MAX_CELL_KEY_LENGTH,
  MAX_KEY_LENGTH,
  MAX_NAMESPACE_LENGTH,
  MAX_PARTITION_LENGTH,
  MAX_REPLICA_LENGTH,
} from '../../state/model/limits.js'
import { AUDIT_BUCKETS } from '../../state/partition/bucket-sums.js'
import type { ReplicaSum } from '../../state/partition/cell-sums.js'
import type { ListedCell } from './cell-scan.js'
import type { ItemSums } from './item-sums.js'
import { MAX_SPENDERS, type Spender } from './spenders.js'
import { MAX_ITEMS_NAMED, type OverdrawnItem, type OwnVerdict, type Place } from './survey.js'

/** Replicas whose sums one answer contains; further ones follow in further parts. */
export const MAX_SUM_ROWS = 1024
/** Buckets whose cells may be asked for at once. */
export const MAX_BUCKETS_ASKED = 2
/** Cells in one answer; cut earlier where their keys are long. */
export const MAX_CELL_ROWS = 1024
/** About the size of an answer that lists cells. */
export const CELL_LIST_BYTES = 48 * 1024
/** A quantity below 2^1024 as text, with a sign. */
const MAX_DIGITS = 320

/** What is asked of a server; `id` is the asker's, new for each audit. */
export type AuditAsk = { readonly id: number } & Question

type Question =
  | { readonly type: 'sums' }
  | { readonly type: 'verdict' }
  | ({ readonly type: 'buckets' } & Place)
  | ({ readonly type: 'cells'; readonly buckets: readonly number[]; readonly from: number } & Place)
  | { readonly type: 'end' }

/**
 * 'working' means that the result is not ready, and 'busy' that the server is running too many audits. In both cases
 * ask again later.
 */
export type AuditAnswer = { readonly id: number } & Answer

type Answer =
  | { readonly type: 'working'; readonly done: number; readonly total: number }
  | { readonly type: 'busy' }
  | { readonly type: 'sums'; readonly sums: readonly PartitionSums[]; readonly more: boolean }
  | { readonly type: 'verdict'; readonly verdict: OwnVerdict }
  | ({ readonly type: 'buckets'; readonly known: number; readonly sums: Int32Array } & Place)
  | ({ readonly type: 'cells' } & Place & CellPage)

export interface PartitionSums {
  readonly partition: string
  readonly rows: readonly ReplicaSum[]
}

export interface CellPage {
  readonly known: number
  readonly isTruncated: boolean
  /** Position of the first cell in the whole list. */
  readonly from: number
  readonly cells: readonly ListedCell[]
  readonly more: boolean
}

const REPLICA = field.plain((element) => expectReplica(element, 'audit.replica'))
const PARTITION = field.string('audit_answer.partition', MAX_PARTITION_LENGTH)
const KNOWN = field.uint('audit_answer.known')
const MORE = field.boolean('audit_answer.more')
const PLACE: Fields<Place> = {
  partition: field.string('audit.partition', MAX_PARTITION_LENGTH),
  replica: REPLICA,
}

const ASK = union<Question>({
  sums: variant(0, {}),
  verdict: variant(1, {}),
  buckets: variant(2, PLACE),
  cells: variant(3, {
    ...PLACE,
    buckets: field.list('audit.buckets', MAX_BUCKETS_ASKED, field.uint('audit.bucket', AUDIT_BUCKETS - 1)),
    from: field.uint('audit.from'),
  }),
  end: variant(4, {}),
})

const REPLICA_SUM = record<ReplicaSum>('audit_answer.row', {
  replica: REPLICA,
  known: KNOWN,
  sum: field.integer('audit_answer.sum'),
})

const PARTITION_SUMS = record<PartitionSums>('audit_answer.partition', {
  partition: PARTITION,
  rows: field.list('audit_answer.rows', MAX_SUM_ROWS, REPLICA_SUM),
})

const ITEM_SUMS: Fields<ItemSums> = {
  partition: PARTITION,
  storage: field.string('audit_answer.storage', MAX_NAMESPACE_LENGTH),
  item: field.string('audit_answer.item', MAX_KEY_LENGTH),
  deposited: amount('audit_answer.deposited'),
  withdrawn: amount('audit_answer.withdrawn'),
  compensated: amount('audit_answer.compensated'),
  underWay: amount('audit_answer.underWay'),
  provisional: amount('audit_answer.provisional'),
  rights: amount('audit_answer.rights'),
  quantity: amount('audit_answer.quantity'),
}

const SPENDER = record<Spender>('audit_answer.spender', { replica: REPLICA, withdrawn: ITEM_SUMS.withdrawn })

const OVERDRAWN_ITEM = record<OverdrawnItem>('audit_answer.item', {
  ...ITEM_SUMS,
  spenders: field.added(field.list('audit_answer.spenders', MAX_SPENDERS, SPENDER), []),
})

const ALTERED_PLACE = record<Place>('audit_answer.altered', { partition: PARTITION, replica: REPLICA })

const FORGERY = record<ForgeryFinding>('audit_answer.forgery', {
  partition: PARTITION,
  replica: REPLICA,
  number: field.uint('audit_answer.number'),
  state: field.choice('audit_answer.state', FORGERY_STATES),
  carriers: field.list(
    'audit_answer.carriers',
    MAX_CARRIERS,
    field.string('audit_answer.carrier', MAX_REPLICA_LENGTH),
  ),
})
const FORGERIES = field.list('audit_answer.forgeries', MAX_FINDINGS, FORGERY)

const VERDICT = sequence<OwnVerdict>({
  items: field.uint('audit_answer.items'),
  wrongCount: field.uint('audit_answer.wrong'),
  wrong: findings(record<ItemSums>('audit_answer.item', ITEM_SUMS)),
  overdrawnCount: field.uint('audit_answer.overdrawn'),
  overdrawn: findings(OVERDRAWN_ITEM),
  altered: field.fitted(findings(ALTERED_PLACE), (places) => places.slice(0, MAX_ITEMS_NAMED)),
  // A missing field and null both mean that there are no forgeries.
  forgeries: { ...FORGERIES, read: (element) => FORGERIES.read(element ?? []) },
})

const CELL = record<ListedCell>('audit_answer.cell', {
  kind: field.uint('audit_answer.kind'),
  namespace: field.string('audit_answer.namespace', MAX_NAMESPACE_LENGTH),
  key: field.string('audit_answer.key', MAX_CELL_KEY_LENGTH),
  number: field.uint('audit_answer.number'),
  hash: field.integer('audit_answer.hash'),
})

const BUCKET_BYTES = field.fixedBytes('audit_answer.buckets', 4 * AUDIT_BUCKETS)

const ANSWER = union<Answer>({
  working: variant(0, { done: field.uint('audit_answer.done'), total: field.uint('audit_answer.total') }),
  busy: variant(1, {}),
  sums: variant(2, { sums: field.list('audit_answer.partitions', MAX_SUM_ROWS, PARTITION_SUMS), more: MORE }),
  verdict: {
    code: 3,
    write: ({ verdict }) => VERDICT.write(verdict),
    read: (tuple, start) => ({ verdict: VERDICT.read(tuple, start) }),
  },
  buckets: variant(4, {
    ...PLACE,
    known: KNOWN,
    sums: field.converted(BUCKET_BYTES, bytesOfSums, sumsOfBytes),
  }),
  cells: variant(5, {
    ...PLACE,
    known: KNOWN,
    isTruncated: field.boolean('audit_answer.truncated'),
    from: field.uint('audit_answer.from'),
    cells: field.list('audit_answer.cells', MAX_CELL_ROWS, CELL),
    more: MORE,
  }),
})

export function askToTuple(ask: AuditAsk): WireTuple {
  return [MessageType.audit, ask.id, ...ASK.write(ask)]
}

/** Undefined for a question of a later version. @throws FrameError */
export function askFromTuple(tuple: WireTuple): AuditAsk | undefined {
  const id = expectUint(expectTuple(tuple, 3, 'audit')[1], 'audit.id')
  expectUint(tuple[2], 'audit.question')
  const question = ASK.read(tuple, 2)
  return question && { id, ...question }
}

export function answerToTuple(answer: AuditAnswer): WireTuple {
  return [MessageType.auditAnswer, answer.id, ...ANSWER.write(answer)]
}

/** Undefined for an answer of a later version. @throws FrameError */
export function answerFromTuple(tuple: WireTuple): AuditAnswer | undefined {
  const id = expectUint(expectTuple(tuple, 3, 'audit_answer')[1], 'audit_answer.id')
  expectUint(tuple[2], 'audit_answer.type')
  const answer = ANSWER.read(tuple, 2)
  return answer && { id, ...answer }
}

/** Cuts sums so that each part is one message. */
export function sumsInParts(sums: ReadonlyMap<string, readonly ReplicaSum[]>): PartitionSums[][] {
  return inParts(
    [...sums].map(([partition, rows]) => ({ partition, rows })),
    MAX_SUM_ROWS,
  )
}

function findings<Finding>(finding: field.Field<Finding>): field.Field<readonly Finding[]> {
  return field.list('audit_answer.items', MAX_ITEMS_NAMED, finding)
}

/** Amounts are sent as decimal text because, unlike wire quantities, they may be negative. */
function amount(name: string): field.Field<bigint> {
  return field.converted<bigint, string>(field.string(name, MAX_DIGITS), String, (text) => {
    if (!/^-?\d+$/.test(text)) throw new FrameError(`${name}: not a decimal number`)
    return BigInt(text)
  })
}

/** Little-endian, whatever the machine. */
function bytesOfSums(sums: Int32Array): Uint8Array {
  const bytes = new Uint8Array(4 * sums.length)
  const view = new DataView(bytes.buffer)
  for (const [position, sum] of sums.entries()) view.setInt32(4 * position, sum, true)
  return bytes
}

function sumsOfBytes(bytes: Uint8Array): Int32Array {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  return Int32Array.from({ length: bytes.length / 4 }, (_, position) => view.getInt32(4 * position, true))
}
