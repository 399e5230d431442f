import type { Scheduler } from '../../base/ports/environment.js'
import { TimerScope } from '../../base/util/timer-scope.js'
import { SHARED_PARTITION } from '../../durable/commit/partitions.js'
import type { WritePosition } from '../../durable/commit/write-group.js'
import type { Partition } from '../../state/partition/partition.js'
import type { LevelRead } from '../gossip/core/level-reads.js'
import type { GossipDriver } from '../gossip/gossip-driver.js'
import type { MeshView } from './mesh-view.js'
import type { Presence } from './presence.js'

/** After this time a joiner is ready without its admission, and asks again as often. */
export const ADMISSION_PATIENCE_MS = 5_000

export interface JoiningOptions {
  readonly serverId: string
  readonly partitions: ReadonlyMap<string, Partition>
  readonly scheduler: Scheduler
  readonly gossip: Pick<GossipDriver, 'membership' | 'reads' | 'replicator'>
  readonly view: Pick<
    MeshView,
    | 'admissionOf'
    | 'isTooLargeForAdmissions'
    | 'formerWrites'
    | 'isDisposable'
    | 'isLasting'
    | 'isObserver'
    | 'knownServers'
    | 'otherServers'
  >
  readonly presence: Pick<Presence, 'admission' | 'setAdmission'>
  /** Whether this is the replica's first run, so that only servers that run now can have heard of it. */
  readonly isFirstRun: boolean
  /** Called once this server has caught up, or has waited long enough for that. */
  readonly onReady: () => void
  /** Called when the majorities of this server have changed. */
  readonly onAdmitted: () => void
}

/**
 * Admits a new server to the majorities of `QUORUM` once it has loaded (invariant L2). The others have not waited for it so
 * far, so it may lack writes that have reached that level. It announces that it counts, and then catches up with a majority of
 * the former servers, each after that server has acknowledged the announcement. It is then ready. It is admitted once no server
 * can still take it for loading, since that one would go on using the former majorities.
 */
export class Joining {
  private readonly timers: TimerScope
  private isUnderWay = false
  private isReady = false
  private announcement: WritePosition | undefined
  private isAnnouncing = false
  /** The servers that have run since this one started. The admission removes them. */
  private readonly haveRun = new Set<string>()
  /** By partition and server. A read is removed at each new attempt, unless it has ended. All go with the admission. */
  private readonly reads = new Map<string, LevelRead | 'caught-up'>()

  constructor(private readonly options: JoiningOptions) {
    this.timers = new TimerScope(options.scheduler)
  }

  loaded(): void {
    if (this.timers.isStopped) return
    this.isUnderWay = this.options.presence.admission !== 'admitted'
    if (this.isUnderWay) this.attempt()
    else this.becomeReady()
  }

  /** The former servers will never acknowledge an announcement by a replica that has been given up. */
  incarnationChanged(): void {
    this.announcement = undefined
    this.isAnnouncing = false
    this.advance()
  }

  /** Called when acknowledgements or members have changed. */
  advance(): void {
    const { gossip, presence, view } = this.options
    if (presence.admission === 'admitted') return
    for (const server of gossip.replicator.peers.keys()) this.haveRun.add(server)
    for (const server of gossip.membership.servers())
      if (gossip.membership.isHeard(server)) this.haveRun.add(server)
    if (!this.isUnderWay) return
    if (view.isTooLargeForAdmissions) this.admit()
    // The member cell goes on saying 'loading', by which the next start knows that it is still stranded.
    else if (view.formerWrites.refreshStranded()) this.becomeReady()
    else this.takeNextStep()
  }

  private takeNextStep(): void {
    const { partitions } = this.options
    const unfinished = [...partitions.values()].filter((partition) => !this.hasCaughtUp(partition))
    if (unfinished.length === 0 && this.isKnownToCount()) this.admit()
    else if (!this.announcement) this.announce()
    else if (unfinished.length === 0) this.becomeReady()
    else for (const partition of unfinished) this.catchUp(partition)
  }

  stop(): void {
    this.isUnderWay = false
    this.timers.stop()
    this.cancelReads()
    this.reads.clear()
    this.haveRun.clear()
  }

  /** A server may have answered with writes that it has lost since, so an attempt does not last for ever. */
  private attempt(): void {
    this.timers.after(ADMISSION_PATIENCE_MS, () => {
      this.becomeReady()
      this.cancelReads()
      this.attempt()
    })
    this.advance()
  }

  private announce(): void {
    if (this.isAnnouncing) return
    const numbered = this.options.presence.setAdmission('announced')
    this.isAnnouncing = numbered !== undefined
    numbered?.waitOut().then(
      (position) => {
        this.announcement = position
        this.advance()
      },
      // The journal has failed, or the node stops.
      () => undefined,
    )
  }

  private catchUp(partition: Partition): void {
    const { reads } = this.options.gossip
    for (const from of this.formerServers(partition)) {
      const key = keyOf(partition, from)
      if (this.reads.has(key) || !this.hasAcknowledged(from)) continue
      const ready = () => {
        this.reads.set(key, 'caught-up')
        this.advance()
      }
      const read: LevelRead = { partition, level: 'STRONG', from, ready }
      this.reads.set(key, read)
      reads.begin(read)
    }
  }

  /** Servers that have not run cannot have left this one out of a quorum, and it must be able to stand in for them. */
  private hasCaughtUp(partition: Partition): boolean {
    const { view } = this.options
    const former = this.formerServers(partition)
    const lasting = former.some((server) => view.isDisposable(server))
      ? former.filter((server) => view.isLasting(server))
      : []
    return this.hasCaughtUpWithMost(partition, former) && this.hasCaughtUpWithMost(partition, lasting)
  }

  private hasCaughtUpWithMost(partition: Partition, former: readonly string[]): boolean {
    const behind = former.filter((server) => this.reads.get(keyOf(partition, server)) !== 'caught-up')
    return 2 * behind.length < former.length || !behind.some((server) => this.mayHaveRun(server))
  }

  /** A server that is loading or has stopped uses no quorum before it has caught up, and learns of the announcement then. */
  private isKnownToCount(): boolean {
    const { gossip, serverId, view } = this.options
    const mayUseQuorum = (server: string) =>
      server !== serverId &&
      view.admissionOf(server) !== 'loading' &&
      gossip.membership.status(server) !== 'left' &&
      this.mayHaveRun(server)
    return view.knownServers().every((server) => !mayUseQuorum(server) || this.hasAcknowledged(server))
  }

  private mayHaveRun(server: string): boolean {
    return !this.options.isFirstRun || this.haveRun.has(server)
  }

  private hasAcknowledged(server: string): boolean {
    const { acknowledgements } = this.options.gossip.replicator
    const { announcement } = this
    return (
      announcement !== undefined &&
      acknowledgements.get(server, SHARED_PARTITION, announcement.replica) >= announcement.number
    )
  }

  /** Servers that all start together have no former ones, and each admits itself with the peers that it has met. */
  private formerServers({ name }: Partition): string[] {
    const { gossip, serverId, view } = this.options
    const admitted = (partition: string) =>
      view
        .knownServers(partition)
        .filter((server) => server !== serverId && view.admissionOf(server) === 'admitted')
    if (admitted(SHARED_PARTITION).length > 0) return admitted(name)
    const peers = [...gossip.replicator.peers.values()]
    return peers
      .filter((peer) => peer.hosts(name) && !view.isObserver(peer.server))
      .map(({ server }) => server)
  }

  private admit(): void {
    // With a full disk, the next attempt writes the cell.
    if (this.options.presence.setAdmission('admitted')) this.stop()
    this.becomeReady()
    this.options.onAdmitted()
  }

  private becomeReady(): void {
    if (this.isReady) return
    this.isReady = true
    this.options.onReady()
  }

  private cancelReads(): void {
    for (const [key, read] of this.reads) {
      if (read === 'caught-up') continue
      this.options.gossip.reads.cancel(read)
      this.reads.delete(key)
    }
  }
}

function keyOf({ name }: Partition, server: string): string {
  return `${name}\n${server}`
}
