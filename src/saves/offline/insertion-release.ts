import { ConfigError, NotRunningError, SaveInUseError } from '../../base/model/errors.js'
import { pause } from '../../base/util/deadline.js'
import { nextTurn } from '../../base/util/next-turn.js'
import { remember } from '../../base/util/remember.js'
import type {
  InsertionSaves,
  LockedInsertion,
  Urgency,
} from '../../durable/checkpoints/core/insertions-view.js'
import type { RemoteSessions } from '../remote/remote-sessions.js'
import type { SaveParts } from '../save-parts.js'
import type { SessionDriver } from '../session/session-driver.js'
import type { OfflineReconciler } from './offline-reconciler.js'

/** The most saves that are loaded at once, which leaves most of the store's connections to the players. */
const LOADS_AT_ONCE = 8
const RETRY_LOAD_MS = 2_000
const MAX_RETRY_ABANDONED_MS = 30_000
const MAX_FAILURES = 4_096

/**
 * Frees the unsaved insertions that other callers are waiting for. Nobody but their session may take them until they are saved.
 *
 * An open session is asked to save. A save without a session is loaded through what the game has *lent* to
 * the library, which undoes the insertions, because its player may never return. A game in another process does both
 * by itself if it has a store: it saves after every move, and reconciles the saves that the node names as stranded. Nothing
 * hastens an engine's autosave or a game's checkpoint.
 */
export class InsertionRelease implements InsertionSaves {
  /** At most `LOADS_AT_ONCE` scopes, each removed when its load is over. */
  private readonly loading = new Set<string>()
  /** The latest failed load of each scope with an unsaved insertion. A load that succeeds removes it, and the oldest beyond `MAX_FAILURES` goes. */
  private readonly failures = new Map<string, { readonly error: unknown; readonly atMs: number }>()
  /** The scopes whose sessions have ended with an unsaved insertion, each until that is freed or has a session again. */
  private readonly abandoned = new Set<string>()

  constructor(
    private readonly parts: Pick<SaveParts, 'host' | 'isLogConfirmed' | 'log'>,
    private readonly reconciler: OfflineReconciler,
    private readonly remote: Pick<RemoteSessions, 'games' | 'stranded'>,
    private readonly sessionOf: (scope: string) => SessionDriver | undefined,
  ) {
    if (parts.log.insertions) parts.log.insertions.saves = this
  }

  hasten(scope: string, urgency: Urgency): boolean {
    const session = this.sessionOf(scope)
    if (session) return session.hasten(urgency)
    if (this.isSavedByGame(scope)) return this.remote.games.isSaving(scope)
    if (this.mayLoad(scope)) {
      this.loading.add(scope)
      this.load(scope)
        .catch((error: unknown) => this.loadFailed(scope, error))
        .finally(() => this.loading.delete(scope))
    }
    // The caller should not wait for these items, because the load will most likely take them out of the storage.
    return false
  }

  /**
   * Undoes the unsaved insertion of an ended session even if nobody waits for it, because retiring this server would free the items
   * without an undo.
   */
  async undoAbandoned(scope: string, stopping: AbortSignal): Promise<void> {
    const { host, log } = this.parts
    if (!log.insertions?.has(scope) || this.abandoned.has(scope)) return
    this.abandoned.add(scope)
    for (let delayMs = RETRY_LOAD_MS; ; delayMs = Math.min(2 * delayMs, MAX_RETRY_ABANDONED_MS)) {
      await pause(host.environment.scheduler, delayMs, stopping)
      if (stopping.aborted || !log.insertions.has(scope) || this.sessionOf(scope)?.isOpen) break
      this.hasten(scope, 'polled')
    }
    this.abandoned.delete(scope)
  }

  isFailing(scope: string): boolean {
    if (this.isSavedByGame(scope)) return !this.remote.games.isSaving(scope)
    return this.failures.has(scope) || this.sessionOf(scope)?.failures.isFailing === true
  }

  loaded(scope: string): void {
    this.failures.delete(scope)
  }

  loadFailed(scope: string, error: unknown): void {
    if (this.parts.log.insertions?.has(scope) && !this.sessionOf(scope)?.isOpen)
      remember(this.failures, scope, { error, atMs: this.nowMs() }, MAX_FAILURES)
  }

  /**
   * The unsaved insertions that stay out of reach because their saves cannot be loaded. A save that is in use is left out, since its
   * session reconciles it.
   */
  get locked(): LockedInsertion[] {
    const ofEmbedded = [...this.failures]
      .filter(
        ([scope, { error }]) => this.parts.log.insertions?.has(scope) && !(error instanceof SaveInUseError),
      )
      .map(([scope, { error }]) => ({ scope, cause: String(error) }))
    const { scopes = [] } = this.remote.stranded.neglected ?? {}
    const ofRemote = scopes.filter(
      (scope) => this.isSavedByGame(scope) && this.parts.log.insertions?.has(scope),
    )
    return [...ofEmbedded, ...ofRemote.map((scope) => ({ scope, cause: 'no game is reconciling it' }))]
  }

  /** Whether the game writes the save by itself, in another process or with `node.checkpoints`. */
  private isSavedByGame(scope: string): boolean {
    return this.parts.log.newestMark(scope)?.withholds === true
  }

  private mayLoad(scope: string): boolean {
    const failure = this.failures.get(scope)
    if (failure && this.nowMs() - failure.atMs < RETRY_LOAD_MS) return false
    return !this.loading.has(scope) && this.loading.size < LOADS_AT_ONCE
  }

  private async load(scope: string): Promise<void> {
    const { host, isLogConfirmed, log } = this.parts
    // The caller is in the middle of a withdrawal, and a load runs the game's code.
    await nextTurn(host.environment.scheduler)
    if (!this.reconciler.canOpen(scope))
      throw new ConfigError(
        'no session has shown this server the store of that save since it started. Load the save, or let the game pass saves with an open() to serveAdmin',
      )
    if (!log.newestMark(scope)?.isOfThisRun && !(await isLogConfirmed()))
      throw new NotRunningError('this server has yet to hear from a majority of the voters since it started')
    await this.reconciler.reconcileOne(scope)
  }

  private nowMs(): number {
    return this.parts.host.environment.clock.monotonicMs()
  }
}
