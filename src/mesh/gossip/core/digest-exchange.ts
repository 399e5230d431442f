import { encodeMessage } from '../../../base/codec/encode.js'
import type { WireTuple } from '../../../base/codec/wire-value.js'
import { FrameError } from '../../../base/model/errors.js'
import type { Partition } from '../../../state/partition/partition.js'
import {
  BucketStep,
  bucketsFromTuple,
  bucketsOf,
  bucketsToTuple,
  type PartitionBytes,
  withoutEqualBuckets,
} from './digest-buckets.js'
import { collectParts, type KnownRows, knownRows, RowParts } from './digest-parts.js'
import {
  type DigestFlags,
  type DigestMessage,
  type DigestRow,
  digestToTuple,
  type LoadStage,
  type PartitionRows,
  rowsInParts,
} from './messages.js'
import type { Peer } from './peer.js'

export interface DigestExchangePorts {
  readonly partitions: ReadonlyMap<string, Partition>
  hasTiers(): boolean
  stage(): LoadStage
  /** Whether the peer must wait for this server's digest. `resume` sends it later. */
  withholds(peer: Peer): boolean
  /** The deltas that this server has taken from the peer's link. */
  received(peer: Peer): number
}

/** Sends and receives digests: whole in a flat mesh, and by buckets in one with tiers. */
export class DigestExchange {
  private readonly known: KnownRows

  constructor(private readonly ports: DigestExchangePorts) {
    this.known = knownRows(ports.partitions)
  }

  /** A digest that cannot leave at once also stands for those that become due while it waits. */
  send(peer: Peer, flags: DigestFlags): void {
    const { afterGap = false, wantsReply = false } = peer.dueDigest ?? {}
    peer.dueDigest = { afterGap: afterGap || flags.afterGap, wantsReply: wantsReply || flags.wantsReply }
    this.resume(peer)
  }

  /** Sends or offers the digest that is due, if there is one. */
  resume(peer: Peer): void {
    if (peer.dueDigest === undefined || peer.isDigestOffered || this.ports.withholds(peer)) return
    peer.isDigestOffered = peer.takesBuckets && this.ports.hasTiers()
    if (peer.isDigestOffered) post(peer, bucketsToTuple(BucketStep.offer, []))
    else this.sendRows(peer, this.digest())
  }

  /** A peer that is not loaded may be waiting for this server's stage to change, so it does not wait for the next round. */
  tellStage(peer: Peer): void {
    const isOutdated = peer.toldStage !== undefined && peer.toldStage !== this.ports.stage()
    if (peer.stage !== 'loaded' && isOutdated) this.send(peer, { afterGap: false, wantsReply: false })
  }

  /** Returns the whole digest once its last part has come. */
  collect(peer: Peer, message: DigestMessage): DigestMessage | undefined {
    return collectParts(peer, message, this.known)
  }

  /** @throws FrameError */
  onBuckets(peer: Peer, tuple: WireTuple): void {
    const { partitions, step } = bucketsFromTuple(tuple)
    if (step === BucketStep.offer) this.onOffer(peer)
    else if (step === BucketStep.hashes) this.onHashes(peer, partitions)
    else this.onEqual(peer, partitions)
  }

  /** The rows are kept as they were hashed, since this server's vector may move on before the answer comes. */
  private onOffer(peer: Peer): void {
    peer.buckets = bucketsOf(this.digest())
    const hashes = [...peer.buckets].map(([partition, { hashes: bytes }]) => ({ partition, bytes }))
    post(peer, bucketsToTuple(BucketStep.hashes, hashes))
  }

  private onHashes(peer: Peer, hashes: readonly PartitionBytes[]): void {
    if (!peer.isDigestOffered) throw new FrameError('buckets: no digest was offered')
    peer.isDigestOffered = false
    const { equal, rest } = withoutEqualBuckets(this.digest(), hashes)
    post(peer, bucketsToTuple(BucketStep.equal, equal))
    this.sendRows(peer, rest)
  }

  private onEqual(peer: Peer, equal: readonly PartitionBytes[]): void {
    const parts = new RowParts<DigestRow>(this.known)
    for (const { bytes, partition } of equal) {
      const buckets = peer.buckets?.get(partition)
      if (buckets?.count !== bytes.length) throw new FrameError('buckets: these were not hashed')
      parts.add([{ partition, rows: buckets.rowsWhere(bytes, 1) }])
    }
    peer.digestParts = parts
    peer.buckets = undefined
  }

  private sendRows(peer: Peer, partitions: readonly PartitionRows<DigestRow>[]): void {
    peer.toldStage = this.ports.stage()
    const flags = { ...peer.dueDigest!, stage: peer.toldStage }
    peer.dueDigest = undefined
    const received = this.ports.received(peer)
    const parts = rowsInParts(partitions)
    for (const [position, part] of parts.entries())
      post(peer, digestToTuple({ ...flags, received, partitions: part, more: position < parts.length - 1 }))
  }

  private digest(): PartitionRows<DigestRow>[] {
    return [...this.ports.partitions.values()].map((partition) => ({
      partition: partition.name,
      rows: partition
        .replicas()
        .map(({ replica, known, horizon }) => ({ replica, sequence: known, horizon })),
    }))
  }
}

function post(peer: Peer, tuple: WireTuple): void {
  peer.link.sendControl(encodeMessage(tuple))
}
