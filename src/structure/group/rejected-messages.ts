import { FrameError } from '../../base/model/errors.js'
import { serverOfReplica } from '../../base/model/identity.js'
import type { Logger } from '../../base/model/logger.js'
import type { Clock } from '../../base/ports/environment.js'
import { isViolation, type RejectionReason } from '../raft/admission.js'
import type { Message } from '../raft/messages.js'

/** A reason is logged at most this often; all are counted in `RaftStatus.rejections`. */
const LOG_INTERVAL_MS = 10_000

/**
 * Decides what happens after the Raft core rejected a message. A message that no race explains ends the link to the
 * server that wrote it. All others are dropped, as is every message that another server passed on. Races explain a
 * sender that was removed, or led, until a moment ago. They also explain one that counts what this member held before
 * its disk went back.
 */
export class RejectedMessages {
  readonly #loggedMs = new Map<RejectionReason, number>()

  constructor(
    private readonly logger: Logger,
    private readonly clock: Clock,
  ) {}

  /** @throws FrameError when the link over which it came, the one to `server`, is to be closed */
  take(message: Message, reason: RejectionReason, server: string): void {
    const { from, type, term } = message
    const closes = isViolation(reason) && serverOfReplica(from) === server
    const nowMs = this.clock.monotonicMs()
    const loggedMs = this.#loggedMs.get(reason)
    if (closes || loggedMs === undefined || nowMs - loggedMs >= LOG_INTERVAL_MS) {
      this.#loggedMs.set(reason, nowMs)
      this.logger.warn({ from, type, term, reason, serverId: server }, 'a raft message was rejected')
    }
    if (closes) throw new FrameError(`raft message of type ${type} from ${from}: ${reason}`)
  }
}
