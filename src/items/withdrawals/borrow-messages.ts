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
import type { WireTuple } from '../../base/codec/wire-value.js'
import type { ReplicaId } from '../../base/model/identity.js'
import { MAX_KEY_LENGTH, MAX_NAMESPACE_LENGTH, MAX_REPLICA_LENGTH } from '../../state/model/limits.js'
import { narrowQuantity } from '../../state/model/quantity.js'
import { type Appetite, type BorrowAnswer, type BorrowAsk, MAX_ASKS_PER_EFFECT } from './core/effects.js'

/**
 * [type, partition, asker, [[storage, item, target, is urgent, known, is claim, is awaited, is tentative], …], donor].
 * Only claims carry the last three fields. A version that does not know one of them gives the request another rank,
 * which is safe because any grant is. A standing claim is a reserve with five further fields: weight, level, batch, floor and unsaved.
 */
export function asksToTuple(
  { partition, from, to }: { readonly partition: string; readonly from: ReplicaId; readonly to: ReplicaId },
  asks: readonly BorrowAsk[],
): WireTuple {
  const list = asks.map(({ storage, item, target, purpose, known, standing, ...claimant }) => [
    storage,
    item,
    bigintToWire(BigInt(target)),
    purpose !== 'reserve',
    ...(known === undefined ? [] : [known, ...claimField(purpose), ...claimantFields(claimant)]),
    ...(standing ? [false, false, false, ...appetiteFields(standing)] : []),
  ])
  return [MessageType.borrow, partition, from, list, to]
}

/**
 * Returns the donor replica that a request addresses. Its targets are totals granted by that replica.
 * @throws FrameError
 */
export function askedReplica(tuple: WireTuple): ReplicaId {
  return expectString(expectTuple(tuple, 5, 'borrow')[4], MAX_REPLICA_LENGTH, 'borrow.to')
}

/** @throws FrameError */
export function asksFromTuple(tuple: WireTuple): BorrowAsk[] {
  return listOf(tuple, 'borrow').map((fields) => ({
    ...placeOf(fields),
    target: quantityOf(fields),
    purpose: purposeOf(fields),
    ...(fields.length > 4 && { known: expectUint(fields[4], 'borrow.known') }),
    ...(fields.length > 6 && { isAwaited: expectBoolean(fields[6], 'borrow.is_awaited') }),
    ...(fields.length > 7 && { isTentative: expectBoolean(fields[7], 'borrow.is_tentative') }),
    ...(fields.length > 12 && { standing: appetiteOf(fields) }),
  }))
}

/**
 * [type, partition, donor, [[storage, item, total granted, is urgent, target, is claim, unsaved, failing], …]]. Only a claim that unsaved
 * insertions have cut short gets the last two fields.
 */
export function answersToTuple(
  partition: string,
  from: ReplicaId,
  answers: readonly BorrowAnswer[],
): WireTuple {
  const list = answers.map(({ storage, item, total, purpose, target, unsaved }) => [
    storage,
    item,
    bigintToWire(BigInt(total)),
    purpose !== 'reserve',
    ...(target === undefined ? [] : [bigintToWire(BigInt(target)), ...claimField(purpose)]),
    ...(unsaved ? [bigintToWire(BigInt(unsaved.amount)), bigintToWire(BigInt(unsaved.failing))] : []),
  ])
  return [MessageType.borrowAnswer, partition, from, list]
}

/**
 * The answer of a donor that cannot write: it grants nothing, and a further field says why.
 */
export function refusalToTuple(partition: string, from: ReplicaId, asks: readonly BorrowAsk[]): WireTuple {
  const answers = asks.map(({ item, purpose, storage, target }) => ({
    storage,
    item,
    purpose,
    target,
    total: 0,
  }))
  return [...answersToTuple(partition, from, answers), true]
}

/** @throws FrameError */
export function isRefusal(answer: WireTuple): boolean {
  return expectBoolean(answer[4] ?? false, 'borrow_answer.cannot_write')
}

/** @throws FrameError */
export function answersFromTuple(tuple: WireTuple): BorrowAnswer[] {
  return listOf(tuple, 'borrow_answer').map((fields) => ({
    ...placeOf(fields),
    total: quantityOf(fields),
    purpose: purposeOf(fields),
    ...(fields.length > 4 && { target: quantityOf(fields, 4) }),
    ...(fields.length > 7 && { unsaved: { amount: quantityOf(fields, 6), failing: quantityOf(fields, 7) } }),
  }))
}

/** The partition and the sender, which both messages begin with. @throws FrameError */
export function borrowHeader(tuple: WireTuple): { partition: string; from: ReplicaId } {
  const fields = expectTuple(tuple, 4, 'borrow')
  return {
    partition: expectString(fields[1], MAX_NAMESPACE_LENGTH + 8, 'borrow.partition'),
    from: expectString(fields[2], 128, 'borrow.from'),
  }
}

function listOf(tuple: WireTuple, field: string): WireTuple[] {
  return expectArray(expectTuple(tuple, 4, field)[3], MAX_ASKS_PER_EFFECT, field).map((value) =>
    expectTuple(value, 4, field),
  )
}

function placeOf(fields: WireTuple) {
  return {
    storage: expectString(fields[0], MAX_NAMESPACE_LENGTH, 'borrow.storage'),
    item: expectString(fields[1], MAX_KEY_LENGTH, 'borrow.item'),
  }
}

function quantityOf(fields: WireTuple, index = 2): number | bigint {
  return narrowQuantity(expectBigint(fields[index], 'borrow.amount'))
}

function purposeOf(fields: WireTuple): BorrowAsk['purpose'] {
  if (!expectBoolean(fields[3], 'borrow.is_urgent')) return 'reserve'
  return fields.length > 5 && expectBoolean(fields[5], 'borrow.is_claim') ? 'claim' : 'debt'
}

/** A weight travels in hundredths. */
function appetiteFields({ batch, floor, level, unsaved = 0, weight }: Appetite): number[] {
  return [Math.ceil(100 * weight), level, batch, floor, unsaved]
}

function appetiteOf(fields: WireTuple): Appetite {
  return {
    weight: expectUint(fields[8], 'borrow.weight') / 100,
    level: expectUint(fields[9], 'borrow.level'),
    batch: Math.max(1, expectUint(fields[10], 'borrow.batch')),
    floor: expectUint(fields[11], 'borrow.floor'),
    unsaved: expectUint(fields[12], 'borrow.unsaved'),
  }
}

function claimField(purpose: BorrowAsk['purpose']): boolean[] {
  return purpose === 'claim' ? [true] : []
}

function claimantFields({ isAwaited, isTentative }: Pick<BorrowAsk, 'isAwaited' | 'isTentative'>): boolean[] {
  if (isAwaited) return [true]
  return isTentative ? [false, true] : []
}
