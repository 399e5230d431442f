import { incarnationOfReplica, type ReplicaId, serverOfReplica } from '../../base/model/identity.js'
import type { Partition } from '../../state/partition/partition.js'
import { isComplete, type ReplicaState } from '../../state/partition/replica-state.js'
import type { Acknowledgements } from '../gossip/core/acknowledgements.js'
import type { DigestMessage, ReplicaRow } from '../gossip/core/messages.js'
import type { Holding } from './core/retirement.js'
import { rowsIn } from './core/retiring.js'

/** The most reports that are kept, in each partition, of servers whose member cells have yet to arrive. */
const MAX_AWAITED_STRANGERS = 64

export interface FormerWritesOptions {
  /** The id of this server. */
  readonly self: string
  /** The partition with the member cells, on which the barriers of the worlds depend too. */
  readonly shared: Partition
  /** The servers that are known to host a partition. */
  knownServers(partition: string): readonly string[]
  /** Whether the server is one of `knownServers`. */
  isKnown(server: string, partition: string): boolean
  /** Whether the server seems to be running. */
  isHeard(server: string): boolean
  /**
   * Whether the server has left the mesh, so that its reports are ignored. That does not hold for a `replica` which has
   * taken the name since, even while its member cell is on its way.
   */
  hasLeft(server: string, replica: ReplicaId | undefined): boolean
  /**
   * Whether this server knows of every retirement that its peers have advertised. If not, another server may be
   * reclaiming this server's earlier writes.
   */
  knowsRetirements(): boolean
  /** A member's standing report, if it is known to have stood during this run. */
  standingReportOf(server: string): Holding | undefined
  /** Such a member never votes. */
  isOccasional(server: string): boolean
}

/**
 * Decides whether this server holds everything that its former incarnations wrote.
 *
 * Their last writes may exist only on other servers. The barrier opens once every other known server has reported,
 * during this run, its sequence numbers for those incarnations, and the reported writes have been merged. The grace
 * period must also be over, because a restored backup may know only some of the servers. A stopped member's standing
 * report serves as its report. The member list is itself replicated, so "every known server" means little until this
 * server has loaded what the others held at their first reports.
 *
 * Until then the former incarnations' open withdrawals must not be settled, since they may be settled already
 * (invariant W6). Nor is it known until then whether a former incarnation assigned sequence numbers to the
 * unnumbered writes in a restored backup.
 */
export class FormerWritesBarrier {
  /**
   * By partition and reporting server: the sequence numbers last reported for this server's replicas. Only the latest
   * report counts, because a server may have lost writes that it reported earlier. A server's report is removed when it
   * leaves the mesh.
   */
  private readonly heard = new Map<string, Map<string, Map<ReplicaId, number>>>()
  /**
   * By partition and reporting server: the sequence numbers of all other replicas in its first report. A former replica
   * may have withdrawn items that others had passed to it. Without their cells, it would appear to have more rights than
   * it had. A row is removed when its writes are here, or its server leaves the mesh.
   */
  private readonly knownAtFirst = new Map<string, Map<string, Map<ReplicaId, number>>>()
  /** The incarnation that has sent each server's latest report on the shared partition. It is removed with that report. */
  private readonly reporters = new Map<string, ReplicaId>()
  /** The partitions for which somebody has found the barrier closed since the last `takeAwaited`. That call empties it. */
  private readonly wanted = new Set<string>()
  /** The replica of this server that every known host has acknowledged. Those that join later learn of it as they load. */
  private readonly announced = new WeakMap<Partition, ReplicaId>()
  private isGraceOver = false
  /** See `StartKind.isStranded`. An operator may end it by saying that no other server is left. */
  isStranded = false
  /** The latest incarnation of this server that was ever named here. */
  private latest: ReplicaId | undefined

  constructor(private readonly options: FormerWritesOptions) {}

  heardFrom(server: string, digest: DigestMessage): void {
    for (const { partition, rows } of digest.partitions) {
      const heard = this.heard.get(partition) ?? new Map<string, Map<ReplicaId, number>>()
      this.heard.set(partition, heard)
      if (!heard.has(server)) this.forgetStrangers(partition, heard)
      const report = new Map<ReplicaId, number>()
      const others = this.othersAtFirst(partition, server, rows)
      for (const { replica, sequence } of rows) {
        if (!this.isOwn(replica)) {
          // The reporter may have lost writes since its first report.
          if (sequence < (others.get(replica) ?? 0)) others.set(replica, sequence)
          continue
        }
        this.heardOf(replica)
        report.set(replica, sequence)
      }
      heard.set(server, report)
      if (partition === this.options.shared.name) this.noteReporter(server, rows)
    }
  }

  /** A digest names its sender's present replica, unless it only says that the two version vectors are equal. */
  private noteReporter(server: string, rows: readonly ReplicaRow[]): void {
    const prefix = `${server}@`
    for (const { replica } of rows)
      if (replica.startsWith(prefix) && replica > (this.reporters.get(server) ?? ''))
        this.reporters.set(server, replica)
  }

  private hasReporterLeft(server: string): boolean {
    return this.options.hasLeft(server, this.reporters.get(server))
  }

  private othersAtFirst(
    partition: string,
    server: string,
    rows: DigestMessage['partitions'][number]['rows'],
  ): Map<ReplicaId, number> {
    const servers = this.knownAtFirst.get(partition) ?? new Map<string, Map<ReplicaId, number>>()
    this.knownAtFirst.set(partition, servers)
    const before = servers.get(server)
    if (before?.size === 0) return before
    const reported = new Map<ReplicaId, number>()
    for (const { sequence, replica } of rows) if (!this.isOwn(replica)) reported.set(replica, sequence)
    // If the reporter has dropped one of these replicas, a successor now carries its writes, so use the new report.
    const others = before && [...before.keys()].every((replica) => reported.has(replica)) ? before : reported
    servers.set(server, others)
    return others
  }

  /** The journal, a peer's digest, or a delta names this replica. */
  heardOf(replica: ReplicaId): void {
    if (!this.isOwn(replica)) return
    if (this.latest === undefined || isLater(replica, this.latest)) this.latest = replica
  }

  /**
   * Returns this server's latest known incarnation if it is later than `own`. A server restored from a backup may
   * have no other way to detect the restore: once its replica has been folded and released, peers no longer know
   * that replica's last sequence number.
   */
  laterThan(own: ReplicaId): ReplicaId | undefined {
    return this.latest !== undefined && isLater(this.latest, own) ? this.latest : undefined
  }

  private isOwn(replica: ReplicaId): boolean {
    return replica[this.options.self.length] === '@' && replica.startsWith(this.options.self)
  }

  /** Drops the reports of servers that have left the mesh. One whose member cell may still be on its way has not. */
  private forgetStrangers(partition: string, heard: Map<string, unknown>): void {
    let awaited = 0
    for (const server of heard.keys()) {
      if (this.options.isKnown(server, partition)) continue
      if (this.isLoadingFrom(server) && ++awaited <= MAX_AWAITED_STRANGERS) continue
      heard.delete(server)
      this.knownAtFirst.get(partition)?.delete(server)
      if (partition === this.options.shared.name) this.reporters.delete(server)
    }
  }

  private isLoadingFrom(server: string): boolean {
    const report = this.knownAtFirst.get(this.options.shared.name)?.get(server)
    return report !== undefined && report.size > 0 && !this.hasReporterLeft(server)
  }

  /** Drops the reports of retired servers, which would otherwise count for the next servers of their names. */
  forgetRetired(): void {
    const { gone } = this.options.shared.folds
    for (const server of [...(this.heard.get(this.options.shared.name)?.keys() ?? [])]) {
      const replica = this.reporters.get(server)
      if (replica === undefined ? !this.hasReporterLeft(server) : !gone.has(replica)) continue
      for (const reports of [...this.heard.values(), ...this.knownAtFirst.values()]) reports.delete(server)
      this.reporters.delete(server)
    }
  }

  /** This server does not host the partition any more. */
  forget({ name }: Partition): void {
    this.heard.delete(name)
    this.knownAtFirst.delete(name)
    this.wanted.delete(name)
  }

  /** Called once servers that a restored backup does not know of have had time to connect. */
  graceIsOver(): void {
    this.isGraceOver = true
  }

  /** Clears `isStranded` for good once this server has loaded from a first peer, and returns its new value. */
  refreshStranded(): boolean {
    const { shared } = this.options
    if (this.isStranded && this.heard.has(shared.name))
      this.isStranded = this.options.knownServers(shared.name).length === 1 && !this.areOthersHere(shared)
    return this.isStranded
  }

  /** Known servers that have not reported yet. */
  missing(partition: Partition): string[] {
    const heard = this.heard.get(partition.name)
    return this.options
      .knownServers(partition.name)
      .filter(
        (server) =>
          server !== this.options.self && !heard?.has(server) && !this.holdsStandingReport(server, partition),
      )
  }

  /** Whether this server holds all that it would have to fetch from a stopped member. */
  private holdsStandingReport(server: string, partition: Partition): boolean {
    const report = this.options.standingReportOf(server)
    if (report === undefined) return false
    const needsOthers = this.hasFormerTaken(partition)
    return rowsIn(report.portions, partition.name).every(({ number, replica }) => {
      if (partition.folds.isReleased(replica)) return true
      if (!this.isOwn(replica)) return !needsOthers || partition.known(replica) >= number
      return isHere(partition, replica, number)
    })
  }

  /** The servers whose next report may open the barrier. There are none while nothing waits for it. */
  takeAwaited(partition: Partition): string[] {
    if (!this.wanted.delete(partition.name)) return []
    const reports = [this.heard, this.knownAtFirst].flatMap((all) => [...(all.get(partition.name) ?? [])])
    const ahead = reports.flatMap(([server, report]) => (report.size > 0 ? [server] : []))
    return [...new Set([...this.missing(partition), ...ahead])]
  }

  areKnown(partition: Partition): boolean {
    const isOpen = this.isOpen(partition)
    if (!isOpen) this.wanted.add(partition.name).add(this.options.shared.name)
    return isOpen
  }

  private isOpen(partition: Partition): boolean {
    if (this.refreshStranded()) return false
    if (!this.isGraceOver || !this.options.knowsRetirements() || this.missing(partition).length > 0)
      return false
    for (const [server, report] of this.heard.get(partition.name) ?? []) {
      if (this.hasReporterLeft(server)) continue
      for (const [replica, number] of report) {
        if (!partition.folds.isReleased(replica) && !isHere(partition, replica, number)) return false
        // Merged writes are never lost again, so this row needs no further check before the next report.
        report.delete(replica)
      }
    }
    const { shared } = this.options
    if (!this.hasFormers(partition) && !this.hasFormers(shared)) return true
    return this.areOthersHere(partition) && this.hasCaughtUp(shared)
  }

  /**
   * The known servers that may still take a former replica for this server's latest. A retirement among such servers would give the
   * former rights to an heir, and neither fence this replica nor wait for its report.
   */
  unaware(partition: Partition, acknowledgements: Acknowledgements): string[] {
    const { replica } = partition.ownReplica
    if (this.announced.get(partition) === replica) return []
    const { name } = this.options.shared
    const holdsMemberCell = (server: string) => acknowledgements.get(server, name, replica) > 0
    const { isOccasional, knownServers, self, standingReportOf } = this.options
    // Voters leave reports too. If nobody had the cell, they could return and retire the former replica by themselves.
    const hasWitness = knownServers(name).some((server) => server !== self && holdsMemberCell(server))
    const isExcused = (server: string) => (hasWitness || isOccasional(server)) && standingReportOf(server)
    return knownServers(partition.name).filter(
      (server) => server !== self && !holdsMemberCell(server) && !isExcused(server),
    )
  }

  /** Whether this server may take the rights of its former replicas, and settle their withdrawals (invariants F4, W6). */
  maySucceed(partition: Partition, acknowledgements: Acknowledgements): boolean {
    if (!this.areKnown(partition) || this.unaware(partition, acknowledgements).length > 0) return false
    this.announced.set(partition, partition.ownReplica.replica)
    return true
  }

  /** Whether the journal or a peer's report names an earlier replica of this server that is not retired. */
  hasPredecessor(): boolean {
    const { folds, name, ownReplica, states } = this.options.shared
    const isPredecessor = (replica: ReplicaId) => replica < ownReplica.replica && !folds.gone.has(replica)
    if (states.ofServer(this.options.self).some(({ replica }) => isPredecessor(replica))) return true
    for (const report of this.heard.get(name)?.values() ?? [])
      for (const replica of report.keys()) if (isPredecessor(replica)) return true
    return false
  }

  private hasFormers({ ownReplica, states }: Partition): boolean {
    return states.ofServer(this.options.self).some((state) => state !== ownReplica)
  }

  private hasFormerTaken({ ownReplica, states }: Partition): boolean {
    return states.ofServer(this.options.self).some((state) => state !== ownReplica && hasFreed(state))
  }

  /** Whether this server holds everything in the partition that the others held at their first report. */
  hasCaughtUp(partition: Partition): boolean {
    return (
      (this.hasReports(partition) || this.missing(partition).length === 0) && this.areOthersHere(partition)
    )
  }

  hasReports({ name }: Partition): boolean {
    return (this.heard.get(name)?.size ?? 0) > 0
  }

  /** Whether every write in the others' first reports has been merged. Removes the rows that are satisfied. */
  areOthersHere(partition: Partition): boolean {
    let areHere = true
    for (const [server, report] of this.knownAtFirst.get(partition.name) ?? []) {
      for (const [replica, number] of report)
        if (this.isLoaded(partition, replica, number)) report.delete(replica)
      if (report.size > 0 && !this.hasReporterLeft(server) && !this.hasNeverJoined(server, report))
        areHere = false
    }
    return areHere
  }

  /**
   * Guesses that a server has died before any of its writes reached the mesh, so that nobody could even retire it. If it is a
   * member after all, the reports of the other members name its writes, and those are still awaited.
   */
  private hasNeverJoined(server: string, lacking: ReadonlyMap<ReplicaId, number>): boolean {
    const { shared } = this.options
    if (!this.isGraceOver || this.options.isHeard(server) || this.options.isKnown(server, shared.name))
      return false
    const reporters = [...(this.heard.get(shared.name)?.keys() ?? [])]
    return (
      reporters.some((reporter) => this.options.isKnown(reporter, shared.name)) &&
      [...lacking.keys()].every((replica) => serverOfReplica(replica) === server)
    )
  }

  /** A member cell that was overwritten since the report has a higher number, so a stranger's writes must be complete. */
  private isLoaded(partition: Partition, replica: ReplicaId, number: number): boolean {
    if (partition.folds.isReleased(replica) || isHere(partition, replica, number)) return true
    if (partition.known(replica) < number) return false
    const server = serverOfReplica(replica)
    return (
      partition !== this.options.shared ||
      this.options.isKnown(server, partition.name) ||
      this.options.hasLeft(server, replica)
    )
  }
}

/** Whether the replica has passed or taken items, or has garbage-collected cells. */
function hasFreed({ awaitedAt, stableUpTo }: ReplicaState): boolean {
  return awaitedAt > 0 || stableUpTo > 0
}

function isLater(replica: ReplicaId, than: ReplicaId): boolean {
  return incarnationOfReplica(replica) > incarnationOfReplica(than)
}

/**
 * Whether this server holds the reported writes of a replica, with no overwritten cell missing. A server that a retirement has
 * overlooked may report more than the final number, and those writes never arrive.
 */
function isHere(partition: Partition, replica: ReplicaId, reported: number): boolean {
  const number = Math.min(reported, partition.folds.gone.finalNumber(partition.name, replica))
  if (number === 0) return true
  const state = partition.replica(replica)
  return state !== undefined && state.known >= number && isComplete(state)
}
