import { encodeMessage } from '../../base/codec/encode.js'
import { expectArray, expectBoolean, expectString, expectTuple, expectUint } from '../../base/codec/expect.js'
import { MessageType } from '../../base/codec/message-type.js'
import { MAX_PARTED_BYTES, type WireTuple, type WireValue } from '../../base/codec/wire-value.js'
import type { ReplicaId } from '../../base/model/identity.js'
import type { DirectoryPlace } from '../../base/ports/environment.js'
import { cellFromTuple, cellToTuple } from '../../state/codec/delta-codec.js'
import type { Cell } from '../../state/model/cell.js'
import { MAX_DELTA_CELLS, MAX_PARTITION_LENGTH, MAX_REPLICA_LENGTH } from '../../state/model/limits.js'

const MAX_PLACE_PART_LENGTH = 64
/**
 * The most replicas listed in `elsewhere`. Each results from someone copying the directory; the oldest are dropped
 * first.
 */
export const MAX_ELSEWHERE = 64

/** Which replica this server writes as, and how often that replica has been started. */
export interface Incarnation {
  readonly replica: ReplicaId
  readonly starts: number
  /** Where the data directory was. Undefined for a memory-only server and in records of older versions. */
  readonly place?: DirectoryPlace | undefined
  /** Replicas of this server that a process on another data directory may still write. */
  readonly elsewhere?: readonly ReplicaId[]
}

/** The incarnation as the journal has it. */
export interface IncarnationRecord extends Incarnation {
  /** How long the server had run in all its starts; undefined in records of versions that did not count it. */
  readonly ranMs: number | undefined
}

/** Own writes that are durable but have no number yet. They are changes, not totals: each counts once. */
export interface UnnumberedWrites {
  readonly partition: string
  /** As whom the server wrote when it journalled them. */
  readonly replica: ReplicaId
  readonly cells: readonly Cell[]
}

export function incarnationToTuple(incarnation: Incarnation, ranMs: number): WireTuple {
  const { replica, starts, place, elsewhere = [] } = incarnation
  const tuple: WireTuple = [MessageType.incarnation, replica, starts, ranMs]
  if (!place) return tuple
  const { adapters = '', born, machine, node } = place
  return [...tuple, [machine, node, born, adapters], [...elsewhere]]
}

export function incarnationFromTuple(tuple: WireTuple): IncarnationRecord {
  const fields = expectTuple(tuple, 3, 'incarnation')
  const incarnation = {
    replica: expectString(fields[1], MAX_REPLICA_LENGTH, 'incarnation.replica'),
    starts: expectUint(fields[2], 'incarnation.starts'),
    ranMs: fields.length > 3 ? expectUint(fields[3], 'incarnation.ran') : undefined,
  }
  if (fields[4] === undefined) return incarnation
  const elsewhere = expectArray(fields[5] ?? [], MAX_ELSEWHERE, 'incarnation.elsewhere').map((replica) =>
    expectString(replica, MAX_REPLICA_LENGTH, 'incarnation.elsewhere'),
  )
  return { ...incarnation, place: placeFromTuple(fields[4]), elsewhere }
}

function placeFromTuple(value: WireValue): DirectoryPlace {
  const parts = expectTuple(value, 3, 'incarnation.place')
  const [machine, node, born, adapters = ''] = parts.map((part) =>
    expectString(part, MAX_PLACE_PART_LENGTH, 'incarnation.place'),
  )
  return { machine: machine!, node: node!, born: born!, adapters }
}

/**
 * Encodes unnumbered writes for the journal. With a large batch the result exceeds one record and must be split into
 * parts.
 */
export function encodeUnnumbered({ partition, replica, cells }: UnnumberedWrites): Uint8Array {
  const tuple: WireTuple = [MessageType.unnumbered, partition, replica, cells.map(cellToTuple)]
  return encodeMessage(tuple, MAX_PARTED_BYTES)
}

export function unnumberedFromTuple(tuple: WireTuple): UnnumberedWrites {
  const fields = expectTuple(tuple, 4, 'unnumbered')
  return {
    partition: expectString(fields[1], MAX_PARTITION_LENGTH, 'unnumbered.partition'),
    replica: expectString(fields[2], MAX_REPLICA_LENGTH, 'unnumbered.replica'),
    cells: expectArray(fields[3], MAX_DELTA_CELLS, 'unnumbered.cells').map(cellFromTuple),
  }
}

/**
 * Records that the server hosts a partition or, if `keeps` is set, has dropped all of it except the cells of that
 * replica, its own.
 */
export interface HostingRecord {
  readonly partition: string
  readonly keeps: ReplicaId | undefined
  /** Whether the partition is hosted only to hand over stranded rights; see `Partitions.visited`. */
  readonly isVisit: boolean
}

export function hostingToTuple({ partition, keeps = '', isVisit }: HostingRecord): WireTuple {
  return [MessageType.hosting, partition, keeps, isVisit]
}

export function hostingFromTuple(tuple: WireTuple): HostingRecord {
  const fields = expectTuple(tuple, 3, 'hosting')
  const keeps = expectString(fields[2], MAX_REPLICA_LENGTH, 'hosting.keeps')
  return {
    partition: expectString(fields[1], MAX_PARTITION_LENGTH, 'hosting.partition'),
    keeps: keeps === '' ? undefined : keeps,
    isVisit: fields.length > 3 && expectBoolean(fields[3], 'hosting.is_visit'),
  }
}

/**
 * Says that the deltas next to it contain the partition's oldest unnumbered records, `records` of them. Only earlier versions
 * wrote it.
 */
export interface NumberedMark {
  readonly partition: string
  readonly records: number
  /** Only records of this replica are meant. Undefined in marks of older versions: then those of all. */
  readonly replica?: ReplicaId | undefined
}

export function numberedFromTuple(tuple: WireTuple): NumberedMark {
  const fields = expectTuple(tuple, 3, 'numbered')
  return {
    partition: expectString(fields[1], MAX_PARTITION_LENGTH, 'numbered.partition'),
    records: expectUint(fields[2], 'numbered.records'),
    replica:
      fields[3] === undefined ? undefined : expectString(fields[3], MAX_REPLICA_LENGTH, 'numbered.replica'),
  }
}
