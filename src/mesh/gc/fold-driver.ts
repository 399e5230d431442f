import { incarnationOfReplica, type ReplicaId } from '../../base/model/identity.js'
import type { Clock, Scheduler, Timer } from '../../base/ports/environment.js'
import type { Probe } from '../../base/ports/probe.js'
import { uuidV7Ms } from '../../base/util/uuid.js'
import { FoldWriter, latest } from '../../state/gc/fold-writer.js'
import { RightsReclaimer } from '../../state/gc/rights-reclaimer.js'
import { isUpTo } from '../../state/model/fold.js'
import type { Partition } from '../../state/partition/partition.js'
import { isComplete } from '../../state/partition/replica-state.js'
import { RetiredGrants } from '../../state/partition/retired-grants.js'
import type { Acknowledgements } from '../gossip/core/acknowledgements.js'
import { LEAST_TIME_MS, type MeshTime } from '../gossip/core/mesh-time.js'
import type { HeldRow } from '../membership/core/host-entry.js'
import type { FormerWritesBarrier } from '../membership/former-writes-barrier.js'
import { RetirementFolds, type Succession } from '../membership/retirement-folds.js'

export interface FoldDriverOptions {
  readonly serverId: string
  readonly partitions: ReadonlyMap<string, Partition>
  readonly scheduler: Scheduler
  readonly clock: Pick<Clock, 'monotonicMs'>
  readonly meshTime: MeshTime
  readonly probe?: Probe | undefined
  /** How long ago a replica must have ended before it is folded: see `FoldDriver`. */
  readonly graceMs: number
  readonly formerWrites: FormerWritesBarrier
  /** When the live server started that has run for longest, this one aside. */
  readonly oldestStartMs: () => number
  readonly acknowledgements: () => Acknowledgements
  /** Servers that host a partition, as far as known, this one included. */
  readonly knownServers: (partition: string) => readonly string[]
  /** Own writes get numbers, and the journal takes them. */
  readonly canWrite: () => boolean
  /** Sees to the flush of what was written. */
  readonly flush: (partition: Partition) => void
  /** Servers that are gone for good, and that this one takes over. */
  readonly succession: Succession
}

const TICK_MS = 200
/** Cells that are rewritten, and dropped, in one turn: a millisecond or two. */
const CELLS_PER_TURN = 1_000

interface Work {
  readonly rights: RightsReclaimer
  readonly fold: FoldWriter
  readonly retiredGrants: RetiredGrants
}

/**
 * Handles the former replicas of this server. It begins once every other known server has reported how far it knows
 * them, and all of that is here. This replica then claims the rights that they have left (state/gc/rights-reclaimer.ts).
 * After the grace time it folds them into itself (state/model/fold.ts). It drops the folded replicas of any server once every
 * known server holds their successor's cells.
 *
 * The grace time is for servers that no present server knows. Such a server joined through a replica that kept nothing
 * on disk, and went away before any other server knew it. What it holds of the former replicas still counts when it
 * comes before they are folded, and is refused after they were dropped.
 *
 * A server may restart more often than that, for years. Then the run of another live server counts, to which such a server
 * could have come. The former replicas must have ended as long ago: the next one has the time of its beginning in its name.
 */
export class FoldDriver {
  private readonly work = new WeakMap<Partition, Work>()
  /** The replica that this server writes as, and since when. */
  private present: { readonly replica: ReplicaId; readonly sinceMs: number } | undefined
  private timer: Timer | undefined
  private stopped = false

  private readonly takeOvers: RetirementFolds

  constructor(private readonly options: FoldDriverOptions) {
    const isHeldByAll = (partition: Partition, number: number) => {
      const { name, ownReplica } = partition
      const row = { replica: ownReplica.replica, number }
      return this.others(name).every((server) => this.holds(server, name, row))
    }
    this.takeOvers = new RetirementFolds({ ...options, isHeldByAll })
  }

  start(): void {
    this.timer = this.options.scheduler.after(TICK_MS, () => {
      if (this.stopped) return
      this.start()
      this.tick()
    })
  }

  stop(): void {
    this.stopped = true
    this.timer?.cancel()
  }

  /** Servers that have not confirmed yet what is folded here: as long as they are away, former replicas stay. */
  waitingFor(): string[] {
    const servers = new Set<string>()
    for (const partition of this.options.partitions.values()) {
      const fold = this.workOf(partition).fold
      if (fold.formers().length === 0) continue
      const missing = fold.last === undefined || fold.doneAt === undefined
      const lacking = missing ? this.options.formerWrites.missing(partition) : this.lacking(partition, fold)
      for (const server of lacking) servers.add(server)
    }
    return [...servers].sort()
  }

  private tick(): void {
    const { canWrite, partitions } = this.options
    const replicas = this.replicas()
    const hasFormers = replicas.length > 1
    const last = hasFormers ? latest(endedBefore(replicas, this.oldestStart())) : undefined
    for (const partition of partitions.values()) {
      if (canWrite()) this.moveOn(partition, hasFormers, last)
      const gone = partition.removeDropped(CELLS_PER_TURN)
      for (const replica of gone) this.options.acknowledgements().forget(partition.name, replica)
      partition.swept.remove(CELLS_PER_TURN)
    }
  }

  private moveOn(partition: Partition, hasFormers: boolean, last: ReplicaId | undefined): void {
    const { flush, formerWrites, meshTime, probe } = this.options
    const { fold, retiredGrants, rights } = this.workOf(partition)
    // What this server's former replicas had begun is known once all of them is here.
    const mayTakeOver = () => fold.formers().length === 0 && formerWrites.areKnown(partition)
    this.takeOvers.begin(partition, fold, mayTakeOver)
    if (retiredGrants.isDue && formerWrites.areKnown(partition)) retiredGrants.step(CELLS_PER_TURN)
    if (!hasFormers && partition.folds.isEmpty) {
      if (!partition.own.isEmpty) flush(partition)
      return
    }
    if (formerWrites.areKnown(partition)) rights.step(CELLS_PER_TURN)
    if (last !== undefined && this.mayBegin(partition, fold, last)) {
      fold.begin(last)
      probe?.foldBegun?.({ partition: partition.name, last })
    }
    fold.step(CELLS_PER_TURN, meshTime.nowMs())
    const isDone = fold.last !== undefined && fold.doneAt !== undefined
    if (isDone && !fold.isReleased() && this.lacking(partition, fold).length === 0) {
      fold.release()
      probe?.foldReleased?.({ partition: partition.name, last: fold.last! })
    }
    this.takeOvers.end(partition, fold)
    if (!partition.own.isEmpty) flush(partition)
  }

  /** Nobody holds more of the former replicas than is here (invariant F3). */
  private mayBegin(partition: Partition, fold: FoldWriter, last: ReplicaId): boolean {
    // One after the other: each new fold goes through all cells again.
    if (fold.last !== undefined && (isUpTo(last, fold.last) || !fold.isReleased())) return false
    if (partition.folds.isReleased(last)) return false
    return this.options.formerWrites.areKnown(partition) && fold.formers().every(isComplete)
  }

  /** Known servers that do not hold all of the fold, and of what it takes over. */
  private lacking(partition: Partition, fold: FoldWriter): string[] {
    const { name, ownReplica } = partition
    const needed = fold.formers().map(({ replica, known }) => ({ replica, number: known }))
    needed.push({ replica: ownReplica.replica, number: fold.doneAt! })
    return this.others(name).filter((server) => needed.some((row) => !this.holds(server, name, row)))
  }

  private others(partition: string): string[] {
    return this.options.knownServers(partition).filter((server) => server !== this.options.serverId)
  }

  private holds(server: string, partition: string, { number, replica }: HeldRow): boolean {
    return this.options.acknowledgements().get(server, partition, replica) >= number
  }

  /** All replicas of this server, the present one last. A former one may have written in one partition only. */
  private replicas(): ReplicaId[] {
    const replicas = new Set<ReplicaId>()
    for (const partition of this.options.partitions.values()) {
      for (const { replica } of this.workOf(partition).fold.formers()) replicas.add(replica)
      replicas.add(partition.ownReplica.replica)
    }
    return [...replicas].sort()
  }

  /** A replica that began before this time of the mesh has outlived the grace time. */
  private oldestStart(): number {
    const { clock, graceMs, meshTime, partitions } = this.options
    const nowMs = clock.monotonicMs()
    const [first] = partitions.values()
    const replica = first!.ownReplica.replica
    if (this.present?.replica !== replica) this.present = { replica, sinceMs: nowMs }
    if (nowMs - this.present.sinceMs >= graceMs) return Number.POSITIVE_INFINITY
    const timeMs = meshTime.nowMs() - graceMs
    return this.options.oldestStartMs() <= timeMs ? timeMs : Number.NEGATIVE_INFINITY
  }

  private workOf(partition: Partition): Work {
    const known = this.work.get(partition)
    if (known) return known
    const work = {
      rights: new RightsReclaimer(partition),
      fold: new FoldWriter(partition),
      retiredGrants: new RetiredGrants(partition),
    }
    this.work.set(partition, work)
    return work
  }
}

/** Replicas of one server, in their order, whose successors began before a time. A clock that was never set says nothing. */
export function endedBefore(replicas: readonly ReplicaId[], timeMs: number): ReplicaId[] {
  return replicas.filter((_, place) => {
    const next = replicas[place + 1]
    if (next === undefined) return false
    const beganMs = uuidV7Ms(incarnationOfReplica(next))
    return timeMs === Number.POSITIVE_INFINITY || (beganMs >= LEAST_TIME_MS && beganMs <= timeMs)
  })
}
