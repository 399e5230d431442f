import { ConflictError } from '../../base/model/errors.js'
import { type ReplicaId, serverOfReplica } from '../../base/model/identity.js'
import type { Logger } from '../../base/model/logger.js'
import { startedAsCopyRemedy } from '../../base/model/remedies.js'
import type { Scheduler, Timer } from '../../base/ports/environment.js'
import { TimerScope } from '../../base/util/timer-scope.js'
import type { DurableState } from '../../durable/commit/durable-state.js'
import type { Incarnation } from '../../durable/commit/journal-records.js'
import type { FormerWritesBarrier } from './former-writes-barrier.js'
import { type DuplicateServerCheck, NameClaim } from './name-claim.js'

export interface WriterIdentityOptions {
  readonly durableState: DurableState
  readonly formerWrites: FormerWritesBarrier
  readonly isNewReplica: boolean
  readonly logger: Logger
  readonly scheduler: Scheduler
  /** How long to wait for the lost writes to come back before writing goes on without them. */
  readonly patienceMs: number
  readonly duplicateCheck: DuplicateServerCheck
  /** Called once, when the Raft member and everything that depends on it may start. */
  readonly onMayVote: () => void
  /** This server writes as another replica from here on; `before` is the one that lost writes. */
  readonly onIncarnation: (incarnation: Incarnation, before: string) => void
}

/**
 * Decides which replica this server writes as, and when it may start. The server assigns sequence numbers and votes
 * only once it holds every write of that replica (invariants I1, I2).
 */
export class WriterIdentity {
  private isVerified = false
  private isChanging = false
  /**
   * This process created the replica and has only just met its peers. A replica with a disk counts as new only
   * briefly, because later another process may be running on a copy of its directory.
   */
  private isNew: boolean
  private firstMeeting: Timer | undefined
  /** Writes of this replica were lost. The flag stays set until a new incarnation has been taken successfully. */
  private hasLostWrites = false
  private mayVote = false
  private isRetired = false
  /** The replica that lost writes, and by partition the sequence number to recover before writing resumes. */
  private lost: { readonly replica: string; readonly owed: Map<string, number> } | undefined

  /** Replicas of this server that another process may still write, for the next incarnation to leave alone (I6). */
  private leftToOthers: readonly ReplicaId[] = []

  private readonly nameClaim: NameClaim
  private readonly timers: TimerScope

  constructor(private readonly options: WriterIdentityOptions) {
    this.isNew = options.isNewReplica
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

  /**
   * Peers refuse this replica for good. Its unnumbered writes must stay so: after a restore they would get numbers that
   * the mesh already knows, and would then be missing from the list of unsent writes.
   */
  retired(): void {
    this.isRetired = true
  }

  /** Called when the peers have reported, or when they cannot know any write that is missing here. */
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
   * Handles the discovery of a later incarnation of this server (invariant I3).
   *
   * If the current replica was just created, the later one is its predecessor: the server kept no data and its clock
   * has gone back. Otherwise a duplicate process may be running. Numbering is held until that is decided, because
   * peers may have folded this replica and forgotten its writes (I2).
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
  reclaim(): Promise<void> {
    const { durableState, duplicateCheck } = this.options
    if (this.nameClaim.hasRival)
      throw new ConflictError('another process has the name of this server, and is alive: stop it first')
    durableState.requireWritable()
    this.leftToOthers = []
    this.options.formerWrites.isStranded = false
    return durableState.reclaim(
      durableState.isCopy || this.isChanging || duplicateCheck.later() !== undefined,
    )
  }

  /** Takes the new incarnation that a full disk refused before: peers may never report the need for it again. */
  journalRecovered(): void {
    const { durableState } = this.options
    if (this.hasLostWrites && !this.isChanging && !this.timers.isStopped)
      this.change(durableState.incarnation.replica)
  }

  private change(replica: string, writtenElsewhere: readonly ReplicaId[] = []): void {
    const { durableState, logger, onIncarnation, duplicateCheck } = this.options
    // If a copied directory detects lost writes before anything else, its original may still be writing as this
    // replica.
    const original = durableState.isCopy ? [replica] : []
    this.leftToOthers = [...new Set([...this.leftToOthers, ...writtenElsewhere, ...original])]
    this.isChanging = true
    this.isNew = false
    this.hasLostWrites = true
    durableState.committer.holdNumbering()
    durableState.takeNewIncarnation(this.leftToOthers, duplicateCheck.later()).then(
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
   * Starts voting at once where that is safe. A recovery abandons the peers that would otherwise be awaited, and
   * begins a new epoch, so no earlier vote can be repeated (RAFT-9). Later starts wait for peers only briefly, until
   * another server has joined the recovered group.
   */
  start(isRecovery: boolean): void {
    const { durableState, patienceMs } = this.options
    if (isRecovery) {
      // An operator who abandons the other servers wants this directory to continue, even if it was moved or copied.
      durableState.settleInPlace()
      this.startVoting()
      return
    }
    // A new replica has never voted, so it cannot repeat a vote.
    if (this.isNew) this.startVoting()
    if (this.isNew && durableState.incarnation.place) this.meet()
    if (durableState.isCopy) return
    if (durableState.raftDisk.isAloneSinceRecovery(durableState.incarnation.replica)) {
      this.timers.after(patienceMs, () => {
        if (!this.hasLostWrites) this.startVoting()
      })
    }
  }

  /**
   * Opens numbering and voting if nothing forbids it. While an incarnation change is pending, the old replica
   * numbers nothing, whatever peers report.
   */
  private begin(): void {
    if (this.isRetired) return
    if (this.options.durableState.isCopy) {
      this.leaveToOriginal()
      return
    }
    if (this.options.duplicateCheck.later() !== undefined) {
      this.outdated()
      return
    }
    if (!this.isVerified || this.hasLostWrites || this.isOwed() || this.isReleased()) return
    // Voting does not wait for that doubt, whose end may need the retirements and standing reports in the strong keys.
    if (!this.mayBeNumberedAlready()) this.options.durableState.committer.openNumbering()
    this.startVoting()
  }

  /**
   * Whether another server has reclaimed this replica. Replay has then dropped its cells, so its sequence numbers
   * would restart at 1 (I2).
   */
  private isReleased(): boolean {
    const { incarnation, partitions } = this.options.durableState
    return [...partitions.byName.values()].some(({ folds }) => folds.isReleased(incarnation.replica))
  }

  /**
   * Takes a new incarnation, because a process on the original of this directory may write as the same replica
   * (invariant I4).
   */
  private leaveToOriginal(): void {
    const { durableState, logger } = this.options
    if (this.isChanging || this.timers.isStopped) return
    const { replica } = durableState.incarnation
    if (durableState.isAlone)
      logger.info(
        { replica },
        'this data directory replaces its original, and continues as a new incarnation',
      )
    else
      logger.error(
        { replica },
        `this data directory is a copy, so the server continues as a new incarnation and the items of its original are out of reach. ${startedAsCopyRemedy(serverOfReplica(replica))}`,
      )
    this.change(replica)
  }

  /**
   * Called after a merge. Writing resumes only once the lost writes that peers reported have come back, because they
   * may include the numbered form of writes that this server still holds unnumbered.
   */
  progressed(): void {
    const { durableState, duplicateCheck } = this.options
    if (this.lost && !this.isOwed()) this.lost = undefined
    if (this.isNew) this.meet()
    if (durableState.committer.numberingHeld || duplicateCheck.later() !== undefined) this.begin()
  }

  private meet(): void {
    this.firstMeeting ??= this.timers.after(this.options.patienceMs, () => (this.isNew = false))
  }

  /**
   * Whether a former incarnation may already have numbered writes that are unnumbered here. That happens with a
   * backup taken while numbering was held, and the servers that know may be away. Numbering the writes again would
   * count them twice (invariant C1). The doubt ends once every server has reported that incarnation's sequence
   * numbers. Writes journalled by the current incarnation are never in doubt.
   */
  private mayBeNumberedAlready(): boolean {
    const { durableState, formerWrites } = this.options
    return [...durableState.committer.held.formerPartitions()].some(
      (partition) => !formerWrites.areKnown(partition),
    )
  }

  /** Whether only the other servers' reports on its former incarnations keep this server from numbering its writes. */
  get awaitsReports(): boolean {
    return this.mayVote && this.options.durableState.committer.numberingHeld && this.mayBeNumberedAlready()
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
