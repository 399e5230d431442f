import { InvalidArgumentError, SiloMeshError } from '../../base/model/errors.js'
import type { Logger } from '../../base/model/logger.js'
import type { RequestedCopy } from '../save-options.js'

/**
 * The most copies that wait for a save. Each uses one of the few marks (checkpoints) that the undo log keeps for a
 * session, and they must not evict the mark of a save in flight.
 */
const MAX_WAITING = 4
const MAX_REASON_LENGTH = 100

/** The session whose copies these are. */
export interface CopyingSession {
  readonly key: string
  readonly keepsEarlier: boolean
  /** Why no consistent snapshot can be taken at this moment, or undefined if one can. */
  readonly obstacleToCopy: string | undefined
  captureCopy(): Omit<RequestedCopy, 'reason'>
}

/** A reason may hold what players have typed, so a long one is truncated rather than refused. */
export function boundedReason(reason: string): string {
  if (reason.length <= MAX_REASON_LENGTH) return reason
  return `${reason.slice(0, MAX_REASON_LENGTH - 1).replace(/\p{Surrogate}$/u, '')}…`
}

/**
 * The snapshots that a game has asked to keep with `keepCopy()`. They go to the store with a later save, because only
 * that makes the moves before them final. A copy that was stored by itself could contain moves which a crash then
 * undoes.
 */
export class RequestedCopies {
  /** Oldest first. The list is replaced at each change, so a save can hold on to it. */
  waiting: readonly RequestedCopy[] = []
  private hasWarned = false

  constructor(
    private readonly session: CopyingSession,
    private readonly logger: Logger,
  ) {}

  /** Returns whether the copy was taken. @throws as `SaveSession.keepCopy` */
  request(reason: string): boolean {
    const { session, waiting } = this
    if (typeof reason !== 'string' || reason === '')
      throw new InvalidArgumentError("session.keepCopy: the reason must be a text, such as 'before a death'")
    if (!session.keepsEarlier)
      throw new InvalidArgumentError(
        `session.keepCopy: the store of ${session.key} keeps no earlier saves; use a store of this package with the option keepEarlier, and pass the contexts on if you wrap its read() and write()`,
      )
    if (session.obstacleToCopy) return this.decline(session.obstacleToCopy)
    if (waiting.length >= MAX_WAITING) return this.decline(`${MAX_WAITING} copies are waiting for a save`)
    try {
      this.waiting = [...waiting, { ...session.captureCopy(), reason: boundedReason(reason) }]
      return true
    } catch (error) {
      // A full disk must not fail the game's handler of a death, whereas a state that cannot be saved is the game's to mend.
      if (!(error instanceof SiloMeshError) || error instanceof InvalidArgumentError) throw error
      return this.decline(String(error))
    }
  }

  /** Forgets the copies that a stored save has included, perhaps under other marks. */
  stored(copies: readonly RequestedCopy[] = []): void {
    this.hasWarned = false
    if (copies.length > 0)
      this.waiting = this.waiting.filter(({ state }) => !copies.some((copy) => copy.state === state))
  }

  private decline(why: string): false {
    if (!this.hasWarned) this.logger.warn({ scope: this.session.key }, `keepCopy() has taken no copy: ${why}`)
    this.hasWarned = true
    return false
  }
}
