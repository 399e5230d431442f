import { encodeMessage } from '../../../base/codec/encode.js'
import { expectBytesOf, expectString, expectTuple, expectUint } from '../../../base/codec/expect.js'
import { MessageType } from '../../../base/codec/message-type.js'
import type { WireTuple } from '../../../base/codec/wire-value.js'
import { FrameError } from '../../../base/model/errors.js'
import { isReplicaId } from '../../../base/model/identity.js'
import { MAX_PARTITION_LENGTH, MAX_REPLICA_LENGTH } from '../../../state/model/limits.js'
import type { Topic } from './peer.js'

/** The checksum of a replica's live cells at a sequence number. */
export interface Sum extends Topic {
  readonly number: number
  /** Unsigned, 32 bits. */
  readonly checksum: number
}

export interface SignedSum extends Sum {
  readonly signature: Uint8Array
}

/**
 * The result of checking relayed cells against their writer's signed checksum:
 * - 'differs': the cells do not match what their writer signed.
 * - 'refetched': they did not match, but were fetched again and now do.
 * - 'unsigned': their writer is running but has not signed these sequence numbers.
 */
export type ForgeryState = 'differs' | 'refetched' | 'unsigned'
export const FORGERY_STATES = ['differs', 'refetched', 'unsigned'] as const satisfies readonly ForgeryState[]

export const FORGERY_TEXTS: Readonly<Record<ForgeryState, string>> = {
  differs: 'relayed cells do not match the checksum that their writer signed',
  refetched: 'relayed cells did not match the checksum that their writer signed, and were fetched again',
  unsigned: 'relayed cells have not been signed by their writer',
}

/** Relayed cells that their writer's signature does not vouch for. */
export interface ForgeryFinding extends Topic {
  readonly number: number
  readonly state: ForgeryState
  /** The servers and backends that delivered cells of the replica since its last matching checksum. */
  readonly carriers: readonly string[]
}

const SIGNATURE_BYTES = 64

/** The bytes that a signature covers. */
export function signedBytes({ checksum, number, partition, replica }: Sum): Uint8Array {
  return encodeMessage(['silo-mesh signed sum 1', partition, replica, number, checksum])
}

export function encodeSignedSum({ checksum, number, partition, replica, signature }: SignedSum): Uint8Array {
  return encodeMessage([MessageType.signedSum, partition, replica, number, checksum, signature])
}

/** @throws FrameError */
export function signedSumFromTuple(tuple: WireTuple): SignedSum {
  const fields = expectTuple(tuple, 6, 'signed_sum')
  const replica = expectString(fields[2], MAX_REPLICA_LENGTH, 'signed_sum.replica')
  if (!isReplicaId(replica)) throw new FrameError('signed_sum.replica: not a replica id')
  return {
    partition: expectString(fields[1], MAX_PARTITION_LENGTH, 'signed_sum.partition'),
    replica,
    number: expectUint(fields[3], 'signed_sum.number'),
    checksum: expectUint(fields[4], 'signed_sum.checksum', 0xffff_ffff),
    signature: Uint8Array.from(expectBytesOf(fields[5], SIGNATURE_BYTES, 'signed_sum.signature')),
  }
}
