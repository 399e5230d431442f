import { CheckpointTooOldError, CheckpointUnknownError, SiloMeshError } from '../../base/model/errors.js'
import { jsonSafe } from '../../base/util/json-safe.js'
import { changeMarks } from '../../durable/checkpoints/change-marks.js'
import type { MarkFacts } from '../../durable/checkpoints/mark.js'
import type { Mark } from '../../durable/checkpoints/scope-marks.js'
import { isUndecided } from '../../state/partition/provisional.js'
import { Decisions } from '../checkpoints/decisions.js'
import { releaseIds, rollBack } from '../checkpoints/roll-back.js'
import { type NetChange, netChanges } from './corrections.js'
import { type HandoverAnswer, type HandoverRequest, MAX_PAGE_CORRECTIONS } from './handover-messages.js'
import type { SaveMark } from './save-mark.js'
import type { SaveCorrection } from './save-options.js'
import type { SaveParts } from './save-parts.js'

/** How long a reconciliation waits for rights before it turns the rest into corrections. A player is waiting. */
export const BORROW_TIMEOUT_MS = 3_000
/** A page of corrections ends once its item texts have this many characters. */
const PAGE_CHARACTERS = 32_768
const DONE: HandoverAnswer = { status: 'done', corrections: [], hasMore: false, awaited: [] }

/** The detail of the one busy answer that waiting does not resolve. The asker has to send its fence again. */
export const NOT_FENCED = 'the save has been opened there since this login began'

/** A session as the owner's side of a handover sees it. It counts from the start of `open` until its last write ends. */
export interface HeldScope {
  readonly id: string
  /** Why the session has not let go of its scope yet. */
  readonly holdsBecause: string
  /** Closes the session, if it is open, because `server` is opening the same scope. */
  surrender(server: string): void
}

/**
 * The side of a handover that runs on the server which wrote a save. It answers every request at once and works in the
 * background, so a lost message or a restart only causes another request.
 *
 * A reconciliation ends by sealing the mark in the journal. No corrections leave the server before the seal is durable,
 * and nothing is undone after it, so everybody who loads that save gets the same corrections (invariant U2).
 */
export class SaveOwner {
  /** The scopes whose reconciliation is running. Each is removed when its seal is durable. */
  private readonly running = new Set<string>()
  /** The sealed marks that are known to be durable, and whose freed ids are being tracked. */
  private readonly settled = new WeakSet<Mark>()
  /** The servers that have fenced a scope while this was its newest mark. They go with the mark. */
  private readonly fencedBy = new WeakMap<Mark, Set<string>>()

  constructor(
    private readonly parts: SaveParts,
    private readonly sessionOf: (scope: string) => HeldScope | undefined,
  ) {}

  isReconciling(scope: string): boolean {
    return this.running.has(scope)
  }

  /** Handles a request of `asker`, which is this server itself when a save returns to it. */
  answer(request: HandoverRequest, asker: string): HandoverAnswer {
    try {
      if (request.step === 'fence') return this.fence(request.mark, asker)
      this.parts.host.requireWritable()
      if (request.step === 'release') return this.release(request.mark)
      return this.reconcile(request, asker)
    } catch (error) {
      if (!(error instanceof SiloMeshError)) throw error
      const isFinal = error instanceof CheckpointUnknownError || error instanceof CheckpointTooOldError
      return { status: isFinal ? 'unverifiable' : 'busy', detail: error.message }
    }
  }

  /**
   * Undoes the operations since a save that returns to this server, and leaves its mark unsealed. The next session can then
   * begin before it has saved, since the same save would undo its operations too.
   * @throws as `rollBack` and `requirePosition`
   */
  async goBack(checkpoint: MarkFacts, position: number | undefined): Promise<SaveCorrection[]> {
    const { host, log } = this.parts
    const { scope } = checkpoint
    this.running.add(scope)
    try {
      if (position !== undefined) log.requirePosition(checkpoint, position)
      const untilMs = host.environment.clock.monotonicMs() + BORROW_TIMEOUT_MS
      await rollBack(this.parts, checkpoint, new Decisions('undo'), untilMs, position)
      const at = position ?? log.require(checkpoint).at
      return netChanges(log.since(scope, { at })).map((change) => this.describe(change))
    } finally {
      this.running.delete(scope)
    }
  }

  private fence({ checkpoint, session: id }: SaveMark, asker: string): HandoverAnswer {
    const newest = this.parts.log.newestMark(checkpoint.scope)
    if (newest) this.fencedBy.set(newest, (this.fencedBy.get(newest) ?? new Set<string>()).add(asker))
    const session = this.sessionOf(checkpoint.scope)
    if (session?.id !== id) return DONE
    session.surrender(asker)
    return busy(session.holdsBecause)
  }

  private reconcile(
    { mark: { checkpoint, position }, offset }: HandoverRequest,
    asker: string,
  ): HandoverAnswer {
    const { isCertain, journal, log, runningTime, serverId, unfinishedWithdrawals } = this.parts
    const { scope } = checkpoint
    if (asker !== serverId && this.sessionOf(scope)) return busy('it is opening the save itself')
    if (this.running.has(scope)) return busy('it is undoing the operations since the save')
    // A restored directory knows the mark but not all that followed it, and only the peers can reveal that. This
    // server's own loader has already waited for them, as `checkpoints.reconcile` does.
    if (asker !== serverId && !isCertain())
      return busy('it has just started and has yet to hear from its peers')
    const mark = log.requireKept(checkpoint, runningTime.nowMs())
    const advance = position === undefined ? undefined : log.advancing(checkpoint, position)
    // The asker's player may have left it and come back here, and this game would keep the moves that are undone.
    // That holds for a session that has ended, too. Only an embedded session makes later marks by itself.
    const live = log.remoteMark(scope)
    const later = position === undefined ? live : log.newestMark(scope)
    if (later && later !== mark && !this.fencedBy.get(later)?.has(asker)) return busy(NOT_FENCED)
    // A game in another process may be opening the same save here. Sealing once more ends its session.
    if (this.settled.has(mark) && !live) return this.page(scope, mark, offset, asker)
    const undecided = unfinishedWithdrawals(scope).find(({ state }) => isUndecided(state))
    if (undecided) return busy(`its provisional withdrawal ${undecided.id} is still ${undecided.state}`)
    // This ends the session of a game in another process, in the journal and so ahead of any undo.
    if (advance) changeMarks(journal, [advance])
    this.running.add(scope)
    this.seal(checkpoint, mark)
      .catch((error: unknown) =>
        this.parts.logger.warn({ scope, error }, 'the reconciliation of a save was interrupted'),
      )
      .finally(() => this.running.delete(scope))
    return busy('it is undoing the operations since the save')
  }

  private async seal(checkpoint: MarkFacts, mark: Mark): Promise<void> {
    const { acknowledge, freedIds, host, journal, log, partition, unfinishedWithdrawals, whenDurable } =
      this.parts
    const { scope } = checkpoint
    if (mark.kind !== 'sealed') {
      // The game can no longer take these items back itself. Acknowledging enters them in the log as corrections.
      for (const { id } of unfinishedWithdrawals(scope)) acknowledge(id)
      const untilMs = host.environment.clock.monotonicMs() + BORROW_TIMEOUT_MS
      const { operations, outcomeOf } = await rollBack(this.parts, checkpoint, new Decisions('undo'), untilMs)
      // A correction restores the items, but names no operation, so the game may repeat these too.
      await releaseIds(
        this.parts,
        operations.filter((operation) => outcomeOf(operation) === 'items-gone'),
      )
    }
    const position = changeMarks(journal, [log.sealing(checkpoint)])
    const sealed = log.require(checkpoint)
    const withIds = log.since(scope, sealed).filter(({ operationId }) => operationId !== undefined)
    const homes = [...new Set(withIds.map((operation) => operation.partition))].flatMap(
      (name) => partition(name) ?? [],
    )
    await Promise.all([whenDurable(position), freedIds.announce(scope, homes)])
    this.settled.add(sealed)
  }

  private page(scope: string, mark: Mark, offset: number, asker: string): HandoverAnswer {
    const awaited = asker === this.parts.serverId ? [] : this.parts.freedIds.positionsOf(scope)
    if (!awaited) return busy('it has yet to replicate the undo')
    const changes = netChanges(this.parts.log.since(scope, mark))
    const corrections: SaveCorrection[] = []
    let characters = 0
    for (const change of changes.slice(offset, offset + MAX_PAGE_CORRECTIONS)) {
      const correction = this.describe(change)
      corrections.push(correction)
      characters += correction.text.length
      if (characters >= PAGE_CHARACTERS) break
    }
    return { status: 'done', corrections, hasMore: offset + corrections.length < changes.length, awaited }
  }

  private describe(change: NetChange): SaveCorrection {
    return jsonSafe({ ...change, ...this.parts.describeItem(change.item) })
  }

  private release({ checkpoint, isClean, position }: SaveMark): HandoverAnswer {
    const { freedIds, journal, log } = this.parts
    const { isKept, kind } = log.require(checkpoint)
    // A session here has either reopened the save or is taking it back, and still needs the positions.
    if (!this.sessionOf(checkpoint.scope)) freedIds.handedOver(checkpoint.scope)
    // A game in another process closes its saves without this server, which may only now learn of that.
    const isClosedRemotely =
      isKept && isClean && position !== undefined && !this.running.has(checkpoint.scope)
    if (isClosedRemotely) changeMarks(journal, [log.advancing(checkpoint, position)])
    if (isClosedRemotely || (isKept && kind === 'sealed')) changeMarks(journal, [log.releasing(checkpoint)])
    return DONE
  }
}

function busy(detail: string): HandoverAnswer {
  return { status: 'busy', detail }
}
