import type { ReplicaId } from '../../../base/model/identity.js'

/** What one look at the disposable servers finds. */
export interface SilenceLook {
  readonly nowMs: number
  /** Names this server's present leadership of the Raft group. Undefined unless it leads. */
  readonly reign: string | undefined
  readonly hearsMajority: boolean
  /** The disposable servers that are not heard, each with the silence after which it has asked to be retired. */
  readonly silent: ReadonlyMap<ReplicaId, number>
}

/**
 * Counts how long disposable servers have been silent (invariant F12). Silence shows nothing while the listener may be the one
 * that is cut off or stalled, so it counts only for a leader that hears a majority, and begins anew with each leadership.
 */
export class Silences {
  /** Each look keeps only the servers that are still silent. */
  private countedMs = new Map<ReplicaId, number>()
  private previous: SilenceLook | undefined

  /** Of the time between two looks, at most `longestStepMs` counts, because more is a stall of this server. */
  constructor(private readonly longestStepMs: number) {}

  /** Returns the servers whose time is up. */
  look(look: SilenceLook): ReplicaId[] {
    const { previous } = this
    this.previous = look
    const isSameReign = previous !== undefined && look.reign !== undefined && look.reign === previous.reign
    const counts = isSameReign && look.hearsMajority && previous.hearsMajority
    const stepMs = counts ? Math.min(look.nowMs - previous.nowMs, this.longestStepMs) : 0
    const before = isSameReign ? this.countedMs : undefined
    this.countedMs = new Map()
    for (const replica of look.silent.keys()) {
      const countedMs = before?.get(replica)
      this.countedMs.set(replica, countedMs === undefined ? 0 : countedMs + stepMs)
    }
    if (!counts) return []
    return [...look.silent].flatMap(([replica, limitMs]) =>
      this.countedMs.get(replica)! >= limitMs ? [replica] : [],
    )
  }
}
