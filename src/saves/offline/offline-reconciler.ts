import { NotFoundError, SaveCallbackError, SaveInUseError } from '../../base/model/errors.js'
import { Deadline, holdsWithin, pause } from '../../base/util/deadline.js'
import { type CheckpointScope, scopeOfKey } from '../../durable/checkpoints/scope.js'
import type { CheckedSaveOptions, SessionOptions } from '../save-options.js'
import type { SaveParts } from '../save-parts.js'
import type { LentOpen, LentOpens } from './lent-opens.js'
import { LentStores } from './lent-stores.js'

/** The most saves that are reconciled at once, which leaves most of the store's connections to the players. */
const SAVES_AT_ONCE = 8
/** The time limit for one save, so that a function of the game that never settles does not block every later backup. */
const SAVE_LIMIT_MS = 60_000
/** How long the pass of a backup waits, in all, for logins that are in its way. */
const LOGINS_LIMIT_MS = 5_000
const LOGINS_RETRY_MS = 200

/** In the background, a thousand saves take about a minute. */
const BACKGROUND_PAUSE_MS = 50
const BACKGROUND_RETRY_MS = 30_000
const CONFIRM_EVERY_MS = 1_000

export type OpenOffline = LentOpen<{ close(): Promise<void> }>

interface ServerSaves {
  readonly lent: LentOpens
  readonly sessions: { readonly isLoggingIn: boolean; isOpening(key: string): boolean }
  readonly insertionRelease: { loadFailed(scope: string, error: unknown): void }
  hasSession(key: string): boolean
  open(scope: CheckpointScope, options: SessionOptions<unknown>): ReturnType<OpenOffline>
}

/**
 * Opens and closes the *stranded* saves, whose sessions on this server have ended without a last save. That undoes the
 * moves which they lack. A *pass* does so for all of them, through the `open` that the game has *lent* to the library
 * for offline players, or through the stores that its sessions have shown.
 */
export class OfflineReconciler {
  /** The game's function that opens a save, once the game has lent it. */
  open: OpenOffline | undefined
  /** The scopes of which the latest pass has found no save. */
  readonly missing = new Set<string>()
  /** The latest error of the latest pass. */
  private failure: unknown
  private readonly stores = new LentStores()
  /** Set while the background work runs. It begins again if more saves have come within reach meanwhile. */
  private background: { isOutdated: boolean } | undefined
  private pass: { readonly id: string | undefined; left: number } | undefined

  constructor(
    private readonly parts: Pick<SaveParts, 'host' | 'isLogConfirmed' | 'log' | 'logger'>,
    private readonly saves: ServerSaves,
    private readonly stopping: AbortSignal,
  ) {}

  /** Takes the game's function, or gives it back, and reconciles the stranded saves in the background. */
  lend(open: OpenOffline | undefined): void {
    this.open = open
    if (open) void this.reconcileInBackground()
  }

  /** A login has succeeded, and lends its store. That of a described game is lent already. */
  opened(scope: CheckpointScope, options: CheckedSaveOptions): void {
    if (options.isLent || options.isDescribed) return
    if (this.stores.opened(scope, options)) void this.reconcileInBackground()
  }

  /** A session that has written its save has ended. */
  ended(key: string, options: CheckedSaveOptions): void {
    if (options.isDescribed || !this.parts.log.isUnreconciled(key)) this.stores.forget(key)
    else if (!options.isLent) this.stores.stranded(key, options)
  }

  canOpen(scope: string): boolean {
    return this.openerOf(scope) !== undefined
  }

  /** The save's own last session knows its store best, and the game knows it better than the sessions of other saves do. */
  private openerOf(key: string): OpenOffline | undefined {
    const through =
      (optionsOf: () => SessionOptions<unknown>): OpenOffline =>
      (scope, lent) =>
        this.saves.open(scope, { ...optionsOf(), ...lent })
    const own = this.stores.ofLastSession(key)
    if (own) return through(own)
    const openers = [this.open ?? [], this.stores.ofOtherSessions(key).map(through)].flat()
    return openers.length > 0 ? openers.reduce(orElse) : undefined
  }

  /** What an operator can do about saves that remain unreconciled, if repeating the attempt is not enough. */
  get remedy(): string | undefined {
    const isOutOfReach = (scope: string) => !this.saves.hasSession(scope) && !this.canOpen(scope)
    if (this.parts.log.unreconciled().some(isOutOfReach))
      return 'Let the game lend its saves to serveAdmin (in Java, load any save while its store takes writes), or open and close them'
    return this.failure === undefined ? undefined : `Opening fails with ${String(this.failure)}`
  }

  /** How many saves the present pass has yet to open and close. */
  get left(): number {
    return this.pass?.left ?? 0
  }

  /** Whether the latest pass was that of the backup with this id. A server that was cut off may have missed it. */
  isLatestPass(id: string): boolean {
    return this.pass?.id === id
  }

  /** Begins a pass, unless one is under way or the backup with this id has had one. Returns how many saves are left. */
  advance(id?: string): number {
    if (this.stopping.aborted) return 0
    if (this.left > 0 || (id !== undefined && this.pass?.id === id)) return this.left
    const { host, log } = this.parts
    const unreconciled = log.unreconciled().filter((scope) => this.canOpen(scope))
    // A backup relies only on what its own pass has read.
    for (const scope of unreconciled) log.forgetSuperseded(scope)
    const isForBackup = id !== undefined
    const scopes = unreconciled.filter(
      (scope) =>
        this.isStranded(scope) ||
        (isForBackup && this.saves.sessions.isOpening(scope) && log.hasMoves(scope)),
    )
    const untilMs = host.environment.clock.monotonicMs() + LOGINS_LIMIT_MS
    const pass = { id, left: scopes.length }
    this.pass = pass
    this.failure = undefined
    this.missing.clear()
    const work = async () => {
      for (let scope = scopes.pop(); scope; scope = scopes.pop()) {
        if (isForBackup) await this.reconcileDespiteLogins(scope, untilMs)
        else if (!this.stopping.aborted && this.isStranded(scope)) await this.reconcile(scope)
        pass.left -= 1
      }
    }
    for (let worker = 0; worker < SAVES_AT_ONCE; worker++) void work()
    return pass.left
  }

  /** Starts a pass, and waits until it ends or the time is up. */
  async reconcileWithin(timeoutMs: number): Promise<void> {
    this.advance()
    await holdsWithin(this.parts.host.environment, () => this.left === 0, timeoutMs)
  }

  private async reconcileInBackground(): Promise<void> {
    if (this.background) {
      this.background.isOutdated = true
      return
    }
    this.background = { isOutdated: true }
    while (this.background.isOutdated) {
      this.background.isOutdated = false
      await this.reconcileSlowly()
    }
    this.background = undefined
  }

  /**
   * Reconciles the saves that the last run has left open, one at a time, and only while nobody logs in. Those that fail are tried
   * again for as long as the node runs.
   */
  private async reconcileSlowly(): Promise<void> {
    const { host, isLogConfirmed, log } = this.parts
    const rest = (ms: number) => pause(host.environment.scheduler, ms, this.stopping)
    const mustWait = () => !this.stopping.aborted && (this.saves.sessions.isLoggingIn || this.left > 0)
    let scopes = log.unreconciled().filter((scope) => this.isStranded(scope))
    while (scopes.length > 0 && !this.stopping.aborted && !(await isLogConfirmed()))
      await rest(CONFIRM_EVERY_MS)
    while (scopes.length > 0 && !this.background?.isOutdated) {
      const failed: string[] = []
      for (const scope of scopes) {
        do await rest(BACKGROUND_PAUSE_MS)
        while (mustWait())
        if (this.stopping.aborted) return
        if (this.isStranded(scope) && (await this.reconcile(scope)) === 'retry') failed.push(scope)
      }
      if (failed.length > 0) await rest(BACKGROUND_RETRY_MS)
      scopes = failed
    }
  }

  /** Reconciles one save outside any pass, unless it has a session by now. */
  async reconcileOne(scope: string): Promise<void> {
    if (!this.stopping.aborted && this.isStranded(scope)) await this.reconcile(scope)
  }

  /** A login, here or on another server, can keep a pass from reading the save. The backup would then report its moves as unsaved. */
  private async reconcileDespiteLogins(scope: string, untilMs: number): Promise<void> {
    const { host, log } = this.parts
    const isDone = async () => {
      if (this.stopping.aborted) return true
      const isInUse = this.isStranded(scope)
        ? (await this.reconcile(scope)) === 'in-use'
        : this.saves.sessions.isOpening(scope)
      return !isInUse || !log.hasMovesForBackup(scope)
    }
    await holdsWithin(
      host.environment,
      isDone,
      untilMs - host.environment.clock.monotonicMs(),
      LOGINS_RETRY_MS,
    )
  }

  /**
   * A save with a session is not stranded, even during its login or logout. That of a game in another process is out of
   * reach here.
   */
  private isStranded(scope: string): boolean {
    const { log } = this.parts
    return log.isUnreconciled(scope) && !this.saves.hasSession(scope) && !log.remoteMark(scope)
  }

  /** A save that is missing or out of reach counts as 'done' too, since no later attempt could do more. */
  private async reconcile(scope: string): Promise<'done' | 'in-use' | 'retry'> {
    const open = this.openerOf(scope)
    if (!open) return 'done'
    const deadline = new Deadline({
      environment: this.parts.host.environment,
      timeoutMs: SAVE_LIMIT_MS,
      signal: this.stopping,
      expired: () => new SaveCallbackError(`the lent open has not finished within ${SAVE_LIMIT_MS} ms`),
    })
    const over = new AbortController()
    const openAndClose = async () =>
      (await this.saves.lent.call(open, scopeOfKey(scope), over.signal)).close()
    try {
      await deadline.wait(openAndClose())
      return 'done'
    } catch (error) {
      this.saves.insertionRelease.loadFailed(scope, error)
      if (this.stopping.aborted) return 'done'
      // The session that has the save reconciles it.
      if (error instanceof SaveInUseError) return 'in-use'
      if (error instanceof NotFoundError) {
        this.missing.add(scope)
        return 'done'
      }
      if (this.failure === undefined)
        this.parts.logger.warn({ scope, error }, 'a save could not be reconciled through the lent open')
      this.failure = error
      this.parts.log.forgetSuperseded(scope)
      return 'retry'
    } finally {
      over.abort()
      deadline.dispose()
    }
  }
}

/**
 * Goes on to the next way of opening a save if the first fails, as when a game describes its players but not its chunks, or one
 * table is away. If both fail, an error that is worth a retry goes before one that only says that the save is not there.
 */
function orElse(first: OpenOffline, next: OpenOffline): OpenOffline {
  return (scope, options) =>
    first(scope, options).catch((error: unknown) => {
      if (error instanceof SaveInUseError || options.signal.aborted) throw error
      return next(scope, options).catch((later: unknown) => {
        throw later instanceof NotFoundError ? error : later
      })
    })
}
