import {
  AbortedError,
  SaveInUseError,
  SaveOwnerRetiredError,
  SaveOwnerUnavailableError,
  SaveUnverifiableError,
} from '../../base/model/errors.js'
import { pause } from '../../base/util/deadline.js'
import { awaitStartupCheck } from '../checkpoints/startup-wait.js'
import {
  beginHandover,
  type FinishedHandover,
  type Handover,
  isPending,
  judgeWait,
  type PendingHandover,
} from './core/handover.js'
import { MAX_CARRIED_MARKS, takeOverFactsOf } from './core/save-envelope.js'
import { markOfStored, type SaveMark } from './core/save-mark.js'
import type { GameCallbacks } from './game-callbacks.js'
import type { HandoverChannel } from './handover-channel.js'
import type { CheckedSaveOptions, StoredSave } from './save-options.js'
import { BORROW_TIMEOUT_MS } from './save-owner.js'
import type { SaveParts } from './save-parts.js'

/** The pause before a request is repeated doubles from the first value to the second. */
const FIRST_PAUSE_MS = 10
const MAX_PAUSE_MS = 250

/** A stored save that is consistent with the storages once all its marks are reconciled and their corrections applied. */
export interface LoadedSave {
  readonly state: unknown
  readonly mark: SaveMark | undefined
  /** The outcome for the save's own mark, or undefined if it needed no handover or is being taken over. */
  readonly handover: FinishedHandover | undefined
  /** The outcome for a mark of this server that the save carried. */
  readonly returned: FinishedHandover | undefined
  /** The marks that the next save has to carry, which include `mark` in a take-over. */
  readonly carried: readonly SaveMark[]
  readonly isTakeOver: boolean
}

interface LoadingGame extends Pick<GameCallbacks, 'read' | 'stopped'> {
  /** For a game without a signal: resolves once it has shown, after this call, that it still wants the save. */
  confirmWanted?(): Promise<void>
}

/**
 * Drives the handovers that a login has to wait for.
 *
 * The save is read again after every answer. This matters most between the fence and the reconciliation: until the
 * former session is fenced it may still replace the save, and undoing back to a replaced save would reverse operations
 * that the stored one contains. Reading again also ends the wait when an unreachable owner writes a clean save.
 */
export class SaveLoader {
  private pauseMs = FIRST_PAUSE_MS
  private hasAwaitedPeers = false
  /** Silence belongs to a server and not to a mark, because an owner that is only cut off goes on saving. */
  private silence: { readonly owner: string; readonly sinceMs: number } | undefined
  /** The owner for which this login has stopped waiting. */
  private overtaken: string | undefined

  constructor(
    private readonly parts: SaveParts,
    private readonly channel: HandoverChannel,
    private readonly scope: string,
    private readonly game: LoadingGame,
    private readonly options: Pick<
      CheckedSaveOptions,
      'accept' | 'ifOffline' | 'signal' | 'takeOverAfterMs' | 'timeoutMs'
    >,
    /** The monotonic time after which the loader stops waiting for the owner. */
    private untilMs: number,
  ) {}

  /** @throws as `Saves.open` */
  async load(): Promise<LoadedSave> {
    const { serverId } = this.parts
    const { ifOffline, takeOverAfterMs } = this.options
    let handover: Handover | undefined
    let returned: Handover | undefined
    for (;;) {
      const stored = await this.read()
      const mark = markOfStored(stored, this.scope)
      const facts = takeOverFactsOf(stored?.state, this.scope)
      const carried = facts.carried.filter(({ owner }) => owner !== serverId)
      const usesTakeOver = facts.mayBeTakenOver && takeOverAfterMs !== undefined && !ifOffline
      const mayTakeOver = usesTakeOver && mark?.owner !== serverId && carried.length < MAX_CARRIED_MARKS
      const isTakeOver = mayTakeOver && mark?.isClean === false && mark.owner === this.overtaken

      handover = continued(
        handover,
        mark?.isClean || isTakeOver ? undefined : mark,
        ifOffline ? 'probe' : 'fence',
      )
      if (handover && isPending(handover)) {
        handover = await this.advance(handover, mayTakeOver)
        continue
      }
      if (handover && !usesTakeOver) this.requireAccepted(handover)

      // The commit of a new mark would free the operations that followed this server's carried one.
      returned = continued(
        returned,
        facts.carried.find(({ owner }) => owner === serverId),
      )
      if (returned && isPending(returned)) {
        returned = await this.advance(returned, false)
        continue
      }
      if (isTakeOver) carried.push(mark)
      return { state: stored?.state, mark, handover, returned, carried, isTakeOver }
    }
  }

  private async read(): Promise<StoredSave<unknown> | undefined> {
    this.requireWanted()
    // Reading has no side effects, so an abort need not wait for a store that hangs.
    const { signal = this.game.stopped } = this.options
    return this.parts.storeTurns
      .take(() => this.game.read(signal), signal)
      .finally(() => this.requireWanted())
  }

  /** Sends the next request, and waits a moment if it brought no progress. */
  private async advance(before: PendingHandover, mayTakeOver: boolean): Promise<Handover> {
    const { accept, signal, takeOverAfterMs = 0 } = this.options
    const { mark } = before
    const { owner } = mark
    if (owner === this.parts.serverId) await this.awaitPeers()
    const sinceMs = this.silence?.owner === owner ? this.silence.sinceMs : this.nowMs()
    const patienceMs = () =>
      mayTakeOver ? Math.max(0, sinceMs + takeOverAfterMs - this.nowMs()) : Number.POSITIVE_INFINITY

    const handover = await this.channel.advance(before, { timeoutMs: patienceMs(), signal })
    const obstacle = isPending(handover) ? handover.obstacle : undefined
    this.silence = obstacle && obstacle.reason !== 'busy' ? { owner, sinceMs } : undefined
    if (!obstacle) {
      this.pauseMs = FIRST_PAUSE_MS
      if (before.state === 'fencing' && isPending(handover)) await this.confirmWanted()
      return handover
    }

    this.requireWanted()
    if (obstacle.reason === 'in-use') throw new SaveInUseError(this.scope, owner)
    const isLate = this.nowMs() >= this.untilMs
    const isOwnerSilent = this.silence !== undefined && patienceMs() < 1
    const isAccepted = accept === mark.text || this.parts.acceptances.covers(mark.checkpoint)
    switch (judgeWait(obstacle, { isLate, isOwnerSilent, mayTakeOver, isAccepted })) {
      case 'give-up':
        throw new SaveOwnerUnavailableError(this.factsOf(mark), obstacle.reason, obstacle.detail)
      case 'accept':
        return { state: 'unverifiable', mark, detail: obstacle.detail }
      case 'take-over':
        this.overtaken = owner
        return handover
      case 'wait':
        await pause(this.parts.host.environment.scheduler, Math.min(this.pauseMs, patienceMs()), signal)
        this.pauseMs = Math.min(2 * this.pauseMs, MAX_PAUSE_MS)
        return handover
    }
  }

  /** @throws SaveOwnerRetiredError, SaveUnverifiableError */
  private requireAccepted(handover: FinishedHandover): void {
    if (handover.state === 'reconciled') return
    const facts = this.factsOf(handover.mark)
    if (this.options.accept !== facts.mark && !this.parts.acceptances.use(handover.mark.checkpoint))
      throw handover.state === 'owner-retired'
        ? new SaveOwnerRetiredError(facts)
        : new SaveUnverifiableError(facts, handover.detail)
    this.parts.logger.warn(
      { scope: this.scope, serverId: facts.serverId },
      'a save was accepted without reconciliation; items may be doubled or lost',
    )
  }

  /** The timeout is for the owner, so it stands still while the game is awaited. */
  private async confirmWanted(): Promise<void> {
    if (!this.game.confirmWanted) return
    const sinceMs = this.nowMs()
    await this.game.confirmWanted()
    this.untilMs += this.nowMs() - sinceMs
  }

  /** A server whose peers stay away goes by its own journal in the end, and then still needs time for the undo. */
  private async awaitPeers(): Promise<void> {
    if (this.hasAwaitedPeers || this.parts.isCertain()) return
    this.hasAwaitedPeers = true
    const { signal, timeoutMs, takeOverAfterMs = Number.POSITIVE_INFINITY } = this.options
    const silentSinceMs = this.silence?.sinceMs ?? this.nowMs()
    await awaitStartupCheck(this.parts, Math.min(this.untilMs, silentSinceMs + takeOverAfterMs), signal)
    this.requireWanted()
    this.untilMs = this.nowMs() + BORROW_TIMEOUT_MS + timeoutMs
  }

  private factsOf({ owner, text }: SaveMark): { scope: string; serverId: string; mark: string } {
    return { scope: this.scope, serverId: owner, mark: text }
  }

  private nowMs(): number {
    return this.parts.host.environment.clock.monotonicMs()
  }

  private requireWanted(): void {
    requireNotAborted(this.options.signal, this.scope)
    this.parts.host.requireWritable()
  }
}

/** A handover starts over whenever the stored save has another mark. */
function continued(
  handover: Handover | undefined,
  mark: SaveMark | undefined,
  firstStep?: PendingHandover['firstStep'],
): Handover | undefined {
  return handover?.mark.text === mark?.text ? handover : mark && beginHandover(mark, firstStep)
}

/** @throws AbortedError */
export function requireNotAborted(signal: AbortSignal | undefined, scope: string): void {
  if (signal?.aborted) throw new AbortedError(`opening the save of ${scope} was aborted`)
}
