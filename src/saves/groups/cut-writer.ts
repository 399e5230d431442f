import {
  ConflictError,
  SaveCallbackError,
  SaveWriteStalledError,
  SiloMeshError,
} from '../../base/model/errors.js'
import { allOver } from '../../base/util/all-over.js'
import { pause } from '../../base/util/deadline.js'
import { afterFailure, isGivenUp, NO_ATTEMPTS } from '../core/cut-rules.js'
import { failureOf, isRefusedContent } from '../core/store-failures.js'
import type { Failure } from '../core/write-state.js'
import { movesReplicated, type SaveParts } from '../save-parts.js'
import { RETRY_MS } from '../writing/save-schedule.js'
import type { Piece } from './group-member.js'

/**
 * Stores one cut. A cut in doubt is repeated until the store answers, and needs no read for that, because each row may hold
 * its old mark or its new one. A copy that lands after its sessions have ended needs no care either: a cut has only open
 * marks, and every login swaps an open mark first, which defeats the whole cut.
 */
export class CutWriter {
  /** Whether the store has been given the cut. */
  wasSent = false
  private attempts = NO_ATTEMPTS
  private readonly cancelled = new AbortController()
  /** The marks that a store holds after it has lost acknowledged saves. */
  private readonly older = new Map<Piece, string>()
  private turnHasCome = () => {}
  private readonly turn = new Promise<void>((resolve) => {
    this.turnHasCome = resolve
  })

  constructor(
    private readonly parts: SaveParts,
    readonly pieces: readonly Piece[],
  ) {}

  get isCancelled(): boolean {
    return this.cancelled.signal.aborted
  }

  /** The earlier cuts of its members are stored. */
  proceed(): void {
    this.turnHasCome()
  }

  cancel(): void {
    this.cancelled.abort()
    this.turnHasCome()
  }

  /** Waits for the journal and for a peer, as a single save does. @throws DiskFullError, JournalFailedError */
  async prepare(): Promise<void> {
    await Promise.all(this.pieces.map(({ save }) => save.durable()))
    const sessions = this.pieces.map(({ member }) => member.session)
    // What a chunk has taken from a storage may now be in the save of a player, so all members wait if one has to.
    const waitMs = Math.max(...sessions.map(({ policy }) => policy.replicationWaitMs ?? 0))
    if (waitMs === 0 || this.parts.heldByLasting) return
    const inBeat = !sessions.some(({ isSaveAwaited }) => isSaveAwaited)
    await Promise.all(sessions.map(({ key }) => movesReplicated(this.parts, key, waitMs, inBeat)))
  }

  /** Resolves when the cut is stored or cancelled. `failed` hears of each attempt before that. @throws why it is given up */
  async write(failed: (error: unknown) => void): Promise<void> {
    const { clock, scheduler } = this.parts.host.environment
    await this.turn
    while (!this.isCancelled) {
      // What precedes or follows the swap says nothing about whether the store would take the cut.
      const failure = await this.attempt().catch((error: unknown): Failure => ({ kind: 'outage', error }))
      if (!failure || this.isCancelled) return
      this.attempts = afterFailure(this.attempts, failure, clock.monotonicMs())
      if (isGivenUp(this.attempts, clock.monotonicMs(), this.patienceWith(failure))) throw failure.error
      failed(failure.error)
      await pause(scheduler, RETRY_MS, this.cancelled.signal)
    }
  }

  private patienceWith({ error }: Failure): number {
    const members = this.pieces.map(({ member }) => member)
    const patienceMs = Math.max(...members.map(({ session }) => session.policy.patienceMs))
    if (!isRefusedContent(error)) return patienceMs
    return Math.min(patienceMs, ...members.map(({ contentPatienceMs }) => contentPatienceMs))
  }

  private async attempt(): Promise<Failure | undefined> {
    const { pieces } = this
    if (!this.wasSent) await allOver(pieces.map(({ member }) => member.session.settleOwnSaves()))
    const failure = await this.parts.storeTurns.take(() => this.swap(), this.cancelled.signal)
    // A driver reports a lost connection like any other error, and only a read tells an outage from a rejection.
    if (failure?.kind === 'rejection') await pieces[0]!.member.session.writer.inspect(pieces[0]!.save)
    if (failure?.kind !== 'conflict') return failure
    const missing: string[] = []
    await allOver(pieces.map((piece) => this.explain(piece, missing)))
    if (missing.length === 0) return failure
    const error = new ConflictError(
      `the store has lost the save of ${missing[0]}, without which its deals cannot be stored`,
    )
    return { ...failure, error }
  }

  private async swap(): Promise<Failure | undefined> {
    const { cancelled, pieces } = this
    const { joint, session } = pieces[0]!.member
    cancelled.signal.throwIfAborted()
    const swaps = pieces.map((piece) => {
      const { json, member, save } = piece
      member.session.sending(save)
      const expected = this.older.get(piece) ?? member.session.writer.expected!
      return { address: member.joint.address, expected, mark: save.mark.text, json }
    })
    this.wasSent = true
    const what = `the ${pieces.length} saves that are stored together with that of ${session.key}`
    const stalled = () =>
      new SaveWriteStalledError(
        `the store has not answered for ${what} within ${session.options.callbackTimeoutMs} ms`,
      )
    try {
      const isStored = await session.game.limited(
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

  /** Ends the member, and so the cut, if another session has its save. Adds it to `missing` if the store has none. */
  private async explain(piece: Piece, missing: string[]): Promise<void> {
    const { session } = piece.member
    const { found, verdict } = await session.writer.inspect(piece.save)
    if (verdict.kind === 'landed' || verdict.kind === 'followed') return
    if (verdict.kind !== 'unchanged') return session.replacedInCut(verdict, this.attempts.mayBeStored)
    // A save that is missing leaves the cut refused. Writing it back alone could store its half of a lost deal.
    if (!found) missing.push(session.key)
    if (this.isCancelled || !found || found === (this.older.get(piece) ?? session.writer.expected)) return
    this.older.set(piece, found)
    session.writer.lostSave()
  }
}
