import type { RefusalReason } from '../../base/model/errors.js'
import type { Clock } from '../../base/ports/environment.js'
import { REFUSED_RETRY_MS } from './link-manager-options.js'

/** The reasons that persist until an operator acts. 'certificate' is a failed TLS check, before any hello. */
const LASTING_REASONS = [
  'wrong-secret',
  'wrong-cluster',
  'unsupported-version',
  'name-in-use',
  'retired',
  'old-secret',
  'other-restore',
  'cut',
  'certificate',
] as const satisfies readonly (RefusalReason | 'certificate')[]

export type LastingReason = (typeof LASTING_REASONS)[number]

export interface LastingRefusal {
  /** The other server's name, or '' if the exchange ended before it was proven. */
  readonly serverId: string
  /** The address that this server dialled, or '' for an incoming connection. */
  readonly dialled: string
  readonly by: 'local' | 'remote'
  readonly reason: LastingReason
  readonly detail: string
}

/** A refused server dials again within half of this time, so an older refusal has been mended or given up. */
const LASTS_MS = 2 * REFUSED_RETRY_MS
/** Beyond this the oldest refusal is dropped. */
const MAX_REFUSALS = 32

/** Remembers why links were recently refused, so that a diagnosis can name the cause of an absence. */
export class RefusalLog {
  /** The last refusal of each peer, oldest first. It is removed when that peer links, or beyond `MAX_REFUSALS`. */
  private readonly latest = new Map<string, { readonly refusal: LastingRefusal; readonly atMs: number }>()

  constructor(private readonly clock: Clock) {}

  /** Ignores a reason that passes by itself. Returns whether a lasting refusal has just begun. */
  note(given: Omit<LastingRefusal, 'reason'> & { readonly reason: RefusalReason | 'certificate' }): boolean {
    const reason = LASTING_REASONS.find((lasting) => lasting === given.reason)
    if (reason === undefined) return false
    // Unnamed incoming connections share an entry, so strangers cannot push the servers' entries out.
    const key = given.serverId || given.dialled || reason
    const before = this.latest.get(key)
    this.latest.delete(key)
    this.latest.set(key, { refusal: { ...given, reason }, atMs: this.clock.monotonicMs() })
    if (this.latest.size > MAX_REFUSALS) this.latest.delete(this.latest.keys().next().value!)
    return before?.refusal.reason !== reason || before.atMs < this.clock.monotonicMs() - LASTS_MS
  }

  /**
   * Forgets the refusals of a server that is linked now, given its name and its addresses. It may also be the one whose
   * connections were refused unnamed, and any other is noted again when it next dials.
   */
  linked(...peers: readonly string[]): void {
    for (const peer of [...peers, ...LASTING_REASONS]) this.latest.delete(peer)
  }

  current(): LastingRefusal[] {
    const sinceMs = this.clock.monotonicMs() - LASTS_MS
    return [...this.latest.values()].flatMap(({ atMs, refusal }) => (atMs >= sinceMs ? [refusal] : []))
  }
}
