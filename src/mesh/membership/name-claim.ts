import type { ReplicaId } from '../../base/model/identity.js'
import type { Logger } from '../../base/model/logger.js'
import type { Scheduler } from '../../base/ports/environment.js'

/** What links and peers show of another process that has the name of this server. */
export interface Rivals {
  /** The later incarnation of this server that peers know; undefined: this server writes as the latest. */
  later(): ReplicaId | undefined
  /** A process that lives is heard within this time. */
  readonly listenMs: number
  /** The newest heartbeat of a later incarnation of this server; another object once a newer one has been heard. */
  lastSign(): object | undefined
  /** Linked, or nobody else belongs to the mesh: silence says something. */
  canHear(): boolean
  /** Closes all links, and opens none for so long. */
  giveWay(forMs: number): void
}

export interface NameClaimOptions {
  readonly rivals: Rivals
  readonly scheduler: Pick<Scheduler, 'after'>
  readonly logger: Logger
  /** Nobody else has the name now: this server takes a later incarnation than that one, whose process may return. */
  readonly onFree: (rival: ReplicaId) => void
}

/** So long peers have to find the other process, and an operator to read of it. */
const GIVE_WAY_MS = 30_000

/**
 * Peers know a later incarnation of this server. Either that one is gone, and this server becomes the later one. Or it lives:
 * two processes have one name, as after a copy of a data directory. Then this one leaves the mesh to the other, and tries
 * again from time to time. If it became the later one, the other would do the same, and so on for ever.
 */
export class NameClaim {
  private isContested = false
  /** When last looked for, another process with the name was alive. */
  hasRival = false

  constructor(private readonly options: NameClaimOptions) {}

  contest(): void {
    if (this.isContested) return
    this.isContested = true
    this.listen()
  }

  /** The first half brings what peers repeat of one that is gone. What is newer after the second half is alive. */
  private listen(): void {
    const { rivals, scheduler } = this.options
    const { listenMs } = rivals
    scheduler.after(listenMs, () => {
      const before = rivals.lastSign()
      scheduler.after(listenMs, () => this.decide(rivals.lastSign() !== before))
    })
  }

  private decide(hasRival: boolean): void {
    const { logger, onFree, rivals, scheduler } = this.options
    const later = rivals.later()
    this.isContested = later !== undefined
    this.hasRival = this.isContested && hasRival
    if (later === undefined) return
    if (hasRival) {
      logger.error(
        {},
        'another process has the name of this server, so this one is disconnecting from the mesh. Stop one of them',
      )
      rivals.giveWay(GIVE_WAY_MS)
      scheduler.after(GIVE_WAY_MS, () => this.listen())
    } else if (rivals.canHear()) {
      this.isContested = false
      onFree(later)
    } else this.listen()
  }
}
