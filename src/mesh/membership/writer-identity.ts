import { ConflictError } from '../../base/model/errors.js'
import type { ReplicaId } from '../../base/model/identity.js'
import type { Logger } from '../../base/model/logger.js'
import type { Scheduler, Timer } from '../../base/ports/environment.js'
import { TimerScope } from '../../base/util/timer-scope.js'
import type { DurableState } from '../../durable/commit/durable-state.js'
import type { Incarnation } from '../../durable/commit/journal-records.js'
import type { FormerWritesBarrier } from './former-writes-barrier.js'
import { type Rivals as DuplicateServerCheck, NameClaim } from './name-claim.js'

export interface WriterIdentityOptions {
  readonly durableState: DurableState
  readonly formerWrites: FormerWritesBarrier
  readonly logger: Logger
  readonly scheduler: Scheduler
  /** How long to wait for the lost writes to come back before writing goes on without them. */
  readonly patienceMs: number
  readonly rivals: DuplicateServerCheck
  /** The strong group, and all that needs it, may begin; called once. */
  readonly onMayVote: () => void
  /** This server writes as another replica from here on; `before` is the one that lost writes. */
  readonly onIncarnation: (incarnation: Incarnation, before: string) => void
}

/**
 * As which replica this server writes, and since when it may. Once no write of that replica is missing here, the server
 * may number new ones, and vote (invariants I1, I2).
 */
export class WriterIdentity {
  private isVerified = false
  private isChanging = false
  /**
   * This process has just made this replica, and has only just met its peers. A replica on a disk is new for a moment after
   * its start only: later another process may run on a copy of its directory.
   */
  private isNew: boolean
  private firstMeeting: Timer | undefined
  /** Writes of this replica are gone; it stays so, also when no new incarnation could be taken yet. */
  private hasLostWrites = false
  private mayVote = false
  /** The replica that lost writes, and what is to come back of it first. */
  private lost: { readonly replica: string; readonly owed: Map<string, number> } | undefined

  /** Replicas of this server that another process may still write, for the next incarnation to leave alone (I6). */
  private leftToOthers: readonly ReplicaId[] = []

  private readonly nameClaim: NameClaim
  private readonly timers: TimerScope

  constructor(private readonly options: WriterIdentityOptions) {
    this.isNew = options.durableState.incarnation.starts === 1
    for (const partition of options.durableState.partitions.byName.values()) {
      for (const { replica } of partition.replicas()) options.formerWrites.heardOf(replica)
    }
    this.timers = new TimerScope(options.scheduler)
    this.nameClaim = new NameClaim({
      ...options,
      scheduler: this.timers,
      onFree: (rival) => this.becomeLater(rival),
    })
  }

  stop(): void {
    this.timers.stop()
  }

  /** The peers have said what they know, or there is nothing that they could know better. */
  verified(): void {
    this.isVerified = true
    this.begin()
  }

  /** A peer knows writes of this replica that are gone here. */
  writesLost(replica: string, number: number, partition: string): void {
    const { durableState, logger } = this.options
    if (replica === this.lost?.replica) this.owe(partition, number)
    if (this.isChanging || this.timers.isStopped || replica !== durableState.incarnation.replica) return
    this.lost = { replica, owed: new Map() }
    this.owe(partition, number)
    this.timers.after(this.options.patienceMs, () => {
      this.lost = undefined
      this.begin()
    })
    logger.error(
      { replica, number },
      'peers know writes that this server has lost; continuing as a new incarnation',
    )
    this.change(replica)
  }

  /**
   * There is a later incarnation of this server than the one it writes as (invariant I3). A replica that has just been
   * made finds what its server was before: it kept nothing, and its clock has gone back since. Any other may have a rival.
   * Until that is decided nothing is numbered: peers may have folded this replica, and forgotten what it wrote (I2).
   */
  private outdated(): void {
    if (this.hasLostWrites) return
    this.options.durableState.committer.holdNumbering()
    if (this.isNew) this.becomeLater()
    else this.nameClaim.contest()
  }

  private becomeLater(rival?: ReplicaId): void {
    const { durableState, logger } = this.options
    if (this.isChanging || this.timers.isStopped) return
    const { replica } = durableState.incarnation
    logger.warn({ replica }, 'peers know a later incarnation of this server; continuing as a new incarnation')
    this.change(replica, rival === undefined ? [] : [rival])
  }

  /**
   * An operator says that every other process with the name of this server is gone for good. Resolves when that is durable.
   * @throws ConflictError
   */
  takeOver(): Promise<void> {
    const { durableState, rivals } = this.options
    if (this.nameClaim.hasRival)
      throw new ConflictError('another process has the name of this server, and is alive: stop it first')
    this.leftToOthers = []
    return durableState.takeOver(durableState.isCopy || this.isChanging || rivals.later() !== undefined)
  }

  /** Takes the new incarnation that a full disk refused before: peers may never report the need for it again. */
  journalRecovered(): void {
    const { durableState } = this.options
    if (this.hasLostWrites && !this.isChanging && !this.timers.isStopped)
      this.change(durableState.incarnation.replica)
  }

  private change(replica: string, writtenElsewhere: readonly ReplicaId[] = []): void {
    const { durableState, logger, onIncarnation, rivals } = this.options
    // A copy that learns of lost writes first still has an original.
    const original = durableState.isCopy ? [replica] : []
    this.leftToOthers = [...new Set([...this.leftToOthers, ...writtenElsewhere, ...original])]
    this.isChanging = true
    this.isNew = false
    this.hasLostWrites = true
    durableState.committer.holdNumbering()
    durableState.takeNewIncarnation(this.leftToOthers, rivals.later()).then(
      (incarnation) => {
        this.leftToOthers = []
        this.isChanging = false
        this.hasLostWrites = false
        this.isVerified = true
        onIncarnation(incarnation, replica)
        this.begin()
      },
      (error: unknown) => {
        this.isChanging = false
        logger.error({ error }, 'no new incarnation could be taken')
      },
    )
  }

  /**
   * A recovery gives up the peers that would otherwise be waited for; it begins a new epoch, so no vote of an older
   * one can be repeated (RAFT-9). Nor are they waited for later, for more than a moment, until somebody has joined.
   */
  start(isRecovery: boolean): void {
    const { durableState, patienceMs } = this.options
    if (isRecovery) {
      // An operator who gives up the others for good wants this directory to go on, wherever it is now.
      durableState.settleInPlace()
      this.startVoting()
      return
    }
    // It has never voted.
    if (this.isNew) this.startVoting()
    if (this.isNew && durableState.incarnation.place) this.meet()
    if (durableState.isCopy) return
    if (durableState.raftDisk.isAloneSinceRecovery(durableState.incarnation.replica)) {
      this.timers.after(patienceMs, () => {
        if (!this.hasLostWrites) this.startVoting()
      })
    }
  }

  /** Until the incarnation has changed nothing may be numbered as the old one, whatever the peers say meanwhile. */
  private begin(): void {
    if (this.options.durableState.isCopy) {
      this.leaveToOriginal()
      return
    }
    if (this.options.rivals.later() !== undefined) {
      this.outdated()
      return
    }
    if (!this.isVerified || this.hasLostWrites || this.isOwed() || this.mayBeNumberedAlready()) return
    if (this.isReleased()) return
    this.options.durableState.committer.openNumbering()
    this.startVoting()
  }

  /** Another server has taken this replica over. The replay has then dropped its cells, and it would count from 1 again (I2). */
  private isReleased(): boolean {
    const { incarnation, partitions } = this.options.durableState
    return [...partitions.byName.values()].some(({ folds }) => folds.isReleased(incarnation.replica))
  }

  /** A process that runs on the original of this directory may write as the same replica (invariant I4). */
  private leaveToOriginal(): void {
    const { durableState, logger } = this.options
    if (this.isChanging || this.timers.isStopped) return
    const { replica } = durableState.incarnation
    logger.error(
      { replica },
      'this data directory is a copy, so the server continues as a new incarnation. If its original is gone for good, run `silo-mesh take-over`',
    )
    this.change(replica)
  }

  /**
   * The lost writes come back first, as far as the peers that reported them have them. Among them may be the numbered
   * form of writes that this server still holds without a number.
   */
  progressed(): void {
    const { durableState, rivals } = this.options
    if (this.lost && !this.isOwed()) this.lost = undefined
    if (this.isNew) this.meet()
    if (durableState.committer.numberingHeld || rivals.later() !== undefined) this.begin()
  }

  private meet(): void {
    this.firstMeeting ??= this.timers.after(this.options.patienceMs, () => (this.isNew = false))
  }

  /**
   * A backup of a server that held its numbering contains writes without a number. The incarnation that lost writes
   * may have numbered them, and the servers that know may be away. To number them again would count them twice
   * (invariant C1). It is certain once every server has reported how far that incarnation came. What the present
   * incarnation journalled, no other one can have numbered.
   */
  private mayBeNumberedAlready(): boolean {
    const { durableState, formerWrites } = this.options
    return [...durableState.committer.held.formerPartitions()].some(
      (partition) => !formerWrites.areKnown(partition),
    )
  }

  private owe(partition: string, number: number): void {
    const { owed } = this.lost!
    owed.set(partition, Math.max(number, owed.get(partition) ?? 0))
  }

  private isOwed(): boolean {
    if (!this.lost) return false
    const { replica, owed } = this.lost
    const { byName } = this.options.durableState.partitions
    return [...owed].some(([name, number]) => (byName.get(name)?.known(replica) ?? number) < number)
  }

  private startVoting(): void {
    if (this.mayVote) return
    this.mayVote = true
    this.options.onMayVote()
  }
}
