import { NoQuorumError } from '../../base/model/errors.js'
import { remember } from '../../base/util/remember.js'
import { type SaveParts, UNMET_MESH } from '../save-parts.js'

/** The most saves whose wait is remembered. The one that was asked for least recently is forgotten first. */
const MAX_WAITS = 65_536
/** A game asks several times a second, so a request after such a pause is that of another login. */
const GIVEN_UP_MS = 5_000

/**
 * Limits how long the logins of games in other processes wait for a server that admits nobody yet. Such a game repeats its request for as long
 * as the answer is pending, so the node has to keep the time.
 */
export class StartWaits {
  private readonly waits = new Map<string, { readonly untilMs: number; readonly askedMs: number }>()

  constructor(private readonly parts: SaveParts) {}

  /** Returns whether the login has to ask again. @throws NoQuorumError once it has waited for `timeoutMs` */
  mustWait(scope: string, timeoutMs: number): boolean {
    const { awaitsStrongKeys, hasMetMesh, host, noStrongKeys, startEndsMs } = this.parts
    if (hasMetMesh() && !awaitsStrongKeys()) {
      this.waits.clear()
      return false
    }
    const nowMs = host.environment.clock.monotonicMs()
    const known = this.waits.get(scope)
    // Every start has this wait, so the timeout begins only once the start is over (invariant F14).
    const untilMs =
      known && nowMs - known.askedMs < GIVEN_UP_MS ? known.untilMs : Math.max(nowMs, startEndsMs) + timeoutMs
    remember(this.waits, scope, { untilMs, askedMs: nowMs }, MAX_WAITS)
    // A NotRunningError would fail the whole request, which a client repeats without end.
    const error = nowMs >= untilMs && (hasMetMesh() ? noStrongKeys() : new NoQuorumError(UNMET_MESH))
    if (!error) return true
    this.waits.delete(scope)
    throw error
  }
}
