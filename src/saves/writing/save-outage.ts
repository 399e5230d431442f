import { SaveOverdueError } from '../../base/model/errors.js'

/** How many players' saves must begin to fail, with none stored in between, before the fault counts as the store's. */
const MIN_FAILING_SCOPES = 2

/**
 * Detects that a disposable server cannot store any save, so that all its sessions refuse moves at once (invariant
 * F12). Unsaved moves may vanish with such a server, so a session must not begin its own `maxUnsavedMs` long after the
 * outage has begun.
 */
export class SaveOutage {
  /** The scopes whose saves have begun to fail since the last one that was stored, up to `MIN_FAILING_SCOPES`. */
  private readonly failing = new Set<string>()
  private cause: string | undefined

  /** `testStore` triggers a save in some session whose latest save has not failed. */
  constructor(private readonly testStore: () => void) {}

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
    if (this.failing.size >= MIN_FAILING_SCOPES)
      this.cause = `the saves of several players fail, and for ${scope} ${problem}`
    // Another player's save shows whose fault it is before that player has a move at stake.
    else this.testStore()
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
