import type { Clock } from '../../base/ports/environment.js'
import { remember } from '../../base/util/remember.js'
import type { Obstacle } from '../core/handover.js'
import { isFenced, processTagOf, type SaveMark } from '../core/save-mark.js'

/** The most saves whose wait is remembered. The one that a login has asked for least recently is forgotten first. */
const MAX_WAITS = 16_384
/** The most owners whose latest save is remembered. */
const MAX_OWNERS = 1_024

export interface OwnerPorts {
  readonly clock: Clock
  /** The time since a server's last heartbeat, or undefined if none has arrived. */
  silentMs(server: string): number | undefined
  /** See `PeerProcesses.hasEnded`. */
  hasProcessEnded(server: string, tag: string): boolean
}

/** The logins on this server that have waited for one stored mark. */
interface Wait {
  readonly mark: SaveMark
  readonly sinceMs: number
  readonly lastMs: number
  /** The owner has answered that it is closing the session, so the player has not played there since. */
  readonly isClosing: boolean
}

/**
 * Measures, across logins, how long an *owner*, the server that wrote a save, has failed to hand it over. That time
 * decides when a login may take the save over. Each save has a new *mark*, so a changed mark shows that the owner is
 * still saving.
 */
export class OwnerWatch {
  private readonly waits = new Map<string, Wait>()
  /** When each owner was last seen to store a save, which shows that it lives even if it is cut off. */
  private readonly savedMs = new Map<string, number>()
  private readonly startedMs: number

  constructor(private readonly ports: OwnerPorts) {
    this.startedMs = ports.clock.monotonicMs()
  }

  /**
   * Whether the mark's session is known to be over. A game in another process can outlive its node, so this is never
   * known of one.
   */
  hasEnded(mark: SaveMark): boolean {
    return (
      mark.kind === 'embedded' &&
      (isFenced(mark) || this.ports.hasProcessEnded(mark.owner, processTagOf(mark)))
    )
  }

  /** Records the mark that a login has read from the store. A new mark restarts the wait. */
  sawStored(scope: string, mark: SaveMark | undefined): void {
    const before = this.waits.get(scope)?.mark
    if (!before || before.text === mark?.text) return
    this.waits.delete(scope)
    if (mark?.owner === before.owner && !isFenced(mark))
      remember(this.savedMs, mark.owner, this.ports.clock.monotonicMs(), MAX_OWNERS)
  }

  /**
   * Restarts the wait after the store has failed a take-over too. The owner was then not at fault, and gets time to
   * store its last save.
   */
  resetWait(scope: string): void {
    this.waits.delete(scope)
  }

  /**
   * Records that a request, sent at `askedMs`, has brought no progress, and returns how long the owner has been
   * unresponsive.
   *
   * For a known owner, a gap of more than `maxGapMs` between two requests does not count, because the store may have
   * been away for the owner too. Such a gap also restarts a wait that the owner has never answered, since the player
   * may have played on there.
   */
  recordWait(mark: SaveMark, { reason }: Obstacle, askedMs: number, maxGapMs: number): number {
    const { scope } = mark.checkpoint
    const nowMs = this.ports.clock.monotonicMs()
    const before = this.waits.get(scope)
    const gapMs = askedMs - (before?.lastMs ?? askedMs)
    // Nothing but this wait measures the silence of an unknown server, so a gap counts as silence unless that server has saved in it.
    const hasSaved = (this.savedMs.get(mark.owner) ?? 0) > (before?.lastMs ?? askedMs)
    const isLongGap = gapMs > maxGapMs && (reason !== 'unknown' || hasSaved)
    const goesOn = before?.mark.text === mark.text && (before.isClosing || !isLongGap)
    const sinceMs = goesOn ? before.sinceMs + (isLongGap ? gapMs : 0) : askedMs
    const isClosing = reason === 'busy' || (goesOn && before.isClosing)
    remember(this.waits, scope, { mark, sinceMs, lastMs: nowMs, isClosing }, MAX_WAITS)

    // A server that this one has not heard of may have started a moment ago.
    if (reason === 'unknown') return nowMs - sinceMs
    const heardMs = nowMs - (this.ports.silentMs(mark.owner) ?? nowMs - this.startedMs)
    const silentSinceMs = Math.max(heardMs, this.savedMs.get(mark.owner) ?? heardMs)
    return nowMs - Math.min(sinceMs, silentSinceMs)
  }
}
