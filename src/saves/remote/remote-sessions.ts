/**
 * A save's *mark* names its *owner*, the server that wrote it, and a checkpoint in that server's undo log. In a
 * *handover*, the owner *fences* (ends) its session, undoes the moves that the save lacks, and *finalises* the mark against
 * any further undo. A save that was taken over without the owner's answer *carries* the mark until then. An *embedded*
 * session is one in the node's own process.
 */

import {
  AbortedError,
  CheckpointTooOldError,
  CheckpointUnknownError,
  ConflictError,
  InvalidArgumentError,
  NotRunningError,
  OverloadedError,
  SaveInUseError,
  SaveUnverifiableError,
  ScopeClosedError,
  SiloMeshError,
} from '../../base/model/errors.js'
import { onAbort } from '../../base/util/abort.js'
import { holdsWithin, pause } from '../../base/util/deadline.js'
import { changeMarks } from '../../durable/checkpoints/change-marks.js'
import { type MarkFacts, parseMark } from '../../durable/checkpoints/mark.js'
import { type CheckpointScope, scopeKey, scopeOfKey } from '../../durable/checkpoints/scope.js'
import type { Mark, RemoteStage } from '../../durable/checkpoints/scope-marks.js'
import { describeDoubts, itemsToCount, type NetMove } from '../../items/checkpoints/core/lacked-moves.js'
import { beginMark } from '../../items/checkpoints/marking.js'
import { awaitStartupCheck } from '../../items/checkpoints/startup-wait.js'
import type { Storage } from '../../items/storage/storage.js'
import { type Ancestry, ancestryAfter } from '../core/ancestry.js'
import {
  correctionsOf,
  type Done,
  type FinishedHandover,
  type Holder,
  isOfOutdatedSave,
} from '../core/handover.js'
import {
  chooseOpenAction,
  chooseUncorrected,
  type DatedSave,
  datedSave,
  type LoadAction,
  type OpenAction,
  type OpenRequestFacts,
  type RemoteSave,
  readCarried,
  readSave,
} from '../core/remote-save.js'
import type { SaveCorrection } from '../core/save-correction.js'
import { wrapState } from '../core/save-envelope.js'
import {
  isClaimable,
  makeSaveMark,
  parseSaveMark,
  type SaveMark,
  SESSION_ID_BYTES,
} from '../core/save-mark.js'
import { isBehind, parseSaveNumber, printSaveNumber, type SaveNumber } from '../core/save-number.js'
import { nextState, type SessionEvent, type SessionState } from '../core/session-machine.js'
import type { HandoverChannel } from '../handover/handover-channel.js'
import { requireNoOpenMoves } from '../handover/missing-save.js'
import { needsPeer } from '../handover/needs-peer.js'
import { type LoadingGame, SaveLoader } from '../handover/save-loader.js'
import type { SaveOwner } from '../handover/save-owner.js'
import { reportSurplus } from '../inventory/outflow.js'
import { Trade, type TradeStep } from '../inventory/trade.js'
import { movesReplicated, type SaveParts } from '../save-parts.js'
import { REMOTE_STORE } from '../stores/known-stores.js'
import { type EndSession, OutdatedStamps } from './outdated-stamps.js'
import { RemoteCarriedMarks } from './remote-carried-marks.js'
import type { RemoteGames } from './remote-games.js'
import { RemoteRecalls, type WaitingLogin } from './remote-recalls.js'
import { StartWaits } from './start-waits.js'
import { StrandedSaves } from './stranded-saves.js'

/** The most saves that games in other processes are opening at once. */
export const MAX_PENDING_OPENS = 65_536
/** How long the outcome of a load waits for a game that has stopped asking for it. */
const OUTCOME_KEPT_MS = 60_000
/**
 * The number of requests by which a game shows that it still wants a save after a fence. A client has one request in
 * flight, and collects further calls for the next. The first may have been sent before the fence, and the second may
 * carry calls that were collected before it. A call in the third was made after the game had the answer to the first,
 * which left the node after the fence.
 */
const CONFIRMING_REQUESTS = 3
const DEPARTURE_POLL_MS = 50
/** How many sessions each report of a game compares with the numbers of the mesh. */
const CHECKED_PER_REPORT = 32

export interface RemoteOpenOptions {
  /** Loads a save that can never be reconciled as it is. */
  readonly accept?: boolean | undefined
  /** The game's store compares a revision, which the game has just replaced, so no earlier session can write the save. */
  readonly claimed?: boolean | undefined
  /** How long the owner of a claimed save may be silent before its mark is carried instead. */
  readonly takeOverAfterMs?: number | undefined
  /** Nobody else may take the session's insertions until the game has stored them. It is the default without `claimed`. */
  readonly withholdUnsaved?: boolean | undefined
  /** The game only reconciles the save, and must not end the session of a login. */
  readonly ifStranded?: boolean | undefined
  /** By key, how many the save holds of the items that `itemsToCount` has named. */
  readonly held?: ReadonlyMap<string, bigint> | undefined
  readonly timeoutMs: number
  /** Stands for the request of the game, and is the same for all calls in it. */
  readonly request: { readonly instance?: string }
}

export interface RemoteSession {
  readonly mark: string
  readonly position: number
  /** Whether operations may begin before the first `confirm`. */
  readonly isReady: boolean
  readonly corrections: readonly SaveCorrection[]
  /** The handovers that have yielded the corrections, or have failed for good. */
  readonly outcomes?: readonly FinishedHandover[]
  /** The marks that every save has to carry until `reconcile` has an outcome for them. */
  readonly carried?: readonly string[]
  readonly isTakeOver?: boolean
  /** The save is outdated, and its corrections do not make up for all of that. */
  readonly isOutdated?: boolean
  /** What every save of the session carries. */
  readonly number: string
}

interface FailingSession {
  readonly session: string
  readonly unsavedMs: number
  readonly problem: string
}

/** A mark that a stored save no longer carries. */
interface SettledMark {
  readonly mark: string
  readonly outcome: FinishedHandover['state']
}

type Loaded = Pick<RemoteSession, 'carried' | 'corrections' | 'isOutdated' | 'isTakeOver' | 'outcomes'> & {
  /** Set for an outdated save of an engine, which has yet to be corrected by these moves. */
  readonly lacked?: { readonly mark: SaveMark; readonly moves: readonly NetMove[] }
  /** The number that the session's own follows, unless that is the one in the save. */
  readonly follows?: SaveNumber
  /** The mark of a save that was handed over, whose owner is released once a newer save is stored. */
  readonly handedOver?: SaveMark | undefined
} & (
    | { readonly how: 'loaded' }
    /** This server has gone back to `mark` without finalising it. */
    | { readonly how: 'resumed'; readonly mark: Mark }
  )

/** A request to open a save, as the node has read it. */
interface Login extends RemoteOpenOptions, OpenRequestFacts {
  readonly scope: string
  readonly carried: readonly SaveMark[]
  readonly number: SaveNumber | undefined
}

interface PendingOpen {
  /** Identifies the save that is being loaded. */
  readonly text: string
  /** The items that the game has to count in its outdated save before it gets the outcome. */
  uncounted?: readonly string[]
  /** Returns or throws the outcome, once there is one. */
  outcome?: () => Loaded
  /** Set while the handover waits for the game to ask again. It learns whether the game has asked for the same save. */
  onAsked?: ((isSame: boolean, request: object) => void) | undefined
}

interface SessionRegistry {
  readonly stopped: AbortSignal
  /** Whether `node.saves.open()` has the scope in this process. */
  isEmbedded(scope: string): boolean
}

/**
 * The save sessions of games in other processes. Such a game saves when it likes and cannot be called, so its session has
 * one mark, and each operation returns a position that the game stores with that mark. A save contains exactly the
 * operations below its position. The journal holds the whole session, which therefore outlives a restart of the node, and
 * a handover is the same as for an embedded session (invariant U2).
 */
export class RemoteSessions {
  /** Whether the latest login of a player with a store has asked to have its unsaved insertions withheld. */
  lastLoginWithholds: boolean | undefined
  readonly games: RemoteGames
  readonly stranded: StrandedSaves
  /**
   * The loads under way, by scope. Each is removed when the game fetches its outcome, or a minute after that is known.
   * Beyond `MAX_PENDING_OPENS`, calls are refused.
   */
  private readonly pendingOpens = new Map<string, PendingOpen>()
  /**
   * The save that each opening session replaces. A restart forgets it, and leaves its owner to evict the scope. It is
   * removed with the session's first mark.
   */
  private readonly replaced = new WeakMap<Mark, { readonly save: SaveMark; readonly isUnchanged: boolean }>()
  private readonly outdatedStamps: OutdatedStamps
  private readonly carried: RemoteCarriedMarks
  private readonly recalls: RemoteRecalls
  private readonly startWaits: StartWaits
  /** Caches the latest parsed mark, because most operations name the same session as the one before. */
  private lastParsed: SaveMark | undefined

  constructor(
    private readonly parts: SaveParts,
    private readonly owner: SaveOwner,
    private readonly channel: HandoverChannel,
    private readonly registry: SessionRegistry,
  ) {
    this.carried = new RemoteCarriedMarks(parts, channel, registry.stopped)
    this.outdatedStamps = new OutdatedStamps(parts, channel)
    this.recalls = new RemoteRecalls(parts, channel)
    this.startWaits = new StartWaits(parts)
    this.games = parts.games
    this.stranded = new StrandedSaves(parts, {
      ...registry,
      isReconciling: (scope) => owner.isReconciling(scope),
    })
  }

  /**
   * Has the games close their sessions and reconcile the saves that crashes have left open, within the timeout. Returns
   * undefined if there is nothing to wait for, so that the node can then stop within this turn.
   */
  closeForDeparture(timeoutMs: number): Promise<unknown> | undefined {
    const { games, host, log } = this.parts
    // The games poll the node, and learn of the departure from its next answer.
    games.isDeparting = true
    const leftToReconcile = this.stranded.advance()
    const areClosed = () => !log.unreconciled().some((scope) => games.isAttended(scope))
    if (leftToReconcile === 0 && areClosed()) return undefined
    const untilMs = host.environment.clock.monotonicMs() + timeoutMs
    return holdsWithin(host.environment, areClosed, timeoutMs, DEPARTURE_POLL_MS).then(() =>
      this.stranded.reconcileWithin(untilMs - host.environment.clock.monotonicMs()),
    )
  }

  /** See `RemoteRecalls.recall`. @throws InvalidArgumentError and NoQuorumError too */
  recall(session: string, login: WaitingLogin): number {
    this.requireNotDeparting()
    const mark = this.parse(session)
    const { scope } = mark.checkpoint
    const isLogin = 'player' in scopeOfKey(scope)
    const admitsNobody = this.startWaits.mustWait(scope, { isLogin, timeoutMs: login.timeoutMs })
    return this.recalls.recall(mark, login, admitsNobody)
  }

  /** Why this server admits nobody, with the remedy, once the load of this scope has waited for its timeout. */
  problemOf(scope: CheckpointScope): string | undefined {
    return this.startWaits.problemOf(scopeKey(scope))?.message
  }

  /**
   * Takes a game's report, and returns the sessions that it has to close, or undefined if a later instance has replaced it.
   * @throws InvalidArgumentError
   */
  attend(
    holder: Holder,
    ended: readonly string[],
    failing: readonly FailingSession[],
    open?: readonly string[],
  ): string[] | undefined {
    const { games } = this.parts
    if (games.isReplaced(holder)) return undefined
    for (const scope of games.nextScopes(CHECKED_PER_REPORT)) if (this.isOvertaken(scope)) games.oust(scope)
    return games.attend(holder, {
      open: open?.map((session) => this.parse(session)),
      ended: ended.map((session) => this.parse(session)),
      failing: failing.map(({ session, ...lag }) => ({
        ...lag,
        scope: this.parse(session).checkpoint.scope,
      })),
    })
  }

  /** Whether a game has this save open, and if so, whether a departure can ask it to close that. */
  sessionOf(scope: CheckpointScope): 'attended' | 'unattended' | undefined {
    const key = scopeKey(scope)
    if (!this.games.isPlayed(key)) return undefined
    return this.games.isAttended(key) ? 'attended' : 'unattended'
  }

  /** Records that a client has opened or saved this session. @throws InvalidArgumentError */
  usedBy(session: string, client: string): void {
    this.parts.games.noteActivity(this.parse(session), client)
  }

  /** @throws InvalidArgumentError */
  scopeOf(session: string): string {
    return this.parse(session).checkpoint.scope
  }

  /** Reports what the stored save of a session that was taken over has or lacks. @throws InvalidArgumentError */
  reportLostSave(session: string, surplus: ReadonlyMap<string, bigint>): void {
    const { scope } = this.parse(session).checkpoint
    const why =
      "a game here could not store a session's last save, because it was taken over or its snapshot failed"
    const ofUnknownItems = `${why}, so what has left the inventory of ${scope} outside storages since its last save may exist twice`
    if (surplus.size > 0) reportSurplus(this.parts, scope, surplus, why)
    else this.parts.outdated.reportLoss('doubled', { scope }, ofUnknownItems)
  }

  /**
   * Opens a session, and ends any earlier one of the scope. It returns undefined while the save is being reconciled, and
   * the game then asks again. The caller makes the new mark durable before it answers.
   * @throws as `Saves.open`; ConflictError if an embedded session has the scope
   */
  open(
    scope: CheckpointScope,
    save: RemoteSave | undefined,
    options: RemoteOpenOptions,
  ): RemoteSession | undefined {
    if (options.ifStranded) return this.admit(scope, save, options)
    const { playerCounts } = this.parts.host
    try {
      const session = this.admit(scope, save, options)
      if (session) playerCounts.loggedIn(scope, session)
      if (session && options.claimed && 'player' in scope)
        this.lastLoginWithholds = options.withholdUnsaved === true
      return session
    } catch (error) {
      playerCounts.loginFailed(scope, error)
      throw error
    }
  }

  /** The items whose amounts a pending `open` of this scope needs as `held`. */
  itemsToCount(scope: CheckpointScope): Pick<SaveCorrection, 'item' | 'text'>[] | undefined {
    return this.pendingOpens.get(scopeKey(scope))?.uncounted?.map(this.parts.describeItem)
  }

  private admit(
    scope: CheckpointScope,
    save: RemoteSave | undefined,
    options: RemoteOpenOptions,
  ): RemoteSession | undefined {
    const key = scopeKey(scope)
    const mark = save && readSave(key, save)
    const carried = [...new Set(save?.carried)].map((text) => readCarried(key, text))
    if (options.takeOverAfterMs !== undefined && !options.claimed)
      throw new InvalidArgumentError(
        'takeOverAfterMs needs claimed, because only a new revision in the store fences an absent server',
      )
    this.parts.host.requireWritable()
    this.parts.requireAccepted()
    this.parts.disk.requireNotAside()
    if (this.registry.isEmbedded(key))
      throw new ConflictError(`${key} has a session in the process of the node; close that first`)
    if (!options.ifStranded) this.requireNotDeparting()
    else if (!this.stranded.has(key)) throw new SaveInUseError(key, this.parts.serverId)
    // An engine, which claims nothing, has let its player in already.
    const isLogin = 'player' in scope && options.claimed === true && !options.ifStranded
    if (this.startWaits.mustWait(key, { isLogin, timeoutMs: options.timeoutMs })) return undefined
    if (this.parts.moveGate.isClosing) return undefined
    this.parts.admission.admit(key, [REMOTE_STORE])
    if (mark && !options.accept) {
      const checkpoint = mark.kind === 'manual' ? mark : mark.checkpoint
      // The store of such a game has no identity, so it may be the former one whatever was restored.
      this.parts.acceptances.requireOfRestoredMesh(checkpoint, mark.text)
    }
    // A first save would free the insertions that the real one lacks. An engine may well have lost a new chest with its first save.
    if (options.claimed && !save) requireNoOpenMoves(this.parts.log, key)
    const { numbers, outdated } = this.parts
    const number = save?.number === undefined ? undefined : parseSaveNumber(key, save.number)
    const ofSession = mark?.kind === 'manual' ? undefined : mark
    // Only the first request of a claim is checked, because a later login may take the save from one that waits.
    const isChecked = ofSession && !(options.claimed && this.pendingOpens.has(key))
    const dated = options.claimed ? undefined : datedSave(mark, number)
    const isReplaced = number
      ? isBehind(number, numbers.of(key)) || (dated && numbers.isContested(dated.mark, dated.number))
      : ofSession && !options.claimed && numbers.hasLineFrom(ofSession.checkpoint)
    if (isChecked && isReplaced && !outdated.wasReplaced(ofSession)) outdated.replaced(ofSession)
    const isOutdated = ofSession !== undefined && outdated.has(ofSession)
    return this.performOpen({
      ...options,
      scope: key,
      mark,
      number,
      carried,
      carriesMarks: carried.length > 0,
      isReconciling: this.owner.isReconciling(key),
      isOutdated,
      equivalent: isOutdated ? outdated.equivalentOf(ofSession) : undefined,
      dated,
      needsCheck: dated !== undefined && this.needsCheck(dated, options),
    })
  }

  /** A check that has begun goes on, although it has ended the stray session by now. */
  private needsCheck(save: DatedSave, options: RemoteOpenOptions): boolean {
    const { checkpoint, owner, text } = save.mark
    return (
      this.parts.linkTo(owner) !== undefined ||
      this.pendingOpens.get(checkpoint.scope)?.text === loadText('check', options, text) ||
      this.outdatedStamps.strayOf(save) !== undefined
    )
  }

  /**
   * Notes that a save of this session is stored. That frees the operations in it, and lets a new session begin.
   * @throws InvalidArgumentError, ScopeClosedError; NotRunningError for a first save while the mesh may still believe
   * that this server is stopped and has no saves
   */
  confirm(session: string, position: number, isClosed: boolean, settled: readonly SettledMark[] = []): void {
    const { journal, log, outdated } = this.parts
    const first = this.parse(session)
    const { checkpoint } = first
    for (const { mark, outcome } of settled) this.carried.stored(readCarried(checkpoint.scope, mark), outcome)
    const mark = this.requireLive(checkpoint)
    if (!isClosed && stateOf(mark) !== 'open' && this.parts.mayReportStand())
      throw new NotRunningError(
        `the session of ${checkpoint.scope} cannot begin until this server has reached a majority of the Raft group; try again`,
      )
    const replaced = this.replaced.get(mark)
    // A session that closes before it could move anything is no rival for one that has loaded the same save.
    const mayMove = !isClosed || stateOf(mark) === 'open'
    if (mayMove) this.requireNoRival(first, mark, isClosed)
    this.recordNumber(first, mark, mayMove)
    const stage = stageAfter(stateOf(mark), isClosed ? 'closed-by-game' : 'saved')
    const advance = log.advancing(checkpoint, Math.max(position, mark.at), stage)
    if (isClosed) this.parts.numbers.recordClose(checkpoint)
    changeMarks(journal, [advance])
    if (isClosed) changeMarks(journal, [log.releasing(checkpoint)])
    if (isClosed) this.parts.spreadMoves()
    if (!replaced) return
    outdated.replaced(replaced.save, replaced.isUnchanged ? first : undefined)
    void this.channel.ask({ step: 'release', mark: replaced.save, offset: 0 })
  }

  /**
   * Frees the unsaved insertions in a stored save ahead of its `confirm`, which may be queued behind a take that waits for them. Whatever keeps
   * this from working is left for that confirmation to report.
   */
  stored(session: string, position: number): void {
    const { host, journal, log } = this.parts
    try {
      const save = this.parse(session)
      const { checkpoint } = save
      const mark = this.requireLive(checkpoint)
      // A resumed session also withholds for the earlier ones, until its first save.
      const freesAny = position > mark.at || this.isUnsaved(checkpoint.scope, mark)
      if (!mark.withholds || stateOf(mark) !== 'open' || !freesAny) return
      host.requireWritable()
      const advance = log.advancing(checkpoint, position, 'open')
      this.requireNoRival(save, mark, false)
      this.recordNumber(save, mark, true)
      changeMarks(journal, [advance])
    } catch (error) {
      if (!(error instanceof SiloMeshError)) throw error
    }
  }

  /** The mesh hears of a session's number once its first save is stored. */
  private recordNumber(save: SaveMark, mark: Mark, mayMove: boolean): void {
    const { scope, text } = save.checkpoint
    if (!mark.saveNumber || !this.isUnsaved(scope, mark)) return
    const loaded = this.replaced.get(mark)?.save
    const isHandedOver = loaded?.isClean === false && loaded.owner !== save.owner
    const role = mayMove ? { checkpoint: text } : isHandedOver ? { ended: loaded.owner } : undefined
    this.parts.numbers.record(scope, mark.saveNumber, isClaimable(save) ? undefined : role)
  }

  /**
   * Two sessions from one save hold the same items, so the insertions of one that knows of the other must stay withheld. A closed
   * save may be behind merely because it has been loaded since.
   */
  private requireNoRival(save: SaveMark, { saveNumber }: Mark, isClosed: boolean): void {
    if (isClaimable(save) || !saveNumber) return
    const { checkpoint } = save
    if (isClosed ? this.parts.numbers.hasTwin(checkpoint, saveNumber) : this.isOvertaken(checkpoint.scope))
      this.endOvertaken(checkpoint.scope)
  }

  /** Whether no save of the session is known to be stored. A resumed one is open before that, and keeps the earlier marks. */
  private isUnsaved(scope: string, mark: Mark): boolean {
    return stateOf(mark) === 'opening' || this.parts.log.keptMarks(scope)[0] !== mark
  }

  /**
   * Returns the outcome for a mark that the session's save carries, or undefined while its owner has not answered.
   * @throws InvalidArgumentError, SaveDamagedError, ScopeClosedError, OverloadedError, SaveUnverifiableError
   */
  reconcile(session: string, mark: string, refuseOutdated = false): FinishedHandover | undefined {
    const { checkpoint } = this.parse(session)
    this.requireLive(checkpoint)
    const outcome = this.carried.poll(readCarried(checkpoint.scope, mark))
    if (refuseOutdated && outcome && isOfOutdatedSave(outcome)) this.parts.outdated.refuse(outcome.mark)
    return outcome
  }

  /** See `movesReplicated`. @throws InvalidArgumentError */
  replicated(session: string, timeoutMs: number): Promise<void> {
    return movesReplicated(this.parts, this.parse(session).checkpoint.scope, timeoutMs)
  }

  /**
   * Runs a synchronous write with the scope of a session. The position is undefined if nothing was written.
   * @throws InvalidArgumentError, ScopeClosedError, ConflictError before the first save, and what `write` throws
   */
  within<Result>(
    session: string,
    write: (scope: CheckpointScope) => Result,
  ): { readonly result: Result; readonly position: number | undefined } {
    const { log } = this.parts
    const { checkpoint } = this.parse(session)
    this.requireOpen(session)
    this.parts.requireAccepted()
    this.parts.moveGate.requireOpen()
    const scope = scopeOfKey(checkpoint.scope)
    const before = log.nextNumber
    // The scope refuses operations at all other times, because the game would not record the position of one that
    // merely names it.
    const result = log.fence.liftedFor(checkpoint.scope, () => write(scope))
    return { result, position: log.nextNumber === before ? undefined : log.nextNumber }
  }

  /** @throws InvalidArgumentError, ScopeClosedError, ConflictError before the first save */
  requireOpen(session: string): void {
    const save = this.parse(session)
    const { scope } = save.checkpoint
    if (stateOf(this.requireLive(save.checkpoint)) !== 'open')
      throw new ConflictError(
        `no save of ${scope} names this session yet, so a crash could not undo its moves; save, and send saves.confirm`,
      )
    if (!isClaimable(save) && this.isOvertaken(scope)) this.endOvertaken(scope)
  }

  /** A session that was cut off has not been handed over to the one that has replaced it. */
  private isOvertaken(scope: string): boolean {
    const { log, numbers } = this.parts
    const mark = log.remoteMark(scope)
    if (!mark?.saveNumber) return false
    return (
      isBehind(mark.saveNumber, numbers.of(scope)) || numbers.hasTwin({ ...mark, scope }, mark.saveNumber)
    )
  }

  private endOvertaken(scope: string): never {
    this.games.oust(scope)
    throw new ScopeClosedError(
      `the save session of ${scope} has ended: the same save has been opened on another server`,
    )
  }

  /** @throws InvalidArgumentError */
  trade(home: Storage, steps: readonly TradeStep[]): Trade {
    return new Trade(this.parts, home, steps)
  }

  private performOpen(login: Login): RemoteSession | undefined {
    const action = chooseOpenAction(login)
    switch (action.to) {
      case 'wait':
        return undefined
      case 'first-login':
        return this.openUnstamped(login)
      case 'load-closed':
        return this.begin(login, loadedClosed(action.mark, login))
      case 'refuse-outdated':
        // This throws unless an operator has accepted the save.
        this.parts.outdated.refuse(action.mark)
        return this.performOpen({ ...login, accept: true })
      default: {
        const text = login.dated ? loadText(action.to, login, login.mark!.text) : login.mark!.text
        return this.poll(login, text, (pending) => this.loadBy(action, login, pending))
      }
    }
  }

  private openUnstamped(login: Login): RemoteSession | undefined {
    const { claimed, scope } = login
    const loaded = { how: 'loaded', corrections: [] } as const
    const text = loadText('first-login', login, scope)
    const firsts = claimed ? [] : this.parts.numbers.openFirstSessions(scope)
    if (firsts.length === 0 && this.pendingOpens.get(scope)?.text !== text) return this.begin(login, loaded)
    return this.poll(login, text, async (pending) => ({
      ...loaded,
      follows: await this.outdatedStamps.numberBeside(firsts, this.sessionEnder(login, pending)),
    }))
  }

  private async loadBy(action: LoadAction, login: Login, pending: PendingOpen): Promise<Loaded> {
    const { isOutdated } = login
    switch (action.to) {
      case 'resume-manual':
        return this.loadManual(action.mark, login, pending)
      case 'load-closed':
        return loadedClosed(action.mark, login)
      case 'reconcile':
        return { ...(await this.load(action.mark, login, pending)), isOutdated }
      case 'reconcile-equivalent':
        return {
          ...(await this.handOver(action.equivalent, login, pending)),
          handedOver: action.mark,
          isOutdated,
        }
      case 'check':
      case 'correct': {
        const { save, to } = action
        const loaded = await (to === 'check'
          ? this.check(save, login, pending)
          : this.correct(save, login, pending))
        await this.outdatedStamps.endStray(save, this.sessionEnder(login, pending))
        return loaded
      }
    }
  }

  private sessionEnder(login: Login, pending: PendingOpen): EndSession {
    return async (session) => {
      const { outcomes } = await this.handOver(session, login, pending, { makesUpFor: () => true })
      return outcomes?.at(-1)
    }
  }

  private async check(save: DatedSave, login: Login, pending: PendingOpen): Promise<Loaded> {
    const { mark } = save
    const loaded = mark.isClean ? loadedClosed(mark, login) : await this.load(mark, login, pending)
    const isOutdated = mark.isClean
      ? await this.outdatedStamps.isKnownToOwner(mark)
      : loaded.outcomes?.some(isOfOutdatedSave)
    return isOutdated ? this.correct(save, login, pending) : loaded
  }

  /** @throws SaveOwnerUnavailableError or SaveUnverifiableError if lines are missing and nobody has accepted the save */
  private async correct(save: DatedSave, login: Login, pending: PendingOpen): Promise<Loaded> {
    const { mark } = save
    const { acceptances, outdated } = this.parts
    const endSession = this.sessionEnder(login, pending)
    const lacked = await this.outdatedStamps.lackedBy(save, endSession)
    const { doubts, lines, moves } = lacked
    const loadAccepted = async () => {
      // The accepted copy begins a new line, so no number would end the session that it replaces.
      if (doubts.length > 0) await this.outdatedStamps.endReachable(save, lacked, endSession)
      const accepted = { ...login, accept: true, dated: undefined, isOutdated: true }
      return this.loadBy(chooseUncorrected(mark, accepted), accepted, pending)
    }
    // The operator may have evened the items out, which no line of the scope shows.
    if (acceptances.coversByScope(mark.checkpoint) && acceptances.use(mark.checkpoint)) return loadAccepted()
    if (doubts.length === 0) {
      const follows = this.outdatedStamps.latestNumber(save, lines)
      return { how: 'loaded', corrections: [], handedOver: mark, lacked: { mark, moves }, follows }
    }
    if (login.accept) return loadAccepted()
    if (!acceptances.covers(mark.checkpoint, { isOutdated: true }))
      this.outdatedStamps.requireNobodyAwaited(mark, doubts)
    outdated.refuse(mark, describeDoubts(doubts, moves))
    return loadAccepted()
  }

  /** Starts to load the save with this mark, or begins its session if that has finished. */
  private poll(
    login: Login,
    text: string,
    load: (pending: PendingOpen) => Promise<Loaded>,
  ): RemoteSession | undefined {
    const { held, request, scope } = login
    const pending = this.pendingOpens.get(scope)
    if (!pending) this.startLoad(scope, text, load)
    pending?.onAsked?.(pending.text === text, request)
    if (!pending?.outcome) return undefined
    if (pending.text === text && pending.uncounted?.some((item) => !held?.has(item))) return undefined
    this.pendingOpens.delete(scope)
    if (pending.text !== text) return undefined
    const loaded = pending.outcome()
    // Another server has taken the save since this one went back to it, so it has to be loaded anew.
    if (loaded.how === 'resumed' && this.parts.log.newestMark(scope) !== loaded.mark) return undefined
    if (!loaded.lacked) return this.begin(login, loaded)
    // A later session has been stored since the lines were read.
    if (isBehind(loaded.follows, this.parts.numbers.of(scope))) return undefined
    const { mark, moves } = loaded.lacked
    const { corrections, isExact } = this.outdatedStamps.correct(mark.checkpoint, moves, held ?? new Map())
    const outcomes = [{ state: 'reconciled', mark, corrections, undone: [] } as const]
    return { ...this.begin(login, { ...loaded, corrections, outcomes }), isOutdated: !isExact }
  }

  private begin(login: Login, loaded: Loaded): RemoteSession {
    const { claimed = false, scope, withholdUnsaved = !claimed } = login
    const { corrections, follows = login.number, handedOver, isOutdated } = loaded
    const { host, log, outdated, serverId } = this.parts
    // Until the game confirms a save, the resumed mark may not be on its disk, so moves must wait.
    const isConfirmed = loaded.how === 'resumed' && stateOf(loaded.mark) !== 'opening'
    const stage = stageAfter('loading', isConfirmed ? 'resumed' : 'loaded')
    // However often a save is resumed before it is stored, the session that a handover begins must not be outnumbered.
    const keepsNumber = loaded.how === 'resumed' && this.isUnsaved(scope, loaded.mark)
    const saveNumber =
      follows && !isOutdated
        ? { line: follows.line, number: follows.number + (keepsNumber ? 0 : 1) }
        : { line: this.newLine(login), number: 1 }
    if (!claimed && !login.mark) this.outdatedStamps.reportUnstamped(scope, saveNumber)
    const { facts } = beginMark(this.parts, scope, 'managed', {
      stage,
      saveNumber,
      ...(withholdUnsaved && { withholds: true }),
    })
    const mark = log.require(facts)
    if (handedOver)
      this.replaced.set(mark, {
        save: handedOver,
        isUnchanged: loaded.how === 'loaded' && corrections.length === 0,
      })
    if (isOutdated && handedOver) outdated.loaded(handedOver)
    const { text } = makeSaveMark({
      owner: serverId,
      kind: 'remote',
      isClean: false,
      checkpoint: facts,
      position: mark.at,
      hasRevision: claimed,
    })
    const openedMs = Math.max(0, Math.floor(host.environment.clock.wallMs()))
    const ancestry = ancestryOf(login, saveNumber)
    const number = printSaveNumber(claimed ? saveNumber : { ...saveNumber, openedMs, ancestry })
    return { ...loaded, mark: text, position: mark.at, isReady: stage === 'open', number }
  }

  /** A store's revision admits only one of two logins from a save, and a new chest is not loaded by two servers at once. */
  private newLine({ accept, claimed, mark, scope }: Login): string {
    const { acceptances, host, numbers } = this.parts
    if (claimed || (!mark && 'world' in scopeOfKey(scope)))
      return Buffer.from(host.environment.random.bytes(SESSION_ID_BYTES)).toString('hex')
    if (!mark) return numbers.firstLineFrom({ scope, checkpoint: undefined })
    const checkpoint = mark.kind === 'manual' ? mark : mark.checkpoint
    const isAccepted = accept || acceptances.covers(checkpoint, { isOutdated: true })
    return numbers.firstLineFrom({ scope, checkpoint: checkpoint.text, isAccepted })
  }

  private startLoad(scope: string, text: string, load: (pending: PendingOpen) => Promise<Loaded>): void {
    if (this.pendingOpens.size >= MAX_PENDING_OPENS)
      throw new OverloadedError(`${MAX_PENDING_OPENS} saves are being opened; try again`)
    const pending: PendingOpen = { text }
    this.pendingOpens.set(scope, pending)
    const finish = async (outcome: () => Loaded) => {
      pending.outcome = outcome
      await pause(this.parts.host.environment.scheduler, OUTCOME_KEPT_MS, this.registry.stopped)
      if (this.pendingOpens.get(scope) === pending) this.pendingOpens.delete(scope)
    }
    load(pending).then(
      (loaded) => {
        if (loaded.lacked) pending.uncounted = itemsToCount(loaded.lacked.moves)
        return finish(() => loaded)
      },
      (error: unknown) =>
        finish(() => {
          throw error
        }),
    )
  }

  private async load(mark: SaveMark, login: Login, pending: PendingOpen): Promise<Loaded> {
    const untilMs = this.deadlineOf(login)
    // A session that has lost a claimable save may still ask about its mark, which is harmless only after a finalisation.
    if (
      mark.owner === this.parts.serverId &&
      mark.kind === 'remote' &&
      !mark.hasRevision &&
      !login.carriesMarks
    ) {
      // The handover refuses, or accepts, a save that this server cannot go back to.
      const resumed = await this.resume(mark.checkpoint, mark.position, untilMs, pending).catch(
        ignoreUnverifiable,
      )
      if (resumed) {
        const { corrections, undone } = resumed
        return { ...resumed, outcomes: [{ state: 'reconciled', mark, corrections, undone }] }
      }
    }
    return this.handOver(mark, login, pending, {
      untilMs,
      ...(login.dated && { makesUpFor: isOfOutdatedSave }),
    })
  }

  /** Presents the save to the library's loader as a store that never changes. */
  private async handOver(
    mark: SaveMark,
    login: Login,
    pending: PendingOpen,
    {
      untilMs = this.deadlineOf(login),
      ...ofGame
    }: Pick<LoadingGame, 'makesUpFor'> & { untilMs?: number } = {},
  ): Promise<Loaded> {
    const { carried, scope } = login
    const state = wrapState(null, [], { mayBeTakenOver: isClaimable(mark), carried })
    const game = {
      ...ofGame,
      read: async () => ({ state, mark: mark.text }),
      stopped: this.registry.stopped,
      ...(!isClaimable(mark) && { confirmWanted: () => this.confirmWanted(scope, pending) }),
    }
    const accept = login.accept ? mark.text : undefined
    const loaded = await new SaveLoader(
      this.parts,
      this.channel,
      scope,
      game,
      { ...login, accept },
      untilMs,
    ).load()
    const outcomes = [loaded.returned, loaded.handover].filter((outcome) => outcome !== undefined)
    return {
      how: 'loaded',
      corrections: outcomes.flatMap(correctionsOf),
      outcomes,
      carried: loaded.carried.map(({ text }) => text),
      isTakeOver: loaded.isTakeOver,
      handedOver: loaded.isTakeOver ? undefined : mark,
    }
  }

  private deadlineOf({ timeoutMs }: RemoteOpenOptions): number {
    return this.parts.host.environment.clock.monotonicMs() + timeoutMs
  }

  /**
   * Waits until the game has asked for the save after this call. The player was then still here after the fence, so the
   * owner can tell any session of theirs that began later, and spares it.
   * @throws AbortedError if the game has given the login up
   */
  private async confirmWanted(scope: string, pending: PendingOpen): Promise<void> {
    const answered = new AbortController()
    const requests = new Set<object>()
    pending.onAsked = (isSame, request) => {
      if (!isSame || requests.add(request).size === CONFIRMING_REQUESTS) answered.abort()
    }
    const unlisten = onAbort(this.registry.stopped, () => answered.abort())
    await pause(this.parts.host.environment.scheduler, OUTCOME_KEPT_MS, answered.signal)
    unlisten()
    pending.onAsked = undefined
    if (requests.size >= CONFIRMING_REQUESTS) return
    this.pendingOpens.delete(scope)
    throw new AbortedError(`the game no longer asks for the save of ${scope}`)
  }

  private async loadManual(
    facts: MarkFacts,
    options: RemoteOpenOptions,
    pending: PendingOpen,
  ): Promise<Loaded> {
    const untilMs = this.deadlineOf(options)
    const resumed = await this.resume(facts, undefined, untilMs, pending).catch(ignoreUnverifiable)
    if (resumed) return resumed
    const save = { scope: facts.scope, serverId: parseMark(facts.text)!.serverId, mark: facts.text }
    if (!options.accept && !this.parts.acceptances.use(facts))
      throw new SaveUnverifiableError(save, 'a checkpoint is valid only on its own server, and for a time')
    this.parts.logger.warn(save, 'a save was accepted without reconciliation; items may be doubled or lost')
    return { how: 'loaded', corrections: [] }
  }

  /**
   * Undoes the moves after a save of this server without a handover. Resolves with undefined if the save has been, or
   * is being, handed over.
   */
  private async resume(
    facts: MarkFacts,
    position: number | undefined,
    untilMs: number,
    pending: PendingOpen,
  ): Promise<(Loaded & Pick<Done, 'undone'>) | undefined> {
    const { log, runningTime } = this.parts
    log.require(facts)
    await awaitStartupCheck(this.parts, untilMs)
    // The handover refuses such a save until a peer is back.
    if (position !== undefined && needsPeer(this.parts, facts, position)) return undefined
    // The later session may be that of another game on this node, to which the player has gone since this request was sent.
    if (log.newestMark(facts.scope)?.text !== facts.text) await this.confirmWanted(facts.scope, pending)
    const isTaken = this.owner.isReconciling(facts.scope) || this.registry.isEmbedded(facts.scope)
    if (isTaken || log.requireKept(facts, runningTime.nowMs()).kind === 'finalised') return undefined
    const changes = await this.owner.undoWithoutFinalising(facts, position)
    const resumed = log.require(facts)
    return { how: 'resumed', mark: resumed, ...changes, handedOver: this.replaced.get(resumed)?.save }
  }

  private requireNotDeparting(): void {
    if (this.games.isDeparting)
      throw new ScopeClosedError('this server is leaving the mesh; log in on another one')
  }

  private parse(session: string): SaveMark {
    if (this.lastParsed?.text !== session) this.lastParsed = parseSaveMark(session)
    if (this.lastParsed?.kind === 'remote') return this.lastParsed
    throw new InvalidArgumentError('session: pass on the mark that saves.open returned, unchanged')
  }

  private requireLive({ scope, text }: MarkFacts): Mark {
    const mark = this.parts.log.remoteMark(scope)
    if (mark?.text === text && !this.owner.isReconciling(scope) && !this.registry.isEmbedded(scope))
      return mark
    throw new ScopeClosedError(
      `the save session of ${scope} has ended: it was closed, or the save was opened again`,
    )
  }
}

/** What a load has found of an engine's save is void once that is known to be outdated, or the game has restarted. */
function loadText(action: OpenAction['to'], { request }: RemoteOpenOptions, save: string): string {
  return `${action} ${request.instance} ${save}`
}

/** A save without a stamp that outnumbers first sessions has no ancestors, which makes strays of those. */
function ancestryOf({ mark, number }: Login, own: SaveNumber): Ancestry | undefined {
  if (own.number === 1) return undefined
  if (!mark || mark.kind === 'manual' || !number) return { fromNumber: 1, ancestors: [] }
  return ancestryAfter(number.ancestry, { checkpoint: mark.checkpoint.text, number: number.number })
}

function loadedClosed(mark: SaveMark, { isOutdated }: Login): Loaded {
  return { how: 'loaded', corrections: [], handedOver: mark, isOutdated }
}

/** The state of a remote session is the stage of its mark, so that the journal restores it. */
function stateOf(mark: Mark): SessionState {
  return mark.stage ?? 'ended'
}

function stageAfter(state: SessionState, event: SessionEvent): RemoteStage | undefined {
  const next = nextState(state, event)
  return next === 'opening' || next === 'open' ? next : undefined
}

function ignoreUnverifiable(error: unknown): undefined {
  if (error instanceof CheckpointUnknownError || error instanceof CheckpointTooOldError) return undefined
  throw error
}
