import { type ReplicaId, serverOfReplica } from '../../base/model/identity.js'
import { partitionOfWorld, SHARED_PARTITION, worldOfPartition } from '../../durable/commit/partitions.js'
import type { DigestMessage } from '../../mesh/gossip/core/messages.js'
import { rowsIn } from '../../mesh/membership/core/retiring.js'
import type { Partition } from '../../state/partition/partition.js'
import type { NodeCore } from '../node-core.js'

const BACKEND_PREFIX = 'backend:'
const MARK = Uint8Array.of(1)

interface Row {
  readonly replica: ReplicaId
  readonly number: number
}

/** What a host or a backend has said that it holds of a world. */
interface Report {
  /** The rows that this server still lacked at its last look. */
  readonly rows: Row[]
  /** The host had not loaded the world itself. */
  isEarly: boolean
}

/**
 * Knows which of its worlds this server has loaded (invariant N5). It has loaded one once it holds what a backend or a loaded
 * host has reported. Failing that, it must have caught up with its mesh and with all other hosts, of which there may be none.
 *
 * A world that a member's cell lists counts as loaded there, unless that server is on its first load or has marked the world in
 * the shared state. That tells both the other hosts and the server's own next run. Earlier releases have set no marks.
 */
export class WorldLoads {
  /** The hosted worlds that are not loaded yet, each with one report from each host. A world leaves when it is loaded or dropped. */
  private readonly awaited = new Map<Partition, Map<string, Report>>()

  /** It must be created before this run writes its member cell. */
  constructor(private readonly core: NodeCore) {
    const { config, directory, durableState, start } = core
    const before = start.hasNeverLoaded ? [] : (directory.get(config.serverId)?.worlds ?? [])
    for (const world of durableState.partitions.worlds()) {
      const partition = core.partition(partitionOfWorld(world))!
      // After a crash, the cell may still list a world whose drop is on disk.
      const wasDropped = durableState.partitions.resumed.has(partition.name)
      if (wasDropped || !before.includes(world) || this.isMarked(config.serverId, world))
        this.awaited.set(partition, new Map())
    }
  }

  /** Whether the partition is a hosted world that has yet to be loaded. */
  lacks(partition: Partition): boolean {
    if (!this.awaited.has(partition)) return false
    this.checkWorld(partition)
    return this.awaited.has(partition)
  }

  lacking(): Partition[] {
    return [...this.awaited.keys()].filter((partition) => this.lacks(partition))
  }

  /** Whether a running host has loaded a world that this server lacks. */
  hasSource(): boolean {
    return this.lacking().some((partition) => this.runningSources(partition).length > 0)
  }

  added(partition: Partition): void {
    this.awaited.set(partition, new Map())
  }

  dropped(partition: Partition): void {
    if (this.awaited.delete(partition)) this.setMark(partition, false)
  }

  heardFrom(server: string, digest: DigestMessage): void {
    if (this.awaited.size === 0) return
    const knowsSender = this.hasCurrentCell(server, digest)
    for (const { partition: name, rows } of digest.partitions) {
      const partition = this.core.partition(name)
      const reports = partition && this.awaited.get(partition)
      if (!reports) continue
      const isEarly = !knowsSender || this.isLoadingAt(server, partition)
      const numbers = new Map(rows.map(({ replica, sequence }) => [replica, sequence]))
      const before = reports.get(server)
      // Later reports do not move the goal, or the load of a busy world would chase them for ever.
      const stands = before?.rows.every(({ number, replica }) => (numbers.get(replica) ?? 0) >= number)
      if (stands && (isEarly || !before?.isEarly)) continue
      reports.set(server, { rows: [...numbers].map(([replica, number]) => ({ replica, number })), isEarly })
    }
    this.check()
  }

  /** The hosts to ask for a report, since they may not be linked with this server. */
  awaitedReports(partition: Partition): string[] {
    if (!this.lacks(partition)) return []
    const sources = this.runningSources(partition)
    return sources.length > 0 ? sources : this.otherHosts(partition)
  }

  /** Called when the state, the members or the stage of the first load have changed. */
  check(): void {
    for (const partition of this.awaited.keys()) this.checkWorld(partition)
  }

  /** Called with each write of the member cell, so that no cell lists a world without its mark. */
  announced(): void {
    if (this.core.presence.admission === 'loading') return
    for (const partition of this.core.partitions()) this.setMark(partition, this.awaited.has(partition))
  }

  private checkWorld(partition: Partition): void {
    if (!this.core.hasLoaded || partition.isInstalling || !this.hasCaughtUp(partition)) return
    this.awaited.delete(partition)
    this.setMark(partition, false)
  }

  private hasCaughtUp(partition: Partition): boolean {
    const reports = this.awaited.get(partition)!
    for (const [server, { rows }] of reports)
      if (server.startsWith(BACKEND_PREFIX) && holdsAll(partition, rows)) return true
    // A server that has not met its mesh in this run may not know all hosts.
    let hasAll = this.core.startupCheck.stage === 'loaded'
    for (const host of this.otherHosts(partition)) {
      const report = this.standingReport(host, partition) ?? reports.get(host)
      if (report && this.isLoadingAt(host, partition)) report.isEarly = true
      if (!report || !holdsAll(partition, report.rows)) hasAll = false
      else if (!report.isEarly) return true
    }
    return hasAll
  }

  private standingReport(host: string, { name }: Partition): Report | undefined {
    const holding = this.core.view.confirmedReportOf(host)
    return holding && { rows: [...rowsIn(holding.portions, name)], isEarly: false }
  }

  private otherHosts({ name }: Partition): string[] {
    return this.core.view.knownServers(name).filter((server) => server !== this.core.config.serverId)
  }

  private runningSources(partition: Partition): string[] {
    return this.otherHosts(partition).filter(
      (host) => this.core.view.isHeard(host) && !this.isLoadingAt(host, partition),
    )
  }

  /** Whether the member cell and the marks here describe the process that sent the digest, and not an earlier one of its name. */
  private hasCurrentCell(server: string, digest: DigestMessage): boolean {
    const { directory, gossip } = this.core
    const cell = directory.get(server)
    if (!cell || cell.replica !== gossip.membership.replicaOf(server)) return false
    // A new replica writes its cell only during its load, and heartbeats may not have told of it yet.
    if (cell.memoryOnly && (digest.stage ?? 'loaded') !== 'loaded') return false
    const rows = digest.partitions.flatMap(({ partition, rows }) =>
      partition === SHARED_PARTITION ? rows : [],
    )
    const own = rows.filter(({ replica }) => serverOfReplica(replica) === server)
    return holdsAll(
      directory.shared,
      own.map(({ replica, sequence }) => ({ replica, number: sequence })),
    )
  }

  private isLoadingAt(server: string, { name }: Partition): boolean {
    return this.core.view.admissionOf(server) === 'loading' || this.isMarked(server, worldOfPartition(name)!)
  }

  private isMarked(server: string, world: string): boolean {
    return this.core.state.get(markKey(server, world)) !== undefined
  }

  /** A server that cannot write now does so with its next member cell. */
  private setMark({ name }: Partition, isMarked: boolean): void {
    const { config, isWritable, state } = this.core
    const world = worldOfPartition(name)
    if (world === undefined || !isWritable || this.isMarked(config.serverId, world) === isMarked) return
    state.set(markKey(config.serverId, world), isMarked ? MARK : undefined, undefined)
  }
}

function markKey(server: string, world: string): string {
  return `silo-mesh/unloaded-world/${server}/${world}`
}

/** Removes the rows that are here, since merged writes stay merged. */
function holdsAll(partition: Partition, rows: Row[]): boolean {
  for (let last = rows.at(-1); last !== undefined; last = rows.at(-1)) {
    const { number, replica } = last
    const due = Math.min(number, partition.folds.gone.finalNumber(partition.name, replica))
    const isOwn = replica === partition.ownReplica.replica
    if (!isOwn && partition.known(replica) < due && !partition.folds.isReleased(replica)) return false
    rows.pop()
  }
  return true
}
