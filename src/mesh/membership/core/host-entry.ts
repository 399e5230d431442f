import { encodeMessage } from '../../../base/codec/encode.js'
import { expectArray, expectString, expectTuple, expectUint } from '../../../base/codec/expect.js'
import { decodeTuple } from '../../../base/codec/safe-cbor.js'
import type { WireTuple } from '../../../base/codec/wire-value.js'
import { FrameError } from '../../../base/model/errors.js'
import { MAX_SERVER_ID_LENGTH, type ReplicaId } from '../../../base/model/identity.js'
import { MAX_REPLICA_LENGTH } from '../../../state/model/limits.js'
import type { Partition } from '../../../state/partition/partition.js'
import { isComplete } from '../../../state/partition/replica-state.js'

/** How far a server has the writes of a replica in a world. */
export interface HeldRow {
  readonly replica: ReplicaId
  readonly number: number
}

/** What the strong store says of a server and a world. */
export type HostEntry =
  | { readonly state: 'hosts' }
  /** It wants to drop the world, and has this of it. Another host has to have it all. */
  | { readonly state: 'leaves'; readonly rows: readonly HeldRow[] }
  /** `to` has it all on disk: the world may be dropped. */
  | { readonly state: 'left'; readonly to: string }

/** Most replicas of one world that an entry can name: it still fits into a value of the strong store. */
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

/** All that is here of a partition. */
export function heldRows(partition: Partition): HeldRow[] {
  return partition
    .replicas()
    .filter(({ known }) => known > 0)
    .map(({ known, replica }) => ({ replica, number: known }))
}

/**
 * Whether all of it is here. To have reached the numbers is not enough: cells that were overwritten since may be missing
 * until the horizon has been reached, too (invariant D3). `durable`: how far the journal has a replica.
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
