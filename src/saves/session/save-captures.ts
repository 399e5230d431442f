import { type NextSave, nextSave } from '../core/session-machine.js'
import type { SaveParts } from '../save-parts.js'
import type { CapturedSave } from '../writing/save-writer.js'
import { type CopyingSession, RequestedCopies } from './requested-copies.js'
import type { SessionDriver } from './session-driver.js'
import { type Capture, leftOpen, type Snapshot } from './session-snapshots.js'

type CapturingSession = Pick<
  SessionDriver,
  | 'collectCompensations'
  | 'failures'
  | 'handle'
  | 'inventory'
  | 'isInsideRun'
  | 'isOpen'
  | 'isTied'
  | 'key'
  | 'letGoOfState'
  | 'machine'
  | 'member'
  | 'options'
  | 'policy'
  | 'requireNotEnded'
  | 'schedule'
  | 'snapshots'
  | 'standIns'
  | 'stores'
>

/**
 * Provides what a session's next save stores, by the rules of `../core/session-machine.ts`: a snapshot of the live state, or
 * the one that a logout or a backup has taken earlier. A *capture* is a snapshot with its *mark*, a position in the undo log.
 * Nothing here waits, so no operation can fall between the two.
 */
export class SaveCaptures implements CopyingSession {
  private readonly copies: RequestedCopies
  private suspectsTakeOver = false

  constructor(
    private readonly parts: Pick<SaveParts, 'logger' | 'moveGate'>,
    private readonly session: CapturingSession,
    /** Is called before each snapshot of the live state. */
    private readonly onSnapshot: () => void,
  ) {
    this.copies = new RequestedCopies(this, parts.logger)
  }

  get key(): string {
    return this.session.key
  }

  /** Makes the next autosave write although nothing has changed, since only a write shows that the save has been taken over. */
  suspectTakeOver(): void {
    if (this.session.policy.allowsTakeOver) this.suspectsTakeOver = true
  }

  /** Whether the stored save is known to equal the live state. */
  isSaved(): boolean {
    const { session } = this
    return (
      !session.isTied && !session.isInsideRun && !this.suspectsTakeOver && session.snapshots.isUnchanged()
    )
  }

  nextSave(isLast: boolean): NextSave<Capture> {
    const { session } = this
    return nextSave(session.machine, {
      isLast,
      isTied: session.isTied,
      isGateClosed: this.parts.moveGate.isClosed,
    })
  }

  /**
   * Returns undefined if the save has to wait. Only a save whose turn has come can be a *stand-in*, which reuses an earlier mark,
   * because the commit of a save ahead of it would drop that mark.
   */
  captureNext(isLast: boolean): Capture | 'tied' | undefined {
    const next = this.nextSave(isLast)
    switch (next.kind) {
      case 'held':
        return undefined
      case 'tied':
        return 'tied'
      case 'pinned':
        this.session.handle({ kind: 'unpinned', by: next.by })
        return next.save
      case 'live':
        return this.mark(this.takeSnapshot(false), { mayStandIn: true })
      case 'due':
        this.captureLast({ mayStandIn: true })
        return this.captureNext(isLast)
      case 'marked':
        return next.save
      case 'failed':
        throw next.error
    }
  }

  /** Takes the last snapshot unless it has been taken, and gives it a new mark. */
  captureLast({ mayStandIn = false } = {}): Extract<NextSave<Capture>, { kind: 'marked' | 'failed' }> {
    const { session } = this
    try {
      const snapshot = session.machine.logout?.snapshot ?? this.takeLastSnapshot()
      session.handle({ kind: 'last-taken', snapshot })
      const save = this.mark(session.member?.isInGroup ? leftOpen(snapshot) : snapshot, { mayStandIn })
      session.handle({ kind: 'last-marked', save })
      return { kind: 'marked', save }
    } catch (error) {
      session.handle({ kind: 'last-failed', error })
      return { kind: 'failed', error }
    } finally {
      session.letGoOfState()
    }
  }

  /**
   * Retries a failed last snapshot once after `onSaveFailed`, in which the game may repair the state. The player would
   * otherwise lose everything since the last save.
   */
  private takeLastSnapshot(): Snapshot {
    const { session } = this
    try {
      return this.takeSnapshot(true)
    } catch (error) {
      if (!session.options.onSaveFailed) throw error
      session.schedule.failed(error, true)
      return this.takeSnapshot(true)
    }
  }

  takeSnapshot(isLast: boolean): Snapshot {
    const { session } = this
    session.requireNotEnded()
    this.onSnapshot()
    this.suspectsTakeOver = false
    session.collectCompensations()
    const copies = this.copies.waiting
    try {
      return session.snapshots.take({
        isLast,
        ...(copies.length > 0 && { copies }),
      })
    } catch (error) {
      session.failures.snapshotFailed(error)
      throw error
    }
  }

  /**
   * Gives a snapshot its mark. No operation may fall between the two, so call this in the snapshot's turn unless the
   * scope is fenced.
   */
  mark(snapshot: Snapshot, { mayStandIn = false } = {}): Capture {
    const { session } = this
    const isStandIn = mayStandIn && snapshot.isSettled && session.standIns.areDue
    const save = isStandIn ? session.snapshots.standIn(snapshot) : session.snapshots.mark(snapshot)
    session.schedule.captured()
    return save
  }

  stored({ moment }: CapturedSave): void {
    this.copies.stored(moment?.copies)
  }

  keepCopy(reason: string): boolean {
    const isTaken = this.copies.request(reason)
    if (isTaken) this.session.schedule.saveSoon()
    return isTaken
  }

  get keepsEarlier(): boolean {
    return this.session.stores?.at(-1)?.keepsEarlier === true
  }

  /** An awaited move is no obstacle, since it changes the storage and the inventory in one turn. */
  get obstacleToCopy(): string | undefined {
    const { session } = this
    if (!session.isOpen) return 'the session is ending'
    if (session.isInsideRun) return 'a session.run() is in flight'
    return session.inventory.isMoving ? 'a method of the inventory has called it' : undefined
  }

  captureCopy(): ReturnType<CopyingSession['captureCopy']> {
    const { session } = this
    session.collectCompensations()
    return session.snapshots.copy()
  }
}
