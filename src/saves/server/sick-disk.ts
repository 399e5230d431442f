import { ScopeClosedError } from '../../base/model/errors.js'
import type { SaveParts } from '../save-parts.js'
import type { SessionDriver } from '../session/session-driver.js'
import type { SessionRegistry } from './session-registry.js'

/** A player who cannot be saved stays this long on a server that has stepped aside, in case its disk returns at once. */
export const UNSAVED_STAY_MS = 2_000

/**
 * Decides what a disk that cannot be written means for the sessions of a server. Those without an unsaved move store *stand-ins*,
 * which need no journal. A player who cannot must not play on beside them, because whatever he hands to a friend who is being saved
 * would exist twice once another server has taken his older save over.
 */
export class SickDisk {
  /** Whether the disk hangs on a server that has not stepped aside, and every player there can store stand-ins. */
  private canSaveAll = false

  constructor(
    private readonly parts: Pick<SaveParts, 'disk' | 'logger'>,
    private readonly sessions: SessionRegistry,
  ) {
    parts.disk.afterEachLook(() => this.look())
  }

  /** A logout also does without a disk that is merely slow, since the player is waiting for it on the next server. */
  needsStandIn({ state }: SessionDriver): boolean {
    const { health } = this.parts.disk
    if (state === 'closing' && health.isSlowerThanPeers) return true
    return health.isStuck || (this.canSaveAll && health.condition === 'hung')
  }

  private look(): void {
    const { asideMs, condition, isStuck } = this.parts.disk.health
    // A stall that other servers may share ends no session, so nobody is saved ahead of a player who has to wait.
    this.canSaveAll =
      !isStuck && condition === 'hung' && !this.unsaveable().some(({ scope }) => 'player' in scope)
    if (!isStuck || asideMs <= UNSAVED_STAY_MS) return
    // A save without take-over cannot be loaded elsewhere before this disk works, so its session loses nothing by waiting.
    for (const session of this.unsaveable().filter(({ policy }) => policy.allowsTakeOver)) {
      if (session.isOpen && !session.isLent) this.sendAway(session)
      else if (session.state === 'closing' && session.isWanted) this.giveUp(session)
    }
  }

  private unsaveable(): SessionDriver[] {
    return [...this.sessions.all.values()].filter(
      ({ isOpen, standIns, state }) => (isOpen || state === 'closing') && !standIns.arePossible,
    )
  }

  /** The last save stays in memory, and is still stored if the disk returns before the player logs in elsewhere. */
  private sendAway(session: SessionDriver): void {
    const reason = this.reasonFor(session)
    this.parts.logger.warn({ scope: session.key }, reason.message)
    void session.closeUnattended(reason)
  }

  private giveUp(session: SessionDriver): void {
    const reason = this.reasonFor(session)
    this.parts.logger.warn(
      { scope: session.key },
      `${session.key} goes on from an earlier save on another server, because ${this.parts.disk.problem}`,
    )
    session.reportOutflow('the disk has kept a last save from being stored')
    session.schedule.gaveUp(reason)
    session.end(reason)
  }

  private reasonFor({ key }: SessionDriver): ScopeClosedError {
    const { disk } = this.parts
    return new ScopeClosedError(
      `the save session of ${key} has ended: it cannot be saved, because ${disk.problem}. Log in on another server`,
      { cause: disk.error() },
    )
  }
}
