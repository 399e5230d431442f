import { encodeMessage } from '../../../base/codec/encode.js'
import type { WireTuple } from '../../../base/codec/wire-value.js'
import { FrameError } from '../../../base/model/errors.js'
import { isReplicaId, type ReplicaId, serverOfReplica } from '../../../base/model/identity.js'
import type { Delta } from '../../../state/cell.js'
import { deltaFromTuple } from '../../../state/delta-codec.js'
import { encodeDelta } from '../../../state/delta-encoder.js'
import type { Partition, ReplicaState } from '../../../state/partition.js'
import { isExact } from '../../../state/replica-state.js'
import { isOwnMemberCell } from '../../trust/core/observer-rule.js'
import { type Acknowledgements, topicKey } from './acknowledgements.js'
import { Acknowledger } from './acknowledger.js'
import { ChecksumExchange } from './checksum-exchange.js'
import { DefinitionExchange } from './definition-exchange.js'
import { collectParts, type KnownRows, knownRows } from './digest-parts.js'
import { type AcknowledgeMessage, type DigestMessage, digestToTuple, rowsInParts } from './messages.js'
import { MAX_GAPS, Peer, type PeerLink } from './peer.js'
import type { ReplicatorPorts } from './ports.js'
import { RecentDeltas } from './recent-deltas.js'

export type { ReplicatorPorts } from './ports.js'

/** Deltas built in one turn for one peer; the rest follows on later turns, so that nothing stalls. */
const DELTAS_PER_TURN = 2

/**
 * Replication between this server and its linked peers: sends new writes at once, repairs by digests, acknowledges what
 * the journal holds, compares checksums. Message and tick in, messages out; no time, no IO.
 */
export class Replicator {
  /** Linked servers. */
  readonly peers = new Map<string, Peer>()
  /** Backends that are there: peers that store. They get what is new, and are asked for nothing else. */
  private readonly backends = new Map<string, Peer>()
  private readonly recent = new RecentDeltas()
  private readonly acknowledger: Acknowledger
  readonly checksums: ChecksumExchange
  readonly definitions: DefinitionExchange
  private readonly known: KnownRows

  /** The partitions' content must be durable: it is what a replay has found. */
  constructor(
    private readonly ports: ReplicatorPorts,
    private readonly onMerged?: (peer: Peer, delta: Delta) => void,
  ) {
    this.acknowledger = new Acknowledger(ports, this.peers)
    this.known = knownRows(ports.partitions)
    this.checksums = new ChecksumExchange(ports, this.peers, (peer) => this.pump(peer))
    this.definitions = new DefinitionExchange(ports, this.peers, (...delta) => this.takeDelta(...delta))
  }

  /** What each server's journal holds, as far as this one has heard. */
  get acknowledgements(): Acknowledgements {
    return this.acknowledger.table
  }

  /** `readsBackend`: the link goes over a backend, from which that server takes new writes as well. */
  linkUp(server: string, link: PeerLink, readsBackend = false): Peer {
    const peer = new Peer(server, link, readsBackend)
    this.peers.set(server, peer)
    this.definitions.linkChanged(server)
    this.sendDigest(peer, { afterGap: false, wantsReply: false })
    this.acknowledger.introduce(peer)
    return peer
  }

  /** No effect when a newer link to that server has taken the place of this one. */
  linkDown(server: string, link: PeerLink): void {
    if (this.peers.get(server)?.link !== link) return
    this.peers.delete(server)
    this.checksums.linkDown(server)
    this.definitions.linkChanged(server)
  }

  /** A backend is there. It gets nothing before it has shown, as any peer in a digest, what it has. */
  backendUp(name: string, link: PeerLink): Peer {
    const peer = new Peer(name, link)
    this.backends.set(name, peer)
    return peer
  }

  backendDown(peer: Peer): void {
    if (this.backends.get(peer.server) === peer) this.backends.delete(peer.server)
  }

  /** Sends a peer once more what it has of a replica, in as few deltas as possible. */
  sendAgain(peer: Peer, partition: string, replica: ReplicaId): void {
    peer.setPosition(partition, replica, 0)
    peer.markBehind(partition, replica)
    this.pump(peer)
  }

  /** The peer's link has space again. */
  drained(peer: Peer): void {
    peer.blocked = false
    this.pump(peer)
  }

  /** Own writes have become durable and visible; `encoded` are the very deltas, ready to send. */
  ownAdvanced(partition: Partition, deltas: readonly { delta: Delta; bytes: Uint8Array }[]): void {
    for (const { delta, bytes } of deltas) this.recent.add(delta, bytes)
    this.advanced(partition, partition.ownReplica, undefined)
  }

  /** The journal is durable up to `position`: acknowledge what came from others. */
  durable(position: number): void {
    this.acknowledger.durable(position)
  }

  /** A peer has reported the servers that it is linked with. */
  onLinked(peer: Peer, servers: readonly string[]): void {
    const before = peer.linked
    peer.linked = new Set(servers)
    // What it used to get from the server it lost may have been under way: ask what it lacks.
    for (const server of before) {
      if (peer.linked.has(server) || server === this.ports.serverId) continue
      this.sendDigest(peer, { afterGap: false, wantsReply: true })
      return
    }
  }

  onAcknowledge(peer: Peer, message: AcknowledgeMessage): void {
    if (!peer.isObserver || message.server === peer.server) this.acknowledger.receive(peer, message)
  }

  /** @throws FrameError */
  onDefinitionRequest(peer: Peer, hashes: readonly string[]): void {
    this.definitions.onRequest(peer, hashes)
    this.pump(peer)
  }

  /** This server hosts other partitions than before, or takes part in one again. */
  hostingChanged(): void {
    for (const peer of this.peers.values()) this.sendDigest(peer, { afterGap: false, wantsReply: true })
  }

  /** One round of anti-entropy with a random peer, and deferred resets. */
  exchangeDigests(): void {
    this.definitions.tick()
    for (const peer of this.peers.values()) {
      if (!peer.needsReset || !this.ports.canStore()) continue
      peer.needsReset = false
      this.sendDigest(peer, { afterGap: true, wantsReply: false })
    }
    const peer = this.randomPeer()
    if (!peer) return
    this.sendDigest(peer, { afterGap: false, wantsReply: true })
    this.acknowledger.remind(peer)
  }

  /** Compares checksums with a random peer. */
  exchangeChecksums(): void {
    this.acknowledger.prune()
    this.definitions.forgetLacks()
    const peer = this.randomPeer()
    if (peer?.ready) this.checksums.send(peer)
  }

  /** @throws FrameError */
  onDigest(peer: Peer, message: DigestMessage): void {
    const digest = collectParts(peer, message, this.known)
    if (!digest) return
    const inFlight = digest.received < peer.deltasSent && !digest.afterGap
    peer.hostsOnly(new Set(digest.partitions.map(({ partition }) => partition)))
    for (const { partition: name, rows } of digest.partitions) {
      const partition = this.ports.partitions.get(name)
      if (!partition) continue
      // Deltas are still on their way, so the peer will have more than its digest says: positions only rise.
      if (inFlight) peer.host(name)
      else peer.setVector(name, rows)
      const theirs = new Map(rows.map((row) => [row.replica, row]))
      const own = theirs.get(partition.ownReplica.replica)
      if (own && !peer.isObserver && Math.max(own.first, own.second) > partition.ownReplica.known) {
        this.ports.ownWritesLost(own.replica, Math.max(own.first, own.second), name)
      }
      for (const state of partition.replicas()) {
        peer.raisePosition(name, state.replica, theirs.get(state.replica)?.first ?? 0)
        if (peer.position(name, state.replica) < state.known) peer.markBehind(name, state.replica)
      }
    }
    peer.ready = true
    if (digest.wantsReply) this.sendDigest(peer, { afterGap: false, wantsReply: false })
    if (!peer.isObserver) this.ports.digestHeard(peer.server, digest)
    this.pump(peer)
  }

  /**
   * `bytes` is the encoded message, journalled as it came. A backend has no definitions of large items: the writer is
   * asked for them, or any server. @throws FrameError
   */
  onDelta(peer: Peer, tuple: WireTuple, bytes: Uint8Array): void {
    const delta = deltaFromTuple(tuple)
    if (!isReplicaId(delta.replica)) throw new FrameError('delta.replica: not a replica id')
    if (peer.isObserver && !isOwnMemberCell(peer.server, delta))
      throw new FrameError('an observer writes only its member cell')
    peer.deltasReceived += 1
    const isStored = this.backends.get(peer.server) === peer
    const source = isStored ? (this.peers.get(serverOfReplica(delta.replica)) ?? this.randomPeer()) : peer
    if (!source || !this.definitions.holds(source, delta, bytes)) this.takeDelta(peer, delta, bytes)
  }

  private takeDelta(peer: Peer, delta: Delta, bytes: Uint8Array): void {
    const partition = this.ports.partitions.get(delta.partition)
    if (!partition) this.ports.reports?.unhosted?.(peer.server, delta)
    if (!partition || partition.takes === 'nothing') return
    if (delta.repair && !this.checksums.accepts(peer, delta)) return
    if (partition.folds.isReleased(delta.replica)) return
    if (!this.ports.takes(delta.partition, delta.replica, delta.to)) return
    if (delta.replica === partition.ownReplica.replica) {
      if (delta.repair) this.checksums.restoreOwn(partition, delta)
      if (delta.horizon <= partition.ownReplica.known) return
      // Once this server writes as another replica, it needs that delta after all.
      peer.needsReset = true
      this.ports.ownWritesLost(delta.replica, delta.horizon, delta.partition)
      return
    }
    const known = partition.known(delta.replica)
    const topic = topicKey(delta.partition, delta.replica)
    if (delta.from > known) {
      this.ports.reports?.gap?.(peer.server, delta, known)
      this.foundGap(peer, topic)
      return
    }
    peer.raisePosition(delta.partition, delta.replica, delta.to)
    const position = delta.to <= known && !delta.repair ? 'known' : this.ports.store(bytes)
    if (position === undefined) {
      // Later deltas will not fit either. The peer gets a digest when the journal takes more.
      if (peer.gaps.size < MAX_GAPS) peer.gaps.add(topic)
      peer.needsReset = true
      return
    }
    peer.gaps.delete(topic)
    if (position === 'known') return
    const before = partition.replica(delta.replica)
    const wasExact = before === undefined || isExact(before)
    partition.merge(delta)
    const state = partition.replica(delta.replica)!
    this.ports.reports?.merged?.(peer.server, delta, bytes)
    if (!wasExact && isExact(state)) this.ports.reports?.horizonReached?.(partition.name, delta.replica)
    if (delta.repair) this.checksums.repaired(delta)
    this.acknowledger.stored({
      position,
      partition: delta.partition,
      replica: delta.replica,
      to: state.known,
    })
    // Without another peer there is nobody to send it on to.
    if (delta.from === known && this.peers.size + this.backends.size > 1)
      this.recent.add(delta, Uint8Array.prototype.slice.call(bytes))
    this.advanced(partition, state, peer)
    this.onMerged?.(peer, delta)
    this.ports.merged(delta.replica)
  }

  private advanced(partition: Partition, state: ReplicaState, source: Peer | undefined): void {
    const origin = serverOfReplica(state.replica)
    for (const peer of [...this.peers.values(), ...this.backends.values()]) {
      // A peer that the writer itself is linked with gets it from there; digests mend what goes missing.
      if (peer === source || !peer.ready || !peer.hosts(partition.name) || peer.server === origin) continue
      if (origin !== this.ports.serverId && peer.linked.has(origin)) continue
      if (peer.position(partition.name, state.replica) >= state.known) continue
      peer.markBehind(partition.name, state.replica)
      this.pump(peer)
    }
  }

  /**
   * Something is missing before this delta. The peer gets one digest about it: what it sent before that arrives does
   * not fit either.
   */
  private foundGap(peer: Peer, topic: string): void {
    if (peer.gaps.has(topic)) return
    if (peer.gaps.size >= MAX_GAPS) {
      peer.needsReset = true
      return
    }
    peer.gaps.add(topic)
    this.sendDigest(peer, { afterGap: true, wantsReply: false })
  }

  /** Sends a peer what it lacks until its link is full or the turn is used up. */
  private pump(peer: Peer): void {
    const isThere = this.peers.get(peer.server) === peer || this.backends.get(peer.server) === peer
    if (peer.blocked || peer.resuming || !isThere) return
    for (let sent = 0; sent < DELTAS_PER_TURN; sent++) {
      if (!this.sendNext(peer)) return
    }
    if (peer.wanted.size === 0 && peer.behind.size === 0 && peer.repairs.length === 0) return
    peer.resuming = true
    this.ports.soon(() => {
      peer.resuming = false
      this.pump(peer)
    })
  }

  /** Definitions first: the peer has deltas that wait for them. Returns false when the link took nothing. */
  private sendNext(peer: Peer): boolean {
    if (peer.wanted.size === 0) return peer.behind.size > 0 ? this.sendNews(peer) : this.sendRepair(peer)
    peer.blocked = !this.definitions.send(peer)
    return !peer.blocked
  }

  /** Returns false when the link took nothing. */
  private sendNews(peer: Peer): boolean {
    const [key, { partition: name, replica }] = peer.behind.entries().next().value!
    const partition = this.ports.partitions.get(name)
    peer.behind.delete(key)
    // Dropped since, here or there.
    if (!partition || !peer.hosts(name)) return true
    if (this.ports.observes && serverOfReplica(replica) !== this.ports.serverId) return true
    const from = peer.position(name, replica)
    const known = partition.known(replica)
    const recent = this.recent.find(name, replica, from, known)
    const piece = recent ?? this.encodeSince(peer, partition, replica, from, false)
    if (!piece) return true
    if (!peer.link.sendBulk(piece.bytes, { partition: name, replica, from, to: piece.to })) {
      peer.blocked = true
      peer.markBehind(name, replica)
      return false
    }
    peer.sent(piece.bytes.length)
    peer.setPosition(name, replica, piece.to)
    if (piece.to < known) peer.markBehind(name, replica)
    return true
  }

  private sendRepair(peer: Peer): boolean {
    const repair = peer.repairs[0]
    if (!repair) return false
    const partition = this.ports.partitions.get(repair.partition)
    const piece =
      partition &&
      peer.hosts(repair.partition) &&
      this.encodeSince(peer, partition, repair.replica, repair.from, true)
    if (!piece) {
      peer.repairs.shift()
      return true
    }
    if (!peer.link.sendBulk(piece.bytes)) {
      peer.blocked = true
      return false
    }
    peer.sent(piece.bytes.length)
    repair.from = piece.to
    return true
  }

  private encodeSince(
    peer: Peer,
    partition: Partition,
    replica: ReplicaId,
    from: number,
    repair: boolean,
  ): { to: number; bytes: Uint8Array } | undefined {
    const delta = partition.deltaSince(replica, from, peer.deltaBytes, repair)
    return delta && { to: delta.to, bytes: encodeDelta(delta) }
  }

  private sendDigest(peer: Peer, flags: { afterGap: boolean; wantsReply: boolean }): void {
    const partitions = [...this.ports.partitions.values()].map((partition) => ({
      partition: partition.name,
      rows: partition
        .replicas()
        .map(({ replica, known, horizon }) => ({ replica, first: known, second: horizon })),
    }))
    const parts = rowsInParts(partitions)
    for (const [position, part] of parts.entries()) {
      const more = position < parts.length - 1
      const received = peer.deltasReceived - peer.waiting.length
      this.send(peer, digestToTuple({ ...flags, received, partitions: part, more }))
    }
  }

  private send(peer: Peer, tuple: WireTuple): void {
    peer.link.sendControl(encodeMessage(tuple))
  }

  private randomPeer(): Peer | undefined {
    const all = [...this.peers.values()]
    return all[Math.floor(this.ports.uniform() * all.length)]
  }
}
