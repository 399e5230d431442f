import {
  SaveCallbackError,
  SaveDamagedError,
  SaveWriteStalledError,
  SiloMeshError,
} from '../../base/model/errors.js'
import { pause } from '../../base/util/deadline.js'
import { changeMarks } from '../../durable/checkpoints/change-marks.js'
import { scopeOfKey } from '../../durable/checkpoints/scope.js'
import { commitMark, commitWithoutDisk } from '../../items/checkpoints/marking.js'
import { termsOf } from '../core/game-terms.js'
import type { FinishedHandover } from '../core/handover.js'
import { continuesLogout } from '../core/openings.js'
import { openingsOf, takeOverFactsOf } from '../core/save-envelope.js'
import type { SaveMark } from '../core/save-mark.js'
import type { SavePolicy } from '../core/save-policy.js'
import { failureOf } from '../core/store-failures.js'
import { judgeStored, type Replacement, type StoreVerdict } from '../core/stored-save.js'
import { expectedMark, isWrite, mayTakeEffect, step } from '../core/write-machine.js'
import {
  type Failure,
  initialWriteState,
  type StoreWrite,
  type WriteEvent,
  type WriteOutcome,
  type WriteState,
  type WriteStep,
} from '../core/write-state.js'
import type { Holdings } from '../inventory/outflow.js'
import type { CheckedSaveOptions, SaveCallContext, SaveMoment, StoredSave } from '../save-options.js'
import type { SaveParts } from '../save-parts.js'
import type { GameCallbacks } from '../session/game-callbacks.js'
import { RETRY_MS } from './save-schedule.js'

/** A snapshot with its *mark*, which is its position in the undo log and its version in the store. */
export interface CapturedSave {
  readonly state: unknown
  readonly mark: SaveMark
  /** The reconciliations that this save contains, and the stored one may lack. */
  readonly outcomes: readonly FinishedHandover[]
  /** Undefined for a claim whose state the game does not have. */
  readonly holdings?: Holdings | undefined
  /** Undefined for a claim, which stores the state that it has loaded. */
  readonly moment?: SaveMoment
  /** Set if the save was made without the journal; see `../session/stand-ins.ts`. */
  readonly isStandIn?: true
}

/** The session on whose behalf a writer works. */
export interface WritingSession {
  readonly id: string
  readonly key: string
  readonly failures: {
    /** An attempt to write the last save has failed. */
    fellBehind(problem: string): void
    /** Whether the last save must not be retried after this error, because its unsaved insertions would stay out of reach for ever. */
    shouldAbandonLastSave(error: unknown): boolean
  }
  /** Another session has replaced the save. Returns the error with which the write fails. */
  replaced(replacement: Replacement, inDoubt: CapturedSave | undefined): Error
  /** The store is about to get this save, which may take effect from then on. @throws if it must not */
  sending(save: CapturedSave): void
  stored(save: CapturedSave, isInCut: boolean): void
  storeLostSave(): void
  /** A read has found this in the store, after the store had acknowledged a save of the session. */
  foundInStore(stored: StoredSave<unknown> | undefined): void
  /** @throws the reason why the session has ended */
  requireNotEnded(): void
}

type Event = WriteEvent<CapturedSave>
type Outcome = Exclude<WriteOutcome<CapturedSave>, { kind: 'replaced' }>

/** Drives `../core/write-machine.ts`: it makes the calls of the game's store that the machine asks for, and reports their answers. */
export class SaveWriter {
  /** Why the latest attempt to write the last save has failed, if the store was unavailable. */
  outage: Error | undefined
  /** Whether the last save was given up while a write had stalled. */
  hasAbandonedStalledWrite = false
  private state: WriteState<CapturedSave>
  private hasAlerted = false

  constructor(
    private readonly parts: SaveParts,
    private readonly session: WritingSession,
    private readonly game: GameCallbacks,
    private readonly options: CheckedSaveOptions,
    policy: SavePolicy,
  ) {
    this.state = initialWriteState(policy, session.id)
  }

  get loaded(): SaveMark | undefined {
    return this.state.loaded
  }

  get saved(): SaveMark | undefined {
    return this.state.saved
  }

  /** The mark that the next write has to replace. */
  get expected(): string | null {
    return expectedMark(this.state)
  }

  get isStalled(): boolean {
    return this.state.doubt?.isStalled === true
  }

  get mayTakeEffect(): boolean {
    return mayTakeEffect(this.presentState())
  }

  /** Whether the outcome of the previous write is unknown. */
  get isInDoubt(): boolean {
    return this.state.doubt !== undefined
  }

  handle(event: Event): WriteStep<CapturedSave>['next'] {
    const { hasLostSave, next, state, stored } = step(this.presentState(), event)
    this.state = state
    if (stored) this.commit(stored, event.kind === 'stored-in-cut')
    if (hasLostSave) this.lostSave()
    return next
  }

  /**
   * Establishes what became of the previous write. A write that reported a failure may have succeeded all the same.
   * @throws as `write`
   */
  resolveDoubt(): Promise<void> {
    return this.write(undefined)
  }

  /** @throws SaveCallbackError, SaveWriteStalledError, ScopeClosedError, and what the game's `write` throws */
  async write(save: CapturedSave | undefined): Promise<void> {
    const outcome = await this.request(save, false)
    if (outcome.kind !== 'done') throw this.errorOf(outcome.failure)
  }

  /**
   * Repeats the last save until it is stored or given up. `characters` is its length as JSON, and `onDelayed` makes
   * `close` reject while the attempts go on.
   * @throws as `write`
   */
  async writeLast(
    save: CapturedSave,
    characters: number,
    onDelayed: (error: unknown) => void,
  ): Promise<void> {
    const { pendingLogouts, host, logger } = this.parts
    let releaseReservation: (() => void) | undefined
    try {
      for (;;) {
        const outcome = await this.request(save, true)
        if (outcome.kind === 'done') break
        const error = this.errorOf(outcome.failure)
        this.session.failures.fellBehind(`saving fails with ${String(error)}`)
        if (outcome.kind === 'failed') throw error
        this.outage = error instanceof SaveCallbackError ? error : undefined
        if (outcome.hasStalled) onDelayed(this.isStalled ? this.stalledError() : error)
        if (outcome.kind === 'background') releaseReservation ??= pendingLogouts.reserve(characters)
        const isOverLimit = outcome.kind === 'background' && !releaseReservation
        if (outcome.kind === 'give-up' || isOverLimit || this.session.failures.shouldAbandonLastSave(error)) {
          this.hasAbandonedStalledWrite = this.isStalled
          this.handle({ kind: 'abandoned' })
          throw error
        }
        if (outcome.kind === 'background') onDelayed(error)
        await pause(host.environment.scheduler, RETRY_MS, this.game.stopped)
        this.session.requireNotEnded()
      }
      if (releaseReservation) logger.info({ scope: this.session.key }, 'a delayed last save is stored')
    } finally {
      releaseReservation?.()
    }
  }

  /**
   * Decides what a logout does after a failed attempt at the *cut* that it waits for, an atomic write of several
   * sessions' saves.
   */
  cutFailed(error: unknown): 'repeat' | 'background' | 'give-up' {
    this.outage = error instanceof SaveCallbackError ? error : undefined
    const { kind } = this.handle({ kind: 'cut-failed', failure: failureOf(error) })!
    return kind === 'background' || kind === 'give-up' ? kind : 'repeat'
  }

  /** Reads the store after a cut with this save has failed. `found` is the stored mark, if there is one. @throws SaveCallbackError */
  async inspect({ mark: sent }: CapturedSave): Promise<{
    verdict: StoreVerdict
    found?: string | null | undefined
  }> {
    const { event } = await this.parts.storeLimiter.take(() => this.read(), this.game.stopped, {
      isBatched: this.options.isBatched,
    })
    if (event.kind !== 'read') return { verdict: { kind: 'unchanged' } }
    const known = { session: this.session.id, loaded: this.loaded, sent }
    return {
      verdict: judgeStored(known, event.mark, event.carried),
      found: event.mark,
    }
  }

  stalledError(): SaveWriteStalledError {
    const { callbackTimeoutMs } = this.options
    // Until the first write is stored, nothing in the save tells other servers to ask this one.
    const meanwhile = this.saved
      ? 'No server can open the save'
      : 'This server cannot open the save, and no other should,'
    return new SaveWriteStalledError(
      `${termsOf(this.options).write} of ${this.session.key} has not answered within ${callbackTimeoutMs} ms and may still take effect. ` +
        `${meanwhile} until the store has accepted it or a repetition of it; stopping this node ends the session as a crash would`,
    )
  }

  /** @throws ScopeClosedError if another session has written the save; NotRunningError */
  private request(save: CapturedSave | undefined, isLast: boolean): Promise<Outcome> {
    const exchange = async (): Promise<Outcome> => {
      let event: Event = { kind: 'write', save, isLast }
      let lastRead: StoredSave<unknown> | undefined
      for (;;) {
        const next: NonNullable<WriteStep<CapturedSave>['next']> = this.handle(event)!
        if (next.kind === 'replaced') throw this.session.replaced(next.replacement, next.inDoubt)
        if (!('save' in next)) return next
        try {
          if (isWrite(next)) event = await this.send(next, lastRead)
          else ({ event, lastRead } = await this.read())
        } catch (error) {
          if (this.game.stopped.aborted) throw error
          event = { kind: 'failed', failure: failureOf(error) }
        }
      }
    }
    const isLastOfWorld = isLast && 'world' in scopeOfKey(this.session.key)
    return this.parts.storeLimiter.take(exchange, this.game.stopped, {
      isBatched: this.options.isBatched,
      isLastOfWorld,
      isSuccess: ({ kind }) => kind === 'done',
    })
  }

  /** @throws SaveCallbackError */
  private async read(): Promise<{ event: Event; lastRead: StoredSave<unknown> | undefined }> {
    const scope = this.session.key
    let lastRead: StoredSave<unknown> | undefined
    try {
      lastRead = await this.game.read()
    } catch (error) {
      if (!(error instanceof SaveDamagedError)) throw error
      this.parts.logger.warn({ scope, error }, 'the stored save is damaged and will be replaced')
      return { event: { kind: 'read-damaged' }, lastRead }
    }
    if (this.saved) this.session.foundInStore(lastRead)
    const { carried } = takeOverFactsOf(lastRead?.state, scope)
    const showsLogout = continuesLogout(openingsOf(lastRead?.state), openingsOf(this.state.doubt?.save.state))
    return { event: { kind: 'read', mark: lastRead?.mark, carried, showsLogout }, lastRead }
  }

  /**
   * Makes one write, and returns its outcome as an event. A write-back of another session's save takes its state from
   * `lastRead`.
   */
  private async send(
    write: StoreWrite<CapturedSave>,
    lastRead: StoredSave<unknown> | undefined,
  ): Promise<Event> {
    const { replaces, save } = write
    this.session.sending(save)
    const mark = write.kind === 'send' ? save.mark.text : write.mark
    const isOwn = write.kind === 'send' || replaces === save.mark.text
    const written = { state: isOwn ? save.state : lastRead?.state, mark }
    const call = async (context: SaveCallContext): Promise<Event> => {
      const { signal } = context
      let failure: Failure | undefined
      try {
        await this.options.write(written, { replaces, signal, moment: isOwn ? save.moment : undefined })
      } catch (error) {
        failure = failureOf(error)
      }
      if (signal.aborted) this.handle({ kind: 'late-answer', write, failure })
      return failure ? { kind: 'failed', failure } : { kind: 'acknowledged' }
    }
    return this.game
      .withTimeout(call, () => this.stalledError())
      .catch((error: unknown) => {
        if (!(error instanceof SaveWriteStalledError)) throw error
        return { kind: 'failed', failure: { kind: 'stall' } }
      })
  }

  private errorOf({ error, kind }: Failure): unknown {
    return kind === 'stall' ? this.stalledError() : error
  }

  private presentState(): WriteState<CapturedSave> {
    return step(this.state, { kind: 'time', nowMs: this.parts.host.environment.clock.monotonicMs() }).state
  }

  /** Reports that the store has an older save than the one that it has acknowledged. */
  lostSave(): void {
    this.session.storeLostSave()
    if (this.hasAlerted) return
    this.hasAlerted = true
    const advice = termsOf(this.options).causeOfLostSave
    const { key } = this.session
    this.parts.alert(
      { scope: key },
      `the store does not hold the last save of ${key}, which is written again. Had the player logged in elsewhere, items may be doubled or lost; ${advice}`,
    )
  }

  private commit(save: CapturedSave, isInCut: boolean): void {
    const { mark } = save
    const { journal, log, logger } = this.parts
    try {
      if (save.isStandIn) commitWithoutDisk(this.parts, mark.checkpoint, mark.isClean)
      else commitMark(this.parts, mark.checkpoint)
      // Nobody will ask about a clean save, so its scope is among the first that the undo log may forget.
      if (mark.isClean) changeMarks(journal, [log.releasing(mark.checkpoint)])
    } catch (error) {
      // The save is stored either way. A commit only frees earlier operations, and the next one makes up for it.
      if (!(error instanceof SiloMeshError)) throw error
      logger.warn({ scope: this.session.key, error }, 'the mark of a stored save could not be committed')
    }
    this.session.stored(save, isInCut)
  }
}
