import { FrameError } from '../../base/model/errors.js'
import { serverOfReplica } from '../../base/model/identity.js'
import type { Logger } from '../../base/model/logger.js'
import type { Clock } from '../../base/ports/environment.js'
import { isViolation, type RejectionReason } from '../raft/admission.js'
import type { Message } from '../raft/messages.js'

/** A reason is logged at most this often; all are counted in `RaftStatus.rejections`. */
const LOG_INTERVAL_MS = 10_000

/**
 * Decides what happens after the Raft core has rejected a message. If no race can explain the message and it came
 * directly from its author, the link is closed. Otherwise the message is only dropped. Typical races are a sender
 * that was a member or the leader until a moment ago, and one that counts on entries that this member lost when its
 * disk was restored.
 */
export class RejectedMessages {
  /** When each reason was last logged, with one row for each. */
  readonly #loggedMs = new Map<RejectionReason, number>()

  constructor(
    private readonly logger: Logger,
    private readonly clock: Clock,
  ) {}

  /** @throws FrameError if the link to `server`, over which the message came, must be closed */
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
