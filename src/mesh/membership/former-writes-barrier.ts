import { incarnationOfReplica, type ReplicaId, serverOfReplica } from '../../base/model/identity.js'
import type { Partition } from '../../state/partition/partition.js'
import { isComplete, type ReplicaState } from '../../state/partition/replica-state.js'
import type { DigestMessage } from '../gossip/core/messages.js'

/**
 * Whether this server knows all that its former incarnations wrote. What they wrote last may be known to other servers
 * only. All of it is here once every other known server has reported in this run how far it knows them, and that has
 * been merged. The grace time must be over too, since a backup knows few of the other servers. Only then may their open
 * withdrawals be settled: one of them might be settled already (invariant W6). And only then is it certain whether what
 * a restored backup holds without a number was numbered by them.
 */
export class FormerWritesBarrier {
  /**
   * By partition: what each server has reported last, which is how far it knows each replica of this server. Only the
   * latest report counts: a server may have lost what it reported before.
   */
  private readonly heard = new Map<string, Map<string, Map<ReplicaId, number>>>()
  /**
   * By partition: how far each server knew all other replicas when it was heard first. A former replica may have taken
   * items that others had passed to it. Without their cells it seems to have more rights than it had.
   */
  private readonly knownAtFirst = new Map<string, Map<string, Map<ReplicaId, number>>>()
  private isGraceOver = false
  /** The latest incarnation of this server that was ever named here. */
  private latest: ReplicaId | undefined

  constructor(
    private readonly self: string,
    /** Servers that host a partition, as far as known. */
    private readonly knownServers: (partition: string) => readonly string[],
    /** The reports of a server that has left the mesh count no more. */
    private readonly hasLeft: (server: string) => boolean = () => false,
    /**
     * No linked server knows of a retirement that is unknown here. Another server may be taking over what this one wrote
     * before.
     */
    private readonly knowsRetirements: () => boolean = () => true,
  ) {}

  heardFrom(server: string, digest: DigestMessage): void {
    for (const { partition, rows } of digest.partitions) {
      const heard = this.heard.get(partition) ?? new Map<string, Map<ReplicaId, number>>()
      this.heard.set(partition, heard)
      if (!heard.has(server)) this.forgetStrangers(partition, heard)
      const report = new Map<ReplicaId, number>()
      const others = this.othersAtFirst(partition, server, rows)
      for (const { replica, first } of rows) {
        if (serverOfReplica(replica) !== this.self) {
          // It may have lost some of it since.
          if (first < (others.get(replica) ?? 0)) others.set(replica, first)
          continue
        }
        this.heardOf(replica)
        report.set(replica, first)
      }
      heard.set(server, report)
    }
  }

  private othersAtFirst(
    partition: string,
    server: string,
    rows: DigestMessage['partitions'][number]['rows'],
  ): Map<ReplicaId, number> {
    const servers = this.knownAtFirst.get(partition) ?? new Map<string, Map<ReplicaId, number>>()
    this.knownAtFirst.set(partition, servers)
    const reported = new Map<ReplicaId, number>()
    for (const { first, replica } of rows)
      if (serverOfReplica(replica) !== this.self) reported.set(replica, first)
    const before = servers.get(server)
    // Once it has dropped one of them, a later replica says what that one had written.
    const others = before && [...before.keys()].every((replica) => reported.has(replica)) ? before : reported
    servers.set(server, others)
    return others
  }

  /** The journal, a peer's digest, or a delta names this replica. */
  heardOf(replica: ReplicaId): void {
    if (serverOfReplica(replica) !== this.self) return
    if (this.latest === undefined || isLater(replica, this.latest)) this.latest = replica
  }

  /**
   * The latest incarnation of this server, if it is later than `own`. A server that was put back from a backup may
   * learn of it only in this way. Once its own replica is folded and released, peers no longer know how far it came.
   */
  laterThan(own: ReplicaId): ReplicaId | undefined {
    return this.latest !== undefined && isLater(this.latest, own) ? this.latest : undefined
  }

  /** Servers that have left the mesh are asked for no more. */
  private forgetStrangers(partition: string, heard: Map<string, unknown>): void {
    const known = new Set(this.knownServers(partition))
    for (const server of heard.keys()) {
      if (known.has(server)) continue
      heard.delete(server)
      this.knownAtFirst.get(partition)?.delete(server)
    }
  }

  /** This server does not host the partition any more. */
  forget({ name }: Partition): void {
    this.heard.delete(name)
    this.knownAtFirst.delete(name)
  }

  /** Servers that a backup did not know have had their time to appear. */
  graceIsOver(): void {
    this.isGraceOver = true
  }

  /** Known servers that have not reported yet. */
  missing({ name }: Partition): string[] {
    const heard = this.heard.get(name)
    return this.knownServers(name).filter((server) => server !== this.self && !heard?.has(server))
  }

  areKnown(partition: Partition): boolean {
    if (!this.isGraceOver || !this.knowsRetirements() || this.missing(partition).length > 0) return false
    for (const [server, report] of this.heard.get(partition.name) ?? []) {
      if (this.hasLeft(server)) continue
      for (const [replica, number] of report) {
        if (!partition.folds.isReleased(replica) && !isHere(partition, replica, number)) return false
        // What is here stays here. So it need not be looked at again before the next report.
        report.delete(replica)
      }
    }
    const isFormer = ({ replica }: ReplicaState) =>
      serverOfReplica(replica) === this.self && replica !== partition.ownReplica.replica
    const hasTaken = partition.replicas().some((state) => isFormer(state) && hasFreed(state))
    return !hasTaken || this.areOthersHere(partition)
  }

  /** Whether this server has of a partition what others had when they were heard first. */
  hasCaughtUp(partition: Partition): boolean {
    const isHeard = (this.heard.get(partition.name)?.size ?? 0) > 0
    return (isHeard || this.missing(partition).length === 0) && this.areOthersHere(partition)
  }

  /** Whether all is here that others knew at first. Forgets what is. */
  areOthersHere(partition: Partition): boolean {
    let areHere = true
    for (const [server, report] of this.knownAtFirst.get(partition.name) ?? []) {
      for (const [replica, number] of report)
        if (partition.folds.isReleased(replica) || partition.known(replica) >= number) report.delete(replica)
      if (report.size > 0 && !this.hasLeft(server)) areHere = false
    }
    return areHere
  }
}

/** It has passed or taken items, or has freed cells. */
function hasFreed({ awaitedAt, stableUpTo }: ReplicaState): boolean {
  return awaitedAt > 0 || stableUpTo > 0
}

function isLater(replica: ReplicaId, than: ReplicaId): boolean {
  return incarnationOfReplica(replica) > incarnationOfReplica(than)
}

/** Whether all that a server holds of a replica is here: up to the number, and nothing overwritten is missing. */
function isHere(partition: Partition, replica: ReplicaId, number: number): boolean {
  if (number === 0) return true
  const state = partition.replica(replica)
  return state !== undefined && state.known >= number && isComplete(state)
}
