import { type Openings, printOpenings, withLogin, withLogout } from '../core/openings.js'
import { dealsSinceOf, openingsOf, type SupportFacts } from '../core/save-envelope.js'
import type { LoadedSave } from '../handover/save-loader.js'
import type { SaveParts } from '../save-parts.js'

/** The wall clock may drift this far behind the monotonic one in a session before it counts as set back. */
const MAX_DRIFT_MS = 250

/**
 * Maintains the fields of a player's save that an operator's restore needs: which servers have opened it, and since
 * when the ledger has all its deals.
 */
export class SupportNotes {
  facts: SupportFacts = {}
  private openings: Openings | undefined
  private dealsSince: number | undefined
  /** How far the wall clock was ahead of the monotonic one at the login. */
  private clockOffsetMs = 0

  constructor(
    private readonly parts: Pick<SaveParts, 'host' | 'outdated' | 'recorder' | 'replica' | 'serverId'>,
    private readonly session: string,
    private readonly identityComponent: string | undefined,
  ) {}

  loaded({ mark, state }: LoadedSave): void {
    const { host, outdated, recorder, replica, serverId } = this.parts
    // An older copy of a save knows nothing of the sessions that have followed it.
    const before = mark && outdated.has(mark) ? undefined : openingsOf(state)
    const nowMs = host.environment.clock.wallMs()
    this.clockOffsetMs = nowMs - host.environment.clock.monotonicMs()
    const openings = withLogin(before, { serverId, replica: replica(), session: this.session, nowMs })
    const inherited = openings.id === before?.id ? dealsSinceOf(state) : undefined
    this.dealsSince = recorder && (inherited ?? openings.entries.at(-1)!.number)
    this.note(openings)
  }

  /** Records that the ledger will lack a deal of this session. */
  missedDeal(): void {
    this.dealsSince = undefined
    if (this.openings) this.note(this.openings)
  }

  /** Records the time of the logout, after which the session moves nothing. */
  ended(): void {
    if (!this.openings) return
    const { clock } = this.parts.host.environment
    const nowMs = clock.wallMs()
    // If the clock was set back during the session, its lines in the ledger have times later than the present.
    const byFormerClockMs = clock.monotonicMs() + this.clockOffsetMs
    this.note(withLogout(this.openings, byFormerClockMs - nowMs > MAX_DRIFT_MS ? byFormerClockMs : nowMs))
  }

  /** Rebuilds `facts`. `openedBy` comes last, so that a store can leave it out when it compares two saves. */
  private note(openings: Openings): void {
    const { dealsSince, identityComponent } = this
    this.openings = openings
    this.facts = {
      ...(identityComponent && { identityComponent }),
      ...(dealsSince !== undefined && { dealsSince }),
      openedBy: printOpenings(openings),
    }
  }
}
