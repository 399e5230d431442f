import { assertInvariant, SaveWriteStalledError } from '../../base/model/errors.js'
import { pause } from '../../base/util/deadline.js'
import { isDiskFault, isPassingDiskFault } from '../../durable/health/disk-watch.js'
import { isOver } from '../core/session-machine.js'
import type { GroupMember } from '../groups/group-member.js'
import type { SaveParts } from '../save-parts.js'
import { ReplicationWait } from '../writing/replication-wait.js'
import { RETRY_MS } from '../writing/save-schedule.js'
import type { SessionDriver } from './session-driver.js'
import type { Capture } from './session-snapshots.js'

/** The snapshot of a session that a backup will find in the store. */
export interface BackupSnapshot {
  readonly scope: string
  readonly carriesMarks: boolean
  /** Resolves to false if the stored save does not match the storages. */
  readonly stored: Promise<boolean>
}

/**
 * Runs the saves of one session, one at a time. Each takes its capture, waits until the journal holds its mark, and perhaps
 * until a peer has its moves, and only then goes to the writer. `session-driver.ts` explains the terms.
 */
export class SaveQueue {
  /** Whether a save with the game's state has gone to the writer, and so may reach the store. */
  hasWritten = false
  /** Settles, and never rejects, when all saves requested so far are over. */
  private tail: Promise<unknown> = Promise.resolve()
  /** A save that has not taken its snapshot yet, so that further callers can share it. */
  private queued: Promise<void> | undefined
  private readonly replication: ReplicationWait

  constructor(
    private readonly parts: SaveParts,
    private readonly session: SessionDriver,
    /** Fires when the node has stopped. */
    private readonly stopped: AbortSignal,
  ) {
    this.replication = new ReplicationWait(parts, session.key)
  }

  get idle(): Promise<unknown> {
    return this.tail
  }

  get isSaveAwaited(): boolean {
    return !this.session.isOpen || this.replication.hasCallers
  }

  save(): Promise<void> {
    const saving = this.saveUnawaited()
    this.replication.awaited(saving)
    this.session.member?.hurry()
    return saving
  }

  /** A logout now waits behind the saves that are under way. */
  hurry(): void {
    this.replication.hurry()
    this.session.member?.hurry()
  }

  /** A later caller needs a later snapshot, and so a save of its own. */
  snapshotBegins(): void {
    this.queued = undefined
  }

  /** Saves without asking the peers to acknowledge early. */
  saveUnawaited(): Promise<void> {
    const { session } = this
    if (session.signal.aborted) return Promise.reject(session.signal.reason)
    if (session.member?.isTied) return this.saveTied(session.member)
    if (this.queued) return this.queued
    const writing = this.enqueue(() =>
      this.write().finally(() => {
        if (this.queued === saving) this.queued = undefined
        session.handle({ kind: 'unpinned', by: saving })
      }),
    )
    writing.catch((error: unknown) => session.isOpen && session.failures.saveFailed(error))
    const saving: Promise<void> = writing.then((outcome) =>
      outcome === 'tied' ? this.saveTied(session.member!) : undefined,
    )
    // The failure has been reported, so a game need not await its save.
    saving.catch(() => undefined)
    this.queued = saving
    return saving
  }

  /**
   * Saves a tied session. A group has yet to take its snapshots, so waiting for it is enough. A cut is older than this
   * call, so another save follows.
   */
  private async saveTied(member: GroupMember): Promise<void> {
    const { isInGroup } = member
    if (member.isTied) await member.whenStored()
    if (!isInGroup) await (this.session.closing ?? this.saveUnawaited())
  }

  /** Resolves when the session's earlier writes are over and none is in doubt, so that a cut may follow them. @throws as `save` */
  flushOwnSaves(): Promise<void> {
    const { session } = this
    return this.enqueue(async () => {
      if (session.writer.isInDoubt) await session.writer.resolveDoubt()
      await session.lastingServer?.require()
    })
  }

  /**
   * Takes the snapshot of a backup's hold, and stores it ahead of all later ones, which wait for the release. A session that
   * is logging in has no moves, so either of its saves will do.
   */
  snapshotForBackup(): BackupSnapshot | undefined {
    const { session } = this
    if (!session.isOpen && session.state !== 'closing') return undefined
    const saving = session.gate.allowsSnapshot && !session.isTied ? this.storeForBackup() : Promise.reject()
    const stored = saving.then(
      () => true,
      () => false,
    )
    return { scope: session.key, carriesMarks: session.inherited.carried.length > 0, stored }
  }

  private async storeForBackup(): Promise<void> {
    const { session } = this
    if (session.closing) {
      if (session.machine.logout?.kind === 'due') session.captures.captureLast()
      session.handle({ kind: 'logout-pinned' })
      return session.closing
    }
    if (session.captures.isSaved()) return
    // The undo log keeps few marks for a scope, so no further one is made while the store is failing.
    if (session.machine.hold.pinned || (session.writer.isInDoubt && session.schedule.isFailing))
      throw new SaveWriteStalledError(`an earlier save of ${session.key} is not stored yet`)
    const by = this.save()
    session.handle({ kind: 'pinned', save: session.captures.mark(session.captures.takeSnapshot(false)), by })
    await by.catch((error: unknown) => {
      // The success of an earlier write may have cleared the request for a prompt save, so it is made again.
      session.schedule.saveSoon()
      throw error
    })
  }

  /** Runs the task after all that have been enqueued before it. */
  enqueue<Result>(task: () => Promise<Result>): Promise<Result> {
    const done = this.tail.then(task)
    this.tail = done.catch(() => undefined)
    return done
  }

  /** Writes a save. Outside the login, which has no rival, it must be enqueued. */
  async write(): Promise<'stored' | 'tied'> {
    const { session } = this
    // The undo log keeps few marks for a scope. A new one must not evict that of a save which may be the stored one.
    if (session.writer.isInDoubt) await session.writer.resolveDoubt()
    if (session.lastingServer) await session.lastingServer.beforeCapture()
    const save = await this.captureDurably(false)
    if (save === 'tied') return 'tied'
    if (session.lastingServer) await session.lastingServer.require()
    session.requireNotEnded()
    this.hasWritten = true
    await session.writer.write(save)
    if (!session.machine.hold.pinned && !session.isTied) session.snapshots.caughtUp(save)
    return 'stored'
  }

  /** Writes the last save. If the store stalls or stays away, `onDelayed` makes `close` reject while the attempts go on. */
  async writeLast(onDelayed: (error: unknown) => void): Promise<void> {
    const { parts, session, stopped } = this
    const { key } = session
    let isDelayed = false
    const delayed = (error: unknown) => {
      isDelayed = true
      onDelayed(error)
    }
    try {
      const save = await this.captureLastDurably(delayed)
      if (session.lastingServer) await session.lastingServer.waitWithoutLimit(delayed)
      await session.writer.writeLast(save, save.json.length, delayed)
    } catch (error) {
      if (stopped.aborted && !session.areWritesBlocked)
        session.reportOutflow('the node has stopped without a last save')
      if (isOver(session.state)) throw error
      if (session.writer.hasAbandonedStalledWrite) session.onWriteAbandoned()
      if (isDelayed)
        parts.alert({ scope: key, error }, `the last save of ${key} is given up: ${String(error)}`)
      if (session.machine.logout?.snapshot) session.reportOutflow('a last save has failed')
      throw error
    }
  }

  /** Captures the last save. Its mark needs the journal, so a full or hung disk is waited out like a store that is away. */
  private async captureLastDurably(onDelayed: (error: unknown) => void): Promise<Capture> {
    const { session } = this
    let releaseReservation: (() => void) | undefined
    try {
      for (;;) {
        try {
          const save = await this.captureDurably(true)
          assertInvariant(save !== 'tied', 'U13', 'a last save must follow the cuts of its session')
          return save
        } catch (error) {
          const snapshot = session.machine.logout?.snapshot
          if (!(isPassingDiskFault(error) && snapshot?.isSettled)) throw error
          releaseReservation ??= this.parts.pendingLogouts.reserve(snapshot.json.length)
          if (!releaseReservation) throw error
          onDelayed(error)
          session.handle({ kind: 'last-taken', snapshot })
        }
        await pause(this.parts.host.environment.scheduler, RETRY_MS, this.stopped)
        session.requireNotEnded()
      }
    } finally {
      releaseReservation?.()
    }
  }

  /** Captures a save and waits for its mark. If the disk fails that, the save is captured again as a stand-in, where it can be. */
  private async captureDurably(isLast: boolean): Promise<Capture | 'tied'> {
    const { session } = this
    const attempt = { isPinned: false }
    try {
      return await this.captureOnce(isLast, attempt)
    } catch (error) {
      // A backup needs the very snapshot that it has pinned.
      if (attempt.isPinned || !isDiskFault(error) || !session.standIns.areDue) throw error
      session.requireNotEnded()
      const snapshot = session.machine.logout?.snapshot
      if (snapshot && !snapshot.isSettled) throw error
      if (snapshot) session.handle({ kind: 'last-taken', snapshot })
      return this.captureOnce(isLast, attempt)
    }
  }

  private async captureOnce(isLast: boolean, attempt: { isPinned: boolean }): Promise<Capture | 'tied'> {
    const { session } = this
    const captureNext = () => {
      attempt.isPinned = session.captures.nextSave(isLast).kind === 'pinned'
      return session.captures.captureNext(isLast)
    }
    let save: Capture | 'tied' | undefined
    while (!save) {
      if (session.captures.nextSave(isLast).kind === 'held') await this.parts.moveGate.whenOpen()
      const { kind } = session.captures.nextSave(isLast)
      save =
        kind === 'pinned' || kind === 'tied'
          ? captureNext()
          : await session.gate.whenIdle(captureNext, session.options.timeoutMs)
    }
    if (save === 'tied') return save
    // After a power cut the storages must not be older than the save.
    await save.durable()
    const { replicationWaitMs } = session.policy
    if (!session.lastingServer && !save.isStandIn)
      await this.replication.wait(replicationWaitMs, !this.isSaveAwaited)
    session.requireNotEnded()
    return save
  }
}
