import { SaveOverdueError } from '../../base/model/errors.js'

/** The saves of so many players must have begun to fail, with none stored in between, before the fault counts as the store's. */
const SEVERAL = 2

/**
 * Tells when a disposable server can save nobody (invariant F12). Its unsaved moves may vanish with its undo log, so each session
 * must not get an allowance of its own, long after the outage has begun.
 */
export class SaveOutage {
  /** The scopes whose saves have begun to fail since the last one that was stored, up to `SEVERAL`. */
  private readonly failing = new Set<string>()
  private cause: string | undefined

  /** `probe` has a session save whose latest save has not failed. */
  constructor(private readonly probe: () => void) {}

  stored(): void {
    this.failing.clear()
    this.cause = undefined
  }

  /**
   * A session's save has failed or become overdue, and its previous one had not. Later failures do not count, or two saves that can
   * never be stored would stop all players again and again.
   */
  beganToFail(scope: string, problem: string): void {
    if (this.cause !== undefined) return
    this.failing.add(scope)
    if (this.failing.size >= SEVERAL)
      this.cause = `the saves of several players fail, and for ${scope} ${problem}`
    // Another player's save shows whose fault it is before that player has a move at stake.
    else this.probe()
  }

  lacksLastingServer(): void {
    this.cause ??= 'no lasting server confirms its writes'
  }

  /** Why moves are refused, if they are. */
  get refusal(): SaveOverdueError | undefined {
    if (this.cause === undefined) return undefined
    return new SaveOverdueError(
      `nothing has moved, because this disposable server cannot save: ${this.cause}. Moves work again as soon as a save is stored`,
    )
  }
}
