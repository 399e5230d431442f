import {
  ConflictError,
  SaveCallbackError,
  SaveWriteStalledError,
  SiloMeshError,
} from '../../base/model/errors.js'
import { allOver } from '../../base/util/all-over.js'
import { pause } from '../../base/util/deadline.js'
import { afterFailure, isGivenUp, NO_ATTEMPTS, SHORT_REPAIR_MS } from '../core/cut-rules.js'
import { failureOf, isRefusedContent } from '../core/store-failures.js'
import type { Failure } from '../core/write-state.js'
import { movesReplicated, type SaveParts } from '../save-parts.js'
import { RETRY_MS } from '../writing/save-schedule.js'
import type { CutSave } from './group-member.js'

/**
 * Stores one *cut*: the saves of several sessions, its *members*, which have exchanged items and must be stored
 * atomically.
 *
 * Each save is compared and swapped by its *mark*, which serves as its version. A row may have the old mark or the new
 * one, so a cut with an unknown outcome is simply repeated. An attempt that arrives after its sessions have ended is
 * harmless too. A cut leaves its saves open, and every login first replaces the mark of an open save, which makes the
 * whole cut fail.
 */
export class CutWriter {
  /** Whether the store has been given the cut. */
  wasSent = false
  private attempts = NO_ATTEMPTS
  private readonly cancelled = new AbortController()
  /** The marks to expect instead of the latest ones, after the store has lost acknowledged saves. */
  private readonly rolledBackMarks = new Map<CutSave, string>()
  private allowSending = () => {}
  private readonly sendingAllowed = new Promise<void>((resolve) => {
    this.allowSending = resolve
  })

  constructor(
    private readonly parts: SaveParts,
    readonly cutSaves: readonly CutSave[],
  ) {}

  get isCancelled(): boolean {
    return this.cancelled.signal.aborted
  }

  /** Allows the cut to be sent. It is called once the earlier cuts of its members are stored. */
  proceed(): void {
    this.allowSending()
  }

  cancel(): void {
    this.cancelled.abort()
    this.allowSending()
  }

  /** Waits for the journal and for a peer, as a single save does. @throws DiskFullError, JournalFailedError */
  async prepare(): Promise<void> {
    await Promise.all(this.cutSaves.map(({ save }) => save.durable()))
    const sessions = this.cutSaves.map(({ member }) => member.session)
    // What a chunk has taken from a storage may now be in the save of a player, so all members wait if one has to.
    const waitMs = Math.max(...sessions.map(({ policy }) => policy.replicationWaitMs))
    if (waitMs === 0 || this.parts.heldByLasting) return
    const inBeat = !sessions.some(({ queue }) => queue.isSaveAwaited)
    await Promise.all(sessions.map(({ key }) => movesReplicated(this.parts, key, waitMs, inBeat)))
  }

  /**
   * Resolves when the cut is stored or cancelled. Each failure before that goes to `onAttemptFailed`.
   * @throws why it is given up
   */
  async write(onAttemptFailed: (error: unknown) => void): Promise<void> {
    const { clock, scheduler } = this.parts.host.environment
    await this.sendingAllowed
    while (!this.isCancelled) {
      // An error before or after the swap does not show that the store rejects the cut, so it counts as an outage.
      const failure = await this.attempt().catch((error: unknown): Failure => ({ kind: 'outage', error }))
      if (!failure || this.isCancelled) return
      this.attempts = afterFailure(this.attempts, failure, clock.monotonicMs())
      if (isGivenUp(this.attempts, clock.monotonicMs(), this.retryLimitFor(failure))) throw failure.error
      onAttemptFailed(failure.error)
      await pause(scheduler, RETRY_MS, this.cancelled.signal)
    }
  }

  private retryLimitFor({ error }: Failure): number {
    const members = this.cutSaves.map(({ member }) => member)
    const retryLimitMs = Math.max(...members.map(({ session }) => session.policy.retryLimitMs))
    if (!isRefusedContent(error)) return retryLimitMs
    // No repair of a live state can change what this cut contains.
    return Math.min(retryLimitMs, SHORT_REPAIR_MS)
  }

  private async attempt(): Promise<Failure | undefined> {
    const { cutSaves } = this
    if (!this.wasSent) await allOver(cutSaves.map(({ member }) => member.session.queue.flushOwnSaves()))
    const failure = await this.parts.storeLimiter.take(() => this.swap(), this.cancelled.signal, {
      isSuccess: (failed) => !failed,
    })
    // A driver reports a lost connection like any other error, and only a read tells an outage from a rejection.
    if (failure?.kind === 'rejection') await cutSaves[0]!.member.session.writer.inspect(cutSaves[0]!.save)
    if (failure?.kind !== 'conflict') return failure
    const missing: string[] = []
    await allOver(cutSaves.map((cutSave) => this.diagnoseConflict(cutSave, missing)))
    if (missing.length === 0) return failure
    const error = new ConflictError(
      `the store has lost the save of ${missing[0]}, without which its deals cannot be stored`,
    )
    return { ...failure, error }
  }

  private async swap(): Promise<Failure | undefined> {
    const { cancelled, cutSaves } = this
    const { joint, session } = cutSaves[0]!.member
    cancelled.signal.throwIfAborted()
    const swaps = cutSaves.map((cutSave) => {
      const { json, member, save } = cutSave
      member.session.sending(save)
      const expected = this.rolledBackMarks.get(cutSave) ?? member.session.writer.expected!
      return { address: member.joint.address, expected, mark: save.mark.text, json }
    })
    this.wasSent = true
    const what = `the ${cutSaves.length} saves that are stored together with that of ${session.key}`
    const stalled = () =>
      new SaveWriteStalledError(
        `the store has not answered for ${what} within ${session.options.callbackTimeoutMs} ms`,
      )
    try {
      const isStored = await session.game.withTimeout(
        ({ signal }) => joint.store.swapAll(swaps, signal),
        stalled,
        cancelled.signal,
      )
      return isStored
        ? undefined
        : failureOf(new ConflictError(`one of ${what} has been replaced or deleted`))
    } catch (cause) {
      if (cause instanceof SaveWriteStalledError) return { kind: 'stall', error: cause }
      if (cause instanceof SiloMeshError) return failureOf(cause)
      return {
        ...failureOf(cause),
        error: new SaveCallbackError(`${what} could not be written: ${String(cause)}`, { cause }),
      }
    }
  }

  /**
   * Reads one member's save after a conflict. If another session has replaced it, the member ends, and with it the cut.
   * If the store has no such save, its scope is added to `missing`.
   */
  private async diagnoseConflict(cutSave: CutSave, missing: string[]): Promise<void> {
    const { session } = cutSave.member
    const { found, verdict } = await session.writer.inspect(cutSave.save)
    if (verdict.kind === 'stored' || verdict.kind === 'followed') return
    if (verdict.kind !== 'unchanged') return session.replacedInCut(verdict, this.attempts.mayBeStored)
    // A save that is missing leaves the cut refused. Writing it back alone could store its half of a lost deal.
    if (!found) missing.push(session.key)
    if (
      this.isCancelled ||
      !found ||
      found === (this.rolledBackMarks.get(cutSave) ?? session.writer.expected)
    )
      return
    this.rolledBackMarks.set(cutSave, found)
    session.writer.lostSave()
  }
}
