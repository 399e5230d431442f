/**
 * The terms of this file:
 *
 * - The *scope* is the session's player or chunk. While it is *fenced*, it refuses operations.
 * - A *mark* is a snapshot's position in the undo log, and its version in the store. A session that takes the save over
 *   from this one *carries* its last mark.
 * - A *deal* moves items between saves, and *ties* their sessions into a *group* until a *cut* has stored them
 *   atomically.
 * - A *hold* is the pause of all moves and saves in which a backup *pins* a snapshot of each session.
 * - A *lent* session is one that the library has opened for an offline player.
 */

import {
  InvalidArgumentError,
  SaveInUseError,
  SaveOwnerUnavailableError,
  ScopeClosedError,
} from '../../base/model/errors.js'
import { pause } from '../../base/util/deadline.js'
import type { Urgency } from '../../durable/checkpoints/core/insertions-view.js'
import { type CheckpointScope, scopeOfKey } from '../../durable/checkpoints/scope.js'
import type { OperationTraits, ScopeGuard } from '../../durable/checkpoints/scope-fence.js'
import type { ScopedOperation } from '../../durable/checkpoints/scoped-operation.js'
import type { LoginStart, Precedence } from '../core/login-order.js'
import { burdenOf } from '../core/lost-saves.js'
import type { LostInsertion, SaveDebt } from '../core/save-envelope.js'
import { type SaveMark, SESSION_ID_BYTES, sessionId } from '../core/save-mark.js'
import { policyOf, type SavePolicy } from '../core/save-policy.js'
import {
  advance,
  isLoggingIn,
  isOver,
  isPlaying,
  NEW_SESSION,
  type SavingEvent,
  type Session,
  type SessionEvent,
  type SessionState,
} from '../core/session-machine.js'
import type { Replacement } from '../core/stored-save.js'
import type { GroupMember } from '../groups/group-member.js'
import type { HandoverChannel } from '../handover/handover-channel.js'
import { InheritedMarks, type InheritingSession } from '../handover/inherited-marks.js'
import type { LoadedSave } from '../handover/save-loader.js'
import type { LocalSession } from '../handover/save-owner.js'
import { undoByTake } from '../handover/undo-by-take.js'
import { SessionGate } from '../hold/session-gate.js'
import { SessionInventory } from '../inventory/session-inventory.js'
import { shelfOf } from '../offline/lent-stores.js'
import type { CheckedSaveOptions, StoredSave } from '../save-options.js'
import type { SaveParts } from '../save-parts.js'
import { LastingServerWait } from '../writing/lasting-server-wait.js'
import type { SaveOutage } from '../writing/save-outage.js'
import { RETRY_MS, type SaveLag, SaveSchedule, type ScheduledSession } from '../writing/save-schedule.js'
import { type CapturedSave, SaveWriter, type WritingSession } from '../writing/save-writer.js'
import { ClosedClaim } from './closed-claim.js'
import { GameCallbacks } from './game-callbacks.js'
import { MarkWait } from './mark-wait.js'
import { SaveCaptures } from './save-captures.js'
import { SaveFailures } from './save-failures.js'
import { SaveQueue } from './save-queue.js'
import { type OpeningSession, SessionLogin } from './session-login.js'
import { type Capture, SessionSnapshots, type Snapshot } from './session-snapshots.js'
import { StandIns } from './stand-ins.js'

/** What a session learns from the registry of sessions, and reports to it. */
export interface SessionEvents {
  /** Fires when the node has stopped. */
  readonly stopped: AbortSignal
  /** The session has ended and none of its writes can take effect any more. */
  ended(): void
  /** The session has given up a write that may still take effect, and no take-over will fence it. */
  stalled(): void
  /** Another session has overwritten the save, so no save contains the operations since `lastSaved`. */
  overwritten(lastSaved: SaveMark): void
  /** The store has lost an acknowledged save of a session that has made deals. */
  storeLostSave(): void
  saveFailed(): void
  /** See `SickDisk`. */
  readonly needsStandIns: () => boolean
  /** A store is about to get the save with this mark. */
  sending(mark: SaveMark): void
  /** Undefined unless the server is disposable. */
  readonly outage: SaveOutage | undefined
  /** Another session has taken the save over, and carries this mark. */
  takenOver(carried: SaveMark): void
}

/**
 * Drives a session in the node's process through `../core/session-machine.ts`, from its login to its end. A save passes
 * through its parts: `schedule` says when, `queue` gives it its turn, `captures` provides the snapshot, `writer` stores it,
 * and `failures` follows what goes wrong.
 */
export class SessionDriver
  implements LocalSession, InheritingSession, OpeningSession, ScheduledSession, ScopeGuard, WritingSession
{
  readonly id: string
  readonly scope: CheckpointScope
  readonly gate: SessionGate
  readonly inherited: InheritedMarks
  readonly inventory: SessionInventory
  readonly policy: SavePolicy
  readonly game: GameCallbacks
  readonly closedClaim: ClosedClaim
  readonly snapshots: SessionSnapshots
  readonly captures: SaveCaptures
  readonly queue: SaveQueue
  readonly writer: SaveWriter
  readonly schedule: SaveSchedule
  readonly failures: SaveFailures
  readonly markWait: MarkWait
  readonly standIns: StandIns
  /** Undefined unless the server is disposable. */
  readonly lastingServer: LastingServerWait | undefined
  /** Undefined until the game names the session in `together`. */
  member: GroupMember | undefined
  machine: Session<Snapshot, Capture> = NEW_SESSION
  private readonly ending = new AbortController()
  /** Set once a stopping server undoes the moves after the last snapshot that it has sent. The store must then get no later one. */
  areWritesBlocked = false
  /** Set during the callback of `together`. `closed` is the reason if the callback has closed the session. */
  private change: { closed?: Error } | undefined
  /** Whether another login has asked for the save. */
  isWanted = false
  /** Set if another login has stored the save ahead of this one, and the game allows this one to load it again. */
  mayStartOver = false
  private readonly scopesOfRuns = new Set<CheckpointScope>()
  private runsOnStack = 0
  /**
   * 'loading' until the game has got the session, 'leaving' once the game itself has closed it, and 'gone' after the last look at
   * the live state.
   */
  private play: 'loading' | 'playing' | 'leaving' | 'gone' = 'loading'
  /** What every call of `close` returns. */
  closing: Promise<void> | undefined

  constructor(
    private readonly parts: SaveParts,
    private readonly channel: HandoverChannel,
    readonly key: string,
    readonly options: CheckedSaveOptions,
    readonly start: LoginStart,
    private readonly events: SessionEvents,
  ) {
    const { random, scheduler } = parts.host.environment
    this.id = sessionId(parts.instanceId, random.bytes(SESSION_ID_BYTES))
    this.scope = Object.freeze(scopeOfKey(key))
    this.policy = policyOf(options, 'player' in this.scope)
    if (this.policy.allowsTakeOver) parts.askToBeWatched()
    this.gate = new SessionGate(parts.moveGate, scheduler, this.signal)
    this.game = new GameCallbacks(
      scheduler,
      key,
      options,
      events.stopped,
      (stores, signal = events.stopped) => parts.admission.admitLogin(key, stores, { ...options, signal }),
    )
    this.closedClaim = new ClosedClaim(parts, this)
    this.writer = new SaveWriter(parts, this, this.game, options, this.policy)
    this.lastingServer =
      parts.heldByLasting && new LastingServerWait(parts.heldByLasting, () => this.requireNotEnded())
    this.standIns = new StandIns(parts, this, events.needsStandIns)
    this.markWait = new MarkWait(parts, this)
    this.queue = new SaveQueue(parts, this, events.stopped)
    this.snapshots = new SessionSnapshots(parts, this, options)
    this.schedule = new SaveSchedule(parts, this, options)
    this.failures = new SaveFailures(parts, this, events)
    this.captures = new SaveCaptures(parts, this, () => this.queue.snapshotBegins())
    this.inherited = new InheritedMarks(parts, channel, this, options)
    this.inventory = new SessionInventory(parts, key, options.inventory, this.signal, options)
  }

  get signal(): AbortSignal {
    return this.ending.signal
  }

  get state(): SessionState {
    return this.machine.state
  }

  get isOpen(): boolean {
    return isPlaying(this.state)
  }

  get isOpening(): boolean {
    return isLoggingIn(this.state)
  }

  get isInUse(): boolean {
    // The game will never get the session of a login that it has given up.
    const isAbandoned = this.play === 'loading' && !this.isLent && this.options.signal?.aborted === true
    return (this.isOpening || this.isOpen) && !isAbandoned
  }

  get isLoading(): boolean {
    return this.state === 'loading'
  }

  get precedence(): Precedence {
    if (!this.isInUse || this.options.ifOffline) return 'none'
    return this.play === 'playing' ? 'playing' : 'logging-in'
  }

  get ageMs(): number {
    return this.parts.host.environment.clock.monotonicMs() - this.start.atMs
  }

  get isLent(): boolean {
    return this.options.isLent === true
  }

  get loadedMark(): SaveMark | undefined {
    return this.writer.loaded
  }

  /** Undefined until the login has read its save. */
  get stores(): GameCallbacks['stores'] {
    return this.game.stores
  }

  get lag(): SaveLag {
    return this.schedule.lag
  }

  get isTied(): boolean {
    return this.member?.isTied === true
  }

  /** Whether the session has unsaved insertions that nobody else may take. */
  get hasUnsavedInsertions(): boolean {
    return this.parts.log.insertions?.has(this.key) === true
  }

  get isInsideRun(): boolean {
    return !this.gate.isIdle
  }

  /** The error that explains why the session still blocks other logins, if its store is the reason. */
  get stalledError(): Error | undefined {
    return this.writer.isStalled ? this.writer.stalledError() : this.writer.outage
  }

  get busyReason(): string {
    return this.stalledError?.message ?? 'it is writing the last save of its session'
  }

  /** Loads the save, hands it to the game and sees to a first save. @throws as `Saves.open` */
  async open(untilMs: number): Promise<LoadedSave> {
    const { key, options, parts } = this
    this.markWait.loginUntilMs = untilMs
    // A server that could not save must not take the save away from one that can.
    if (this.lastingServer) await this.lastingServer.require(options.signal)
    const { isSaved, loaded } = await this.load(untilMs)
    // The scope stays fenced until the stored save names this server as its owner.
    if (!isSaved) await this.queue.write()
    this.step('saved')
    if (loaded.mark?.isClean || loaded.mark?.kind === 'embedded') parts.outdated.replaced(loaded.mark)
    // Servers that each have saves of their own may have begun with copies of one.
    const { number } = this.snapshots.notes
    if (loaded.lost) parts.numbers.record(key, loaded.lost.outnumbering)
    if (options.onlyMeshStore && number) parts.numbers.record(key, number)
    parts.log.fence.lift(key, this)
    this.schedule.start()
    if (this.inherited.lostInsertions.length > 0) await this.inherited.undoLostInsertions()
    await this.inherited.reconcile(loaded.isTakeOver ? loaded.mark : undefined)
    this.signal.throwIfAborted()
    return loaded
  }

  private async load(untilMs: number): Promise<{ loaded: LoadedSave; isSaved: boolean }> {
    const { closedClaim, options } = this
    try {
      const loaded = await new SessionLogin(this.parts, this.channel, this, options).run(untilMs)
      return { loaded, isSaved: closedClaim.confirm() }
    } catch (error) {
      // A game that has refused the state finds the save as it was. Any other claim is given back while the session drains.
      if (closedClaim.isStored && !options.signal?.aborted) await closedClaim.giveBack()
      throw error
    }
  }

  undoByTake(insertion: LostInsertion): Promise<void> {
    return undoByTake(this.parts, this, insertion).catch((error: unknown) =>
      this.parts.alert({ scope: this.key, error }, `a debt of ${this.key} stays open: ${String(error)}`),
    )
  }

  correctLate(corrections: readonly SaveDebt[]): void {
    for (const correction of corrections) this.inventory.owe(correction)
    this.inventory.settle()
    this.schedule.saveSoon()
  }

  /**
   * Throws unless an operation may use the scope now. A session that allows take-over refuses operation ids and
   * provisional withdrawals, because the next server could not wait for this one to free or decide them.
   */
  admit({ mayBeProvisional, operationId }: OperationTraits): void {
    if (this.policy.allowsTakeOver && (mayBeProvisional || operationId !== undefined)) {
      const what = mayBeProvisional ? 'a provisional withdrawal' : 'an operationId'
      throw new InvalidArgumentError(
        `the session of ${this.key} allows take-over, which rules out ${what} in its scope; use session.storage(), or open it with takeOverAfterMs: undefined`,
      )
    }
    this.parts.requireAccepted()
    this.parts.moveGate.requireOpen()
    this.parts.disk.requireNotAside()
    if (this.state === 'overdue') throw this.schedule.overdueError()
    const refusal = this.events.outage?.refusal
    if (!refusal) return
    // A successful save of this session ends the refusal. The failed ones may be of players who have left, or have
    // causes of their own.
    this.schedule.saveSoon()
    throw refusal
  }

  logged(operation: ScopedOperation): void {
    if ('player' in this.scope) {
      this.parts.beat.playerMoved()
      this.parts.witnesses.recent.moved(this.key)
    }
    this.schedule.moved()
    this.member?.logged(operation)
    const { savesPromptly } = this.policy
    if (
      savesPromptly === 'every-move' ||
      (savesPromptly === 'uncovered-insertions' && this.snapshots.isUncovered(operation))
    )
      this.schedule.saveSoon()
  }

  /**
   * Saves early because a caller is waiting for the unsaved insertion, and returns whether that save is likely to succeed soon. A
   * closing session is saving already.
   */
  hasten(urgency: Urgency): boolean {
    if (!this.isOpen) return false
    this.schedule.hasten({ isChunk: 'world' in this.scope, urgency })
    return !this.failures.isFailing && !this.schedule.isSlow
  }

  setOverdue(isOverdue: boolean): void {
    if (this.state === (isOverdue ? 'open' : 'overdue')) this.step(isOverdue ? 'fell-behind' : 'saved')
    if (isOverdue) this.failures.fellBehind(this.lag.problem ?? 'the store has not answered')
  }

  sending({ mark, outcomes }: CapturedSave): void {
    if (this.areWritesBlocked) throw this.signal.reason
    this.inherited.sending(outcomes)
    this.events.sending(mark)
  }

  /**
   * Blocks all further writes, before an undo. Items that have left outside storages are reported now, since the undo
   * would hide them.
   */
  blockWrites(): void {
    this.areWritesBlocked = true
    if (!isOver(this.state)) this.reportOutflow('the node has stopped without a last save')
  }

  stored(save: CapturedSave, isInCut: boolean): void {
    this.noteForWitness(save, isInCut)
    this.captures.stored(save)
    this.failures.stored()
    this.snapshots.confirmed(save)
    this.schedule.stored(this.member?.movedMs)
    this.inherited.stored(save.outcomes)
  }

  private noteForWitness({ mark, moment, outcomes }: CapturedSave, isInCut: boolean): void {
    const { notes, stored } = this.snapshots
    const { number } = notes
    const place = 'player' in this.scope && this.options.onlyMeshStore && shelfOf(this.options.read)
    if (!place || !number) return
    const replaced = stored?.mark ?? this.writer.loaded
    const burden = burdenOf(outcomes, isInCut)
    const { unfinishedWithdrawals, witnesses } = this.parts
    witnesses.recent.stored({ place, mark, replaced, number, burden, savedMs: moment?.timeMs })
    // A compensation may follow this save even after the session has ended.
    if (unfinishedWithdrawals(this.key).length > 0) witnesses.recent.moved(this.key)
  }

  foundInStore(stored: StoredSave<unknown> | undefined): void {
    this.parts.witnesses.recent.found(this.key, stored)
  }

  async run<Result>(operation: (scope: CheckpointScope) => Result | Promise<Result>): Promise<Result> {
    if (typeof operation !== 'function') throw new InvalidArgumentError('session.run: a function expected')
    // Each run has a scope of its own, by which its calls are told from those that the game makes meanwhile.
    const scope = this.parts.log.fence.copyOf(this.scope)
    return await this.gate.run(async () => {
      this.scopesOfRuns.add(scope)
      try {
        return await this.beginRun(() => operation(scope))
      } finally {
        this.scopesOfRuns.delete(scope)
      }
    })
  }

  private beginRun<Result>(operation: () => Result): Result {
    this.runsOnStack += 1
    try {
      return operation()
    } finally {
      this.runsOnStack -= 1
    }
  }

  /** Whether a call with this very object as its scope is part of a `run` that is in flight. */
  isPartOfRun(scope: CheckpointScope): boolean {
    return this.runsOnStack > 0 || this.scopesOfRuns.has(scope)
  }

  /** Takes the items of compensated withdrawals back from the inventory. */
  collectCompensations(): void {
    if (this.parts.log.fence.isOpen(this.key)) this.inventory.collectCompensations()
  }

  storeLostSave(): void {
    if (this.member) this.events.storeLostSave()
  }

  /** Reports an abandoned write that may still take effect. */
  onWriteAbandoned(): void {
    if (!this.policy.allowsTakeOver) this.events.stalled()
  }

  /** The game has got the session. */
  beginPlay(): void {
    if (this.play === 'loading' && !this.isLent) this.play = 'playing'
    this.inventory.changes.start()
  }

  /**
   * Is called once the live state will never be saved again. A game that has not asked for the end may go on playing with that state,
   * so it must find no items there.
   */
  letGoOfState(): void {
    const isUnwanted = this.play === 'playing'
    this.play = 'gone'
    if (isUnwanted) this.inventory.clear()
    this.inventory.custody.end()
  }

  /** Closes the session because the game asks for that. */
  close(): Promise<void> {
    if (this.isOpen) this.play = 'leaving'
    return this.closeFor(this.closedError('it was closed'))
  }

  private closeFor(closed: Error): Promise<void> {
    if (this.closing) return this.closing
    if (isOver(this.state)) return Promise.reject(this.signal.reason)
    this.step('close')
    this.queue.hurry()
    this.closing = new Promise((resolve, reject) => {
      const writeLast = () =>
        this.queue.enqueue(() => this.queue.writeLast(reject).finally(() => this.end(closed)))
      const giveUp = (error: unknown) => {
        this.end(error)
        throw error
      }
      // A cut waits in the session's queue of saves, so the last save would deadlock if it waited for the cut inside that queue.
      const saving = this.member?.isTied
        ? this.member.waitUntilUntied(reject).then(writeLast, giveUp)
        : writeLast()
      saving.then(resolve, reject)
    })
    this.closing.catch((error: unknown) => this.schedule.failed(error, true))
    if (this.change) this.change.closed = closed
    else this.announceLogout(closed)
    return this.closing
  }

  /** Defers a logout's snapshot and signal until the returned function is called, because the game is in the middle of a deal. */
  deferLogout(): () => void {
    if (this.change) return () => {}
    const change: { closed?: Error } = {}
    this.change = change
    return () => {
      this.change = undefined
      if (change.closed && !isOver(this.state)) this.announceLogout(change.closed)
    }
  }

  /** Takes the last snapshot if possible, and only then fires the signal, at which the game discards the player's state. */
  private announceLogout(closed: Error): void {
    if (!this.inventory.isMoving && this.gate.isIdle) this.captures.captureLast()
    this.ending.abort(closed)
  }

  closeForLogin(server: string): void {
    this.isWanted = true
    // An admin's tool that waits for an absent owner must not keep the player waiting too.
    const endsAtOnce = this.isLent
      ? !this.queue.hasWritten
      : this.state === 'loading' && this.options.ifOffline
    if (endsAtOnce) this.end(new SaveInUseError(this.key, server))
    if (this.isOpen) void this.closeUnattended(this.closedError(`${server} is opening the same save`))
    this.writer.handle({ kind: 'wanted', isHere: server === this.parts.serverId })
  }

  /** Closes the session when the game has not asked for that, and so would not learn of a failure. */
  async closeUnattended(reason: Error): Promise<void> {
    await this.closeFor(reason).catch((error: unknown) => {
      // `replaced` has already reported that another session has the save.
      if (!(error instanceof ScopeClosedError && this.policy.allowsTakeOver))
        this.parts.alert({ scope: this.key, error }, `the last save of ${this.key} failed: ${String(error)}`)
    })
  }

  /** Ends the session without a further save. */
  end(reason: unknown): void {
    if (isOver(this.state)) return
    this.step('end')
    this.schedule.stop()
    this.parts.log.fence.close(this.key, this.scope)
    void this.releaseScope()
    const endPartners = this.member?.ended(reason)
    this.letGoOfState()
    this.ending.abort(reason)
    endPartners?.()
  }

  /**
   * Ends the session after a cut has found its save replaced. If the cut `mayBeStored`, the undo is left to the next
   * load, which knows how far to go.
   */
  replacedInCut(replacement: Replacement, mayBeStored: boolean): void {
    if (!isOver(this.state)) this.replaced(replacement, undefined, !mayBeStored)
    else if (replacement.kind === 'taken-over') this.events.takenOver(replacement.carried)
  }

  replaced(replacement: Replacement, inDoubt?: CapturedSave, mayUndo = true): Error {
    if (replacement.kind === 'moved' || replacement.kind === 'unknown') {
      const error = this.closedError(
        replacement.kind === 'moved'
          ? 'another server has carried the save over to another store'
          : 'the save has been deleted or replaced, and its last write may not have been stored before that',
      )
      if (replacement.kind === 'unknown')
        this.parts.outdated.reportLoss('outdated', { scope: this.key }, error.message)
      this.end(error)
      return error
    }
    if (replacement.kind === 'taken-over') this.events.takenOver(replacement.carried)
    const { by, kind } = replacement
    const { loaded, saved } = this.writer
    const facts = { scope: this.key, serverId: by.owner }
    if (this.state === 'claiming' && kind === 'overwritten' && by.owner === loaded?.owner) {
      this.step('claim-lost')
      return new SaveOwnerUnavailableError({ ...facts, mark: by.text }, 'busy', 'it keeps writing the save')
    }
    // A game's own `apply` is called only once, whereas a described state is built anew by each.
    const mayApplyAgain = this.state === 'claiming' || this.options.isDescribed === true
    this.mayStartOver =
      this.isOpening && mayApplyAgain && !this.options.refusesPlayed && !this.options.ifOffline
    const error =
      this.isOpening && this.options.refusesPlayed
        ? new SaveInUseError(this.key, by.owner)
        : this.closedError(
            kind === 'taken-over'
              ? `${by.owner} has taken over the save`
              : `${by.owner} ${this.isOpening ? 'has opened the save at the same time, as in a second login' : 'has overwritten the save'}, or the store was restored to a save of that server`,
          )
    // Two logins that race end here too, but before either player has done anything.
    if (kind === 'overwritten' && (this.isOpen || this.state === 'closing'))
      this.parts.outdated.reportLoss('outdated', facts, `${error.message}, so items may be doubled or lost`)
    // The game reacts to the end of the session by discarding the inventory, so it is counted first.
    if (replacement.kind === 'taken-over')
      this.reportOutflow(
        `${by.owner} has taken a save over`,
        replacement.carried.text === inDoubt?.mark.text ? inDoubt : undefined,
      )
    this.end(error)
    // A take-over may have loaded a later save than the last one that the store acknowledged, so only the carried mark says
    // how far to undo. That mark is missing if this server has been retired meanwhile.
    if (this.policy.allowsTakeOver) this.parts.logger.info(facts, error.message)
    else if (saved && mayUndo) this.events.overwritten(saved)
    return error
  }

  /**
   * Reports the items that have left or arrived outside storages since the save with which the player goes on. That is
   * `loaded`, or by default the last acknowledged one.
   */
  reportOutflow(why: string, loaded?: CapturedSave): void {
    // Items that have left in an unstored deal are not doubled, and a count cannot distinguish them from those that are.
    if (!this.isTied) this.snapshots.reportOutflow(why, this.machine.logout?.snapshot, loaded)
  }

  /** Lets other sessions have the scope, at once unless a callback may still replace the save or the live state. */
  private async releaseScope(): Promise<void> {
    const { stopped } = this.events
    const givingBack = this.closedClaim.giveBack()
    if (givingBack) await givingBack
    // A late `apply` is harmless in a lent session, whose state the game never uses, and under `startServer`, which
    // hands it out only after a successful login.
    const isApplying = () => this.game.isApplying && !this.isLent && !this.options.isDescribed
    while ((this.writer.mayTakeEffect || isApplying()) && !stopped.aborted) {
      await pause(this.parts.host.environment.scheduler, RETRY_MS, stopped)
      // The failure that ended the session has been reported, and only the end of the stall matters here.
      // A group can end the session in the middle of a write, and the writer serves one request at a time.
      await this.queue.enqueue(() => this.writer.resolveDoubt()).catch(() => undefined)
    }
    this.inherited.ended()
    this.handle({ kind: 'drained' })
    this.events.ended()
  }

  /** @throws the reason why the session has ended, which can happen during any wait */
  step(event: SessionEvent): void {
    this.requireNotEnded()
    this.handle({ kind: event })
  }

  handle(event: SavingEvent<Snapshot, Capture>): void {
    this.machine = advance(this.machine, event)
  }

  requireNotEnded(): void {
    if (isOver(this.state)) throw this.signal.reason
  }

  private closedError(why: string): ScopeClosedError {
    return new ScopeClosedError(`the save session of ${this.key} has ended: ${why}`)
  }
}
