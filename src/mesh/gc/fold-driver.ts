/**
 * The drivers of garbage collection. They supply the pure logic in state/gc with time and with the acknowledgements
 * of other servers.
 *
 * - Every restart without its disk leaves a server with a former replica. `FoldDriver` folds it after a grace
 *   period, once every known server has reported how much of it it holds, and drops it once every known server holds
 *   the fold.
 * - Every used-up item leaves counter cells. `CellGcDriver` zeroes and removes them; each zeroing step waits until
 *   every known server has acknowledged the previous one.
 * - Operation ids, events and withdrawal outcomes accumulate with use. `ExpiryDriver` expires them by running time
 *   and waits for no acknowledgement.
 *
 * A known server that is away therefore delays the first two until it returns or is retired. A standing report spares
 * the folds that wait. See
 * docs/internals/garbage-collection.md.
 */

import { incarnationOfReplica, type ReplicaId } from '../../base/model/identity.js'
import type { Clock, Scheduler } from '../../base/ports/environment.js'
import type { Probe } from '../../base/ports/probe.js'
import { TimerScope } from '../../base/util/timer-scope.js'
import { uuidV7Ms } from '../../base/util/uuid.js'
import { FoldWriter, latest } from '../../state/gc/fold-writer.js'
import { RightsReclaimer } from '../../state/gc/rights-reclaimer.js'
import { isUpTo } from '../../state/model/fold.js'
import type { MayForget } from '../../state/operations/applications.js'
import type { Partition } from '../../state/partition/partition.js'
import { isComplete } from '../../state/partition/replica-state.js'
import { RetiredGrants } from '../../state/partition/retired-grants.js'
import type { Acknowledgements } from '../gossip/core/acknowledgements.js'
import { LEAST_TIME_MS, type MeshTime } from '../gossip/core/mesh-time.js'
import type { HeldRow } from '../membership/core/host-entry.js'
import type { FormerWritesBarrier } from '../membership/former-writes-barrier.js'
import { RetirementFolds, type Succession } from '../membership/retirement-folds.js'
import { LateGrants, type LateGrantsOptions } from './late-grants.js'

export interface FoldDriverOptions extends LateGrantsOptions {
  readonly serverId: string
  readonly partitions: ReadonlyMap<string, Partition>
  readonly scheduler: Scheduler
  readonly clock: Pick<Clock, 'monotonicMs'>
  readonly meshTime: Pick<MeshTime, 'nowMs'>
  readonly probe?: Probe | undefined
  /** How long ago a replica must have ended before it is folded: see `FoldDriver`. */
  readonly graceMs: number
  readonly formerWrites: FormerWritesBarrier
  /** Returns the start time of the longest-running live server other than this one. */
  readonly oldestStartMs: () => number
  readonly acknowledgements: () => Acknowledgements
  /** Servers that host a partition, as far as known, this one included. */
  readonly knownServers: (partition: string) => readonly string[]
  /** Whether local writes are being numbered and journalled. */
  readonly canWrite: () => boolean
  /** Schedules a flush of the partition's writes. */
  readonly flush: (partition: Partition) => void
  readonly mayForget: MayForget
  /** Says which retired servers this server must reclaim. */
  readonly succession: Succession
}

const TICK_MS = 200
/** Items stay out of reach while a large replica is reclaimed, so that work gets about a fifth of the thread. */
const BUSY_TICK_MS = 15
/** Cells that are rewritten, and dropped, in one turn: a millisecond or two. */
const CELLS_PER_TURN = 1_000

interface Work {
  readonly rights: RightsReclaimer
  readonly fold: FoldWriter
  readonly retiredGrants: RetiredGrants
  /** Whether `retiredGrants` has looked at the cells before all had arrived. */
  hasScannedEarly?: boolean
}

/**
 * Folds this server's former replicas. It begins once every other known server has reported how much of them it
 * holds, and all of that has arrived here. The current replica then claims their remaining rights
 * (state/gc/rights-reclaimer.ts) and, after the grace period, folds them into itself (state/model/fold.ts). Any
 * server's folded replicas are dropped once every known server holds their successor's cells.
 *
 * The grace period protects servers that no current member knows of, because they joined through a memory-only
 * replica and went away before anyone else met them. Writes of the former replicas that only they hold still count
 * if they arrive before the fold, and are refused after the replicas are dropped.
 *
 * A server may keep restarting more often than the grace period. The period therefore also counts as over if another
 * live server, which the unknown one could have contacted, has run that long, and the former replica ended that long
 * ago. Its end is read from the timestamp in its successor's id.
 *
 * Replicas from before a restore of the whole mesh need no grace period, because the operator has confirmed that no
 * unknown server is left. Waiting would keep the items of the retired servers out of reach, since their heir must fold its own first.
 */
export class FoldDriver {
  /** The progress in each partition, which goes with the partition. */
  private readonly work = new WeakMap<Partition, Work>()
  /** The replica that this server writes as, and since when. */
  private present: { readonly replica: ReplicaId; readonly sinceMs: number } | undefined
  private readonly timers: TimerScope

  private readonly retirementFolds: RetirementFolds

  constructor(private readonly options: FoldDriverOptions) {
    this.timers = new TimerScope(options.scheduler)
    const lacking = (partition: Partition, number: number) => {
      const { name, ownReplica } = partition
      const row = { replica: ownReplica.replica, number }
      return this.others(name).filter((server) => !this.holds(server, name, row))
    }
    const lateGrants = new LateGrants(options, this.timers)
    const unheard = (partition: Partition, last: ReplicaId) =>
      lateGrants.mayComeFrom(this.others(partition.name), partition, last)
    this.retirementFolds = new RetirementFolds({ ...options, lacking, unheard })
  }

  start(): void {
    this.timers.poll(this.isBusy ? BUSY_TICK_MS : TICK_MS, () => {
      this.start()
      this.tick()
    })
  }

  stop(): void {
    this.timers.stop()
  }

  /**
   * Lists the servers whose reports or acknowledgements are missing, and that therefore keep former replicas alive.
   */
  waitingFor(): string[] {
    const { acknowledgements, formerWrites } = this.options
    const servers = new Set<string>()
    for (const partition of this.options.partitions.values()) {
      const fold = this.workOf(partition).fold
      if (fold.formers().length === 0) continue
      const missing = fold.doneAt() === undefined
      const lacking = missing
        ? [...formerWrites.missing(partition), ...formerWrites.unaware(partition, acknowledgements())]
        : this.lacking(partition, fold)
      for (const server of lacking) servers.add(server)
    }
    return [...servers].sort()
  }

  private get isBusy(): boolean {
    const { canWrite, partitions } = this.options
    return [...partitions.values()].some((partition) => {
      const { fold, rights } = this.workOf(partition)
      const isClaiming = rights.isScanningFormers && fold.formers().length > 0 && this.mayClaim(partition)
      const hasWork = fold.isScanning || isClaiming || partition.folds.hasLeaving
      return hasWork && canWrite() && !partition.sleepers.isCrowded && !partition.sleepers.isDamaged
    })
  }

  private tick(): void {
    const { canWrite, partitions } = this.options
    const replicas = this.replicas()
    const hasFormers = replicas.length > 1
    const last = hasFormers
      ? latest([...endedBefore(replicas, this.oldestStart()), ...this.beforeRestore(replicas)])
      : undefined
    for (const partition of partitions.values()) {
      if (canWrite()) this.moveOn(partition, hasFormers, last)
      const gone = partition.removeDropped(CELLS_PER_TURN)
      for (const replica of gone) this.options.acknowledgements().forget(partition.name, replica)
      if (partition.swept.mayHaveMore) partition.swept.remove(CELLS_PER_TURN)
    }
  }

  private moveOn(partition: Partition, hasFormers: boolean, last: ReplicaId | undefined): void {
    const { flush, formerWrites, meshTime, probe } = this.options
    const { fold, rights } = this.workOf(partition)
    // Reclaims begun by this server's former replicas are known only once all of their writes have arrived.
    const mayReclaim = () => fold.formers().length === 0 && formerWrites.areKnown(partition)
    this.retirementFolds.begin(partition, fold, mayReclaim)
    this.scanRetiredGrants(partition)
    if (!hasFormers && partition.folds.isEmpty) {
      partition.foldWork.clear()
      if (!partition.own.isEmpty) flush(partition)
      return
    }
    if (this.mayClaim(partition)) rights.step(CELLS_PER_TURN)
    if (last !== undefined && this.mayBegin(partition, fold, last)) {
      fold.begin(last, this.retirementFolds.inheritsOwnPast(partition))
      probe?.foldBegun?.({ partition: partition.name, last })
    }
    fold.step(CELLS_PER_TURN, meshTime.nowMs())
    if (!fold.isReleased() && fold.doneAt() !== undefined && this.lacking(partition, fold).length === 0) {
      const doneAt = fold.doneAt()!
      fold.release()
      probe?.foldReleased?.({ partition: partition.name, last: fold.last!, doneAt })
    }
    this.retirementFolds.end(partition, fold)
    if (!partition.own.isEmpty) flush(partition)
  }

  /** The scan does not wait for the load, which a silent peer can hold up, and is repeated after it instead. */
  private scanRetiredGrants(partition: Partition): void {
    const { formerWrites } = this.options
    const work = this.workOf(partition)
    // A server whose first load has broken off may know no member, and so seem to have caught up.
    const hasLoaded = () => formerWrites.hasReports(partition) && formerWrites.hasCaughtUp(partition)
    if (work.hasScannedEarly && hasLoaded()) {
      work.hasScannedEarly = false
      work.retiredGrants.repeat()
    }
    if (!work.retiredGrants.isDue || !formerWrites.areKnown(partition)) return
    work.hasScannedEarly ||= !hasLoaded()
    work.retiredGrants.step(CELLS_PER_TURN)
  }

  private mayClaim(partition: Partition): boolean {
    return this.options.formerWrites.maySucceed(partition, this.options.acknowledgements())
  }

  /**
   * Whether a fold may begin, which requires that no known server holds more of the former replicas (invariant F3).
   */
  private mayBegin(partition: Partition, fold: FoldWriter, last: ReplicaId): boolean {
    // Run one fold at a time, because each new fold rescans all cells.
    if (fold.last !== undefined && (isUpTo(last, fold.last) || !fold.isReleased())) return false
    if (partition.folds.isReleased(last)) return false
    return this.mayClaim(partition) && fold.formers().every(isComplete)
  }

  /** Known servers that do not hold all of the fold, and of what it reclaims. Stopped members get it at their return. */
  private lacking(partition: Partition, fold: FoldWriter): string[] {
    const { name, ownReplica } = partition
    const needed = fold.formers().map(({ replica, known }) => ({ replica, number: known }))
    needed.push({ replica: ownReplica.replica, number: fold.doneAt()! })
    const running = this.others(name).filter((server) => !this.options.standingReportOf(server))
    return running.filter((server) => needed.some((row) => !this.holds(server, name, row)))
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

  /** Returns the former replicas that began before the last restore of the whole mesh. */
  private beforeRestore(replicas: readonly ReplicaId[]): ReplicaId[] {
    const restored = this.options.succession.restores()[0]
    if (restored === undefined) return []
    return replicas
      .slice(0, -1)
      .filter((replica) => incarnationOfReplica(replica) < incarnationOfReplica(restored))
  }

  /** Returns the mesh time before which a replica must have ended for its grace period to be over. */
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
      fold: new FoldWriter(partition, this.options.mayForget),
      retiredGrants: new RetiredGrants(partition),
    }
    this.work.set(partition, work)
    return work
  }
}

/**
 * Returns those of a server's sorted replicas whose successor began before `timeMs`. Timestamps from a clock that
 * was never set are ignored.
 */
export function endedBefore(replicas: readonly ReplicaId[], timeMs: number): ReplicaId[] {
  return replicas.filter((_, place) => {
    const next = replicas[place + 1]
    if (next === undefined) return false
    const beganMs = uuidV7Ms(incarnationOfReplica(next))
    return timeMs === Number.POSITIVE_INFINITY || (beganMs >= LEAST_TIME_MS && beganMs <= timeMs)
  })
}
