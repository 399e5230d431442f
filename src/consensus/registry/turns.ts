import type { Environment } from '../../base/ports/environment.js'
import { contentHash } from '../../base/util/content-hash.js'
import { holdsWithin } from '../../base/util/deadline.js'
import type { StrongKeys, StrongOptions } from '../group/strong-keys.js'
import type { Operation } from '../kv/commands.js'
import { putText, remove } from './values.js'

/** A change whose attempts have failed for this long claims the next turn. */
export const CLAIM_AFTER_MS = 100
/** How long other changes leave the key to a claimant, which may have crashed. */
const TURN_MS = 2_000

export interface TurnParts {
  readonly store: StrongKeys
  readonly environment: Pick<Environment, 'clock' | 'scheduler'>
}

/**
 * Lets a slow server change a key that a faster one keeps changing. Its reading is always outdated when its write arrives, so
 * a write that fails leaves a claim, for which other writers pause. A claim only affects who goes first. Each write still checks its
 * own conditions.
 */
export class Turn {
  /** Keys share 4,096 claims, which bounds those that are left behind. */
  private readonly key: string

  constructor(
    private readonly parts: TurnParts,
    contended: string,
  ) {
    this.key = `turn/${contentHash(contended).slice(0, 3)}`
  }

  /** The revision of the present claim. */
  get claimedAt(): number | undefined {
    return this.parts.store.get(this.key)?.modRevision
  }

  get claim(): Operation {
    return putText(this.key, '')
  }

  get release(): Operation {
    return remove(this.key)
  }

  /**
   * Waits until the claim has gone, but leaves the caller half of its time. A change of the key also ends the wait, because the
   * claimant has then had its turn, or has lost it to a write that was under way.
   */
  async wait(key: string, { signal, timeoutMs = TURN_MS }: StrongOptions): Promise<void> {
    const revisionOf = () => this.parts.store.get(key)?.modRevision
    const before = revisionOf()
    const isOver = () => signal?.aborted === true || this.claimedAt === undefined || revisionOf() !== before
    await holdsWithin(this.parts.environment, isOver, Math.min(TURN_MS, timeoutMs / 2))
  }
}
