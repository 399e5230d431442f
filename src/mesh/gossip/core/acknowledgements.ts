import { type ReplicaId, replicaId } from '../../../base/model/identity.js'
import { intern } from '../../../base/util/intern.js'
import { MAX_SERVERS, type PartitionRows, type ReplicaRow } from './messages.js'

/**
 * For each server, including this one, the sequence number of each replica that is durable in its journal. QUORUM
 * writes are counted against this table.
 */
export class Acknowledgements {
  /**
   * At most `MAX_SERVERS`, beyond which members do not count for QUORUM. A row is removed with its replica, or when its
   * server leaves the mesh.
   */
  private readonly byServer = new Map<string, Map<string, number>>()
  /** Most calls in a row concern one topic, whose rows then share one key that is hashed once. */
  private last = { partition: '', replica: '', topic: topicKey('', '') }

  /** `isMember`: whether a server belongs to the mesh, so that its acknowledgements count. */
  constructor(private readonly isMember: (server: string) => boolean) {}

  servers(): IterableIterator<string> {
    return this.byServer.keys()
  }

  get size(): number {
    return this.byServer.size
  }

  /**
   * Raises a server's number and returns whether it rose. When the table is full, a new server replaces one that has
   * left the mesh, so only members beyond `MAX_SERVERS` go uncounted.
   */
  raise(server: string, partition: string, replica: ReplicaId, number: number): boolean {
    let held = this.byServer.get(server)
    if (!held) {
      if (this.byServer.size >= MAX_SERVERS && !this.removeStranger()) return false
      held = new Map()
      this.byServer.set(intern(server), held)
    }
    const topic = this.topicOf(partition, replica)
    const before = held.get(topic)
    if (number <= (before ?? 0)) return false
    held.set(before === undefined ? intern(topic) : topic, number)
    return true
  }

  /**
   * Drops servers that have left the mesh, and replicas for which `exists` is false. Dropping a server whose member
   * cell has not arrived yet is harmless, because it repeats its acknowledgements.
   */
  prune(exists: (partition: string, replica: ReplicaId) => boolean): void {
    for (const [server, held] of this.byServer) {
      if (!this.isMember(server)) {
        this.byServer.delete(server)
        continue
      }
      for (const topic of held.keys()) if (!exists(...splitTopic(topic))) held.delete(topic)
      if (held.size === 0) this.byServer.delete(server)
    }
  }

  /** Makes space by dropping a server that does not belong to the mesh. */
  private removeStranger(): boolean {
    for (const server of this.byServer.keys()) {
      if (!this.isMember(server)) return this.byServer.delete(server)
    }
    return false
  }

  get(server: string, partition: string, replica: ReplicaId): number {
    return this.byServer.get(server)?.get(this.topicOf(partition, replica)) ?? 0
  }

  private topicOf(partition: string, replica: ReplicaId): string {
    if (this.last.replica !== replica || this.last.partition !== partition)
      this.last = { partition, replica, topic: topicKey(partition, replica) }
    return this.last.topic
  }

  /** Drops the rows of a replica whose cells have all been removed. */
  forget(partition: string, replica: ReplicaId): void {
    const topic = topicKey(partition, replica)
    for (const held of this.byServer.values()) held.delete(topic)
  }

  /** How many of `servers` hold the replica's writes up to `number`. */
  count(servers: Iterable<string>, partition: string, replica: ReplicaId, number: number): number {
    let count = 0
    for (const server of servers) if (this.get(server, partition, replica) >= number) count += 1
    return count
  }

  /** All rows of one server whose replica passes the filter, for a message. */
  rows(server: string, include: (replica: ReplicaId) => boolean): PartitionRows[] {
    return this.rowsWhere(server, (topic) => include(splitTopic(topic)[1]))
  }

  /** The rows of one server for the replicas of another. */
  rowsOfWriter(server: string, writer: string): PartitionRows[] {
    const mark = topicKey('', replicaId(writer, ''))
    return this.rowsWhere(server, (topic) => topic.includes(mark))
  }

  private rowsWhere(server: string, include: (topic: string) => boolean): PartitionRows[] {
    const partitions = new Map<string, ReplicaRow[]>()
    for (const [topic, number] of this.byServer.get(server) ?? []) {
      if (!include(topic)) continue
      const [partition, replica] = splitTopic(topic)
      const rows = partitions.get(partition) ?? []
      rows.push({ replica, sequence: number })
      partitions.set(partition, rows)
    }
    return [...partitions].map(([partition, rows]) => ({ partition, rows }))
  }
}

/** Partition and server names have no control characters, so a newline separates them safely. */
export function topicKey(partition: string, replica: ReplicaId): string {
  return `${partition}\n${replica}`
}

export function splitTopic(topic: string): [string, ReplicaId] {
  const end = topic.indexOf('\n')
  return [topic.slice(0, end), topic.slice(end + 1)]
}
