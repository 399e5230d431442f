import { encodeMessage } from '../../../base/codec/encode.js'
import { type ReplicaId, serverOfReplica } from '../../../base/model/identity.js'
import { Acknowledgements, topicKey } from './acknowledgements.js'
import { type AcknowledgeMessage, acknowledgeToTuple, type PartitionRows, rowsInParts } from './messages.js'
import type { Peer } from './peer.js'
import type { ReplicatorPorts } from './ports.js'

/** A delta that has been merged and is on its way to the journal. */
export interface Stored {
  readonly position: number
  readonly partition: string
  readonly replica: ReplicaId
  readonly to: number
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

  constructor(
    private readonly ports: ReplicatorPorts,
    private readonly peers: ReadonlyMap<string, Peer>,
  ) {
    const { serverId } = ports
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
      if (rows) this.acknowledge(rows)
    }
  }

  /**
   * Resends acknowledgements over a new link, since the peer may have lost them with an earlier link or in a crash.
   */
  introduce(peer: Peer): void {
    for (const holder of this.table.servers()) {
      if (holder === peer.server) continue
      const rows = this.table.rows(holder, (replica) => serverOfReplica(replica) === peer.server)
      this.sendRows(peer, holder, rows)
    }
  }

  /** Drops the rows of replicas that no longer exist. Called periodically. */
  prune(): void {
    const { partitions } = this.ports
    this.table.prune((partition, replica) => partitions.get(partition)?.replica(replica) !== undefined)
  }

  /**
   * Repeats this server's acknowledgements for all writers that are reached through the peer. Called periodically.
   */
  remind(peer: Peer): void {
    const { serverId } = this.ports
    this.sendRows(
      peer,
      serverId,
      this.table.rows(serverId, (replica) => this.isRouteTo(peer, replica)),
    )
  }

  /** The journal is durable up to `position`: acknowledge what came from others. */
  durable(position: number): void {
    const news = new Map<string, PartitionRows>()
    let done = 0
    for (const { position: at, partition, replica, to } of this.undurable) {
      if (at > position) break
      done += 1
      if (!this.raise(this.ports.serverId, partition, replica, to)) continue
      const topic = topicKey(partition, replica)
      const waiting = this.deferred.has(topic) ? this.deferred : news
      waiting.set(topic, { partition, rows: [{ replica, first: to, second: 0 }] })
    }
    if (done > 0) this.undurable.splice(0, done)
    for (const rows of news.values()) this.acknowledge(rows)
  }

  receive(peer: Peer, message: AcknowledgeMessage): void {
    if (message.server === this.ports.serverId) return
    let own = false
    for (const { partition, rows } of message.partitions) {
      for (const row of rows) {
        const hosted = this.ports.partitions.get(partition)
        // Drop rows of unknown replicas, which keeps the table bounded. Their holders will send them again.
        if (!hosted?.replica(row.replica)) continue
        if (row.replica === hosted.ownReplica.replica && row.first > hosted.ownReplica.known) {
          if (!peer.isObserver) this.ports.ownWritesLost(row.replica, row.first, partition)
          continue
        }
        if (!this.raise(message.server, partition, row.replica, row.first)) continue
        const origin = serverOfReplica(row.replica)
        if (origin === this.ports.serverId) own = true
        else this.relay(peer, origin, message.server, { partition, rows: [row] })
      }
    }
    if (own) this.ports.acknowledged()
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

  /** Sends the rows to their writer when it is linked, and to all linked servers otherwise. */
  private acknowledge(rows: PartitionRows): void {
    const origin = serverOfReplica(rows.rows[0]!.replica)
    // Nobody is waiting for the writes of this server's earlier incarnations.
    if (origin === this.ports.serverId) return
    this.passOn(undefined, origin, { server: this.ports.serverId, partitions: [rows] })
  }

  /** Forwards rows that raised a number here. A row can do so only once, so forwarding terminates. */
  private relay(source: Peer, origin: string, server: string, rows: PartitionRows): void {
    if (origin !== source.server && origin !== server) {
      this.passOn(source, origin, { server, partitions: [rows] })
    }
  }

  private passOn(source: Peer | undefined, origin: string, message: AcknowledgeMessage): void {
    const bytes = encodeMessage(acknowledgeToTuple(message))
    const direct = this.peers.get(origin)
    for (const peer of direct ? [direct] : this.peers.values()) {
      if (peer !== source && peer.server !== message.server) peer.link.sendControl(bytes)
    }
  }

  /** Whether acknowledgements for that replica should go by way of this peer. */
  private isRouteTo(peer: Peer, replica: ReplicaId): boolean {
    const origin = serverOfReplica(replica)
    return origin === peer.server || (origin !== this.ports.serverId && !this.peers.has(origin))
  }
}
