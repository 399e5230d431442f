import { SaveOverdueError } from '../../base/model/errors.js'
import type { Timer } from '../../base/ports/environment.js'
import { pause } from '../../base/util/deadline.js'
import { nextTurn } from '../../base/util/next-turn.js'
import type { CheckedSaveOptions } from './save-options.js'
import type { SaveParts } from './save-parts.js'

/** The pause before a session tries its store again. */
export const RETRY_MS = 500

/** The session whose saves are scheduled. */
export interface ScheduledSession {
  readonly key: string
  readonly signal: AbortSignal
  save(): Promise<void>
  /** Whether the stored save is known to equal the live state. */
  isSaved(): boolean
  setOverdue(isOverdue: boolean): void
}

/** Makes the saves that the game has not asked for, and watches how long a move stays unsaved. */
export class SaveSchedule {
  /** The monotonic time of the oldest move that the stored save lacks. */
  private unsavedSinceMs: number | undefined
  /** The same for the latest snapshot, which is the only one that can still be stored. */
  private uncapturedSinceMs: number | undefined
  private deadline: Timer | undefined
  /** Whether a change that has to be saved promptly is waiting for a snapshot, or is in one that is not stored yet. */
  private urgent: 'none' | 'uncaptured' | 'captured' = 'none'
  private isSavingPromptly = false
  /** Why the latest of these saves failed, until one is stored. */
  private failure: { readonly cause: unknown } | undefined

  constructor(
    private readonly parts: SaveParts,
    private readonly session: ScheduledSession,
    private readonly options: Pick<CheckedSaveOptions, 'autosaveMs' | 'takeOverAfterMs'>,
  ) {}

  start(): void {
    if (this.options.autosaveMs !== undefined) void this.autosave(this.options.autosaveMs)
  }

  stop(): void {
    this.deadline?.cancel()
  }

  moved(): void {
    this.uncapturedSinceMs ??= this.nowMs()
    if (this.unsavedSinceMs === undefined) this.watch(this.uncapturedSinceMs)
    if (this.options.takeOverAfterMs !== undefined) this.saveSoon()
  }

  captured(): void {
    this.uncapturedSinceMs = undefined
    if (this.urgent === 'uncaptured') this.urgent = 'captured'
  }

  stored(): void {
    this.failure = undefined
    if (this.urgent === 'captured') this.urgent = 'none'
    this.watch(this.uncapturedSinceMs)
  }

  /** Saves after this turn, and keeps trying. All changes that are made during one write share the next. */
  saveSoon(): void {
    this.urgent = 'uncaptured'
    if (!this.isSavingPromptly) void this.savePromptly()
  }

  overdueError(): SaveOverdueError {
    const why = this.failure
      ? `saving fails with ${String(this.failure.cause)}`
      : 'the store has not answered'
    return new SaveOverdueError(
      `nothing has moved, because an earlier move of ${this.session.key} is still unsaved after ${this.options.takeOverAfterMs} ms: ${why}. Moves work again as soon as a save is stored`,
      this.failure,
    )
  }

  /** A timer and not the clock makes a session overdue, so that the answer cannot change between a move's two sides. */
  private watch(unsavedSinceMs: number | undefined): void {
    const { session } = this
    const limitMs = this.options.takeOverAfterMs
    this.unsavedSinceMs = unsavedSinceMs
    this.deadline?.cancel()
    if (limitMs === undefined || session.signal.aborted) return
    const leftMs = unsavedSinceMs === undefined ? limitMs : unsavedSinceMs + limitMs - this.nowMs()
    session.setOverdue(leftMs <= 0)
    if (unsavedSinceMs !== undefined && leftMs > 0)
      this.deadline = this.parts.host.environment.scheduler.after(leftMs, () => session.setOverdue(true))
  }

  private async savePromptly(): Promise<void> {
    const { scheduler } = this.parts.host.environment
    const { session } = this
    this.isSavingPromptly = true
    await nextTurn(scheduler)
    while (this.urgent !== 'none' && !session.signal.aborted)
      if (!(await this.succeeds(() => session.save()))) await pause(scheduler, RETRY_MS, session.signal)
    this.isSavingPromptly = false
  }

  private async autosave(intervalMs: number): Promise<void> {
    const { session } = this
    for (;;) {
      await pause(this.parts.host.environment.scheduler, intervalMs, session.signal)
      if (session.signal.aborted) return
      await this.succeeds(() => (session.isSaved() ? undefined : session.save()))
    }
  }

  private async succeeds(save: () => Promise<void> | undefined): Promise<boolean> {
    const { key, signal } = this.session
    try {
      await save()
      return true
    } catch (error) {
      if (!this.failure && !signal.aborted)
        this.parts.alert({ scope: key, error }, `an autosave of ${key} failed: ${String(error)}`)
      this.failure = { cause: error }
      return false
    }
  }

  private nowMs(): number {
    return this.parts.host.environment.clock.monotonicMs()
  }
}
