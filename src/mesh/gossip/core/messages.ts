import {
  expectArray,
  expectBoolean,
  expectInteger,
  expectString,
  expectTuple,
  expectUint,
} from '../../../base/codec/expect.js'
import { MessageType } from '../../../base/codec/message-type.js'
import { inParts } from '../../../base/codec/row-parts.js'
import type { WireTuple, WireValue } from '../../../base/codec/wire-value.js'
import { FrameError } from '../../../base/model/errors.js'
import {
  isReplicaId,
  MAX_SERVER_ID_LENGTH,
  type ReplicaId,
  serverOfReplica,
} from '../../../base/model/identity.js'
import {
  advertisementFromValue,
  advertisementToValue,
  type GroupAdvertisement,
} from '../../../consensus/group/core/group-advertisement.js'
import { MAX_PARTITION_LENGTH, MAX_REPLICA_LENGTH } from '../../../state/model/limits.js'
import { type Stance, stanceFromValue, stanceToValue } from './tier.js'

/** Most partitions that a digest may name. */
export const MAX_PARTITIONS = 1024
/** Most replicas of one partition that a digest, acknowledgement or checksum message may name. */
export const MAX_REPLICAS = 4096
/** Rows (and partitions) that one message carries; what has more is sent as several, each below the size cap. */
export const ROWS_PER_MESSAGE = 1024
/** Most rows that the parts of one digest may have together. */
export const MAX_DIGEST_ROWS = 65_536
/** Most servers that a heartbeat may name. */
export const MAX_SERVERS = 1024

/** The sequence number up to which a server has the writes of one replica. */
export interface ReplicaRow {
  readonly replica: ReplicaId
  readonly sequence: number
}

export interface DigestRow extends ReplicaRow {
  /** See `ReplicaState.horizon`. */
  readonly horizon: number
}

export interface ChecksumRow extends ReplicaRow {
  /** The checksum of the replica's cells at `sequence`, as a signed 32-bit integer. */
  readonly checksum: number
}

export interface PartitionRows<Row extends ReplicaRow = ReplicaRow> {
  readonly partition: string
  readonly rows: readonly Row[]
}

/** On the wire, every kind of row is a replica, a sequence number and one extra integer. */
export interface RowFormat<Row> {
  extraOf(row: Row): number
  fromWire(replica: ReplicaId, sequence: number, extra: number): Row
}

export const SEQUENCE_ROW: RowFormat<ReplicaRow> = {
  extraOf: () => 0,
  fromWire: (replica, sequence) => ({ replica, sequence }),
}

export const DIGEST_ROW: RowFormat<DigestRow> = {
  extraOf: ({ horizon }) => horizon,
  fromWire: (replica, sequence, horizon) => ({ replica, sequence, horizon }),
}

export const CHECKSUM_ROW: RowFormat<ChecksumRow> = {
  extraOf: ({ checksum }) => checksum,
  fromWire: (replica, sequence, checksum) => ({ replica, sequence, checksum }),
}

/**
 * How far the sender of a digest has loaded its mesh since it started (mesh/membership/core/load-watch.ts).
 *
 * - 'loaded': it has. Releases that name no stage are taken to be loaded.
 * - 'fed': it is loading from a peer that is loaded.
 * - 'stranded': it is new, and has lost that peer halfway, or cannot reach a server that may have the data.
 * - 'searching': it has no such peer yet, but may get one.
 * - 'unaided': it has no prospect of one.
 */
export type LoadStage = (typeof LOAD_STAGES)[number]

const LOAD_STAGES = ['loaded', 'fed', 'stranded', 'searching', 'unaided'] as const

/**
 * The version vectors of the sender. `received` counts the deltas that the sender has taken from this
 * link. By it the other side distinguishes a lost delta from one that is still on its way.
 */
export interface DigestMessage {
  readonly partitions: readonly PartitionRows<DigestRow>[]
  readonly received: number
  /** The sender refused a delta because of a gap, so this digest overrides higher positions assumed for it. */
  readonly afterGap: boolean
  /** The other side should answer with its own digest. */
  readonly wantsReply: boolean
  /** Further parts follow; the digest means something only when all have come. */
  readonly more: boolean
  /** The default is 'loaded'. */
  readonly stage?: LoadStage
}

export type DigestFlags = Pick<DigestMessage, 'afterGap' | 'wantsReply'>

/** The sequence numbers up to which each replica's writes are durable in the journal of `server`. */
export interface AcknowledgeMessage {
  readonly server: string
  readonly partitions: readonly PartitionRows[]
}

/** The newest heartbeat of a server that the sender knows of, first or second hand. */
export interface Heartbeat {
  readonly server: string
  readonly replica: ReplicaId
  /** Counts the starts of that replica, so that heartbeats grow across restarts. */
  readonly starts: number
  readonly beat: number
}

export interface HeartbeatMessage {
  readonly signs: readonly Heartbeat[]
  /** Servers that the sender is linked with. */
  readonly linked: readonly string[]
  /** The sender's mesh time: see mesh-time.ts. */
  readonly timeMs: number
  /** The strong group of the sender. */
  readonly group?: GroupAdvertisement | undefined
  /** Absent in a flat mesh. It is sent only together with `group`. */
  readonly stance?: Stance
}

export interface ChecksumsMessage {
  readonly partitions: readonly PartitionRows<ChecksumRow>[]
}

export interface RepairRequest {
  readonly partition: string
  readonly replica: ReplicaId
}

export function digestToTuple(message: DigestMessage): WireTuple {
  const { received, afterGap, wantsReply, more, partitions, stage = 'loaded' } = message
  const tuple = [MessageType.digest, received, afterGap, wantsReply, rowsToTuple(partitions, DIGEST_ROW)]
  if (stage !== 'loaded') return [...tuple, more, LOAD_STAGES.indexOf(stage)]
  return more ? [...tuple, true] : tuple
}

export function digestFromTuple(tuple: WireTuple): DigestMessage {
  const fields = expectTuple(tuple, 5, 'digest')
  return {
    received: expectUint(fields[1], 'digest.received'),
    afterGap: expectBoolean(fields[2], 'digest.after_gap'),
    wantsReply: expectBoolean(fields[3], 'digest.wants_reply'),
    partitions: rowsFromTuple(fields[4], DIGEST_ROW),
    more: fields.length > 5 && expectBoolean(fields[5], 'digest.more'),
    ...(fields.length > 6 && { stage: LOAD_STAGES[expectUint(fields[6], 'digest.stage')] ?? 'unaided' }),
  }
}

export function acknowledgeToTuple(message: AcknowledgeMessage): WireTuple {
  return [MessageType.acknowledge, message.server, rowsToTuple(message.partitions, SEQUENCE_ROW)]
}

export function acknowledgeFromTuple(tuple: WireTuple): AcknowledgeMessage {
  const fields = expectTuple(tuple, 3, 'acknowledge')
  return {
    server: expectString(fields[1], MAX_SERVER_ID_LENGTH, 'acknowledge.server'),
    partitions: rowsFromTuple(fields[2], SEQUENCE_ROW),
  }
}

export function heartbeatToTuple(message: HeartbeatMessage): WireTuple {
  const signs = message.signs.map(({ server, replica, starts, beat }) => [server, replica, starts, beat])
  const tuple = [MessageType.heartbeat, signs, [...message.linked], message.timeMs]
  const { group, stance } = message
  return group ? [...tuple, advertisementToValue(group), ...(stance ? [stanceToValue(stance)] : [])] : tuple
}

export function heartbeatFromTuple(tuple: WireTuple): HeartbeatMessage {
  const fields = expectTuple(tuple, 4, 'heartbeat')
  const signs = expectArray(fields[1], MAX_SERVERS, 'heartbeat.signs').map((value): Heartbeat => {
    const sign = expectTuple(value, 4, 'heartbeat.sign')
    const server = expectString(sign[0], MAX_SERVER_ID_LENGTH, 'heartbeat.server')
    const replica = expectReplica(sign[1], 'heartbeat.replica')
    if (serverOfReplica(replica) !== server) throw new FrameError(`heartbeat: ${replica} is not of ${server}`)
    const starts = expectUint(sign[2], 'heartbeat.starts')
    return { server, replica, starts, beat: expectUint(sign[3], 'heartbeat.beat') }
  })
  const linked = expectArray(fields[2], MAX_SERVERS, 'heartbeat.linked')
  return {
    signs,
    linked: linked.map((value) => expectString(value, MAX_SERVER_ID_LENGTH, 'heartbeat.linked')),
    timeMs: expectUint(fields[3], 'heartbeat.time'),
    group: fields.length > 4 ? advertisementFromValue(fields[4]) : undefined,
    ...(fields.length > 5 && { stance: stanceFromValue(fields[5]) }),
  }
}

export function checksumsToTuple(message: ChecksumsMessage): WireTuple {
  return [MessageType.checksums, rowsToTuple(message.partitions, CHECKSUM_ROW)]
}

export function checksumsFromTuple(tuple: WireTuple): ChecksumsMessage {
  return { partitions: rowsFromTuple(expectTuple(tuple, 2, 'checksums')[1], CHECKSUM_ROW) }
}

export function repairRequestToTuple(message: RepairRequest): WireTuple {
  return [MessageType.repairRequest, message.partition, message.replica]
}

export function repairRequestFromTuple(tuple: WireTuple): RepairRequest {
  const fields = expectTuple(tuple, 3, 'repair_request')
  return {
    partition: expectString(fields[1], MAX_PARTITION_LENGTH, 'repair_request.partition'),
    replica: expectReplica(fields[2], 'repair_request.replica'),
  }
}

/** Cuts a list so that each part fits one message. */
export function rowsInParts<Row extends ReplicaRow>(
  partitions: readonly PartitionRows<Row>[],
): PartitionRows<Row>[][] {
  return inParts(partitions, ROWS_PER_MESSAGE)
}

/** @throws FrameError unless shaped like a replica id. */
export function expectReplica(value: WireValue | undefined, field: string): ReplicaId {
  const text = expectString(value, MAX_REPLICA_LENGTH, field)
  if (!isReplicaId(text)) throw new FrameError(`${field}: not a replica id`)
  return text
}

export function rowsToTuple<Row extends ReplicaRow>(
  partitions: readonly PartitionRows<Row>[],
  format: RowFormat<Row>,
): WireValue {
  return partitions.map(({ partition, rows }) => [
    partition,
    rows.map((row) => [row.replica, row.sequence, format.extraOf(row)]),
  ])
}

/** @throws FrameError */
export function rowsFromTuple<Row extends ReplicaRow>(
  value: WireValue | undefined,
  format: RowFormat<Row>,
  maxRows = MAX_REPLICAS,
): PartitionRows<Row>[] {
  const seen = new Set<string>()
  return expectArray(value, MAX_PARTITIONS, 'partitions').map((entry) => {
    const fields = expectTuple(entry, 2, 'partition')
    const partition = expectString(fields[0], MAX_PARTITION_LENGTH, 'partition.name')
    if (seen.has(partition)) throw new FrameError(`partition ${partition} named twice`)
    seen.add(partition)
    const rows = expectArray(fields[1], maxRows, 'partition.rows').map((row) => {
      const parts = expectTuple(row, 3, 'row')
      return format.fromWire(
        expectReplica(parts[0], 'row.replica'),
        expectUint(parts[1], 'row.first'),
        expectInteger(parts[2], 'row.second'),
      )
    })
    return { partition, rows }
  })
}
