import {
  ConflictError,
  SaveDamagedError,
  SaveWriteStalledError,
  SiloMeshError,
} from '../../base/model/errors.js'
import { changeMarks } from '../../durable/checkpoints/change-marks.js'
import { commitMark } from '../checkpoints/marking.js'
import type { FinishedHandover } from './core/handover.js'
import { takeOverFactsOf } from './core/save-envelope.js'
import type { SaveMark } from './core/save-mark.js'
import { judgeStored, type Replacement, type StoreVerdict } from './core/stored-save.js'
import type { GameCallbacks } from './game-callbacks.js'
import type { Holdings } from './outflow.js'
import type { CheckedSaveOptions, SaveCallContext, StoredSave } from './save-options.js'
import type { SaveParts } from './save-parts.js'

/** A snapshot with the mark of the same moment. */
export interface CapturedSave {
  readonly state: unknown
  readonly mark: SaveMark
  /** The reconciliations that this save contains, and the stored one may lack. */
  readonly outcomes: readonly FinishedHandover[]
  /** Undefined in a session without an inventory. */
  readonly holdings?: Holdings | undefined
}

/** The session on whose behalf a writer works. */
export interface WritingSession {
  readonly id: string
  readonly key: string
  /** Another session has replaced the save. Returns the error with which the write fails. */
  replaced(replacement: Replacement, inDoubt: CapturedSave | undefined): Error
  stored(save: CapturedSave): void
}

/** A write that was sent to the store and is not known to be stored. */
interface Attempt {
  readonly save: CapturedSave
  /** Whether it has run out of time and can still take effect. */
  isStalled: boolean
  /**
   * Until when a store that compares and swaps gets this write again after rejecting it. A statement whose connection was
   * lost may still commit, but a store that refuses a save for good must not hold its scope for ever.
   */
  readonly repeatsUntilMs: number
}

/**
 * Writes the saves of one session to the game's store, and keeps track of which one is stored.
 *
 * A time limit cannot stop a write. If a stalled write took effect after a later save, or after an undo, the stored
 * state would no longer match the storages. So no other save is written, and the session holds its scope, until that write
 * has settled. A store that compares and swaps need not wait: the same save is written again, and whichever copy arrives
 * first replaces the mark that all the others require.
 */
export class SaveWriter {
  /** The mark of the save that the session loaded. */
  loaded: SaveMark | undefined
  /** The latest mark of this session that is known to be stored. */
  saved: SaveMark | undefined
  private attempt: Attempt | undefined
  /** When a read first showed that an attempt to write the last save had not been stored. */
  private refutedSinceMs: number | undefined
  /** The copies of a clean last save that were sent, in all attempts, less those that the store has refused as a conflict. */
  private unrefusedLastCopies = 0
  private hasAlerted = false

  constructor(
    private readonly parts: SaveParts,
    private readonly session: WritingSession,
    private readonly game: GameCallbacks,
    private readonly options: CheckedSaveOptions,
  ) {}

  get isStalled(): boolean {
    return this.attempt?.isStalled === true
  }

  /** Whether the previous write may still replace the stored save. */
  get mayLand(): boolean {
    return (
      this.attempt !== undefined && (this.attempt.isStalled || this.nowMs() < this.attempt.repeatsUntilMs)
    )
  }

  /** Whether the outcome of the previous write is unknown. */
  get isInDoubt(): boolean {
    return this.attempt !== undefined
  }

  /**
   * Establishes what became of the previous write. A write that reported a failure may have succeeded all the same.
   * @throws as `write`
   */
  resolveDoubt(): Promise<void> {
    return this.parts.storeTurns.take(() => this.resolveInTurn(), this.game.stopped)
  }

  private async resolveInTurn(): Promise<void> {
    const { attempt } = this
    if (!attempt) return
    if (!this.mayLand) await this.checkStored()
    else if (this.options.comparesAndSwaps) await this.send(attempt.save)
    else throw this.stalledError()
    this.attempt = undefined
  }

  /** @throws SaveCallbackError, SaveWriteStalledError, ScopeClosedError, and what the game's `write` throws */
  write(save: CapturedSave): Promise<void> {
    return this.parts.storeTurns.take(async () => {
      if (this.attempt) await this.resolveInTurn()
      if (this.saved?.text !== save.mark.text) await this.send(save)
    }, this.game.stopped)
  }

  /** Stops repeating a swap. Should a copy still land, it does so before the next login has fenced the mark, or not at all. */
  abandon(): void {
    this.attempt = undefined
  }

  stalledError(): SaveWriteStalledError {
    const { callbackTimeoutMs, comparesAndSwaps } = this.options
    const end = comparesAndSwaps ? 'the store has accepted it or a repetition of it' : 'that call has settled'
    // Until the first write is stored, nothing in the save tells other servers to ask this one.
    const meanwhile = this.saved
      ? 'No server can open the save'
      : 'This server cannot open the save, and no other should,'
    return new SaveWriteStalledError(
      `write() of ${this.session.key} has not answered within ${callbackTimeoutMs} ms and may still take effect. ` +
        `${meanwhile} until ${end}; stopping this node ends the session as a crash would`,
    )
  }

  /**
   * A swap checks the stored mark by itself, so the store is read only to explain a failure. A last save is an exception: if it
   * were sent before its session knew of a foreign save, that save would pass for the proof that this one was stored.
   */
  private async send(save: CapturedSave): Promise<void> {
    if (!this.options.comparesAndSwaps || this.attempt || save.mark.isClean) {
      await this.swap(save, await this.checkStored())
      return
    }
    const expected = (this.saved ?? this.loaded)?.text ?? null
    try {
      await this.swap(save, expected)
    } catch (error) {
      if (this.isStalled || this.game.stopped.aborted) throw error
      const found = await this.checkStored()
      if (found === expected) throw error
      await this.swap(save, found)
    }
  }

  private async swap(save: CapturedSave, replaces: string | null): Promise<void> {
    const { callbackTimeoutMs, comparesAndSwaps } = this.options
    const { mark, state } = save
    if (this.saved?.text === mark.text) return
    // A first write that lands late is harmless there, since no operation has followed it.
    const repeatsUntilMs = comparesAndSwaps && this.saved ? this.nowMs() + callbackTimeoutMs : 0
    const attempt = this.attempt ?? { save, isStalled: false, repeatsUntilMs }
    this.attempt = attempt
    const write = async (context: SaveCallContext) => {
      // A driver may reject at the signal while its query still runs, which only a fence can make up for.
      const signal = comparesAndSwaps ? context.signal : this.game.stopped
      if (mark.isClean) this.unrefusedLastCopies += 1
      try {
        await this.options.write({ state, mark: mark.text }, { replaces, signal })
      } catch (error) {
        if (!comparesAndSwaps) attempt.isStalled = false
        else if (mark.isClean && error instanceof ConflictError) this.unrefusedLastCopies -= 1
        throw error
      }
      if (this.attempt === attempt) this.confirm(save)
    }
    await this.game.limited(write, () => {
      attempt.isStalled = true
      return this.stalledError()
    })
  }

  /**
   * Returns the stored mark that the next write replaces. A save that has become damaged is simply replaced, because the
   * live state is authoritative while the session lasts.
   * @throws SaveCallbackError; ScopeClosedError if another session has written the save
   */
  private async checkStored(): Promise<string | null> {
    const { saved } = this
    let stored: StoredSave<unknown> | undefined
    try {
      stored = await this.game.read()
    } catch (error) {
      if (!(error instanceof SaveDamagedError)) throw error
      this.parts.logger.warn(
        { scope: this.session.key, error },
        'the stored save is damaged and will be replaced',
      )
      return (this.saved ?? this.loaded)?.text ?? null
    }
    const text = stored?.mark ?? null
    // A stalled write has answered during the read, which may therefore show the save before it.
    if (this.saved !== saved) return text
    const judged = this.judge(stored)
    if (judged.kind === 'unchanged' && this.attempt?.save.mark.isClean) this.refutedSinceMs ??= this.nowMs()
    const verdict = this.isDoubtful(judged) ? ({ kind: 'unknown' } as const) : judged
    if (verdict.kind === 'landed' || verdict.kind === 'followed') this.confirm(this.attempt!.save)
    else if (verdict.kind !== 'unchanged') {
      const inDoubt = this.attempt?.save
      this.attempt = undefined
      throw this.session.replaced(verdict, inDoubt)
    } else if (this.saved && text !== this.saved.text && !this.hasAlerted) {
      this.hasAlerted = true
      const advice =
        'unless it was restored, write() must resolve only once the save is stored, and read() must not use a cache'
      const { key } = this.session
      this.parts.alert(
        { scope: key },
        `the store does not hold the last save of ${key}, which is written again. Had the player logged in elsewhere, items may be doubled or lost; ${advice}`,
      )
    }
    return text
  }

  /** Whether a foreign save leaves the fate of the last save open, so that the session may neither report success nor undo. */
  private isDoubtful({ kind }: StoreVerdict): boolean {
    const { callbackTimeoutMs, comparesAndSwaps } = this.options
    // A copy that a read has shown missing may have landed since, with the very moves that an undo would take back. Only a
    // store that compares and swaps may reject a write that can still take effect.
    if (kind === 'overwritten') return comparesAndSwaps === true && this.unrefusedLastCopies > 0
    if (kind !== 'followed') return false
    // If every copy was refused, the other server has dropped our mark, because this server is retired or its clone has
    // answered. That is still not certain, since a game's `write` may retry by itself.
    if (this.unrefusedLastCopies === 0) return true
    // A store that lacked the save so long ago may well have been restored since.
    return this.refutedSinceMs !== undefined && this.nowMs() - this.refutedSinceMs >= callbackTimeoutMs
  }

  judge(stored: StoredSave<unknown> | undefined): StoreVerdict {
    const { id, key } = this.session
    const known = { session: id, loaded: this.loaded, sent: this.attempt?.save.mark }
    return judgeStored(known, stored?.mark, takeOverFactsOf(stored?.state, key).carried)
  }

  private nowMs(): number {
    return this.parts.host.environment.clock.monotonicMs()
  }

  private confirm(save: CapturedSave): void {
    const { mark } = save
    const { journal, log, logger } = this.parts
    this.attempt = undefined
    this.saved = mark
    try {
      commitMark(this.parts, mark.checkpoint)
      // Nobody will ask about a clean save, so its scope is among the first that the undo log may forget.
      if (mark.isClean) changeMarks(journal, [log.releasing(mark.checkpoint)])
    } catch (error) {
      // The save is stored either way. A commit only frees earlier operations, and the next one makes up for it.
      if (!(error instanceof SiloMeshError)) throw error
      logger.warn({ scope: this.session.key, error }, 'the mark of a stored save could not be committed')
    }
    this.session.stored(save)
  }
}
