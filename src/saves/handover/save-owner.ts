/**
 * A save's *mark* is a position in the undo log that its *owner*, the server that wrote it, keeps for each player or
 * world (the *scope*). In a *handover*, the next server has the owner *fence* (end) its session, undo the moves after
 * the mark, *finalise* the mark against any further undo, and at last *release* it. A save that was taken over without the
 * owner's answer *carries* the mark until then.
 */

import {
  assertInvariant,
  CheckpointTooOldError,
  CheckpointUnknownError,
  SiloMeshError,
} from '../../base/model/errors.js'
import { UNDO_AT_STOP_MS, UNDO_BORROW_MS } from '../../base/model/timings.js'
import { holdsWithin } from '../../base/util/deadline.js'
import { remember } from '../../base/util/remember.js'
import { changeMarks } from '../../durable/checkpoints/change-marks.js'
import { MAX_SCOPES } from '../../durable/checkpoints/checkpoint-log.js'
import type { MarkFacts } from '../../durable/checkpoints/mark.js'
import { scopeOfKey } from '../../durable/checkpoints/scope.js'
import type { Mark } from '../../durable/checkpoints/scope-marks.js'
import { isUndone, type ScopedOperation } from '../../durable/checkpoints/scoped-operation.js'
import { Decisions } from '../../items/checkpoints/decisions.js'
import { releaseIds, undoToMark } from '../../items/checkpoints/undo-to-mark.js'
import { isUndecided } from '../../state/partition/provisional.js'
import type { Done, HandoverRequest } from '../core/handover.js'
import { judgeRival, type Precedence } from '../core/login-order.js'
import { busy, judgeMark, judgeScope, UNDOING } from '../core/owner-rules.js'
import type { SaveCorrection } from '../core/save-correction.js'
import { CONFIRMED_POSITION, isClaimable, isFenced, isOfSession, type SaveMark } from '../core/save-mark.js'
import { MAX_REPLICATION_WAIT_MS } from '../core/save-policy.js'
import { movesReplicated, type SaveParts } from '../save-parts.js'
import { describeChange, netChanges, pageOf, undoneChanges } from './corrections.js'
import { DONE, type HandoverAnswer } from './handover-messages.js'

const POLL_MS = 10
const IN_USE = { status: 'in-use', detail: 'it has a session of the save' } as const
const OUTDATED = {
  status: 'unverifiable',
  detail: 'it has loaded another save since',
  isOutdated: true,
} as const

/** A session as the owner's side of a handover sees it. It counts from the start of `open` until its last write ends. */
export interface LocalSession {
  readonly id: string
  /** Whether somebody is logging in or playing. */
  readonly isInUse: boolean
  /** Whether the library has opened the session for an offline player, through the `open` that the game has lent it. */
  readonly isLent: boolean
  readonly precedence: Precedence
  /** How long ago its login began. */
  readonly ageMs: number
  /** Whether its login has yet to get the save. */
  readonly isLoading: boolean
  /** Why the session still blocks its scope, as a clause for an error message. */
  readonly busyReason: string
  /** Closes the session, if it is open, because `server` is opening the same scope. */
  closeForLogin(server: string): void
}

/**
 * The side of a handover that runs on the server which wrote a save. It answers every request at once and works in the
 * background, so a lost message or a restart only causes another request.
 *
 * A reconciliation ends by finalising the mark in the journal. No corrections leave the server before the finalisation is durable,
 * and nothing is undone after it, so everybody who loads that save gets the same corrections (invariant U2).
 */
export class SaveOwner {
  /** The scopes whose reconciliation is running. Each is removed when its finalisation is durable. */
  private readonly running = new Set<string>()
  /** The finalised marks that are known to be durable, and whose freed ids are being tracked, with what was undone. */
  private readonly durablyFinalised = new WeakMap<Mark, readonly SaveCorrection[]>()
  /** The servers that have fenced a scope while this was its newest mark. */
  private readonly fencedBy = new WeakMap<Mark, Set<string>>()
  /** The marks that sessions have found carried by another save. */
  private readonly carried = new WeakMap<Mark, SaveMark>()
  /** The newest marks of sessions that have given up a stalled write, which may still take effect. */
  private readonly stalled = new WeakSet<Mark>()
  /** On a disposable server, the last mark of each scope that a store has been given. The oldest beyond `MAX_SCOPES` goes. */
  private readonly sent = new Map<string, MarkFacts>()

  constructor(
    private readonly parts: SaveParts,
    private readonly sessionOf: (scope: string) => LocalSession | undefined,
  ) {}

  isReconciling(scope: string): boolean {
    return this.running.has(scope)
  }

  /** The age in whole milliseconds of the login that is loading this save here, if there is one. */
  ageOfLogin(scope: string): number | undefined {
    const session = this.sessionOf(scope)
    return session?.isLoading ? Math.floor(session.ageMs) : undefined
  }

  noteStalled(scope: string): void {
    const newest = this.parts.log.newestMark(scope)
    if (newest) this.stalled.add(newest)
  }

  noteCarried(mark: SaveMark): void {
    const newest = this.parts.log.newestMark(mark.checkpoint.scope)
    if (newest) this.carried.set(newest, mark)
  }

  noteSent({ checkpoint }: SaveMark): void {
    if (this.parts.heldByLasting) remember(this.sent, checkpoint.scope, checkpoint, MAX_SCOPES)
  }

  /**
   * Undoes operations without a request, on a server that may be gone for good before one comes. `carried` selects
   * those after the marks that other saves are known to carry. `unsent` selects those after the last snapshot that a
   * store has been given, so no session may write afterwards. Returns undefined if there is nothing to undo.
   */
  undoUnasked(which: { readonly carried: boolean; readonly unsent: boolean }): Promise<void> | undefined {
    const { host, log, serverId } = this.parts
    const { clock } = host.environment
    const scopes = log.unreconciled()
    const carried = which.carried
      ? scopes.flatMap((scope) => this.carried.get(log.newestMark(scope)!) ?? [])
      : []
    for (const mark of carried) this.answer({ step: 'reconcile', mark, offset: 0 }, serverId)
    const unsent = which.unsent ? scopes.flatMap((scope) => this.lastSent(scope) ?? []) : []
    if (carried.length === 0 && this.countUnsent(unsent) === 0) return undefined
    const untilMs = clock.monotonicMs() + UNDO_AT_STOP_MS
    const finish = async () => {
      // An undo can bring back the items that another player's insertion lacks.
      for (
        let left = this.countUnsent(unsent), before = Number.POSITIVE_INFINITY;
        left > 0 && left < before;
      ) {
        await Promise.all(unsent.map((mark) => this.undoUnsent(mark, untilMs)))
        ;[before, left] = [left, this.countUnsent(unsent)]
      }
      await holdsWithin(
        host.environment,
        () => this.running.size === 0,
        untilMs - clock.monotonicMs(),
        POLL_MS,
      )
    }
    return finish()
  }

  /** Returns the latest mark that a store may have been given. For a session of an earlier process, that is its newest one. */
  private lastSent(scope: string): MarkFacts | undefined {
    const { log } = this.parts
    const newest = log.newestMark(scope)!
    if (newest.kind === 'finalised' || !newest.isKept) return undefined
    const sent = this.sent.get(scope)
    return sent && log.hasMark(sent) ? sent : { scope, text: newest.text, madeMs: newest.madeMs }
  }

  private countUnsent(marks: readonly MarkFacts[]): number {
    const { log } = this.parts
    const moves = marks.flatMap((mark) => (log.hasMark(mark) ? log.since(mark.scope, log.require(mark)) : []))
    return moves.filter((move) => !isUndone(move)).length
  }

  /**
   * Undoes the moves after a mark. Passing its position to `undoToMark` keeps the earlier marks, of which the stored
   * save may have any.
   */
  private async undoUnsent(mark: MarkFacts, untilMs: number): Promise<void> {
    const { host, log, logger } = this.parts
    const { scope } = mark
    if (this.running.has(scope) || this.countUnsent([mark]) === 0) return
    if (log.newestMark(scope)?.kind === 'finalised') return
    this.running.add(scope)
    try {
      const borrowUntilMs = Math.min(untilMs, host.environment.clock.monotonicMs() + UNDO_BORROW_MS)
      await this.undoDeals(mark)
      await undoToMark(this.parts, mark, new Decisions('undo'), borrowUntilMs, log.require(mark).at)
    } catch (error) {
      if (!(error instanceof SiloMeshError)) throw error
      logger.warn({ scope, error }, 'the unsaved moves of a session could not be undone')
    } finally {
      this.running.delete(scope)
    }
  }

  /** Handles a request of `asker`, which is this server itself when a save returns to it. */
  answer(request: HandoverRequest, asker: string): HandoverAnswer {
    try {
      if (request.holder) return { ...DONE, hasEnded: this.parts.games.recall(request.mark, request.holder) }
      if (request.step === 'is-played') return this.isPlayed(request.mark)
      if (request.step === 'fence' && request.mark.isClean)
        return this.parts.outdated.has(request.mark) ? OUTDATED : DONE
      const { scope } = request.mark.checkpoint
      // A lent session is not reported as in use, or two that announce themselves at once would both give up.
      if (request.step === 'notice')
        return this.isInUse(scope, asker) && !this.sessionOf(scope)?.isLent ? IN_USE : DONE
      if (request.step === 'fence-if-unused' && this.isInUse(scope, asker))
        return this.sessionOf(scope)?.isLent ? { ...IN_USE, isLent: true } : IN_USE
      if (request.step === 'fence' || request.step === 'fence-if-unused') return this.fence(request, asker)
      this.parts.host.requireWritable()
      if (request.step === 'release') return this.release(request.mark)
      return this.reconcile(request, asker)
    } catch (error) {
      if (!(error instanceof SiloMeshError)) throw error
      if (error instanceof CheckpointTooOldError && this.isReplaced(request.mark))
        return { status: 'unverifiable', detail: error.message, isOutdated: true }
      if (error instanceof CheckpointUnknownError && this.parts.outdated.wasAbandoned(request.mark))
        return OUTDATED
      const isFinal = error instanceof CheckpointUnknownError || error instanceof CheckpointTooOldError
      return { status: isFinal ? 'unverifiable' : 'busy', detail: error.message }
    }
  }

  /**
   * Undoes the operations since a save that returns to this server, and leaves its mark open to further undos. The next session can then
   * begin before it has saved, since the same save would undo its operations too.
   * @throws as `undoToMark` and `requirePosition`
   */
  async undoWithoutFinalising(
    checkpoint: MarkFacts,
    position: number | undefined,
  ): Promise<Pick<Done, 'corrections' | 'undone'>> {
    const { host, log } = this.parts
    const { scope } = checkpoint
    this.running.add(scope)
    try {
      if (position !== undefined) log.requirePosition(checkpoint, position)
      const untilMs = host.environment.clock.monotonicMs() + UNDO_BORROW_MS
      await undoToMark(this.parts, checkpoint, new Decisions('undo'), untilMs, position)
      const at = position ?? log.require(checkpoint).at
      const moves = log.since(scope, { at })
      return {
        corrections: netChanges(moves).map((change) => describeChange(this.parts, change)),
        undone: pageOf(this.parts, undoneChanges(moves)),
      }
    } finally {
      this.running.delete(scope)
    }
  }

  /** Whether a later save, and not a lack of room, has freed the operations after this one. */
  private isReplaced({ checkpoint, kind }: SaveMark): boolean {
    const { log } = this.parts
    // All saves of a session in another process share one mark, which its close frees.
    return !log.isGivenUp(checkpoint) || (kind === 'remote' && log.isClosed(checkpoint))
  }

  private isPlayed({ checkpoint }: SaveMark): HandoverAnswer {
    const isHeard = this.parts.games.isHeardSinceAsked(checkpoint)
    if (isHeard === undefined) return DONE
    return isHeard ? IN_USE : busy('its game is silent')
  }

  /** When this server asks itself, the embedded session of the scope is the one that asks. */
  private isInUse(scope: string, asker: string): boolean {
    const { log, serverId } = this.parts
    return (
      log.remoteMark(scope) !== undefined || (asker !== serverId && this.sessionOf(scope)?.isInUse === true)
    )
  }

  private fence({ loginAgeMs = 0, mark: save }: HandoverRequest, asker: string): HandoverAnswer {
    const { checkpoint } = save
    const newest = this.parts.log.newestMark(checkpoint.scope)
    if (newest) this.fencedBy.set(newest, (this.fencedBy.get(newest) ?? new Set<string>()).add(asker))
    const session = this.sessionOf(checkpoint.scope)
    if (!session || !isOfSession(save, session.id)) return DONE
    const verdict = judgeRival(session.precedence, session.ageMs < loginAgeMs)
    if (verdict === 'give-up') return { status: 'overtaken', loginAgeMs }
    if (verdict === 'wait') return busy('a later login is opening the save there')
    session.closeForLogin(asker)
    return busy(session.busyReason)
  }

  private reconcile({ mark: save, offset }: HandoverRequest, asker: string): HandoverAnswer {
    const { isCertain, journal, log, outdated, runningTime, serverId, unfinishedWithdrawals } = this.parts
    const { checkpoint } = save
    const { scope } = checkpoint
    // An owner that is busy with a later session must still say that this save is outdated, or it would be taken over.
    if (save.kind === 'embedded' && isCertain()) log.require(checkpoint)
    const notYet = judgeScope({
      isOwnRequest: asker === serverId,
      hasSession: this.sessionOf(scope) !== undefined,
      isUndoing: this.running.has(scope),
      isCertain: isCertain(),
    })
    if (notYet) return notYet
    // A game in another process may ask for the undo without having fenced the mark in the store.
    if (!isFenced(save) && this.stalled.has(log.newestMark(scope)!))
      return busy('a write of the save may still land, and this login cannot fence it')
    // An open save from just before the close differs only in its `closed` flag, and is valid until a later save
    // replaces it. A store with revisions records the close before this server hears of it, so there an open save must
    // have been restored.
    const mayLackOnlyFlag = save.kind === 'remote' && !save.hasRevision
    if (mayLackOnlyFlag && log.isClosedAt(checkpoint, save.position) && !outdated.has(save)) return DONE

    const mark = log.requireKept(checkpoint, runningTime.nowMs())
    log.forgetSuperseded(scope)
    const advance =
      save.kind === 'remote'
        ? log.advancing(checkpoint, save.position === CONFIRMED_POSITION ? mark.at : save.position)
        : undefined
    const remote = log.remoteMark(scope)
    // An embedded session makes later marks by itself. After a remote one, any later mark is that of another session.
    const successor = save.kind === 'embedded' ? remote : log.newestMark(scope)
    const verdict = judgeMark({
      isClaimable: isClaimable(save),
      hasUnfencedSuccessor: !!successor && successor !== mark && !this.fencedBy.get(successor)?.has(asker),
      hasRemoteSession: remote !== undefined,
      isDurablyFinalised: this.durablyFinalised.has(mark),
      undecidedWithdrawal: unfinishedWithdrawals(scope).find(({ state }) => isUndecided(state)),
      hasUnsavedInsertion: log.insertions?.has(scope) === true,
    })
    if (verdict === 'send-corrections') return this.page(scope, mark, offset, asker)
    if (typeof verdict !== 'string') return verdict

    // This ends the session of a game in another process, in the journal and so ahead of any undo.
    if (advance) changeMarks(journal, [advance])
    if (remote && asker !== serverId) this.parts.games.oust(scope)
    this.running.add(scope)
    const undoing = verdict === 'undo' ? this.undoSince(checkpoint, 0) : this.finalise(save, mark)
    undoing
      .catch((error: unknown) =>
        this.parts.logger.warn({ scope, error }, 'the reconciliation of a save was interrupted'),
      )
      .finally(() => this.running.delete(scope))
    return UNDOING
  }

  private async undoSince(checkpoint: MarkFacts, waitMs: number): ReturnType<typeof undoToMark> {
    const { acknowledge, host, unfinishedWithdrawals } = this.parts
    await this.undoDeals(checkpoint)
    // The game can no longer take these items back itself. Acknowledging enters them in the log as corrections.
    for (const { id } of unfinishedWithdrawals(checkpoint.scope)) acknowledge(id)
    // A server that has waited for its peers in vain has nobody to borrow from.
    const untilMs = host.environment.clock.monotonicMs() + (this.parts.isCertain() ? waitMs : 0)
    return undoToMark(this.parts, checkpoint, new Decisions('undo'), untilMs)
  }

  private async finalise(save: SaveMark, mark: Mark): Promise<void> {
    const { checkpoint } = save
    const { freedIds, journal, log, partition, whenDurable } = this.parts
    const { scope } = checkpoint
    if (mark.kind !== 'finalised') {
      const { operations, outcomeOf } = await this.undoSince(checkpoint, UNDO_BORROW_MS)
      this.reportInsertions(scope, operations)
      // A correction restores the items, but names no operation, so the game may repeat these too.
      await releaseIds(
        this.parts,
        operations.filter((operation) => outcomeOf(operation) === 'items-gone'),
      )
    }
    // The asker's save will drop this mark, so the undo must not vanish with this server's disk.
    await movesReplicated(this.parts, scope, MAX_REPLICATION_WAIT_MS)
    // The finalisation frees the operations that have been undone.
    const undone = pageOf(this.parts, undoneChanges(log.since(scope, log.require(checkpoint))))
    const position = changeMarks(journal, [log.finalising(checkpoint, isClaimable(save))])
    const finalised = log.require(checkpoint)
    const withIds = log.since(scope, finalised).filter(({ operationId }) => operationId !== undefined)
    const partitions = [...new Set(withIds.map((operation) => operation.partition))].flatMap(
      (name) => partition(name) ?? [],
    )
    await Promise.all([whenDurable(position), freedIds.announce(scope, partitions)])
    // Any peer will not do for a disposable server, since that one may be disposable too.
    await this.parts.heldByLasting?.({ timeoutMs: UNDO_BORROW_MS })
    this.durablyFinalised.set(finalised, undone)
  }

  private reportInsertions(scope: string, operations: readonly ScopedOperation[]): void {
    const { probe } = this.parts.host.environment
    if (!probe?.insertionReconciled) return
    for (const operation of operations)
      if (!operation.isCompensation && operation.changes.some(({ deposited }) => deposited > 0))
        probe.insertionReconciled({ scope, isUndone: isUndone(operation) })
  }

  /**
   * Records in the ledger that the player's deals after the stored save are undone. It must precede `undoToMark`, which
   * drops the later marks. Without a later mark, no deal has reached the ledger.
   */
  private async undoDeals(stored: MarkFacts): Promise<void> {
    const { log, recorder } = this.parts
    const newestMs = log.newestMark(stored.scope)?.madeMs ?? 0
    if ('player' in scopeOfKey(stored.scope) && newestMs > stored.madeMs)
      await recorder?.deals.undoBetween(stored, newestMs)
  }

  private page(scope: string, mark: Mark, offset: number, asker: string): HandoverAnswer {
    assertInvariant(
      mark.kind === 'finalised',
      'U2',
      'corrections must not leave a server before their mark is finalised',
    )
    const awaited = asker === this.parts.serverId ? [] : this.parts.freedIds.positionsOf(scope)
    if (!awaited) return busy('it has yet to replicate the undo')
    const changes = netChanges(this.parts.log.since(scope, mark))
    const corrections = pageOf(this.parts, changes.slice(offset))
    const hasMore = offset + corrections.length < changes.length
    return {
      status: 'done',
      corrections,
      hasMore,
      awaited,
      undone: hasMore ? [] : this.durablyFinalised.get(mark)!,
    }
  }

  private release(save: SaveMark): HandoverAnswer {
    const { checkpoint, isClean } = save
    const { freedIds, journal, log, outdated } = this.parts
    const { isKept, kind } = log.require(checkpoint)
    // A finalised mark is refused by the journal from now on, whereas a closed save would load again.
    if (save.kind === 'remote' && kind !== 'finalised' && !outdated.has(save)) outdated.replaced(save)
    // A session here has either reopened the save or is taking it back, and still needs the positions.
    if (!this.sessionOf(checkpoint.scope)) freedIds.handedOver(checkpoint.scope)
    // A game in another process closes its saves without this server, which may only now learn of that.
    const isClosedRemotely =
      isKept && isClean && save.kind === 'remote' && !this.running.has(checkpoint.scope)
    if (isClosedRemotely) changeMarks(journal, [log.advancing(checkpoint, save.position)])
    if (isClosedRemotely || (isKept && kind === 'finalised'))
      changeMarks(journal, [log.releasing(checkpoint)])
    return DONE
  }
}
