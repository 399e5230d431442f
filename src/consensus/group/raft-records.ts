import { encodeMessage } from '../../base/codec/encode.js'
import { expectBoolean, expectBytes, expectString, expectTuple, expectUint } from '../../base/codec/expect.js'
import { MessageType } from '../../base/codec/message-type.js'
import type { WireTuple } from '../../base/codec/wire-value.js'
import {
  entryFromTuple,
  entryToTuple,
  hardStateFromTuple,
  hardStateToTuple,
  snapshotMetadataFromTuple,
  snapshotMetadataToTuple,
} from '../raft/entry-codec.js'
import { type Entry, entryBytes, type HardState, type NodeId, type SnapshotMetadata } from '../raft/types.js'
import { MAX_GROUP_ID_LENGTH } from './core/group-advertisement.js'
import { areCommands, encodeCommands } from './entry-encoder.js'

/** Which group a server is in. A recovery that gives up lost voters makes a new epoch, which ends the old one. */
export interface RaftGroup {
  /** Random, made at the founding; '' for a server that no group has taken in yet. */
  readonly groupId: string
  readonly epoch: number
}

/** Epoch of a newly founded group. */
export const FIRST_EPOCH = 1

export const NO_GROUP: RaftGroup = { groupId: '', epoch: 0 }

/** The first record of a server's life in a group. `start` is the snapshot metadata that the log begins with. */
export interface GroupRecord extends RaftGroup {
  readonly node: NodeId
  readonly start: SnapshotMetadata
}

export interface SnapshotPiece {
  readonly metadata: SnapshotMetadata
  /** 0 begins a new snapshot. */
  readonly offset: number
  readonly data: Uint8Array
  readonly last: boolean
  /**
   * True for a leader's snapshot, which replaces the whole log. A local snapshot replaces only the entries that it
   * covers.
   */
  readonly replacesLog: boolean
}

/** Bytes of entries in one record. */
const ENTRIES_RECORD_BYTES = 128 * 1024
const MAX_PIECE_BYTES = 200 * 1024
/** Size of the pieces that a snapshot is journalled and sent in. */
export const SNAPSHOT_PIECE_BYTES = 96 * 1024

export function groupToRecord({ groupId, epoch, node, start }: GroupRecord): Uint8Array {
  return encodeMessage([MessageType.raftGroup, groupId, epoch, node, snapshotMetadataToTuple(start)])
}

export function groupFromTuple(tuple: WireTuple): GroupRecord {
  const fields = expectTuple(tuple, 5, 'raft_group')
  return {
    groupId: expectString(fields[1], MAX_GROUP_ID_LENGTH, 'raft_group.id'),
    epoch: expectUint(fields[2], 'raft_group.epoch'),
    node: expectString(fields[3], 160, 'raft_group.node'),
    start: snapshotMetadataFromTuple(fields[4]),
  }
}

/** Only a copy that has never been current has the third field. Versions before 0.10.0 neither write nor read it. */
export function hardStateToRecord(hardState: HardState, isFilling = false): Uint8Array {
  return encodeMessage([MessageType.raftHardState, hardStateToTuple(hardState), ...(isFilling ? [true] : [])])
}

export function hardStateFromRecord(tuple: WireTuple): { hardState: HardState; isFilling: boolean } {
  const fields = expectTuple(tuple, 2, 'raft_hard_state')
  return {
    hardState: hardStateFromTuple(fields[1]),
    isFilling: fields.length > 2 && expectBoolean(fields[2], 'raft_hard_state.is_filling'),
  }
}

export function entriesToRecords(entries: readonly Entry[]): Uint8Array[] {
  const records: Uint8Array[] = []
  let start = 0
  let bytes = 0
  for (let at = 0; at < entries.length; at++) {
    const size = entryBytes(entries[at]!)
    if (at > start && bytes + size > ENTRIES_RECORD_BYTES) {
      records.push(entriesToRecord(entries.slice(start, at)))
      start = at
      bytes = 0
    }
    bytes += size
  }
  if (start < entries.length) records.push(entriesToRecord(start === 0 ? entries : entries.slice(start)))
  return records
}

function entriesToRecord(entries: readonly Entry[]): Uint8Array {
  if (areCommands(entries)) return encodeCommands(entries)
  return encodeMessage([MessageType.raftEntries, entries.map(entryToTuple)])
}

export function entriesFromTuple(tuple: WireTuple): Entry[] {
  const list = expectTuple(expectTuple(tuple, 2, 'raft_entries')[1], 1, 'raft_entries')
  return list.map(entryFromTuple)
}

export function pieceToRecord({ metadata, offset, data, last, replacesLog }: SnapshotPiece): Uint8Array {
  return encodeMessage([
    MessageType.raftSnapshot,
    snapshotMetadataToTuple(metadata),
    offset,
    data,
    last,
    replacesLog,
  ])
}

export function pieceFromTuple(tuple: WireTuple): SnapshotPiece {
  const fields = expectTuple(tuple, 6, 'raft_snapshot')
  return {
    metadata: snapshotMetadataFromTuple(fields[1]),
    offset: expectUint(fields[2], 'raft_snapshot.offset'),
    data: expectBytes(fields[3], MAX_PIECE_BYTES, 'raft_snapshot.data'),
    last: expectBoolean(fields[4], 'raft_snapshot.last'),
    replacesLog: expectBoolean(fields[5], 'raft_snapshot.replaces_log'),
  }
}
