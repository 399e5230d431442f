import { encodeMessage } from '../../../base/codec/encode.js'
import { type ReplicaId, serverOfReplica } from '../../../base/model/identity.js'
import { AcknowledgementRelay, type Holding } from './acknowledgement-relay.js'
import { Acknowledgements, topicKey } from './acknowledgements.js'
import { type AcknowledgeMessage, acknowledgeToTuple, type PartitionRows, rowsInParts } from './messages.js'
import type { Peer } from './peer.js'
import type { ReplicatorPorts } from './ports.js'
import { MAX_HOPS } from './router.js'

/** A delta that has been merged and is on its way to the journal. */
export interface Stored {
  readonly position: number
  readonly partition: string
  readonly replica: ReplicaId
  readonly to: number
  /** Whether its writer is content with an acknowledgement at this server's next beat. */
  readonly awaitsBeat?: boolean
}

/**
 * Acknowledges to each writer which of its writes this server's journal holds, and never before it holds them
 * (invariant J3). Forwards acknowledgements of other servers to writers that they are not linked with.
 */
export class Acknowledger {
  readonly table: Acknowledgements
  /** Merged but not yet durable here, in order of journal position; bounded by what the journal takes. */
  private readonly undurable: Stored[] = []
  /** The replicas that are being loaded, each with the acknowledgement that is held back until the load ends. */
  private readonly deferred = new Map<string, PartitionRows | undefined>()
  /** By topic, the acknowledgements that wait for a beat, so that they leave in one frame with its delta. */
  private readonly forBeat = new Map<string, PartitionRows>()
  /** The journal position up to which no acknowledgement waits for a further beat. */
  private releasedUpTo = 0
  private durableUpTo = 0
  private readonly routed: AcknowledgementRelay | undefined

  constructor(
    private readonly ports: ReplicatorPorts,
    private readonly peers: ReadonlyMap<string, Peer>,
  ) {
    const { serverId } = ports
    this.routed = ports.tiers && new AcknowledgementRelay(ports.tiers)
    this.table = new Acknowledgements((server) => server === serverId || ports.isMember(server))
    for (const partition of ports.partitions.values()) {
      for (const { replica, known } of partition.replicas()) {
        if (known > 0) this.table.raise(ports.serverId, partition.name, replica, known)
      }
    }
  }

  stored(delta: Stored): void {
    this.undurable.push(delta)
  }

  /**
   * Holds back a replica's acknowledgements while many of its deltas arrive, since one cumulative acknowledgement
   * covers them all. The caller must call the returned function afterwards. Periodic reminders continue meanwhile.
   */
  defer(partition: string, replica: ReplicaId): () => void {
    const topic = topicKey(partition, replica)
    if (!this.deferred.has(topic)) this.deferred.set(topic, undefined)
    return () => {
      const rows = this.deferred.get(topic)
      this.deferred.delete(topic)
      if (rows) this.acknowledge([rows])
    }
  }

  /**
   * Resends acknowledgements over a new link, since the peer may have lost them with an earlier link or in a crash.
   */
  introduce(peer: Peer): void {
    for (const holder of this.table.servers()) {
      if (holder === peer.server) continue
      this.sendRows(peer, holder, this.table.rowsOfWriter(holder, peer.server))
    }
  }

  /** A round of anti-entropy. */
  tick(): void {
    this.routed?.retry()
  }

  /** Drops the rows of replicas that no longer exist. Called periodically. */
  prune(exists: (partition: string, replica: ReplicaId) => boolean): void {
    this.table.prune(exists)
  }

  /**
   * Repeats this server's acknowledgements for all writers that are reached through the peer. Called periodically.
   * With tiers, a writer asks for them instead.
   */
  remind(peer: Peer): void {
    const { serverId } = this.ports
    if (this.hasTiers && peer.stance.tier !== 'flat') return
    this.sendRows(
      peer,
      serverId,
      this.table.rows(serverId, (replica) => this.isRouteTo(peer, replica)),
    )
  }

  /** A beat is writing the journal up to `position`. What has waited for it is acknowledged after that write. */
  beatBegan(position: number): void {
    this.releasedUpTo = position
    if (position <= this.durableUpTo) this.sendForBeat()
  }

  /** Lets none of the deltas so far wait for a beat. */
  release(): void {
    this.releasedUpTo = Math.max(this.releasedUpTo, this.undurable.at(-1)?.position ?? 0)
    this.sendForBeat()
  }

  private sendForBeat(): void {
    if (this.forBeat.size === 0) return
    this.acknowledge(this.forBeat.values())
    this.forBeat.clear()
  }

  /** The journal is durable up to `position`: acknowledge what came from others. */
  durable(position: number): void {
    const news = new Map<string, PartitionRows>()
    let done = 0
    const isReleased = this.durableUpTo < this.releasedUpTo
    this.durableUpTo = Math.max(this.durableUpTo, position)
    for (const { awaitsBeat, position: at, partition, replica, to } of this.undurable) {
      if (at > position) break
      done += 1
      if (!this.raise(this.ports.serverId, partition, replica, to)) continue
      const topic = topicKey(partition, replica)
      const waiting = this.deferred.has(topic) ? this.deferred : awaitsBeat ? this.forBeat : news
      waiting.set(topic, { partition, rows: [{ replica, sequence: to }] })
    }
    if (done > 0) this.undurable.splice(0, done)
    if (news.size > 0) this.acknowledge(news.values())
    if (isReleased) this.sendForBeat()
  }

  /** `source` is undefined for a message that was routed here. */
  receive(source: Peer | undefined, message: AcknowledgeMessage): void {
    const { server: holder } = message
    const holdings = message.partitions.flatMap(({ partition, rows }) =>
      rows.map(({ sequence: number, replica }) => ({
        holder,
        partition,
        replica,
        number,
        hopsLeft: MAX_HOPS,
      })),
    )
    this.take(source, holdings, this.hasTiers)
  }

  /** Records the acknowledgements of this server's writes. It routes the others to their writers, or floods them. */
  take(source: Peer | undefined, holdings: readonly Holding[], routes: boolean): void {
    const { partitions, serverId } = this.ports
    let hasRisen = false
    for (const holding of holdings) {
      const { holder, number, partition, replica } = holding
      if (holder === serverId || (source?.isObserver && holder !== source.server)) continue
      const origin = serverOfReplica(replica)
      if (routes && origin !== serverId) {
        this.routed?.add(holding)
        continue
      }
      const hosted = partitions.get(partition)
      // Drop rows of unknown replicas, which keeps the table bounded. Their holders will send them again.
      if (!hosted?.replica(replica)) continue
      if (replica === hosted.ownReplica.replica && number > hosted.ownReplica.known) {
        if (source?.isObserver === false) this.ports.ownWritesLost(replica, number, partition)
        continue
      }
      if (!this.raise(holder, partition, replica, number)) continue
      if (origin === serverId) hasRisen = true
      else this.relay(source, origin, holder, { partition, rows: [{ replica, sequence: number }] })
    }
    this.routed?.flushSoon()
    if (hasRisen) this.ports.acknowledged()
  }

  private get hasTiers(): boolean {
    return (this.ports.tiers?.place().tier ?? 'flat') !== 'flat'
  }

  /** Returns whether the number rose. */
  private raise(server: string, partition: string, replica: ReplicaId, number: number): boolean {
    this.ports.reports?.holds?.(server, partition, replica, number)
    return this.table.raise(server, partition, replica, number)
  }

  private sendRows(peer: Peer, server: string, rows: readonly PartitionRows[]): void {
    if (rows.length === 0) return
    for (const part of rowsInParts(rows))
      peer.link.sendControl(encodeMessage(acknowledgeToTuple({ server, partitions: part })))
  }

  /** Sends each row to its writer when that is linked. Otherwise the row is routed, or sent to all linked servers. */
  private acknowledge(news: Iterable<PartitionRows>): void {
    const { serverId: holder } = this.ports
    for (const rows of news) {
      const { sequence: number, replica } = rows.rows[0]!
      const origin = serverOfReplica(replica)
      // Nobody is waiting for the writes of this server's earlier incarnations.
      if (origin === holder) continue
      if (this.hasTiers)
        this.routed?.add({ holder, partition: rows.partition, replica, number, hopsLeft: MAX_HOPS })
      else this.passOn(undefined, origin, { server: holder, partitions: [rows] })
    }
    this.routed?.flushUnlessCollecting()
  }

  /** Forwards rows that raised a number here. A row can do so only once, so forwarding terminates. */
  private relay(source: Peer | undefined, origin: string, server: string, rows: PartitionRows): void {
    if (origin !== source?.server && origin !== server) {
      this.passOn(source, origin, { server, partitions: [rows] })
    }
  }

  private passOn(source: Peer | undefined, origin: string, message: AcknowledgeMessage): void {
    const bytes = encodeMessage(acknowledgeToTuple(message))
    const direct = this.directTo(origin)
    for (const peer of direct ? [direct] : this.peers.values()) {
      if (peer !== source && peer.server !== message.server) peer.link.sendControl(bytes)
    }
  }

  /** Whether acknowledgements for that replica should go by way of this peer. */
  private isRouteTo(peer: Peer, replica: ReplicaId): boolean {
    const origin = serverOfReplica(replica)
    return origin === peer.server || (origin !== this.ports.serverId && !this.directTo(origin))
  }

  /** The linked server of that name, unless its link is silent and another way leads to it. */
  private directTo(server: string): Peer | undefined {
    const peer = this.peers.get(server)
    return peer && (this.ports.tiers?.nextHop(server) ?? peer) === peer ? peer : undefined
  }
}
