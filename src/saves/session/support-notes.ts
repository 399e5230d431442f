import { type Openings, printOpenings, withLogin, withLogout } from '../core/openings.js'
import { dealsSinceOf, openingsOf, type SupportFacts } from '../core/save-envelope.js'
import type { LoadedSave } from '../handover/save-loader.js'
import type { SaveParts } from '../save-parts.js'

/**
 * Maintains the fields of a player's save that an operator's restore needs: which servers have opened it, and since
 * when the ledger has all its deals.
 */
export class SupportNotes {
  facts: SupportFacts = {}
  private openings: Openings | undefined
  private dealsSince: number | undefined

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
    if (this.openings) this.note(withLogout(this.openings, this.parts.host.environment.clock.wallMs()))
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
