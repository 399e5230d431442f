import { movesReplicated, type SaveParts } from '../save-parts.js'

/** Lets the saves of one session wait for a peer to hold their moves. Only a save that somebody awaits cuts the peers' beats short. */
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

  /** A caller now waits behind a save that may have begun unawaited. */
  hurry(): void {
    if (this.waiting) this.waiting.endHurry ??= this.parts.hurryPeers()
  }

  /** One save waits at a time. */
  async wait(timeoutMs: number, inBeat: boolean): Promise<void> {
    this.waiting = {}
    await movesReplicated(this.parts, this.scope, timeoutMs, inBeat)
    this.waiting.endHurry?.()
    this.waiting = undefined
  }
}
