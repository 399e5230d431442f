import { NoLastingServerError } from '../../base/model/errors.js'
import type { SaveParts } from '../save-parts.js'

/** How long a login, save or logout waits before its caller gets a NoLastingServerError. */
const WAIT_MS = 5_000

/**
 * Delays the saves of one session on a *disposable* server, which may vanish with its disk, until a *lasting* server,
 * whose disk is permanent, has their moves (invariant F12).
 */
export class LastingServerWait {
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

  /**
   * Delays the next snapshot while no lasting server answers. Each uses one of the undo log's few checkpoints, and
   * could evict the stored save's.
   */
  async beforeCapture(): Promise<void> {
    if (this.isLacking) await this.require()
  }

  /** Waits for as long as the session lasts, since no save follows the last one. `onDelayed` makes `close` reject meanwhile. */
  async waitWithoutLimit(onDelayed: (error: unknown) => void): Promise<void> {
    for (;;) {
      try {
        return await this.require()
      } catch (error) {
        if (!(error instanceof NoLastingServerError)) throw error
        onDelayed(error)
        this.requireNotEnded()
      }
    }
  }
}
