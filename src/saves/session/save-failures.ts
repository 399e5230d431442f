import { SaveStateRefusedError } from '../../base/model/errors.js'
import { isOver } from '../core/session-machine.js'
import type { SaveParts } from '../save-parts.js'
import { RefusedState } from '../writing/refused-state.js'
import type { SessionDriver, SessionEvents } from './session-driver.js'

type FailingSession = Pick<
  SessionDriver,
  | 'closeUnattended'
  | 'hasUnsavedInsertions'
  | 'isOpen'
  | 'isTied'
  | 'key'
  | 'lastingServer'
  | 'schedule'
  | 'state'
>

/**
 * Follows the failures of one session's saves, reports them to the server, and decides when they end the session. Nobody
 * else may take its unsaved insertions, and it is *tied* to others while a deal is not stored.
 */
export class SaveFailures {
  private readonly refused = new RefusedState()
  /** Whether the saves fail or are overdue, as far as `SaveOutage` has heard. */
  private isBehind = false

  constructor(
    private readonly parts: Pick<SaveParts, 'host'>,
    private readonly session: FailingSession,
    private readonly events: Pick<SessionEvents, 'outage' | 'saveFailed'>,
  ) {}

  /** Whether the session's saves fail or are overdue. */
  get isFailing(): boolean {
    const { session } = this
    return session.isOpen ? session.schedule.isFailing || session.state === 'overdue' : this.isBehind
  }

  /** Saves although nothing has changed, to show whether the store works. Returns false if this session could not tell. */
  testStore(): boolean {
    const { session } = this
    if (!session.isOpen || this.isBehind) return false
    session.schedule.saveSoon()
    return true
  }

  /** Records that a write has failed, or that a move has been unsaved for too long. */
  fellBehind(problem: string): void {
    const { session } = this
    if (isOver(session.state)) return
    const { outage } = this.events
    const isNews = !this.isBehind
    this.isBehind = true
    if (session.lastingServer?.isLacking) outage?.lacksLastingServer()
    else if (isNews) outage?.beganToFail(session.key, problem)
  }

  saveFailed(error: unknown): void {
    const { session } = this
    if (session.isOpen) session.schedule.failed(error, false)
    this.fellBehind(`saving fails with ${String(error)}`)
    this.events.saveFailed()
    // For a tied session, `SaveGroups` decides when failures end it.
    if (session.isOpen && !session.isTied) this.endIfRefused(error)
  }

  snapshotFailed(error: unknown): void {
    this.refused.snapshotFailed(error)
  }

  stored(): void {
    this.isBehind = false
    this.events.outage?.stored()
  }

  /** A save is stored, or the live state has returned to the stored one. */
  recovered(): void {
    this.refused.stored()
  }

  private endIfRefused(error: unknown): void {
    const { session } = this
    const verdict = this.judgeRefusal(error)
    if (verdict === 'repairable') session.schedule.saveSoon()
    else if (verdict === 'permanent')
      void session.closeUnattended(new SaveStateRefusedError(session.key, error))
  }

  /** Whether the last save must not be retried after this error, because the unsaved insertion would stay out of reach for ever. */
  shouldAbandonLastSave(error: unknown): boolean {
    return this.session.hasUnsavedInsertions && this.judgeRefusal(error) === 'permanent'
  }

  private judgeRefusal(error: unknown): ReturnType<RefusedState['judge']> {
    return this.refused.judge(
      error,
      this.parts.host.environment.clock.monotonicMs(),
      this.session.hasUnsavedInsertions,
    )
  }
}
