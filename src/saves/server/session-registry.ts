import type { SaveParts } from '../save-parts.js'
import type { SessionDriver } from '../session/session-driver.js'

/** The most sessions on one server, which is half the number of scopes that the undo log retains. */
export const MAX_SESSIONS = 65_536

/** What the end of sessions means to the rest of the server. */
export interface RegistryEvents {
  /** A session that the game has got is over, and nobody is known to have taken its save over. */
  playEnded(key: string): void
  /** As `SaveGroups.endingAll`. */
  endingAll(end: () => void): void
}

/** The save sessions in this process by the key of their scope, and the scopes whose session has lost its last save. */
export class SessionRegistry {
  /** A session stays from `open` until its last write has settled. Beyond `MAX_SESSIONS`, `open` is refused. */
  private readonly byScope = new Map<string, SessionDriver>()
  /** The sessions that the game has got, and that no other server is known to have taken over. */
  private readonly played = new WeakSet<SessionDriver>()
  /**
   * The scopes whose session has ended without its last save. Each is removed at its next login here, and the oldest
   * beyond `MAX_SESSIONS`.
   */
  private readonly withoutSave = new Set<string>()

  constructor(
    private readonly parts: Pick<SaveParts, 'log'>,
    private readonly events: RegistryEvents,
  ) {}

  /** The sessions in the order of their logins, including those that are logging in or out. */
  get all(): ReadonlyMap<string, SessionDriver> {
    return this.byScope
  }

  add(session: SessionDriver): void {
    this.byScope.set(session.key, session)
  }

  loggedIn(session: SessionDriver): void {
    this.played.add(session)
    this.withoutSave.delete(session.key)
  }

  takenOver(session: SessionDriver): void {
    this.played.delete(session)
  }

  /** Whether a session is loading the save. */
  isOpening(key: string): boolean {
    return this.byScope.get(key)?.isOpening === true
  }

  /** The sessions that have ended without their last save, unless another server has loaded them since. */
  unsaved(): string[] {
    const unreconciled = new Set(this.parts.log.unreconciled())
    return [...this.withoutSave].filter((key) => unreconciled.has(key))
  }

  /** Whether a stop now would leave a session without its last save. */
  get hasLostSaves(): boolean {
    return [...this.byScope.values()].some((session) => this.played.has(session)) || this.unsaved().length > 0
  }

  /** Whether the game is loading a save. Lent sessions do not count. */
  get isLoggingIn(): boolean {
    for (const { isLent, isOpening } of this.byScope.values()) if (isOpening && !isLent) return true
    return false
  }

  ended(session: SessionDriver): void {
    this.byScope.delete(session.key)
    if (!this.played.delete(session)) return
    this.events.playEnded(session.key)
    // On a session that has ended, `close` only gives the outcome. A write may still have succeeded after it rejected.
    session.close().catch(() => {
      if (session.lag.problem === undefined) return
      this.withoutSave.add(session.key)
      if (this.withoutSave.size > MAX_SESSIONS)
        this.withoutSave.delete(this.withoutSave.values().next().value!)
    })
  }

  endWithoutSaves(reason: Error): void {
    this.events.endingAll(() => {
      for (const session of [...this.byScope.values()]) {
        if (this.played.delete(session)) this.withoutSave.add(session.key)
        session.end(reason)
      }
    })
  }
}
