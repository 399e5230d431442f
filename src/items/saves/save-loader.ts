import {
  AbortedError,
  SaveOwnerRetiredError,
  SaveOwnerUnavailableError,
  SaveUnverifiableError,
} from '../../base/model/errors.js'
import { pause } from '../../base/util/deadline.js'
import { worldOfPartition } from '../../durable/commit/partitions.js'
import { awaitStartupCheck } from '../checkpoints/startup-wait.js'
import type { GameCallbacks } from './game-callbacks.js'
import type { HandoverChannel } from './handover-channel.js'
import { markOfStored, type SaveMark } from './save-mark.js'
import type { CheckedSaveOptions, SaveCorrection, StoredSave } from './save-options.js'
import { BORROW_TIMEOUT_MS, NOT_FENCED } from './save-owner.js'
import type { SaveParts } from './save-parts.js'

/** The pause before a request is repeated doubles from the first value to the second. */
const FIRST_PAUSE_MS = 10
const MAX_PAUSE_MS = 250

/** A stored save that is consistent with the storages once its corrections are applied. */
export interface ClaimedSave {
  readonly state: unknown
  readonly mark: SaveMark | undefined
  readonly corrections: readonly SaveCorrection[]
}

interface LoadingGame extends Pick<GameCallbacks, 'read' | 'stopped'> {
  /** For a game without a signal: resolves once it has shown, after this call, that it still wants the save. */
  confirmWanted?(): Promise<void>
}

/** How far the handover of one stored save has come. It starts over whenever the stored mark changes. */
interface Handover {
  readonly mark: SaveMark
  stage: 'fence' | 'reconcile' | 'done'
  corrections: SaveCorrection[]
  /** Set when the owner can never reconcile this save. */
  refusal?: Error
}

/**
 * The side of a handover that runs on the server which opens a save.
 *
 * The save is read again after every answer. This matters most between the fence and the reconciliation: until the
 * former session is fenced it may still replace the save, and undoing back to a replaced save would reverse operations
 * that the stored one contains. Reading again also ends the wait when an unreachable owner writes a clean save.
 */
export class SaveLoader {
  private pauseMs = FIRST_PAUSE_MS
  private hasAwaitedPeers = false

  constructor(
    private readonly parts: SaveParts,
    private readonly channel: HandoverChannel,
    private readonly scope: string,
    private readonly game: LoadingGame,
    private readonly options: Pick<CheckedSaveOptions, 'accept' | 'signal' | 'timeoutMs'>,
    /** The monotonic time after which the loader stops waiting for the owner. */
    private untilMs: number,
  ) {}

  /** @throws as `Saves.open` */
  async load(): Promise<ClaimedSave> {
    let handover: Handover | undefined
    for (;;) {
      const stored = await this.read()
      const mark = markOfStored(stored, this.scope)
      if (mark === undefined || mark.isClean) return { state: stored?.state, mark, corrections: [] }
      if (handover?.mark.text !== mark.text) handover = { mark, stage: 'fence', corrections: [] }
      if (handover.refusal) {
        if (this.options.accept !== mark.text) throw handover.refusal
        const fields = { scope: this.scope, serverId: mark.owner }
        this.parts.logger.warn(
          fields,
          'a save was accepted without reconciliation; items may be doubled or lost',
        )
        return { state: stored?.state, mark, corrections: [] }
      }
      if (handover.stage === 'done') return { state: stored?.state, mark, corrections: handover.corrections }
      await this.advance(handover)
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
  private async advance(handover: Handover): Promise<void> {
    const { corrections, mark } = handover
    const step = handover.stage === 'fence' ? 'fence' : 'reconcile'
    if (mark.owner === this.parts.serverId) await this.awaitPeers()
    const answer = await this.channel.ask({ step, mark, offset: corrections.length }, this.options.signal)
    const facts = { scope: this.scope, serverId: mark.owner, mark: mark.text }
    const { freedIds } = this.parts
    const lagging = answer?.status === 'done' ? freedIds.lagging(answer.awaited) : undefined
    if (lagging !== undefined) {
      const world = worldOfPartition(lagging)
      const detail = `the undo of its operations${world === undefined ? '' : ` in ${world}`} has not arrived here`
      await this.wait(() => new SaveOwnerUnavailableError(facts, 'busy', detail))
    } else if (answer?.status === 'done') {
      freedIds.inherit(this.scope, answer.awaited)
      corrections.push(...answer.corrections)
      if (!answer.hasMore) handover.stage = step === 'fence' ? 'reconcile' : 'done'
      this.pauseMs = FIRST_PAUSE_MS
      if (step === 'fence') await this.confirmWanted()
    } else if (answer?.status === 'unverifiable')
      handover.refusal = new SaveUnverifiableError(facts, answer.detail)
    else if (answer) {
      if (answer.detail === NOT_FENCED) handover.stage = 'fence'
      await this.wait(() => new SaveOwnerUnavailableError(facts, 'busy', answer.detail))
    } else {
      const standing = this.parts.standingOf(mark.owner)
      if (standing === 'departed') handover.refusal = new SaveOwnerRetiredError(facts)
      else if (standing === 'member')
        await this.wait(() => new SaveOwnerUnavailableError(facts, 'unreachable', 'it is down or cut off'))
      else {
        const error = new SaveOwnerUnavailableError(facts, 'unknown', 'this server has not heard of it')
        // The save may come from a mesh that no longer exists, where there is no server to retire.
        if (this.options.accept === mark.text && this.isLate) handover.refusal = error
        else await this.wait(() => error)
      }
    }
  }

  /** The timeout is for the owner, so it stands still while the game is awaited. */
  private async confirmWanted(): Promise<void> {
    if (!this.game.confirmWanted) return
    const { clock } = this.parts.host.environment
    const sinceMs = clock.monotonicMs()
    await this.game.confirmWanted()
    this.untilMs += clock.monotonicMs() - sinceMs
  }

  /** A server whose peers stay away goes by its own journal in the end, and then still needs time for the undo. */
  private async awaitPeers(): Promise<void> {
    const { host, isCertain } = this.parts
    if (this.hasAwaitedPeers || isCertain()) return
    this.hasAwaitedPeers = true
    await awaitStartupCheck(this.parts, this.untilMs, this.options.signal)
    this.requireWanted()
    this.untilMs = host.environment.clock.monotonicMs() + BORROW_TIMEOUT_MS + this.options.timeoutMs
  }

  private get isLate(): boolean {
    return this.parts.host.environment.clock.monotonicMs() >= this.untilMs
  }

  private async wait(timeoutError: () => Error): Promise<void> {
    this.requireWanted()
    if (this.isLate) throw timeoutError()
    await pause(this.parts.host.environment.scheduler, this.pauseMs, this.options.signal)
    this.pauseMs = Math.min(2 * this.pauseMs, MAX_PAUSE_MS)
  }

  private requireWanted(): void {
    requireNotAborted(this.options.signal, this.scope)
    this.parts.host.requireWritable()
  }
}

/** @throws AbortedError */
export function requireNotAborted(signal: AbortSignal | undefined, scope: string): void {
  if (signal?.aborted) throw new AbortedError(`opening the save of ${scope} was aborted`)
}
