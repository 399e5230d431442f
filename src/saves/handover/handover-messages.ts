/**
 * The messages of a *handover*, in which a server has a save reconciled by the one that wrote it. `core/handover.ts`
 * explains the steps.
 */

import { encodeMessage } from '../../base/codec/encode.js'
import {
  bigintToWire,
  expectArray,
  expectBigint,
  expectBoolean,
  expectString,
  expectTuple,
  expectUint,
} from '../../base/codec/expect.js'
import { MessageType } from '../../base/codec/message-type.js'
import { MAX_PARTED_BYTES, type WireTuple, type WireValue } from '../../base/codec/wire-value.js'
import { FrameError } from '../../base/model/errors.js'
import { MAX_ITEM_TEXT_LENGTH } from '../../base/model/items/item-printer.js'
import { jsonSafe } from '../../base/util/json-safe.js'
import type { WritePosition } from '../../durable/commit/write-group.js'
import { MAX_ACTOR_LENGTH } from '../../durable/ledger/entry.js'
import { MAX_CLIENT_NAME_LENGTH, MAX_INSTANCE_LENGTH } from '../../durable/requests/request-part.js'
import { expectReplica } from '../../mesh/gossip/core/messages.js'
import { MAX_KEY_LENGTH, MAX_NAMESPACE_LENGTH, MAX_PARTITION_LENGTH } from '../../state/model/limits.js'
import type { Done, HandoverRequest, NotDone } from '../core/handover.js'
import type { SaveCorrection } from '../core/save-correction.js'
import { MAX_SAVE_MARK_LENGTH, parseSaveMark } from '../core/save-mark.js'
import { MAX_FREEING_WRITES } from './freed-ids.js'

/** The most corrections in one answer. */
export const MAX_PAGE_CORRECTIONS = 256
const MAX_DETAIL_LENGTH = 512
/** It is well above the worlds that one server may host. */
const MAX_TALLIED_PARTITIONS = 1_024

/** The wire carries positions in these lists. */
const STEPS = ['fence', 'reconcile', 'release', 'fence-if-unused', 'notice', 'tallies', 'is-played'] as const
const STATUSES = ['done', 'busy', 'unverifiable', 'in-use', 'overtaken'] as const
/** The wire has no status for 'unfenced'. Every version sends it as 'busy' with exactly this detail. */
const UNFENCED_DETAIL = 'the save has been opened there since this login began'

/** `awaited` are the writes that the asker must hold before the player acts; see `FreedIds`. */
export type HandoverAnswer = (Done & { readonly awaited: readonly WritePosition[] }) | NotDone

export const DONE = { status: 'done', corrections: [], hasMore: false, awaited: [], undone: [] } as const

export function encodeRequest(request: HandoverRequest): Uint8Array {
  const { holder } = request
  const recall = holder ? [holder.client, holder.instance] : []
  return encodeMessage([MessageType.saveRequest, ...requestToWire(request), ...recall])
}

/** A fence has no pages, so its login's age stands in place of the offset. A server of 1.0.0 sends 0 there, and ignores what it gets. */
function requestToWire({ loginAgeMs, mark, offset, step }: HandoverRequest): WireValue[] {
  return [STEPS.indexOf(step), mark.text, loginAgeMs ?? offset]
}

/** An answer repeats its request in place of an id, since an answer to an earlier attempt at the request is just as good. */
export function encodeAnswer(request: HandoverRequest, answer: HandoverAnswer): Uint8Array {
  const head = [MessageType.saveAnswer, ...requestToWire(request)] as const
  return encodeMessage([...head, ...answerToWire(answer)], MAX_PARTED_BYTES)
}

function answerToWire(answer: HandoverAnswer): WireValue[] {
  if (answer.status === 'unfenced') return answerToWire({ status: 'busy', detail: UNFENCED_DETAIL })
  const status = STATUSES.indexOf(answer.status)
  if (answer.status === 'overtaken') return [status, '']
  if (answer.status !== 'done') {
    const detail = answer.detail.slice(0, MAX_DETAIL_LENGTH).replace(/\p{Surrogate}/gu, '?')
    const isFlagged = answer.status === 'unverifiable' ? answer.isOutdated : answer.isLent
    return isFlagged ? [status, detail, true] : [status, detail]
  }
  const { awaited, corrections, hasMore, undone } = answer
  const fields = [status, corrections.map(correctionToWire), hasMore, awaited.map(positionToWire)]
  if (answer.talliedIn) return [...fields, [], false, answer.talliedIn]
  if (answer.hasEnded) return [...fields, [], true]
  return undone.length > 0 ? [...fields, undone.map(correctionToWire)] : fields
}

/** Reads a request, or the request that an answer repeats. @throws FrameError */
export function requestFromTuple(tuple: WireTuple): HandoverRequest {
  const fields = expectTuple(tuple, 4, 'save')
  const mark = parseSaveMark(expectString(fields[2], MAX_SAVE_MARK_LENGTH, 'save.mark'))
  if (!mark) throw new FrameError('save.mark: not the mark of a save')
  const step = STEPS[expectUint(fields[1], 'save.step', STEPS.length - 1)]!
  const offset = expectUint(fields[3], 'save.offset')
  const request =
    step === 'fence' && offset > 0 ? { step, mark, offset: 0, loginAgeMs: offset } : { step, mark, offset }
  if (fields[0] !== MessageType.saveRequest || fields[4] === undefined) return request
  const client = expectString(fields[4], MAX_CLIENT_NAME_LENGTH, 'save.client')
  const instance = expectString(fields[5], MAX_INSTANCE_LENGTH, 'save.instance')
  return { ...request, holder: { client, instance } }
}

/** @throws FrameError */
export function answerFromTuple(tuple: WireTuple): HandoverAnswer {
  const fields = expectTuple(tuple, 6, 'save_answer')
  const status = STATUSES[expectUint(fields[4], 'save_answer.status', STATUSES.length - 1)]!
  if (status === 'overtaken') return { status, loginAgeMs: expectUint(fields[3], 'save_answer.login_age') }
  if (status !== 'done') {
    const detail = expectString(fields[5], MAX_DETAIL_LENGTH, 'save_answer.detail')
    if (status === 'unverifiable' && fields[6] === true) return { status, detail, isOutdated: true }
    if (status === 'in-use' && fields[6] === true) return { status, detail, isLent: true }
    return detail === UNFENCED_DETAIL ? { status: 'unfenced' } : { status, detail }
  }
  const corrections = expectArray(fields[5], MAX_PAGE_CORRECTIONS, 'save_answer.corrections').map(
    correctionFromWire,
  )
  const hasMore = expectBoolean(fields[6], 'save_answer.has_more')
  if (hasMore && corrections.length === 0)
    throw new FrameError('save_answer: an empty page cannot have a successor')
  const awaited = expectArray(fields[7] ?? [], MAX_FREEING_WRITES, 'save_answer.awaited').map(
    positionFromWire,
  )
  const undone = expectArray(fields[8] ?? [], MAX_PAGE_CORRECTIONS, 'save_answer.undone').map(
    correctionFromWire,
  )
  const talliedIn =
    fields[10] !== undefined &&
    expectArray(fields[10], MAX_TALLIED_PARTITIONS, 'save_answer.tallied_in').map((name) =>
      expectString(name, MAX_PARTITION_LENGTH, 'save_answer.tallied_in'),
    )
  const flags = { ...(fields[9] === true && { hasEnded: true }), ...(talliedIn && { talliedIn }) }
  return { status, corrections, hasMore, awaited, undone, ...flags }
}

function positionToWire({ number, partition, replica }: WritePosition): WireValue {
  return [partition, replica, number]
}

function positionFromWire(value: WireValue): WritePosition {
  const fields = expectTuple(value, 3, 'position')
  return {
    partition: expectString(fields[0], MAX_PARTITION_LENGTH, 'position.partition'),
    replica: expectReplica(fields[1], 'position.replica'),
    number: expectUint(fields[2], 'position.number'),
  }
}

function correctionToWire({ amount, by, item, storage, text, world }: SaveCorrection): WireValue {
  const size = bigintToWire(amount < 0n ? -amount : amount)
  return [amount > 0n, size, item, text === item ? null : text, by ?? null, storage, world ?? null]
}

function correctionFromWire(value: WireValue): SaveCorrection {
  const fields = expectTuple(value, 7, 'correction')
  const optional = (index: number, maxLength: number, name: string) =>
    fields[index] === null ? undefined : expectString(fields[index], maxLength, name)
  const size = expectBigint(fields[1], 'correction.amount')
  const item = expectString(fields[2], MAX_KEY_LENGTH, 'correction.item')
  return jsonSafe({
    amount: expectBoolean(fields[0], 'correction.is_given') ? size : -size,
    item,
    text: optional(3, MAX_ITEM_TEXT_LENGTH, 'correction.text') ?? item,
    by: optional(4, MAX_ACTOR_LENGTH, 'correction.by'),
    storage: expectString(fields[5], MAX_NAMESPACE_LENGTH, 'correction.storage'),
    world: optional(6, MAX_PARTITION_LENGTH, 'correction.world'),
  })
}
