import { NoQuorumError } from '../../base/model/errors.js'
import { remember } from '../../base/util/remember.js'
import { type SaveParts, UNMET_MESH } from '../save-parts.js'

/** The most saves whose wait is remembered. The one that was asked for least recently is forgotten first. */
const MAX_WAITS = 65_536

interface WaitingLoad {
  readonly timeoutMs: number
  /**
   * Whether a player is waiting to be let in, and can try again. Any other load goes on past its timeout, because a game does not
   * open a chunk or the inventory of a playing player again after a failure.
   */
  readonly isLogin: boolean
}

/**
 * Times the loads of games in other processes while this server admits nobody yet. Such a game repeats its request for as long as the
 * answer is pending, so the node has to keep the time. A slow game looks like one that has given up and begun again, so a login
 * inherits the time of an abandoned one.
 */
export class StartWaits {
  /** When the load of each scope times out. */
  private readonly deadlinesMs = new Map<string, number>()

  constructor(private readonly parts: SaveParts) {}

  /** Returns whether the game has to ask again. @throws NoQuorumError once a login has waited for `timeoutMs` */
  mustWait(scope: string, { isLogin, timeoutMs }: WaitingLoad): boolean {
    const { awaitsStrongKeys, hasMetMesh, startEndsMs } = this.parts
    if (hasMetMesh() && !awaitsStrongKeys()) {
      this.deadlinesMs.clear()
      return false
    }
    // Every start has this wait, so the timeout begins only once the start is over (invariant F14).
    const untilMs = this.deadlinesMs.get(scope) ?? Math.max(this.nowMs(), startEndsMs) + timeoutMs
    remember(this.deadlinesMs, scope, untilMs, MAX_WAITS)
    const error = isLogin && this.problemOf(scope)
    if (!error) return true
    this.deadlinesMs.delete(scope)
    throw error
  }

  /** The error that has the remedy, once the load of this scope has waited for its timeout. */
  problemOf(scope: string): Error | undefined {
    const untilMs = this.deadlinesMs.get(scope)
    if (untilMs === undefined || this.nowMs() < untilMs) return undefined
    // A NotRunningError would fail the whole request, which a client repeats without end.
    return this.parts.hasMetMesh() ? this.parts.noStrongKeys() : new NoQuorumError(UNMET_MESH)
  }

  private nowMs(): number {
    return this.parts.host.environment.clock.monotonicMs()
  }
}
