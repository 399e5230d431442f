import {
  earliestLogoutMs,
  type Login,
  type Openings,
  printOpenings,
  withLogin,
  withLogout,
} from '../core/openings.js'
import { dealsSinceOf, openingsOfSave, type SupportFacts } from '../core/save-envelope.js'
import { numberOfOpenings, type SaveNumber } from '../core/save-number.js'
import type { LoadedSave } from '../handover/save-loader.js'
import type { SaveParts } from '../save-parts.js'

/** The wall clock may drift this far behind the monotonic one between two snapshots before it counts as set back. */
const MAX_DRIFT_MS = 250

/**
 * Maintains the fields of a player's save that an operator's restore needs: which servers have opened it, and since
 * when the ledger has all its deals. The save of a chunk has only its latest opening, for the sake of its number.
 */
export class SupportNotes {
  private facts: SupportFacts = {}
  private openings: Openings | undefined
  private dealsSince: number | undefined
  /** What the session's opening was made from, until the logout. */
  private start: { before: Openings | undefined; login: Login } | undefined
  /** Both clocks at the latest snapshot, or else at the login. */
  private reading = { wallMs: 0, monotonicMs: 0 }
  /** The logout is dated no earlier than this, because lines from before a step back may have such times. */
  private latestMs = 0

  constructor(
    private readonly parts: Pick<SaveParts, 'host' | 'outdated' | 'recorder' | 'replica' | 'serverId'>,
    private readonly session: string,
    private readonly player: { readonly identityComponent: string | undefined } | undefined,
  ) {}

  get number(): SaveNumber | undefined {
    return numberOfOpenings(this.openings)
  }

  /** Returns the fields for a snapshot that is taken now. */
  currentFacts(): SupportFacts {
    this.followClock()
    return this.facts
  }

  loaded({ mark, state }: LoadedSave): void {
    const { host, outdated, recorder, replica, serverId } = this.parts
    // An older copy of a save knows nothing of the sessions that have followed it.
    const before = mark && outdated.has(mark) ? undefined : openingsOfSave({ mark, state })
    const { clock } = host.environment
    const login = { serverId, replica: replica(), session: this.session, nowMs: clock.wallMs() }
    this.start = { before, login }
    this.reading = { wallMs: login.nowMs, monotonicMs: clock.monotonicMs() }
    this.latestMs = earliestLogoutMs(before, login)
    const openings = withLogin(before, login)
    const inherited = openings.id === before?.id ? dealsSinceOf(state) : undefined
    this.dealsSince = this.player && recorder && (inherited ?? openings.entries.at(-1)!.number)
    this.note(openings)
  }

  /** Records that the ledger will lack a deal of this session. */
  missedDeal(): void {
    this.dealsSince = undefined
    if (this.openings) this.note(this.openings)
  }

  /** Records the time of the logout, after which the session moves nothing. */
  ended(): void {
    this.followClock()
    this.start = undefined
    this.latestMs = Math.max(this.latestMs, this.parts.host.environment.clock.wallMs())
    if (this.openings) this.note(withLogout(this.openings, this.latestMs))
  }

  /**
   * The session's opening must span the times of all its lines in the ledger, so it widens if the clock has been set back since
   * the previous reading. An overlap with an earlier opening begins a new list.
   */
  private followClock(): void {
    const { reading: previous, start } = this
    if (!start) return
    const { clock } = this.parts.host.environment
    // With the clocks read in this order, a stall between two reads cannot look like a step back.
    const elapsedMs = clock.monotonicMs() - previous.monotonicMs
    this.reading = { wallMs: clock.wallMs(), monotonicMs: clock.monotonicMs() }
    const earliestMs = this.reading.wallMs - elapsedMs
    // The comparison with the login catches small steps that add up.
    const stepMs = Math.max(previous.wallMs - earliestMs, start.login.nowMs - this.reading.wallMs)
    if (stepMs <= MAX_DRIFT_MS) return
    this.latestMs = Math.max(this.latestMs, previous.wallMs + elapsedMs)
    if (earliestMs >= start.login.nowMs) return
    start.login = { ...start.login, nowMs: earliestMs }
    const openings = withLogin(start.before, start.login)
    if (openings.id !== this.openings?.id) this.dealsSince &&= openings.entries.at(-1)!.number
    this.note(openings)
  }

  /** Rebuilds `facts`. `openedBy` comes last, so that a store can leave it out when it compares two saves. */
  private note(openings: Openings): void {
    const { dealsSince, player } = this
    const identityComponent = player?.identityComponent
    this.openings = openings
    this.facts = {
      ...(identityComponent && { identityComponent }),
      ...(dealsSince !== undefined && { dealsSince }),
      openedBy: printOpenings(player ? openings : { ...openings, entries: openings.entries.slice(-1) }),
    }
  }
}
