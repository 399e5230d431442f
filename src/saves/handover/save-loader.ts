/**
 * A save's *mark* names its *owner*, the server that wrote it, and a position in that server's undo log. Unless the
 * mark is *clean*, as after a logout, a login needs a *handover*: the owner *fences* its session, so that it writes no
 * more, and undoes the moves after the mark. If the owner does not answer, the login may *take over*, and the save
 * *carries* the mark until the owner is back.
 */

import { flagOfScope } from '../../base/model/advised-commands.js'
import {
  AbortedError,
  SaveCallbackError,
  SaveInUseError,
  SaveOwnerRetiredError,
  SaveOwnerUnavailableError,
  SaveUnverifiableError,
} from '../../base/model/errors.js'
import { UNDO_BORROW_MS } from '../../base/model/timings.js'
import { pause } from '../../base/util/deadline.js'
import { awaitStartupCheck } from '../../items/checkpoints/startup-wait.js'
import {
  beginHandover,
  type FinishedHandover,
  type Handover,
  isOfOutdatedSave,
  isPending,
  judgeWait,
  type Obstacle,
  type PendingHandover,
} from '../core/handover.js'
import { MAX_CARRIED_MARKS, requireReadable, takeOverFactsOf } from '../core/save-envelope.js'
import {
  alternateMarkOf,
  fenced,
  isAcceptedBy,
  isFenced,
  markOfStored,
  type SaveMark,
} from '../core/save-mark.js'
import { untilTakeOver } from '../core/take-over.js'
import type { CheckedSaveOptions, StoredSave } from '../save-options.js'
import type { SaveParts } from '../save-parts.js'
import type { GameCallbacks, SwapMark } from '../session/game-callbacks.js'
import type { LostMoves } from './failover-check.js'
import type { HandoverChannel } from './handover-channel.js'
import { needsPeer } from './needs-peer.js'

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
  /** Set if the save is outdated because a failover has lost the later ones. */
  readonly lost?: LostMoves
}

export interface LoadingGame
  extends Pick<GameCallbacks, 'read' | 'stopped'>,
    Partial<Pick<GameCallbacks, 'stores'>> {
  /** For a game without a signal: resolves once it has shown, after this call, that it still wants the save. */
  confirmWanted?(): Promise<void>
  /** Whether the caller makes up for this failed handover by itself, so that it refuses nothing. */
  makesUpFor?(handover: FinishedHandover): boolean
  readonly swapMark?: SwapMark | undefined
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
  /** The fenced mark whose write the store has answered during this login. */
  private provenFence: string | undefined
  /** The mark that this login is waiting for, and when the login next checks whether it may take over. */
  private waiting: { readonly mark: SaveMark; readonly sinceMs: number; decidesAtMs: number } | undefined
  /** The owner whose answer to the latest request has brought progress. */
  private answeringOwner: string | undefined
  /** When this login began to wait for any owner. */
  private firstWaitMs: number | undefined
  /** Whether this login has decided to take over the save with this mark. */
  private shouldTakeOver: (mark: SaveMark) => boolean = () => false

  constructor(
    private readonly parts: SaveParts,
    private readonly channel: HandoverChannel,
    private readonly scope: string,
    private readonly game: LoadingGame,
    private readonly options: Partial<
      Pick<CheckedSaveOptions, 'acceptsRetired' | 'isBatched' | 'refusesPlayed'>
    > &
      Pick<
        CheckedSaveOptions,
        | 'accept'
        | 'acceptUpToVersion'
        | 'ifOffline'
        | 'signal'
        | 'takeOverAfterMs'
        | 'takeOverSilentAfterMs'
        | 'timeoutMs'
        | 'version'
      >,
    /** The monotonic time after which the loader stops waiting for the owner. */
    private untilMs: number,
  ) {}

  /** @throws as `Saves.open` */
  async load(): Promise<LoadedSave> {
    const { serverId } = this.parts
    const { acceptsRetired, ifOffline, takeOverAfterMs } = this.options
    let handover: Handover | undefined
    let returned: Handover | undefined
    for (;;) {
      if (this.parts.moveGate.isClosing) await this.waitForHoldEnd()
      const stored = await this.read()
      const mark = markOfStored(stored, this.scope)
      this.parts.owners.sawStored(this.scope, mark)
      // This precedes the handover, so that a login which cannot succeed ends no session.
      requireReadable(stored?.state, this.scope, this.options)
      if (mark) this.requireOfRestoredMesh(mark)
      const facts = takeOverFactsOf(stored?.state, this.scope)
      const carried = facts.carried.filter(({ owner }) => owner !== serverId)
      const usesTakeOver = facts.mayBeTakenOver && takeOverAfterMs !== undefined
      const mayTakeOver =
        usesTakeOver && !ifOffline && mark?.owner !== serverId && carried.length < MAX_CARRIED_MARKS
      const isTakeOver = mayTakeOver && mark?.isClean === false && this.shouldTakeOver(mark)

      handover = continueOrRestart(handover, mark?.isClean || isTakeOver ? undefined : mark, this.firstStep)
      if (handover && isPending(handover)) {
        if (!(await this.fenceStore(stored?.state, handover)))
          handover = await this.advance(handover, mayTakeOver)
        continue
      }
      if (handover)
        this.requireLoadable(
          handover,
          usesTakeOver || (acceptsRetired === true && this.isOfRetired(handover)),
        )

      // The commit of a new mark would free the operations that followed this server's carried one.
      returned = continueOrRestart(
        returned,
        facts.carried.find(({ owner }) => owner === serverId),
      )
      if (returned && isPending(returned)) {
        returned = await this.advance(returned, false)
        continue
      }
      if (returned) this.requireLoadable(returned, true)
      if (isTakeOver) carried.push(mark)
      return { state: stored?.state, mark, handover, returned, carried, isTakeOver }
    }
  }

  /** Ends the session of a mark that is not the stored one, and undoes nothing. @throws as `load` */
  async fence(mark: SaveMark): Promise<void> {
    let handover: Handover = beginHandover(mark, this.firstStep)
    while (handover.state === 'fencing') handover = await this.advance(handover, false)
  }

  /** Has the moves undone that follow such a mark. Call it only once no write of that session can take effect. @throws as `load` */
  async handOver(mark: SaveMark): Promise<FinishedHandover> {
    let handover: Handover = beginHandover(mark, this.firstStep)
    while (isPending(handover)) handover = await this.advance(handover, false)
    return handover
  }

  /** Writes the stored save under another mark, and returns false if the store has another save by now. @throws as `load` */
  async swap(state: unknown, from: SaveMark, to: SaveMark): Promise<boolean> {
    try {
      await this.swapInStore(state, from, to)
      return true
    } catch (error) {
      // A store may report a conflict like any other failure, so only a read tells the two apart.
      if (!(await this.isStored(from))) return false
      throw error
    }
  }

  /** @throws as `load` */
  async isStored(mark: SaveMark): Promise<boolean> {
    return (await this.read())?.mark === mark.text
  }

  private get firstStep(): PendingHandover['firstStep'] {
    return this.options.ifOffline || this.options.refusesPlayed ? 'fence-if-unused' : 'fence'
  }

  private swapInStore(state: unknown, from: SaveMark, to: SaveMark): Promise<void> {
    const { signal = this.game.stopped } = this.options
    return this.parts.storeLimiter
      .take(() => this.game.swapMark!(state, from, to, signal), signal)
      .finally(() => this.requireWanted())
  }

  /** @throws SaveUnverifiableError */
  private requireOfRestoredMesh(mark: SaveMark): void {
    if (isAcceptedBy(this.options.accept, mark)) return
    this.parts.acceptances.requireOfRestoredMesh(mark.checkpoint, mark.text, this.game.stores?.[0]?.identity)
  }

  /**
   * Waits while a backup pauses all saves. The owner cannot write its last save then, so the time counts towards no
   * take-over or timeout.
   */
  private async waitForHoldEnd(): Promise<void> {
    this.untilMs += await this.parts.moveGate.whenOpen(this.options.signal)
    this.waiting = undefined
  }

  private async read(): Promise<StoredSave<unknown> | undefined> {
    this.requireWanted()
    // An abort need not wait for a store that hangs, since no move follows a claim that takes effect late.
    const { signal = this.game.stopped } = this.options
    return this.parts.storeLimiter
      .take(() => this.game.read(signal), signal, { isBatched: this.options.isBatched })
      .finally(() => this.requireWanted())
  }

  /**
   * A session that has ended, even in a crash, may have left a write waiting in the database. That write must not win once the
   * operations which it contains are undone, so the stored mark is swapped before the owner is asked to undo anything. A mark
   * that is found fenced is written once more, because a failover could still lose it and the save with it. Returns whether the
   * save has to be read again.
   */
  private async fenceStore(state: unknown, { mark, state: step }: PendingHandover): Promise<boolean> {
    const { swapMark } = this.game
    const swapped = fenced(mark)
    if (!swapMark || step !== 'reconciling' || !isFenced(swapped) || swapped.text === this.provenFence)
      return false
    const swapTo = (next: SaveMark) => this.swapInStore(state, mark, next)
    try {
      await swapTo(swapped)
    } catch (error) {
      // A store may report a conflict like any other failure, so only a read tells the two apart.
      if (!(await this.isStored(mark))) return true
      if (!isFenced(mark) || error instanceof SaveCallbackError) throw error
      // Some stores refuse a write that changes nothing. The alternate mark fences the ended session just as well.
      await swapTo(alternateMarkOf(mark))
    }
    this.provenFence = swapped.text
    return true
  }

  /** Sends the next request, and waits a moment if it brought no progress. */
  private async advance(before: PendingHandover, mayTakeOver: boolean): Promise<Handover> {
    const { accept, signal, takeOverSilentAfterMs } = this.options
    const { mark } = before
    if (mark.owner === this.parts.serverId)
      await (this.needsPeer(mark) ? this.requirePeer(mark) : this.awaitPeers())
    const askedMs = this.nowMs()
    // A slow store must not use up the time that the owner has to hand the save over.
    if (mayTakeOver && this.firstWaitMs === undefined)
      this.untilMs = Math.max(this.untilMs, askedMs + this.options.timeoutMs)
    const waiting = this.waitFor(mark)
    // An owner that has just answered gets its time, even if the store has used up the limit. It alone may know that the save is outdated.
    const isCutShort = mayTakeOver && this.answeringOwner !== mark.owner
    const timeoutMs = isCutShort ? Math.max(0, waiting.decidesAtMs - askedMs) : Number.POSITIVE_INFINITY

    const handover = await this.channel.advance(before, { timeoutMs, signal })
    const obstacle = isPending(handover) ? handover.obstacle : undefined
    this.answeringOwner = obstacle ? undefined : mark.owner
    if (!obstacle) {
      this.pauseMs = FIRST_PAUSE_MS
      if (before.state === 'fencing' && isPending(handover)) await this.confirmWanted()
      return handover
    }

    this.requireWanted()
    // Only the library has the save open, for an offline player, so that session is ended. A fence names one session,
    // and cannot hit a game that loads the save afterwards.
    if (obstacle.isLent && !this.options.ifOffline) return beginHandover(mark, 'fence')
    if (obstacle.reason === 'in-use') throw new SaveInUseError(this.scope, mark.owner)
    const isLate = this.nowMs() >= this.untilMs
    const untilTakeOverMs = mayTakeOver
      ? this.untilTakeOver(mark, obstacle, { askedMs, isLate, sinceMs: waiting.sinceMs })
      : Number.POSITIVE_INFINITY
    const isAccepted = isAcceptedBy(accept, mark) || this.parts.acceptances.covers(mark.checkpoint)
    switch (judgeWait(obstacle, { isLate, untilTakeOverMs, isAccepted })) {
      case 'give-up': {
        const outlook = mayTakeOver
          ? `; keep trying, and a login will take it over in ${Math.ceil(untilTakeOverMs / 1000)} s, unless its server goes on saving it`
          : ''
        throw new SaveOwnerUnavailableError(this.factsOf(mark), obstacle.reason, obstacle.detail + outlook)
      }
      case 'accept':
        return { state: 'unverifiable', mark, detail: obstacle.detail }
      case 'take-over':
        // A login that must not fail also takes over any later save that a cut-off owner writes.
        this.shouldTakeOver =
          isLate && takeOverSilentAfterMs === undefined
            ? ({ owner }) => owner === mark.owner
            : ({ text }) => text === mark.text
        return handover
      case 'wait':
        waiting.decidesAtMs = this.nextDecisionMs(waiting.sinceMs, untilTakeOverMs)
        await pause(this.parts.host.environment.scheduler, Math.min(this.pauseMs, untilTakeOverMs), signal)
        this.pauseMs = Math.min(2 * this.pauseMs, MAX_PAUSE_MS)
        return handover
    }
  }

  /** Returns the wait for this mark's checkpoint. A new save of the owner restarts it, whereas fencing the stored mark does not. */
  private waitFor(mark: SaveMark): NonNullable<SaveLoader['waiting']> {
    const sinceMs = this.nowMs()
    this.firstWaitMs ??= sinceMs
    if (this.waiting?.mark.checkpoint.text !== mark.checkpoint.text)
      this.waiting = { mark, sinceMs, decidesAtMs: this.nextDecisionMs(sinceMs, Number.POSITIVE_INFINITY) }
    return this.waiting
  }

  /** A request waits for its answer only until one of the limits of a take-over could be reached. */
  private nextDecisionMs(sinceMs: number, untilTakeOverMs: number): number {
    const nowMs = this.nowMs()
    const { takeOverAfterMs = 0, takeOverSilentAfterMs } = this.options
    // A login that is about to fail lets its last request run, so that the error tells a busy owner from a silent one.
    const limits = [sinceMs + takeOverAfterMs, ...(takeOverSilentAfterMs === undefined ? [this.untilMs] : [])]
    return Math.min(nowMs + untilTakeOverMs, ...limits.filter((atMs) => atMs > nowMs))
  }

  private untilTakeOver(
    mark: SaveMark,
    obstacle: Obstacle,
    {
      askedMs,
      isLate,
      sinceMs,
    }: { readonly askedMs: number; readonly isLate: boolean; readonly sinceMs: number },
  ): number {
    const { owners } = this.parts
    const { takeOverAfterMs = 0, takeOverSilentAfterMs, timeoutMs } = this.options
    return untilTakeOver(
      { takeOverAfterMs, takeOverSilentAfterMs, timeoutMs },
      {
        hasEnded: owners.hasEnded(mark) && !this.mayYetCallOutdated(mark, obstacle),
        waitedMs: this.nowMs() - sinceMs,
        unresponsiveMs: owners.recordWait(mark, obstacle, askedMs, timeoutMs),
        isLate,
      },
    )
  }

  /**
   * Whether an owner that is merely slow has announced a later logout, which a failover may have lost. A save that carried this mark
   * would then be refused for good.
   */
  private mayYetCallOutdated(mark: SaveMark, { reason }: Obstacle): boolean {
    if (reason !== 'unreachable' || !isFenced(mark) || !this.parts.isHeard(mark.owner)) return false
    const logout = this.parts.numbers.lastLogout(this.scope)?.mark
    return logout?.owner === mark.owner && logout.checkpoint.madeMs > mark.checkpoint.madeMs
  }

  /**
   * Whether the handover has failed because its owner was retired without leaving tallies, as one of 0.10.0 is. A new server of that name
   * only answers that it does not know the mark.
   */
  private isOfRetired(handover: FinishedHandover): boolean {
    return !isOfOutdatedSave(handover) && this.parts.hasEverDeparted(handover.mark.owner)
  }

  /**
   * Refuses a save that nobody can reconcile, unless the game or an operator has accepted it. With `needsNoDecision`,
   * only a known outdated copy can be refused.
   * @throws SaveOwnerRetiredError, SaveUnverifiableError
   */
  private requireLoadable(handover: FinishedHandover, needsNoDecision: boolean): void {
    const { accept } = this.options
    const { mark } = handover
    if (handover.state === 'reconciled' || this.game.makesUpFor?.(handover)) return
    if (needsNoDecision) {
      if (isOfOutdatedSave(handover) && !isAcceptedBy(accept, mark)) this.parts.outdated.refuse(mark)
      return
    }
    const facts = this.factsOf(mark)
    if (!isAcceptedBy(accept, mark) && !this.parts.acceptances.use(mark.checkpoint))
      throw handover.state === 'owner-retired'
        ? new SaveOwnerRetiredError(facts)
        : new SaveUnverifiableError(facts, handover.detail)
    this.parts.logger.warn(
      { scope: this.scope, serverId: facts.serverId },
      'a save was accepted without reconciliation; items may be doubled or lost',
    )
  }

  /** Waits for the game to confirm the login. That time does not count towards the timeout, which is meant for the owner. */
  private async confirmWanted(): Promise<void> {
    if (!this.game.confirmWanted) return
    const sinceMs = this.nowMs()
    await this.game.confirmWanted()
    this.untilMs += this.nowMs() - sinceMs
  }

  private needsPeer(mark: SaveMark): boolean {
    return needsPeer(this.parts, mark.checkpoint, mark.kind === 'remote' ? mark.position : undefined)
  }

  /** @throws SaveOwnerUnavailableError */
  private async requirePeer(mark: SaveMark): Promise<void> {
    await awaitStartupCheck(this.parts, this.untilMs, this.options.signal)
    this.requireWanted()
    if (this.needsPeer(mark))
      throw new SaveOwnerUnavailableError(
        this.factsOf(mark),
        'busy',
        'it has restarted, and cannot undo the insertions that this save lacks until it has heard from a peer. Start another server of the mesh, ' +
          `or run \`silo-mesh saves settle ${flagOfScope(this.scope)}\` here, which leaves those items in their storages and may double them`,
      )
    this.untilMs = this.nowMs() + UNDO_BORROW_MS + this.options.timeoutMs
  }

  /**
   * Waits once for peers to confirm this server's journal. If they stay away it proceeds, and extends the deadline for
   * the undo.
   */
  private async awaitPeers(): Promise<void> {
    if (this.hasAwaitedPeers || this.parts.isCertain()) return
    this.hasAwaitedPeers = true
    const { signal, timeoutMs, takeOverAfterMs = Number.POSITIVE_INFINITY } = this.options
    const silentSinceMs = this.firstWaitMs ?? this.nowMs()
    await awaitStartupCheck(this.parts, Math.min(this.untilMs, silentSinceMs + takeOverAfterMs), signal)
    this.requireWanted()
    this.untilMs = this.nowMs() + UNDO_BORROW_MS + timeoutMs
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
    this.parts.requireAccepted()
    this.parts.disk.requireNotAside()
  }
}

/** A handover starts over whenever the stored save has another mark. */
function continueOrRestart(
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
