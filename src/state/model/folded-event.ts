/**
 * A fold drops the cells of a replica, but its events are still owed to servers that are stopped or that nobody knows yet.
 * The successor therefore keeps them for the rest of their retention. The copies have a kind of their own, because
 * an event cell of the successor would pass for a new event, and be repeated to named subscribers.
 */

import type { WireValue } from '../../base/codec/wire-value.js'
import { isReplicaId, type ReplicaId } from '../../base/model/identity.js'
import type { ObjectValue } from './cell.js'

/** An event with the write that published it, which gives it its order and its place in a subscriber's position. */
export interface WrittenEvent {
  readonly writer: ReplicaId
  readonly number: number
  readonly value: readonly WireValue[]
}

export function foldedEventToValue(
  [expiresAtMs, ...fields]: ObjectValue,
  writer: ReplicaId,
  number: number,
): ObjectValue {
  return [expiresAtMs, writer, number, ...fields]
}

/** Returns undefined for a value that names no write. */
export function foldedEventFromValue(folded: ObjectValue): WrittenEvent | undefined {
  const [expiresAtMs, writer, number, ...fields] = folded
  if (typeof writer !== 'string' || !isReplicaId(writer)) return undefined
  if (typeof number !== 'number' || !Number.isSafeInteger(number) || number < 1) return undefined
  return { writer, number, value: [expiresAtMs, ...fields] }
}
