/** A game polls four times a second, so one that has not answered for this long is old, gone or without a store. */
const ANSWER_MS = 750

/** What a game in another process says about a hold of which it has been told. */
export interface GameHoldReport {
  readonly id: string
  /** The scopes whose snapshots have been stored since its previous report. */
  readonly stored: readonly string[]
  /** Whether the game is still storing further snapshots. */
  readonly isStoring: boolean
}

/**
 * Tracks the games in other processes during one *hold*, in which a backup pauses all moves and saves. Each game pauses
 * itself, stores its snapshots, and reports that when it polls.
 */
export class HeldGames {
  /** The open sessions that no game has reported yet. */
  private readonly awaited: Set<string>
  private readonly stored = new Set<string>()
  /** The clients that are still storing their snapshots. The set is small, since a node has few clients. */
  private readonly storing = new Set<string>()

  constructor(
    private readonly beganMs: number,
    /** The scopes with an open session in another process. */
    private readonly openScopes: () => readonly string[],
    private readonly isOpen: (scope: string) => boolean,
  ) {
    this.awaited = new Set(openScopes())
  }

  reported(client: string, { isStoring, stored }: GameHoldReport): void {
    for (const scope of stored) if (this.isOpen(scope)) this.stored.add(scope)
    if (isStoring) this.storing.add(client)
    else this.storing.delete(client)
  }

  /** Whether waiting any longer would bring no further report. */
  haveFinishedReporting(nowMs: number): boolean {
    for (const scope of this.awaited)
      if (this.stored.has(scope) || !this.isOpen(scope)) this.awaited.delete(scope)
    return this.storing.size === 0 && (this.awaited.size === 0 || nowMs - this.beganMs >= ANSWER_MS)
  }

  missed(): string[] {
    return this.openScopes().filter((scope) => !this.stored.has(scope))
  }
}
