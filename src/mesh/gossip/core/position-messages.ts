import {
  expectArray,
  expectBoolean,
  expectString,
  expectTuple,
  expectUint,
} from '../../../base/codec/expect.js'
import { MessageType } from '../../../base/codec/message-type.js'
import type { WireTuple } from '../../../base/codec/wire-value.js'
import { MAX_PARTITION_LENGTH } from '../../../state/model/limits.js'
import { MAX_PARTITIONS, type PartitionRows, rowsFromTuple, rowsToTuple, SEQUENCE_ROW } from './messages.js'

/** Asks what the other side's journal holds by now. */
export interface PositionsRequest {
  /** Comes back in the answer. */
  readonly number: number
  readonly partitions: readonly string[]
}

/** The sequence numbers up to which each replica's writes are durable in the sender's journal. */
export interface PositionsMessage {
  readonly number: number
  /** The requested partitions that the sender hosts. */
  readonly partitions: readonly PartitionRows[]
  /** Further parts follow. */
  readonly more: boolean
}

export function positionsRequestToTuple({ number, partitions }: PositionsRequest): WireTuple {
  return [MessageType.positionsRequest, number, [...partitions]]
}

/** @throws FrameError */
export function positionsRequestFromTuple(tuple: WireTuple): PositionsRequest {
  const fields = expectTuple(tuple, 3, 'positions_request')
  const partitions = expectArray(fields[2], MAX_PARTITIONS, 'positions_request.partitions')
  return {
    number: expectUint(fields[1], 'positions_request.number'),
    partitions: partitions.map((name) =>
      expectString(name, MAX_PARTITION_LENGTH, 'positions_request.partition'),
    ),
  }
}

export function positionsToTuple({ number, partitions, more }: PositionsMessage): WireTuple {
  const tuple = [MessageType.positions, number, rowsToTuple(partitions, SEQUENCE_ROW)]
  return more ? [...tuple, true] : tuple
}

/** @throws FrameError */
export function positionsFromTuple(tuple: WireTuple): PositionsMessage {
  const fields = expectTuple(tuple, 3, 'positions')
  return {
    number: expectUint(fields[1], 'positions.number'),
    partitions: rowsFromTuple(fields[2], SEQUENCE_ROW),
    more: fields.length > 3 && expectBoolean(fields[3], 'positions.more'),
  }
}
