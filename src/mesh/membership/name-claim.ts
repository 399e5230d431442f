import type { ReplicaId } from '../../base/model/identity.js'
import type { Logger } from '../../base/model/logger.js'
import type { Scheduler } from '../../base/ports/environment.js'

/** Evidence from links and peers that another process is using this server's name. */
export interface DuplicateServerCheck {
  /** The later incarnation of this server that peers know; undefined: this server writes as the latest. */
  later(): ReplicaId | undefined
  /** A live process is heard from within this time. */
  readonly listenMs: number
  /** The newest heartbeat of a later incarnation of this server. Each new heartbeat is a different object. */
  lastHeartbeat(): object | undefined
  /** Whether silence is meaningful: this server has a link, or the mesh has no other member. */
  canHear(): boolean
  /** Closes all links and opens none for `forMs`. */
  giveWay(forMs: number): void
}

export interface NameClaimOptions {
  readonly duplicateCheck: DuplicateServerCheck
  readonly scheduler: Pick<Scheduler, 'after'>
  readonly logger: Logger
  /**
   * Called when no other process uses the name. This server then takes an incarnation later than `rival`, whose
   * process may still return.
   */
  readonly onFree: (rival: ReplicaId) => void
}

/**
 * How long this server stays disconnected, so that peers can find the other process and an operator can see the
 * error.
 */
const GIVE_WAY_MS = 30_000

/**
 * Resolves the case in which peers know a later incarnation of this server.
 *
 * If that incarnation's process is gone, this server takes an even later incarnation. If it is alive, two processes
 * share one name, for example because a data directory was copied. This process then disconnects and checks again
 * periodically. Taking a later incarnation would make the other process do the same, without end.
 */
export class NameClaim {
  private isContested = false
  /** Whether the last check found another live process with this name. */
  hasRival = false

  constructor(private readonly options: NameClaimOptions) {}

  contest(): void {
    if (this.isContested) return
    this.isContested = true
    this.listen()
  }

  /**
   * Listens for two periods. During the first, peers may still relay old heartbeats of a dead process. A newer
   * heartbeat during the second proves that the process is alive.
   */
  private listen(): void {
    const { duplicateCheck, scheduler } = this.options
    const { listenMs } = duplicateCheck
    scheduler.after(listenMs, () => {
      const before = duplicateCheck.lastHeartbeat()
      scheduler.after(listenMs, () => this.decide(duplicateCheck.lastHeartbeat() !== before))
    })
  }

  private decide(hasRival: boolean): void {
    const { logger, onFree, duplicateCheck, scheduler } = this.options
    const later = duplicateCheck.later()
    this.isContested = later !== undefined
    this.hasRival = this.isContested && hasRival
    if (later === undefined) return
    if (hasRival) {
      logger.error(
        {},
        'another process has the name of this server, so this one is disconnecting from the mesh. Stop one of them',
      )
      duplicateCheck.giveWay(GIVE_WAY_MS)
      scheduler.after(GIVE_WAY_MS, () => this.listen())
    } else if (duplicateCheck.canHear()) {
      this.isContested = false
      onFree(later)
    } else this.listen()
  }
}
