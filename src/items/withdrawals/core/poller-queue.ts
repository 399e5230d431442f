import type { ReplicaId } from '../../../base/model/identity.js'
import { addQuantities } from '../../../state/model/quantity.js'
import type { Quantity } from '../../../state/model/rights.js'
import { POLL_CLAIM_MS } from './claims.js'
import type { BorrowAsk } from './effects.js'

/** The pollers of one item on another server. */
export interface RemotePoller {
  readonly replica: ReplicaId
  /** They may leave the rights unused. */
  readonly isTentative: boolean
}

/** Returns the pollers for which a request was made, or undefined if it has another rank. */
export function pollerOf(
  replica: ReplicaId,
  { isAwaited, isTentative = false, purpose }: BorrowAsk,
): RemotePoller | undefined {
  return purpose === 'claim' && !isAwaited ? { replica, isTentative } : undefined
}

interface Waiting extends RemotePoller {
  readonly wanted: Quantity
  readonly untilMs: number
}

/**
 * The servers that were refused an item's rights while the pollers here had them and did not spend them. If those
 * rights went to whoever asks next, a few blocked machines could pass them around for ever. So pollers that will spend
 * come first, and within each kind the turn passes along the ring of replica ids, which reaches every server.
 */
export class PollerQueue {
  /** At most one for each replica. It is removed by a grant, or a second after it was last refused. */
  private readonly waiting = new Map<ReplicaId, Waiting>()

  constructor(private readonly self: ReplicaId) {}

  add(poller: RemotePoller, wanted: Quantity, nowMs: number): void {
    this.waiting.set(poller.replica, { ...poller, wanted, untilMs: nowMs + POLL_CLAIM_MS })
  }

  remove(replica: ReplicaId): void {
    this.waiting.delete(replica)
  }

  /** The rights that are kept for the servers ahead of `poller`, or for all of them if the request is no poller's. */
  keptFrom(poller: RemotePoller | undefined, nowMs: number): Quantity {
    let kept: Quantity = 0
    for (const other of this.waiting.values()) {
      if (other.untilMs <= nowMs) this.remove(other.replica)
      else if (!poller || this.isAhead(other, poller)) kept = addQuantities(kept, other.wanted)
    }
    return kept
  }

  private isAhead(one: RemotePoller, other: RemotePoller): boolean {
    if (one.replica === other.replica) return false
    if (one.isTentative !== other.isTentative) return other.isTentative
    const wrapsAround = ({ replica }: RemotePoller) => replica < this.self
    return wrapsAround(one) === wrapsAround(other) ? one.replica < other.replica : wrapsAround(other)
  }
}
