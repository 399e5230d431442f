import type { ReplicaId } from '../../../base/model/identity.js'
import { topicKey } from './acknowledgements.js'
import { MAX_REPAIRS_WAITING } from './peer.js'

/** Equal vectors and unequal checksums of one replica, here and at a peer. */
export interface Mismatch {
  readonly partition: string
  readonly replica: ReplicaId
  /** The peer's checksum equals the one that the local cells had before any corruption. */
  readonly isEqual: boolean
  readonly peer: string
  /** This server writes as the replica. */
  readonly isOwn: boolean
  /** The linked server that writes as the replica now; undefined when there is none. */
  readonly writer: string | undefined
  /** The peer's checksum is the one that the writer has signed. */
  readonly isSigned?: boolean
  /** Set on an edge: the peer's checksum minus the local one, which later writes leave unchanged. */
  readonly difference?: number | undefined
}

interface AwaitedRepair {
  readonly server: string
  readonly upTo: number
}

export type RepairVerdict =
  /** Either copy could be correct. The mismatch is reported, and neither copy is changed. */
  | { readonly type: 'undecided' }
  /** The copy here is right; the peer requests it. */
  | { readonly type: 'keep' }
  /** The copy here is wrong, or may be: request the cells of the replica from that server. */
  | { readonly type: 'request'; readonly from: string }

/**
 * Decides which of two unequal copies of a replica's cells is correct (invariant S1). The copy on the server that
 * writes the replica wins. Without that server, a copy that does not match its own running checksum is wrong. If
 * both match theirs, the copy whose checksum the writer has signed wins. An edge gets no signatures and may never be
 * linked with the writer, so it yields to two hubs that agree in one round. Otherwise the mismatch is undecidable and
 * nothing is merged. A repair is accepted only from the server that was asked for it.
 */
export class Repairs {
  /**
   * For each topic with corrupted local cells, the running checksum minus the recomputed one. There is at most one
   * row per replica, and a repair removes it.
   */
  private readonly altered = new Map<string, number>()
  /**
   * The outstanding repair requests by topic, at most MAX_REPAIRS_WAITING. Losing a link removes that server's
   * entries.
   */
  private readonly awaited = new Map<string, AwaitedRepair>()
  /** For each topic, the last hub whose checksum differed from this edge's. A repair, the end of its link or the next round removes it. */
  private readonly dissents = new Map<string, { readonly peer: string; readonly difference: number }>()

  /** Records corrupted cells. `difference` is the running checksum minus the recomputed one. */
  found(partition: string, replica: ReplicaId, difference: number): void {
    const topic = topicKey(partition, replica)
    this.altered.set(topic, ((this.altered.get(topic) ?? 0) + difference) | 0)
  }

  isAltered(partition: string, replica: ReplicaId): boolean {
    return this.altered.has(topicKey(partition, replica))
  }

  /** Returns the checksum that the cells had before memory altered them, given their present `sum`. */
  unalteredSum(partition: string, replica: ReplicaId, sum: number): number {
    return (sum + (this.altered.get(topicKey(partition, replica)) ?? 0)) | 0
  }

  judge({ partition, replica, isEqual, peer, isOwn, writer, isSigned, difference }: Mismatch): RepairVerdict {
    // Equal checksums show that the peer holds the cells as they were before the local corruption.
    if (this.isAltered(partition, replica)) {
      return isEqual || writer === peer ? { type: 'request', from: peer } : { type: 'undecided' }
    }
    if (isOwn) return { type: 'keep' }
    if (writer !== undefined) return { type: 'request', from: writer }
    if (isSigned) return { type: 'request', from: peer }
    if (difference === undefined) return { type: 'undecided' }
    const topic = topicKey(partition, replica)
    const earlier = this.dissents.get(topic)
    this.dissents.set(topic, { peer, difference })
    const isOutvoted = earlier?.difference === difference && earlier.peer !== peer
    return isOutvoted ? { type: 'request', from: peer } : { type: 'undecided' }
  }

  /** Forgets what hubs have said, since they may have been repaired meanwhile. Returns whether any had differed. */
  nextRound(): boolean {
    const wasDisputed = this.dissents.size > 0
    this.dissents.clear()
    return wasDisputed
  }

  /**
   * Registers a repair request up to sequence number `known`. Returns false if it is already outstanding, or too
   * many are.
   */
  request(server: string, partition: string, replica: ReplicaId, known: number): boolean {
    return !this.accepts(server, partition, replica) && this.expect(server, partition, replica, known)
  }

  /** From now on a copy is accepted from that server alone. Returns false when too many are awaited. */
  expect(server: string, partition: string, replica: ReplicaId, known: number): boolean {
    const topic = topicKey(partition, replica)
    if (!this.awaited.has(topic) && this.awaited.size >= MAX_REPAIRS_WAITING) return false
    this.awaited.set(topic, { server, upTo: known })
    return true
  }

  accepts(server: string, partition: string, replica: ReplicaId): boolean {
    return this.awaited.get(topicKey(partition, replica))?.server === server
  }

  /**
   * Records that a repair has been merged up to `to`, and returns whether it is complete, which clears the scan's
   * finding. Writes that arrived after the request need no repair, since they arrived intact.
   */
  merged(partition: string, replica: ReplicaId, to: number): boolean {
    const topic = topicKey(partition, replica)
    const awaited = this.awaited.get(topic)
    if (awaited === undefined || to < awaited.upTo) return false
    this.awaited.delete(topic)
    this.altered.delete(topic)
    this.dissents.delete(topic)
    return true
  }

  linkDown(server: string): void {
    for (const [topic, awaited] of this.awaited) if (awaited.server === server) this.awaited.delete(topic)
    for (const [topic, { peer }] of this.dissents) if (peer === server) this.dissents.delete(topic)
  }
}
