import { encodeMessage } from '../../../base/codec/encode.js'
import {
  expectArray,
  expectBoolean,
  expectString,
  expectTuple,
  expectUint,
} from '../../../base/codec/expect.js'
import { decodeTuple } from '../../../base/codec/safe-cbor.js'
import type { WireValue } from '../../../base/codec/wire-value.js'
import { FrameError } from '../../../base/model/errors.js'
import { isReplicaId, MAX_SERVER_ID_LENGTH, type ReplicaId } from '../../../base/model/identity.js'
import { MAX_PARTITION_LENGTH, MAX_REPLICA_LENGTH } from '../../../state/model/limits.js'
import type { HeldRow } from './host-entry.js'

/**
 * The strong store's record of a permanently removed server. It passes through three phases:
 * - 'fenced': the server's new writes are refused, and each member reports which of its writes it holds.
 * - 'taken': the final sequence numbers and the successors are fixed.
 * - 'over': the server's cells have been removed everywhere.
 */
export interface Retirement {
  /** The server's latest incarnation. This incarnation and all earlier ones are fenced. */
  readonly last: ReplicaId
  /** The server on which an operator asked for it; the server itself when it has left. */
  readonly by: string
  readonly phase: 'fenced' | 'taken' | 'over'
  /** The latest incarnation of an earlier retirement under this name; '' for none. */
  readonly before: ReplicaId | ''
  /**
   * One share per partition. In the 'fenced' phase these are left from an earlier round of reports, if there was
   * one.
   */
  readonly shares: readonly Share[]
}

/** One partition of a server that is taken over. */
export interface Share {
  readonly partition: string
  /** The server that folds the retired server's cells in this partition. */
  readonly successor: string
  /** The final sequence number of each retired replica. No remaining member holds a later write. */
  readonly rows: readonly HeldRow[]
  /** The retired server's cells in this partition have been removed everywhere. */
  readonly isDone: boolean
}

/** What a member reports about a fenced server. */
export interface Holding {
  /** The reporting member's replica. A later incarnation may hold fewer writes and must report again. */
  readonly replica: ReplicaId
  /** The members that the reporter knows of, which must report as well. */
  readonly knows: readonly string[]
  /** The reporter's partitions that contain writes of the fenced server. */
  readonly shares: readonly HeldShare[]
}

export interface HeldShare {
  readonly partition: string
  readonly rows: readonly HeldRow[]
  /** The successor would inherit provisional withdrawals that a game may have to act on. Versions before 0.5.0 do not say. */
  readonly needsGame?: boolean
}

/** Limits one server's replicas in one partition. Former replicas are removed after an hour. */
const MAX_ROWS = 600
const MAX_SHARES = 1_025
const MAX_KNOWN = 1_024
const PHASES = ['fenced', 'taken', 'over'] as const

export function encodeRetirement({ before, by, last, phase, shares }: Retirement): Uint8Array {
  const wire = shares.map(({ isDone, partition, rows, successor }) => [
    partition,
    successor,
    rowsToWire(rows),
    isDone,
  ])
  return encodeMessage([PHASES.indexOf(phase), last, by, before, wire])
}

/** @throws FrameError */
export function decodeRetirement(value: Uint8Array): Retirement {
  const fields = expectTuple(decodeTuple(value), 5, 'retirement')
  const before = expectString(fields[3], MAX_REPLICA_LENGTH, 'retirement.before')
  return {
    phase: PHASES[expectUint(fields[0], 'retirement.phase', PHASES.length - 1)]!,
    last: replicaFromWire(fields[1]),
    by: expectString(fields[2], MAX_SERVER_ID_LENGTH, 'retirement.by'),
    before: before === '' ? '' : replicaFromWire(before),
    shares: expectArray(fields[4], MAX_SHARES, 'retirement.shares').map((share) => {
      const [partition, successor, rows, isDone] = expectTuple(share, 4, 'retirement.share')
      return {
        partition: expectString(partition, MAX_PARTITION_LENGTH, 'retirement.partition'),
        successor: expectString(successor, MAX_SERVER_ID_LENGTH, 'retirement.successor'),
        rows: rowsFromWire(rows),
        isDone: expectBoolean(isDone, 'retirement.is_done'),
      }
    }),
  }
}

export function encodeHolding({ knows, replica, shares }: Holding): Uint8Array {
  return encodeMessage([
    replica,
    [...knows],
    shares.map(({ needsGame = false, partition, rows }) => [partition, rowsToWire(rows), needsGame]),
  ])
}

/** @throws FrameError */
export function decodeHolding(value: Uint8Array): Holding {
  const [replica, knows, shares] = expectTuple(decodeTuple(value), 3, 'holding')
  return {
    replica: replicaFromWire(replica),
    knows: expectArray(knows, MAX_KNOWN, 'holding.knows').map((server) =>
      expectString(server, MAX_SERVER_ID_LENGTH, 'holding.server'),
    ),
    shares: expectArray(shares, MAX_SHARES, 'holding.shares').map((share) => {
      const [partition, rows, needsGame = false] = expectTuple(share, 2, 'holding.share')
      return {
        partition: expectString(partition, MAX_PARTITION_LENGTH, 'holding.partition'),
        rows: rowsFromWire(rows),
        needsGame: expectBoolean(needsGame, 'holding.needs_game'),
      }
    }),
  }
}

function rowsToWire(rows: readonly HeldRow[]): WireValue {
  return rows.map(({ number, replica }) => [replica, number])
}

function rowsFromWire(value: WireValue | undefined): HeldRow[] {
  return expectArray(value, MAX_ROWS, 'retirement.rows').map((row) => {
    const [replica, number] = expectTuple(row, 2, 'retirement.row')
    return { replica: replicaFromWire(replica), number: expectUint(number, 'retirement.number') }
  })
}

function replicaFromWire(value: WireValue | undefined): ReplicaId {
  const replica = expectString(value, MAX_REPLICA_LENGTH, 'retirement.replica')
  if (!isReplicaId(replica)) throw new FrameError('retirement: not a replica id')
  return replica
}
