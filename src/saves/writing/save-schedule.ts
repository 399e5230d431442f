import { SaveOverdueError } from '../../base/model/errors.js'
import type { Timer } from '../../base/ports/environment.js'
import { onAbort } from '../../base/util/abort.js'
import { pause } from '../../base/util/deadline.js'
import { callHost } from '../../base/util/host-callback.js'
import { nextTurn } from '../../base/util/next-turn.js'
import { TokenBucket } from '../../base/util/token-bucket.js'
import type { Urgency } from '../../durable/checkpoints/core/insertions-view.js'
import type { CheckedSaveOptions } from '../save-options.js'
import type { SaveParts } from '../save-parts.js'

/** The pause before a session tries its store again. */
export const RETRY_MS = 500
/** The shortest interval between the saves of a chunk that machines can cause. Its own machines insert all the time. */
const CHUNK_SAVE_GAP_MS = 1_000
/**
 * The saves of a chunk that waiting calls can cause. Hoppers insert four times a second, so a click never waits for its
 * turn, however short its timeout, and a loop of takes still cannot have the chunk saved in every tick.
 */
const AWAITED_CHUNK_SAVES = { perSecond: 4, burst: 4 }
/** Machines and pollers that want a session's unsaved items cause a save only once its latest snapshot is this old. */
const NON_URGENT_SAVE_GAP_MS = 5_000
/** A wanted save that takes longer than this may have stalled, as on a locked row. */
const SLOW_SAVE_MS = 500

/** How far the stored save lags behind one session. */
export interface SaveLag {
  readonly scope: string
  /** The age of the oldest unsaved move, or 0. */
  readonly unsavedMs: number
  /** Why its saves do not get stored, if they do not. */
  readonly problem: string | undefined
}

export interface SaveBacklog {
  readonly sessions: number
  /** The sessions that have a `problem`. */
  readonly failing: number
  readonly oldestUnsavedMs: number
  /** The session with the oldest unsaved move, among the failing ones if there are any. */
  readonly worst: SaveLag | undefined
  /** Describes an outdated save that a game has presented within the last day. */
  readonly outdated?: string | undefined
  /** Describes the latest items, within the last day, that a player's stored save has or lacks although they had left or arrived here. */
  readonly doubled?: string | undefined
}

/** The session whose saves are scheduled. */
export interface ScheduledSession {
  readonly key: string
  readonly signal: AbortSignal
  readonly queue: {
    /** Saves without asking the peers to acknowledge early. */
    saveUnawaited(): Promise<void>
    /** Resolves when the saves that have been requested so far are over. */
    readonly idle: Promise<unknown>
  }
  readonly captures: {
    /** Whether the stored save is known to equal the live state. */
    isSaved(): boolean
  }
  readonly markWait: {
    /** What is wrong with the disk, if a save is waiting for it. */
    readonly problem: string | undefined
  }
  setOverdue(isOverdue: boolean): void
  readonly failures: {
    /** A save is stored, or the live state has returned to the stored one. */
    recovered(): void
  }
}

/**
 * Makes the saves that the game has not asked for, and watches how long a move stays unsaved. A busy node saves at its
 * *beat*, the next delayed group commit. A *cut* stores the saves of several sessions atomically, and has its own
 * retries.
 */
export class SaveSchedule {
  /** The monotonic time of the oldest move that the stored save lacks. */
  private unsavedSinceMs: number | undefined
  /** The monotonic time of the oldest move that the latest snapshot lacks. */
  uncapturedSinceMs: number | undefined
  private timers: Timer[] = []
  private hasAlerted = false
  private pendingReport: Timer | undefined
  /** Whether a change that has to be saved promptly is waiting for a snapshot, or is in one that is not stored yet. */
  private urgent: 'none' | 'uncaptured' | 'captured' = 'none'
  private isSavingPromptly = false
  /** The beat for which such a change waits, until it has come. */
  private nextBeat: Promise<void> | undefined
  private capturedMs = 0
  private hastenedMs = Number.NEGATIVE_INFINITY
  private awaitedSaves: TokenBucket | undefined
  /** Since when somebody has waited for the save that is under way. */
  private wantedSinceMs: number | undefined
  /** The wait for the next autosave, while it lasts. */
  private autosaveWait: { readonly timer: Timer; readonly end: () => void } | undefined
  /** Why the latest save failed, until one is stored. */
  private failure: { readonly cause: unknown; readonly count: number } | undefined

  constructor(
    private readonly parts: SaveParts,
    private readonly session: ScheduledSession,
    private readonly options: Pick<CheckedSaveOptions, 'autosaveMs' | 'maxUnsavedMs' | 'onSaveFailed'>,
  ) {}

  get lag(): SaveLag {
    const { failure, options, session, unsavedSinceMs } = this
    const unsavedMs = unsavedSinceMs === undefined ? 0 : Math.round(this.nowMs() - unsavedSinceMs)
    const isOverdue = unsavedMs >= (options.maxUnsavedMs ?? Number.POSITIVE_INFINITY)
    return { scope: session.key, unsavedMs, problem: failure || isOverdue ? this.problem() : undefined }
  }

  /** Whether the latest save has failed. One that is merely slow has not. */
  get isFailing(): boolean {
    return this.failure !== undefined
  }

  get isSlow(): boolean {
    return this.wantedSinceMs !== undefined && this.nowMs() - this.wantedSinceMs >= SLOW_SAVE_MS
  }

  start(): void {
    if (this.options.autosaveMs !== undefined) void this.autosave(this.options.autosaveMs)
  }

  stop(): void {
    for (const timer of this.timers.splice(0)) timer.cancel()
  }

  moved(): void {
    this.uncapturedSinceMs ??= this.nowMs()
    if (this.unsavedSinceMs === undefined) this.watch(this.uncapturedSinceMs)
  }

  captured(): void {
    this.uncapturedSinceMs = undefined
    this.capturedMs = this.nowMs()
    if (this.urgent === 'uncaptured') this.urgent = 'captured'
  }

  /** A cut is repeated until it is stored, so nothing in its snapshot needs a prompt save any more. */
  capturedInCut(): void {
    this.urgent = 'none'
  }

  /**
   * Resets the timers after a save is stored. `inCutsSinceMs` is the time of the oldest move in the cuts that are still
   * unstored.
   */
  stored(inCutsSinceMs: number | undefined): void {
    this.recovered()
    this.wantedSinceMs = undefined
    if (this.urgent === 'captured') this.urgent = 'none'
    this.watch(inCutsSinceMs ?? this.uncapturedSinceMs)
    // On a busy node, any save counts as an autosave.
    if (this.autosaveWait && this.parts.beat.isBusy)
      this.awaitAutosave(this.capturedMs + this.options.autosaveMs! - this.nowMs(), this.autosaveWait.end)
  }

  /** Saves after this turn, or at the beat of a busy node, and keeps trying. All changes that are made during one write share the next. */
  saveSoon(): void {
    const { beat } = this.parts
    this.urgent = 'uncaptured'
    if (beat.isBusy)
      this.nextBeat ??= beat.next('own').then(() => {
        this.nextBeat = undefined
      })
    if (!this.isSavingPromptly) void this.savePromptly()
  }

  /**
   * Saves early because a caller wants items that the session has inserted and not saved. That caller keeps asking, so
   * a request that comes too early is simply dropped.
   */
  hasten({ isChunk, urgency }: { readonly isChunk: boolean; readonly urgency: Urgency }): void {
    const nowMs = this.nowMs()
    const isUnderWay =
      this.unsavedSinceMs !== undefined && this.uncapturedSinceMs === undefined && !this.failure
    if (isUnderWay || this.urgent !== 'none') {
      this.wantedSinceMs ??= nowMs
      return
    }
    if (urgency === 'polled' && nowMs - this.capturedMs < NON_URGENT_SAVE_GAP_MS) return
    if (isChunk && !this.admitsChunkSave(urgency, nowMs)) return
    this.hastenedMs = nowMs
    this.saveSoon()
  }

  private admitsChunkSave(urgency: Urgency, nowMs: number): boolean {
    if (urgency !== 'awaited') return nowMs - this.hastenedMs >= CHUNK_SAVE_GAP_MS
    const nowUs = nowMs * 1_000
    this.awaitedSaves ??= new TokenBucket({ ...AWAITED_CHUNK_SAVES, nowUs })
    if (this.awaitedSaves.available(nowUs) < 1) return false
    this.awaitedSaves.take(1)
    return true
  }

  failed(error: unknown, isLast: boolean): void {
    const { onSaveFailed } = this.options
    const { scope, unsavedMs } = this.lag
    const failures = (this.failure?.count ?? 0) + 1
    this.failure = { cause: error, count: failures }
    if (!onSaveFailed) return
    const report = () => {
      this.cancelReport()
      callHost(onSaveFailed, [{ error, failures, unsavedMs, isLast }], (thrown) =>
        this.parts.logger.warn({ scope, error: thrown }, 'onSaveFailed() has failed'),
      )
    }
    if (isLast) report()
    // A game that saves again from the callback would otherwise spin for as long as its saves fail.
    else
      this.pendingReport ??= this.parts.host.environment.scheduler.after(
        failures === 1 ? 0 : RETRY_MS,
        report,
      )
  }

  /**
   * Records why the session ends without a further attempt. `onSaveFailed` is not called, since the session's signal
   * tells the game.
   */
  gaveUp(cause: unknown): void {
    this.cancelReport()
    this.failure = { cause, count: this.failure?.count ?? 0 }
  }

  overdueError(): SaveOverdueError {
    return new SaveOverdueError(
      `nothing has moved, because an earlier move of ${this.session.key} is still unsaved after ${this.options.maxUnsavedMs} ms: ${this.problem()}. Moves work again as soon as a save is stored`,
      this.failure,
    )
  }

  private problem(): string {
    if (this.failure) return `saving fails with ${String(this.failure.cause)}`
    return this.session.markWait.problem ?? 'the store has not answered, or this process was paused'
  }

  private cancelReport(): void {
    this.pendingReport?.cancel()
    this.pendingReport = undefined
  }

  private recovered(): void {
    this.cancelReport()
    this.failure = undefined
    this.hasAlerted = false
    this.session.failures.recovered()
  }

  /**
   * Sets the timers of `maxUnsavedMs`. A timer makes the session overdue, and not the clock, so that this cannot happen
   * in the middle of a move.
   */
  private watch(unsavedSinceMs: number | undefined): void {
    const { session } = this
    const limitMs = this.options.maxUnsavedMs
    this.unsavedSinceMs = unsavedSinceMs
    this.stop()
    if (limitMs === undefined || session.signal.aborted) return
    const leftMs = unsavedSinceMs === undefined ? limitMs : unsavedSinceMs + limitMs - this.nowMs()
    session.setOverdue(leftMs <= 0)
    if (unsavedSinceMs === undefined) return
    const { scheduler } = this.parts.host.environment
    this.timers = [
      scheduler.after(Math.max(0, leftMs - limitMs / 2), () => this.urgent === 'none' && this.saveSoon()),
      scheduler.after(Math.max(0, leftMs), () => session.setOverdue(true)),
    ]
  }

  private async savePromptly(): Promise<void> {
    const { scheduler } = this.parts.host.environment
    const { session } = this
    this.isSavingPromptly = true
    await (this.nextBeat ?? nextTurn(scheduler))
    for (;;) {
      // A save that the game has asked for holds the change already, and is repeated only if it fails.
      if (this.urgent === 'captured') await session.queue.idle
      if (this.urgent === 'none' || session.signal.aborted) break
      if (!(await this.trySave())) await pause(scheduler, RETRY_MS, session.signal)
      else if (this.nextBeat) await this.nextBeat
    }
    this.isSavingPromptly = false
  }

  private async autosave(intervalMs: number): Promise<void> {
    const { session } = this
    const { beat, pacer } = this.parts
    onAbort(session.signal, () => this.endAutosaveWait())
    while (!session.signal.aborted) {
      await new Promise<void>((end) => this.awaitAutosave(intervalMs, end))
      if (beat.isBusy) await beat.next('other')
      if (!session.signal.aborted) await pacer.admit()
      if (session.signal.aborted) return
      if (session.captures.isSaved()) this.recovered()
      else await this.trySave()
    }
  }

  private awaitAutosave(delayMs: number, end: () => void): void {
    const { scheduler } = this.parts.host.environment
    this.autosaveWait?.timer.cancel()
    this.autosaveWait = { end, timer: scheduler.after(Math.max(0, delayMs), () => this.endAutosaveWait()) }
  }

  private endAutosaveWait(): void {
    this.autosaveWait?.timer.cancel()
    this.autosaveWait?.end()
    this.autosaveWait = undefined
  }

  private async trySave(): Promise<boolean> {
    const { key, signal } = this.session
    try {
      await this.session.queue.saveUnawaited()
      return true
    } catch (error) {
      if (!this.hasAlerted && !signal.aborted)
        this.parts.alert({ scope: key, error }, `an autosave of ${key} failed: ${String(error)}`)
      this.hasAlerted = true
      return false
    }
  }

  private nowMs(): number {
    return this.parts.host.environment.clock.monotonicMs()
  }
}
