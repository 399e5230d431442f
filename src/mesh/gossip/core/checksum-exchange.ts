import { encodeMessage } from '../../../base/codec/encode.js'
import { expectBytesOf, expectTuple } from '../../../base/codec/expect.js'
import { MessageType } from '../../../base/codec/message-type.js'
import type { WireTuple } from '../../../base/codec/wire-value.js'
import { type ReplicaId, serverOfReplica } from '../../../base/model/identity.js'
import { sameBytes } from '../../../base/util/same-bytes.js'
import type { Delta } from '../../../state/model/cell.js'
import type { Partition } from '../../../state/partition/partition.js'
import { isExact } from '../../../state/partition/replica-state.js'
import type { AlteredCells } from './cell-check.js'
import { Buckets, HASH_BYTES } from './digest-buckets.js'
import {
  CHECKSUM_ROW,
  type ChecksumRow,
  type ChecksumsMessage,
  checksumsToTuple,
  type PartitionRows,
  type RepairRequest,
  repairRequestToTuple,
  rowsInParts,
} from './messages.js'
import { MAX_REPAIRS_WAITING, type Peer, type Topic } from './peer.js'
import type { ReplicatorPorts } from './ports.js'
import { Repairs } from './repairs.js'

/**
 * Detects servers whose version vectors are equal but whose cells differ, and repairs them from the correct copy
 * (invariant S1). Servers compare a checksum of each replica's cells. Each server also scans its own cells, since
 * memory corruption can change a cell without updating the checksum. Pure: no time and no IO.
 */
export class ChecksumExchange {
  private readonly repairs = new Repairs()

  constructor(
    private readonly ports: ReplicatorPorts,
    private readonly peers: ReadonlyMap<string, Peer>,
    /** Sends a peer what it lacks or has requested. */
    private readonly pump: (peer: Peer) => void,
  ) {}

  /** Begins a round of comparisons. Returns whether this edge must ask all its hubs, because one has differed. */
  nextRound(): boolean {
    return this.repairs.nextRound()
  }

  /** Sends the checksums of this server to a peer. */
  send(peer: Peer): void {
    for (const part of rowsInParts(this.rowsFor(peer)))
      peer.link.sendControl(encodeMessage(checksumsToTuple({ partitions: part })))
  }

  /** With tiers a server sends only a hash of its checksums. The peer answers with its own if they differ. */
  sendHash(peer: Peer): void {
    peer.link.sendControl(encodeMessage([MessageType.checksumsHash, this.hashFor(peer)]))
  }

  /** @throws FrameError */
  onHash(peer: Peer, tuple: WireTuple): void {
    const theirs = expectBytesOf(expectTuple(tuple, 2, 'checksums_hash')[1], HASH_BYTES, 'checksums_hash')
    if (!sameBytes(theirs, this.hashFor(peer))) this.send(peer)
  }

  private hashFor(peer: Peer): Uint8Array {
    const rows = this.rowsFor(peer).flatMap((partition) =>
      partition.rows.filter(({ sequence }) => sequence > 0),
    )
    return new Buckets(rows, CHECKSUM_ROW, 1).hashes
  }

  private rowsFor(peer: Peer): PartitionRows<ChecksumRow>[] {
    const partitions = [...this.ports.partitions.values()].filter(({ name }) => peer.hosts(name))
    return partitions.map((partition) => ({
      partition: partition.name,
      rows: partition
        .replicas()
        .filter((state) => isExact(state) && !this.repairs.isAltered(partition.name, state.replica))
        .map(({ replica, known, checksum }) => ({ replica, sequence: known, checksum })),
    }))
  }

  onChecksums(peer: Peer, message: ChecksumsMessage): void {
    for (const { partition: name, rows } of message.partitions) {
      const partition = this.ports.partitions.get(name)
      if (!partition || !peer.hosts(name)) continue
      for (const row of rows) {
        const state = partition.replica(row.replica)
        if (!state || !isExact(state) || state.known !== row.sequence) continue
        const isEqual = this.repairs.unalteredSum(name, row.replica, state.checksum) === row.checksum
        if (isEqual && !this.repairs.isAltered(name, row.replica)) continue
        if (!isEqual) this.ports.mismatch(peer.server, name, row.replica)
        this.repair(peer, partition, row, isEqual, (row.checksum - state.checksum) | 0)
      }
    }
  }

  /**
   * Handles cells that a scan found inconsistent with their running checksum. The checksum is reset to match the
   * actual cells, so that it stays correct while they change and are repaired.
   */
  cellsAltered(altered: readonly AlteredCells[]): void {
    for (const { partition, replica, sum } of altered) {
      const state = partition.replica(replica)!
      this.repairs.found(partition.name, replica, state.checksum - sum)
      state.checksum = sum
      this.ports.mismatch(this.ports.serverId, partition.name, replica)
    }
  }

  /** The checksum of a replica's cells, unsigned. Undefined unless they are exactly those at that number, and unaltered. */
  sumAt({ partition, replica }: Topic, number: number): number | undefined {
    const state = this.ports.partitions.get(partition)?.replica(replica)
    const isThere = state?.known === number && isExact(state) && !this.repairs.isAltered(partition, replica)
    return isThere ? state.checksum >>> 0 : undefined
  }

  /** Requests a peer's cells of a replica, to join them with those that are here: see `FormerSums` and `SignedSums`. */
  requestCopy(peer: Peer, partition: string, replica: ReplicaId): void {
    const known = this.ports.partitions.get(partition)?.known(replica) ?? 0
    if (!this.repairs.expect(peer.server, partition, replica, known)) return
    peer.link.sendControl(encodeMessage(repairRequestToTuple({ partition, replica })))
  }

  private repair(
    peer: Peer,
    partition: Partition,
    { replica, sequence: number, checksum }: ChecksumRow,
    isEqual: boolean,
    difference: number,
  ): void {
    const { name } = partition
    const isOwn = replica === partition.ownReplica.replica
    const writer = this.writerOf(partition, replica)
    const verdict = this.repairs.judge({
      partition: name,
      replica,
      isEqual,
      isOwn,
      writer,
      peer: peer.server,
      isSigned: this.ports.signedSumAt?.({ partition: name, replica }, number) === checksum >>> 0,
      ...(this.ports.tiers?.place().tier === 'edge' && { difference }),
    })
    if (verdict.type === 'undecided') this.ports.undecidedMismatch(peer.server, name, replica)
    if (verdict.type !== 'request') return
    const source = this.peers.get(verdict.from)
    const known = partition.known(replica)
    if (!source || !this.repairs.request(verdict.from, name, replica, known)) return
    source.link.sendControl(encodeMessage(repairRequestToTuple({ partition: name, replica })))
  }

  /** The linked server that writes as a replica: not of a former incarnation, whose cells it has from others. */
  private writerOf(partition: Partition, replica: ReplicaId): string | undefined {
    const server = serverOfReplica(replica)
    if (!this.peers.has(server)) return undefined
    const isFormer = partition
      .replicas()
      .some((other) => serverOfReplica(other.replica) === server && other.replica > replica)
    return isFormer ? undefined : server
  }

  onRepairRequest(peer: Peer, request: RepairRequest): void {
    if (this.ports.observes) return
    if (!this.ports.partitions.get(request.partition)?.replica(request.replica)) return
    const waiting = peer.repairs.some(
      ({ partition, replica }) => partition === request.partition && replica === request.replica,
    )
    if (waiting || peer.repairs.length >= MAX_REPAIRS_WAITING) return
    peer.repairs.push({ ...request, from: 0 })
    this.pump(peer)
  }

  /** Whether this repair delta was requested from that peer. No other delta may overwrite known writes. */
  accepts(peer: Peer, { partition, replica }: Delta): boolean {
    return this.repairs.accepts(peer.server, partition, replica)
  }

  /** A delta of a repair has been merged. */
  repaired({ partition, replica, to }: Delta): void {
    if (this.repairs.merged(partition, replica, to)) this.ports.reports?.repaired?.(partition, replica)
  }

  /**
   * Restores this server's own cells from a repair delta. They were corrupted only in memory, and the journal still
   * holds them as written.
   */
  restoreOwn(partition: Partition, delta: Delta): void {
    partition.restoreOwn(delta)
    this.repaired(delta)
  }

  linkDown(server: string): void {
    this.repairs.linkDown(server)
  }
}
