/**
 * Assembles a server's save sessions from the parts in `server/`. docs/internals/saves.md explains the design.
 *
 * Each save belongs to a *scope*, a player or chunk, and has a *mark*, a position in the undo log of the server that
 * wrote it. A save that was taken over from an absent server *carries* that server's mark. A *lent* session is one that
 * the library opens for an offline player, through a function of the game.
 */

import { MessageType } from '../base/codec/message-type.js'
import type { WireTuple } from '../base/codec/wire-value.js'
import { InvalidArgumentError } from '../base/model/errors.js'
import { firstFew } from '../base/util/first-few.js'
import { type CheckpointScope, scopeKey, scopeKeys, scopeOfKey } from '../durable/checkpoints/scope.js'
import { nextMark } from '../items/checkpoints/marking.js'
import { makeSaveMark, SESSION_ID_BYTES } from './core/save-mark.js'
import { SaveGroups } from './groups/save-groups.js'
import { together } from './groups/together.js'
import { HandoverChannel } from './handover/handover-channel.js'
import { SaveOwner } from './handover/save-owner.js'
import { InsertionRelease } from './offline/insertion-release.js'
import { LentOpens } from './offline/lent-opens.js'
import { OfflineReconciler } from './offline/offline-reconciler.js'
import { settleSave } from './offline/settle.js'
import { RemoteSessions } from './remote/remote-sessions.js'
import type { SessionOptions } from './save-options.js'
import type { SaveParts } from './save-parts.js'
import { Logins } from './server/logins.js'
import { SaveStatus } from './server/save-status.js'
import { SavesStop } from './server/saves-stop.js'
import { SessionRegistry } from './server/session-registry.js'
import type { BackupSnapshot } from './session/save-queue.js'
import { SaveSession } from './session/save-session.js'

/** A save that no other server can load without this one. */
export interface UnreconciledSave {
  /** Its player or chunk. */
  readonly scope: CheckpointScope
  /** Whether it has a session on this server now, also through the game API. A clean close takes it off the list. */
  readonly isOpen: boolean
}

/**
 * `node.saves`: keeps the saves of players and chunks consistent with the storages, across crashes and across servers.
 * See docs/guide/saves.md.
 */
export class Saves {
  /** @internal The sessions in this process. */
  readonly sessions: SessionRegistry
  /** @internal */
  readonly logins: Logins
  /** @internal */
  readonly status: SaveStatus
  /** @internal */
  readonly stop: SavesStop
  /** @internal The sessions of the game API. */
  readonly remote: RemoteSessions
  /** @internal Every call of a lent `open` goes through this. */
  readonly lent: LentOpens
  /** @internal */
  readonly reconciler: OfflineReconciler
  /** @internal */
  readonly insertionRelease: InsertionRelease
  readonly #parts: SaveParts
  readonly #groups: SaveGroups
  readonly #owner: SaveOwner
  readonly #channel: HandoverChannel

  /** @internal */
  constructor(parts: SaveParts) {
    this.#parts = parts
    this.sessions = new SessionRegistry(parts, {
      playEnded: (key) => void this.insertionRelease.undoAbandoned(key, this.stop.signals.stopping),
      endingAll: (end) => this.#groups.endingAll(end),
    })
    this.status = new SaveStatus(parts, this.sessions)
    this.#groups = new SaveGroups(parts, () => this.sessions.all.values())
    this.lent = new LentOpens(parts)
    this.#owner = new SaveOwner(parts, (scope) => this.sessions.all.get(scope))
    this.#channel = new HandoverChannel(parts, this.#owner)
    this.stop = new SavesStop(parts, this.#owner, this)
    this.remote = new RemoteSessions(parts, this.#owner, this.#channel, {
      stopped: this.stop.signals.stopped,
      isEmbedded: (scope) => this.sessions.all.has(scope),
    })
    this.reconciler = new OfflineReconciler(parts, this, this.stop.signals.lendingEnds)
    this.insertionRelease = new InsertionRelease(parts, this.reconciler, this.remote, (scope) =>
      this.sessions.all.get(scope),
    )
    this.logins = new Logins(parts, this.#owner, this.#channel, this.#groups, this)
    parts.admission.watch(() => this.#admitStoresAgain())
  }

  /**
   * Loads a player or chunk on this server. It reads the stored save and, unless that was closed cleanly, has the server
   * that wrote it end its session and undo the operations since. It then calls `apply`, corrects the inventory by what
   * could not be undone, and writes a first save that names this server. An earlier session of the scope, on this server
   * or another, is closed, but a chunk that another server's game has is refused. A server with a new data directory first waits
   * up to ten seconds until it has met its mesh. After a restart, a login first waits up to five seconds for a majority of the voters, and with
   * `standingReport` for as long as that takes.
   *
   * If the promise rejects, the game must not let anybody play with the state, even if `apply` has been called.
   *
   * That wait is needed because the others could mistake it for a dead server of its name, and because it cannot know
   * yet whether a restore has replaced its store.
   * @throws SaveOwnerUnavailableError, SaveInUseError, SaveCallbackError, SaveWriteStalledError: try again later.
   * @throws SaveOwnerRetiredError, SaveUnverifiableError: the save can only be opened with `accept`.
   * @throws SaveDamagedError, SaveTooNewError, SaveStoreForeignError, SaveStoreReplacedError, InvalidArgumentError, ConfigError: nothing has changed.
   * @throws what a callback throws, ScopeClosedError if another server opened the save at the same time, AbortedError,
   * NotRunningError, DiskFullError, JournalFailedError, OverloadedError: the stored save stays valid.
   */
  open<State>(scope: CheckpointScope, options: SessionOptions<State>): Promise<SaveSession> {
    return this.logins.open(scope, options)
  }

  /**
   * Calls `change`, in which the game moves items between the states of these sessions with its own code, and returns its
   * result. Those changes are stored in all of the saves or in none, promptly, and a later `save()` of any of the sessions confirms them.
   * If one of the sessions ends before that, as in a take-over, the others end with a SaveGroupEndedError.
   *
   * The callback must be synchronous. If it throws after it has changed a state, or takes a count below zero, nothing of the deal is
   * stored, and the sessions end in the same way. If it throws before any change, they go on.
   *
   * Only the counts that the callback leaves are checked, for every name that is an item id, and not their sum, so
   * code that deletes an overdrawn count hides its mistake. Outside deals a negative count is saved and logged,
   * because rolling back only the payer would create what the payee has got. A snapshot may note the present time of
   * the node's clock, in milliseconds or as a `Date`, but any other value that changes by itself counts as a change.
   * @throws TogetherRefusedError, InvalidArgumentError or ConflictError without having called it
   * @throws what it throws, and InvalidArgumentError if it returns a promise or overdraws a count
   */
  together<Result>(sessions: readonly SaveSession[], change: () => Result): Result {
    const given: unknown[] = Array.isArray(sessions) ? [...new Set(sessions)] : []
    const drivers = given.flatMap((session) => SaveSession.driverOf(session, this.#parts) ?? [])
    if (drivers.length === 0 || drivers.length < given.length)
      throw new InvalidArgumentError(
        'together: the first argument must be an array of sessions of this server, such as [player.session, chunk.session]',
      )
    return together(this.#parts, this.#groups, drivers, change)
  }

  /**
   * Closes every open session. `node.stop()` does so too, but resolves with the saves that have failed.
   * @throws the first error of a `SaveSession.close()`, after all of them have settled
   */
  async closeAll(): Promise<void> {
    const closing = [...this.sessions.all.values()].flatMap((session) =>
      session.isOpening ? [] : [session.close()],
    )
    for (const result of await Promise.allSettled(closing))
      if (result.status === 'rejected') throw result.reason
  }

  /**
   * Lists the saves that only this server can reconcile: those that are open, and those whose session ended without a
   * clean save. Open and close each of them before this server leaves for good, or they will need `accept`. The list
   * errs on the safe side, since the server cannot see the game's store.
   */
  unreconciled(): UnreconciledSave[] {
    return this.#parts.log.unreconciled().map((key) => ({
      scope: scopeOfKey(key),
      isOpen: this.sessions.all.get(key)?.isOpen === true || this.#parts.games.isPlayed(key),
    }))
  }

  /** @internal Whether no session has an operation in flight, or a deal that is not stored. */
  get allowSnapshots(): boolean {
    for (const { gate } of this.sessions.all.values()) if (!gate.allowsSnapshot) return false
    return this.#groups.ties.isEmpty
  }

  /** @internal Takes the snapshots of all sessions in this turn, while a backup pauses their moves. */
  snapshotAllForBackup(): BackupSnapshot[] {
    return [...this.sessions.all.values()].flatMap((session) => session.queue.snapshotForBackup() ?? [])
  }

  /** @internal A link has opened. While it was down, that server may have taken saves over without being able to say so. */
  linkOpened(): void {
    for (const session of this.sessions.all.values()) session.captures.suspectTakeOver()
  }

  /** @internal */
  get isRejoining(): boolean {
    return this.#parts.isRejoining()
  }

  /** @internal */
  get acceptances(): SaveParts['acceptances'] {
    return this.#parts.acceptances
  }

  /** @internal */
  get stores(): SaveParts['stores'] {
    return this.#parts.stores
  }

  /** @internal */
  get admission(): SaveParts['admission'] {
    return this.#parts.admission
  }

  /** @internal How sessions read the items of an inventory. */
  get itemParts(): Pick<SaveParts, 'describeItem' | 'prepare' | 'renamed' | 'settings'> {
    return this.#parts
  }

  /** @internal Whether a session in this process has the save, which may be logging in or out. */
  hasSession(key: string): boolean {
    return this.sessions.all.has(key)
  }

  /** @internal Whether this server has a session of the save, also in another process, or moves that it may yet undo. */
  isBusy(key: string): boolean {
    const { log, unfinishedWithdrawals } = this.#parts
    return (
      this.hasSession(key) ||
      log.remoteMark(key) !== undefined ||
      log.hasOpenMoves(key) ||
      unfinishedWithdrawals(key).length > 0
    )
  }

  /** @internal The mark for a save that no session has written. Nobody is ever asked about a closed one, so it needs no journal. */
  closedMark(key: string): string {
    const { host, serverId: owner } = this.#parts
    const session = Buffer.from(host.environment.random.bytes(SESSION_ID_BYTES)).toString('hex')
    return makeSaveMark({
      kind: 'embedded',
      owner,
      isClean: true,
      session,
      checkpoint: nextMark(this.#parts, key),
    }).text
  }

  /** @internal See `settleSave`. */
  settle(scope: CheckpointScope): Promise<number> {
    return settleSave(this.#parts, this.#owner, scopeKey(scope))
  }

  /** @internal Throws if an awaited call of `node.storage()` uses a session's scope outside `session.run()`. */
  awaitedWithScope(call: string, scope: CheckpointScope | readonly CheckpointScope[]): void {
    if (this.sessions.all.size === 0) return
    const session = this.sessions.all.get(scopeKeys(scope)[0]!)
    if (!session?.isOpen || session.isPartOfRun([scope].flat()[0]!)) return
    throw new InvalidArgumentError(
      `${call}() has the scope of ${session.key} but is outside session.run(), so a save could fall between its write and ` +
        "the game's side, and a crash would then double or lose the items. Use session.storage(), or call it inside session.run(), with the scope that its callback gets",
    )
  }

  /** @internal Has the scope's session take back the items of a provisional withdrawal that was compensated. */
  compensated(scope: CheckpointScope | readonly CheckpointScope[] | undefined): void {
    if (scope !== undefined) this.sessions.all.get(scopeKeys(scope)[0]!)?.collectCompensations()
  }

  /** @internal Handles a message of a handover or of a witness from another server. @throws FrameError */
  receive(server: string, type: number, tuple: WireTuple): void {
    const isOfWitness = type === MessageType.witness || type === MessageType.witnessAnswer
    if (isOfWitness) this.#parts.witnesses.receive(server, type, tuple)
    else this.#channel.receive(server, type, tuple)
  }

  /**
   * @internal Saves all open sessions again, because a new incarnation has dropped the marks of earlier runs, which
   * they may have loaded.
   */
  marksLost(): void {
    for (const [scope, session] of this.sessions.all) {
      if (!session.isOpen) continue
      session.queue
        .save()
        .catch((error: unknown) => this.#parts.logger.warn({ scope, error }, 'a save failed'))
    }
  }

  /** @internal Ends all sessions of a disposable server that has found itself retired, since none of them can save again. */
  endAll(reason: Error): void {
    const keys = [...this.sessions.all.keys()]
    if (keys.length === 0 || this.stop.signals.stopping.aborted) return
    this.#parts.alert(
      { scopes: keys },
      `this disposable server was retired, and ends the sessions of ${firstFew(keys)}. They lose what has happened since their last saves`,
    )
    this.sessions.endWithoutSaves(reason)
  }

  /**
   * Ends the sessions whose stores are no longer admitted. A server may learn only at its first link that a restore has
   * replaced a store, or that it is a copy.
   */
  #admitStoresAgain(): void {
    const refused: string[] = []
    for (const session of [...this.sessions.all.values()]) {
      if (!session.stores || !(session.isOpening || session.isOpen)) continue
      try {
        this.#parts.admission.admit(session.key, session.stores)
      } catch (error) {
        refused.push(session.key)
        if (session.isOpening) session.end(error)
        else void session.closeUnattended(error as Error)
      }
    }
    if (refused.length === 0) return
    this.#parts.alert(
      { scopes: refused },
      `the sessions of ${firstFew(refused)} end, because their store and the mesh are on different sides of a restore, or another server uses another copy of that store. What they have moved may be doubled or lost`,
    )
  }
}
