import { encodeMessage } from '../../../base/codec/encode.js'
import { expectArray, expectString, expectTuple, expectUint } from '../../../base/codec/expect.js'
import { decodeTuple } from '../../../base/codec/safe-cbor.js'
import type { WireTuple } from '../../../base/codec/wire-value.js'
import { FrameError } from '../../../base/model/errors.js'
import { MAX_SERVER_ID_LENGTH, type ReplicaId } from '../../../base/model/identity.js'
import { MAX_REPLICA_LENGTH } from '../../../state/model/limits.js'
import type { Partition } from '../../../state/partition/partition.js'
import { isComplete } from '../../../state/partition/replica-state.js'

/** The highest sequence number of one replica that a server holds in a world. */
export interface HeldRow {
  readonly replica: ReplicaId
  readonly number: number
}

/** The strong key that records whether a server hosts a world. */
export type HostEntry =
  | { readonly state: 'hosts' }
  /** The server wants to drop the world. Another host must first hold every write that `rows` lists. */
  | { readonly state: 'leaves'; readonly rows: readonly HeldRow[] }
  /** The server `to` holds all those writes on disk, so the world may be dropped. */
  | { readonly state: 'left'; readonly to: string }

/** Most replicas of one world that an entry can name: it still fits into the value of a strong key. */
export const MAX_HELD_ROWS = 600

export function encodeHostEntry(entry: HostEntry): Uint8Array {
  return encodeMessage(entryToTuple(entry))
}

function entryToTuple(entry: HostEntry): WireTuple {
  if (entry.state === 'leaves')
    return [entry.state, entry.rows.map(({ replica, number }) => [replica, number])]
  return entry.state === 'left' ? [entry.state, entry.to] : [entry.state]
}

/** @throws FrameError */
export function decodeHostEntry(value: Uint8Array): HostEntry {
  const [state, fact] = decodeTuple(value)
  switch (state) {
    case 'hosts':
      return { state }
    case 'left':
      return { state, to: expectString(fact, MAX_SERVER_ID_LENGTH, 'host.to') }
    case 'leaves':
      return { state, rows: expectArray(fact, MAX_HELD_ROWS, 'host.rows').map(rowFromWire) }
    default:
      throw new FrameError('host.state: not known here')
  }
}

function rowFromWire(value: unknown): HeldRow {
  const [replica, number] = expectTuple(value, 2, 'host.row')
  return {
    replica: expectString(replica, MAX_REPLICA_LENGTH, 'host.replica'),
    number: expectUint(number, 'host.number'),
  }
}

/** Returns this server's version vector for the partition. */
export function heldRows(partition: Partition): HeldRow[] {
  return partition
    .replicas()
    .filter(({ known }) => known > 0)
    .map(({ known, replica }) => ({ replica, number: known }))
}

/**
 * Whether this server durably holds every write that `rows` lists. Reaching the sequence numbers is not enough,
 * because overwritten cells may be missing until the horizon is reached too (invariant D3). `durable` gives the
 * highest sequence number of a replica that is in the journal.
 */
export function hasAll(
  partition: Partition,
  rows: readonly HeldRow[],
  durable: (replica: ReplicaId) => number,
): boolean {
  return rows.every(({ number, replica }) => {
    const state = partition.replica(replica)
    if (state === undefined) return partition.folds.isReleased(replica)
    return isComplete(state) && durable(replica) >= number
  })
}
