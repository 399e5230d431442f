import { movesReplicated, type SaveParts } from '../save-parts.js'

/**
 * Lets the saves of one session wait for their moves to reach a peer. A busy peer acknowledges at its next *beat*
 * (delayed group commit), and is asked to do so at once only if a caller awaits the save.
 */
export class ReplicationWait {
  /** The calls of `SaveSession.save` that have not settled. */
  private callers = 0
  private waiting: { endHurry?: () => void } | undefined

  constructor(
    private readonly parts: SaveParts,
    private readonly scope: string,
  ) {}

  get hasCallers(): boolean {
    return this.callers > 0
  }

  awaited(saving: Promise<void>): void {
    const over = () => void this.callers--
    this.callers += 1
    this.hurry()
    saving.then(over, over)
  }

  /** Asks the peers to acknowledge at once, because a caller now waits behind a save that began in the background. */
  hurry(): void {
    if (this.waiting) this.waiting.endHurry ??= this.parts.hurryPeers()
  }

  /** Waits for a peer, or for the timeout. Only one call may be under way at a time. */
  async wait(timeoutMs: number, inBeat: boolean): Promise<void> {
    this.waiting = {}
    await movesReplicated(this.parts, this.scope, timeoutMs, inBeat)
    this.waiting.endHurry?.()
    this.waiting = undefined
  }
}
