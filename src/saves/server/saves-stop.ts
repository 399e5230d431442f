import { NotRunningError } from '../../base/model/errors.js'
import { UNDO_BORROW_MS } from '../../base/model/timings.js'
import { pause } from '../../base/util/deadline.js'
import { firstFew } from '../../base/util/first-few.js'
import type { SaveOwner } from '../handover/save-owner.js'
import type { SaveParts } from '../save-parts.js'
import type { Saves } from '../saves.js'
import type { SessionDriver } from '../session/session-driver.js'

/** The interval at which a stop polls for the end of sessions. */
const POLL_MS = 10

/**
 * Ends the save sessions of a server that stops, and decides whether its saves let it *depart*, which is to leave the mesh
 * for good. `../saves.ts` explains the other terms.
 */
export class SavesStop {
  /** Fires when the node begins to stop, and ends the logins that are under way. */
  private readonly stopping = new AbortController()
  /** Ends the logins of lent sessions. In a departure it fires later than `stopping`, so that they can still reconcile saves. */
  private readonly lendingEnds = new AbortController()
  private readonly ended = new AbortController()
  readonly signals: Readonly<Record<'lendingEnds' | 'stopped' | 'stopping', AbortSignal>> = {
    stopping: this.stopping.signal,
    lendingEnds: this.lendingEnds.signal,
    stopped: this.ended.signal,
  }
  private closingForStop: Promise<void> | undefined
  /** The unreconciled scopes that an operator has been warned of. Each `leave` replaces them. */
  private givenUp: ReadonlySet<string> = new Set()
  /** The scopes that a stopping disposable server has undone without getting the undo to a server with a permanent disk. */
  private undoneOnlyHere: readonly string[] = []

  constructor(
    private readonly parts: SaveParts,
    private readonly owner: Pick<SaveOwner, 'undoUnasked'>,
    private readonly saves: Pick<Saves, 'reconciler' | 'remote' | 'sessions'>,
  ) {}

  /**
   * Refuses new sessions and closes the open ones, within the timeout. A departure reconciles its stranded
   * saves in the same time. Returns undefined if there is nothing to wait for.
   */
  closeForStop(timeoutMs: number, departs: boolean): Promise<void> | undefined {
    const { reconciler, sessions } = this.saves
    if (this.stopping.signal.aborted) return this.closingForStop
    this.stopping.abort(new NotRunningError('the node is stopping'))
    // A pass skips the saves that have a session, and a lent one or a login may end before it has reconciled its save.
    const needsSecondPass =
      departs && [...sessions.all.values()].some(({ isLent, isOpening }) => isLent || isOpening)
    const isReconciling = (departs && reconciler.advance() > 0) || needsSecondPass
    if (!isReconciling) this.lendingEnds.abort(this.stopping.signal.reason)
    if (isReconciling || sessions.all.size > 0)
      this.closingForStop = this.closeWithin(timeoutMs, needsSecondPass)
    return this.closingForStop
  }

  private async closeWithin(timeoutMs: number, needsSecondPass: boolean): Promise<void> {
    const { reconciler, sessions } = this.saves
    const { clock, scheduler } = this.parts.host.environment
    const untilMs = clock.monotonicMs() + timeoutMs
    this.parts.storeLimiter.preferPlayers()
    const isWorld = ({ scope }: SessionDriver) => Number('world' in scope)
    for (const session of [...sessions.all.values()].sort((one, other) => isWorld(one) - isWorld(other)))
      if (session.isOpen) void session.closeUnattended(this.stopping.signal.reason)
    const isBusy = () => sessions.all.size > 0 || (reconciler.left > 0 && !this.lendingEnds.signal.aborted)
    const drain = async () => {
      while (isBusy() && clock.monotonicMs() < untilMs) await pause(scheduler, POLL_MS)
    }
    await drain()
    if (needsSecondPass && !isBusy() && reconciler.advance() > 0) await drain()
    this.lendingEnds.abort(this.stopping.signal.reason)
    const keys = [...sessions.all.keys()]
    if (keys.length === 0) return
    this.parts.alert(
      { count: keys.length },
      `the node stops after ${timeoutMs} ms without the last save of ${firstFew(keys)}, as if it had crashed`,
    )
  }

  /**
   * Undoes what a stopping server may never be asked to undo: the moves after carried marks if it departs, and on a
   * disposable one the moves that no store has been given. Returns undefined if there is nothing to wait for.
   */
  undoUnasked(departs: boolean): Promise<void> | undefined {
    const { alert, heldByLasting } = this.parts
    if (heldByLasting) {
      for (const session of this.saves.sessions.all.values()) session.blockWrites()
      this.saves.sessions.endWithoutSaves(this.stopping.signal.reason)
    }
    const toUndo = this.notUndone()
    const undoing = this.owner.undoUnasked({ carried: departs, unsent: heldByLasting !== undefined })
    if (!heldByLasting) return undoing
    const report = () => {
      const keys = this.notUndone()
      if (keys.length === 0) return
      alert(
        { scopes: keys },
        `this disposable server stops with moves of ${firstFew(keys)} that it could not undo. The next load of those saves corrects them`,
      )
    }
    if (!undoing) return void report()
    const awaitLasting = () =>
      heldByLasting({ timeoutMs: UNDO_BORROW_MS }).catch(() => {
        this.undoneOnlyHere = toUndo
      })
    return undoing.then(awaitLasting).then(report)
  }

  /** The scopes with moves that their stored saves may lack, and that are neither undone for the whole mesh nor final. */
  notUndone(): string[] {
    const { log } = this.parts
    const open = log.unreconciled().filter((key) => log.hasOpenMoves(key))
    return [...new Set([...open, ...this.undoneOnlyHere])]
  }

  /** Only this server can undo a move that no stored save contains. Others could merely correct the save, and only once it is loaded. */
  whyNotLeave(): string | undefined {
    if (!this.parts.hasDisk) return undefined
    const keys = this.notUndone().filter((key) => !this.givenUp.has(key))
    if (keys.length === 0) return undefined
    const remedy =
      this.saves.remote.stranded.remedy(keys) ??
      this.saves.reconciler.remedy ??
      'It opens and closes those saves once their store answers'
    return (
      `the stored saves of ${firstFew(keys)} may lack moves that only this server can undo. Keep its data directory, ` +
      `start it again, before the mesh retires it if it is disposable, and repeat the departure. ${remedy}`
    )
  }

  /** Lets the server leave in spite of the unreconciled saves that have no session now. */
  giveUpUnreconciled(isGivenUp: boolean): void {
    const keys = isGivenUp ? this.parts.log.unreconciled() : []
    this.givenUp = new Set(
      keys.filter((key) => !this.saves.sessions.all.has(key) && !this.parts.games.isAttended(key)),
    )
  }

  /** Warns of the saves that stay unreconciled when the server leaves for good. */
  warnOfUnreconciled(): void {
    const keys = this.parts.log.unreconciled()
    if (keys.length === 0) return
    this.parts.alert(
      { count: keys.length },
      `this server leaves with saves that only it could reconcile, so their unsaved moves stay in the storages, and the next load corrects those saves: ${firstFew(keys)}`,
    )
  }

  stopped(): void {
    const reason = new NotRunningError('the node has stopped')
    this.stopping.abort(reason)
    this.lendingEnds.abort(reason)
    this.ended.abort(reason)
    this.saves.sessions.endWithoutSaves(reason)
  }
}
