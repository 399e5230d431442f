import { NoLastingServerError } from '../../base/model/errors.js'
import type { SaveParts } from '../save-parts.js'

/** After this time the caller of a login, a save or a logout hears why it has not happened. */
const WAIT_MS = 5_000

/** Holds the saves of one session on a disposable server back until a lasting server has their moves (invariant F12). */
export class LastingWait {
  /** Whether the latest wait is still under way, or has failed. */
  isLacking = false

  constructor(
    private readonly heldByLasting: NonNullable<SaveParts['heldByLasting']>,
    /** Throws once the session has ended. */
    private readonly requireNotEnded: () => void,
  ) {}

  /** @throws NoLastingServerError, AbortedError */
  async require(signal?: AbortSignal): Promise<void> {
    this.isLacking = true
    await this.heldByLasting({ timeoutMs: WAIT_MS, signal })
    this.isLacking = false
    this.requireNotEnded()
  }

  /** A scope keeps only so many marks, and those of snapshots that cannot be stored must not push out the stored one's. */
  async beforeCapture(): Promise<void> {
    if (this.isLacking) await this.require()
  }

  /** Waits for as long as the session lasts, since a last save has no later attempt. `giveUp` releases the caller of `close`. */
  async outlast(giveUp: (error: unknown) => void): Promise<void> {
    for (;;) {
      try {
        return await this.require()
      } catch (error) {
        if (!(error instanceof NoLastingServerError)) throw error
        giveUp(error)
        this.requireNotEnded()
      }
    }
  }
}
