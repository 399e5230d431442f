import { ConflictError, SaveCallbackError, SaveGroupEndedError } from '../../base/model/errors.js'
import { isOver } from '../core/session-machine.js'
import { membersOf, type Tie, Ties } from '../core/ties.js'
import type { SaveParts } from '../save-parts.js'
import type { SessionDriver } from '../session/session-driver.js'
import { RETRY_MS } from '../writing/save-schedule.js'
import { CutWriter } from './cut-writer.js'
import { type CutSave, GroupMember, type MemberHost, type PreparedCutSave } from './group-member.js'
import type { JointSave } from './joint-store.js'

/**
 * A group that waits for its snapshots pauses new operations for as long as it has waited so far, within these bounds.
 * The pause must end, because a paused operation may be part of another member's `run`, which would deadlock the group.
 */
const MIN_PAUSE_MS = 100
const MAX_PAUSE_MS = 5_000

type Group = Tie<GroupMember>

/**
 * Drives `core/ties.ts` for the sessions of one server.
 *
 * A *deal* moves items between saves, and *ties* their sessions into a *group*. This class takes the group's snapshots
 * in one turn, which makes a *cut*, and has the cut stored atomically. If that is impossible, it ends all the sessions.
 * A busy server takes its cuts at the next *beat*, its delayed group commit.
 */
export class SaveGroups implements MemberHost {
  readonly ties = new Ties<GroupMember>()
  /** Whether the snapshots of a cut are being taken, during which `together` refuses deals. */
  isCapturing = false
  /** The writer of each cut, until the cut is stored, reopened or aborted. */
  private readonly writers = new Map<Group, CutWriter>()
  /** The sessions that have made a deal, until they end. */
  private readonly members = new Set<GroupMember>()
  private readonly scheduled = new Set<'turn' | 'beat'>()
  private resavedAtMs = Number.NEGATIVE_INFINITY
  private isEndingAll = false
  /** Whether the game has ever asked this process for a deal. */
  private isUsed = false

  constructor(
    private readonly parts: SaveParts,
    private readonly sessions: () => Iterable<SessionDriver>,
  ) {}

  memberOf(session: SessionDriver, joint: JointSave): GroupMember {
    if (!this.isUsed) {
      this.isUsed = true
      for (const each of this.sessions()) if (each.schedule.isFailing) this.saveFailed(each)
    }
    session.member ??= new GroupMember(this.parts, this, session, joint)
    this.members.add(session.member)
    return session.member
  }

  tie(members: readonly GroupMember[]): void {
    this.ties.tie(members, this.nowMs())
    this.parts.beat.playerMoved()
    this.scheduleCutsAtBeat()
  }

  /** Ends the sessions of a deal that must not be stored, and all that are tied to them. */
  failDeal(sessions: readonly SessionDriver[], cause: unknown): void {
    for (const session of sessions) {
      if (isOver(session.state) || session.member?.abortError) continue
      if (session.member?.isTied) this.abortGroup(session.member, 'failed-deal', cause)
      else this.giveUp([session], new SaveGroupEndedError('failed-deal', session.key, cause))()
    }
  }

  hurry(): void {
    this.scheduleCuts('turn', (review) => this.parts.host.environment.scheduler.soon(review))
  }

  /**
   * Retries a failed save promptly, because the session's deals are refused until one succeeds. A tied session's cut
   * has its own retries.
   */
  saveFailed({ isOpen, member, schedule }: SessionDriver): void {
    if (this.isUsed && isOpen && !member?.isTied) schedule.saveSoon()
  }

  /** Saves all members again. The save that the store has lost may have been part of a cut, whose other saves are then lost too. */
  storeLostSave(): void {
    // Each of the new saves may report the same loss, which must not cause yet another round.
    if (this.nowMs() < this.resavedAtMs + RETRY_MS) return
    this.resavedAtMs = this.nowMs()
    for (const { session } of this.members) if (session.isOpen) session.schedule.saveSoon()
  }

  /** Calls a function that ends every session for a reason of its own, so that none is said to have ended with its group. */
  endingAll(endAll: () => void): void {
    this.isEndingAll = true
    try {
      endAll()
    } finally {
      this.isEndingAll = false
    }
  }

  ended(member: GroupMember, reason: unknown): (() => void) | undefined {
    this.members.delete(member)
    return member.isTied && !member.abortError ? this.abortTies(member, 'partner-ended', reason) : undefined
  }

  private scheduleCutsAtBeat(): void {
    const { beat } = this.parts
    if (beat.isBusy) this.scheduleCuts('beat', (review) => void beat.next('own').then(review))
    else this.hurry()
  }

  private scheduleCuts(when: 'turn' | 'beat', plan: (review: () => void) => void): void {
    if (this.scheduled.has(when)) return
    this.scheduled.add(when)
    plan(() => {
      this.scheduled.delete(when)
      for (const group of this.ties.groups) this.cutIfReady(group)
    })
  }

  private cutIfReady(group: Group): void {
    const members = [...group.members]
    const nowMs = this.nowMs()
    if (!this.ties.mayCut(group)) return
    const [stuck] = members.filter((member) => member.isStuck(nowMs))
    if (members.some(({ isPaused }) => isPaused)) return
    // A backup has stopped waiting for this group, and nothing may reach the store until it has its copy.
    if (this.parts.moveGate.isClosed) this.pause(group)
    else if (members.every(({ session }) => session.gate.allowsSnapshot)) this.cut(group)
    else {
      const limitMs = Math.min(Math.max(nowMs - group.sinceMs, MIN_PAUSE_MS), MAX_PAUSE_MS)
      for (const { session } of members) session.gate.pauseOperations(limitMs, () => this.hurry())
      if (stuck) this.cannotSave(group, stuck, stuck.stuckError())
    }
  }

  private cut(group: Group): void {
    for (const { session } of group.members) session.gate.resumeOperations()
    const cutSaves = this.capture(group)
    if (!cutSaves) return
    const cut = this.ties.cut(group)
    for (const cutSave of cutSaves) cutSave.member.onCutTaken(cutSave)
    const writer = new CutWriter(this.parts, cutSaves)
    this.writers.set(cut, writer)
    if (this.ties.maySend(cut)) writer.proceed()
    this.store(cut, writer).catch((error: unknown) => this.abortGroup(cutSaves[0]!.member, 'rejected', error))
  }

  private capture(group: Group): CutSave[] | undefined {
    const prepared = this.takeSnapshots(group)
    if ('failedMember' in prepared) {
      this.cannotSave(group, prepared.failedMember, prepared.error)
      return undefined
    }
    try {
      return prepared.map(({ mark }) => mark())
    } catch (error) {
      this.fail([group], error)
      this.pause(group)
      return undefined
    }
  }

  /** Calls the game's `snapshot` for every member. Nothing is recorded yet, so a failure needs no cleanup. */
  private takeSnapshots({
    members,
  }: Group): PreparedCutSave[] | { failedMember: GroupMember; error: unknown } {
    const prepared: PreparedCutSave[] = []
    for (const member of members) {
      this.isCapturing = true
      try {
        prepared.push(member.prepare())
      } catch (error) {
        return { failedMember: member, error }
      } finally {
        this.isCapturing = false
      }
    }
    // The callback of a later member may have changed an earlier one.
    const failedMember = prepared.find(({ isOutdated }) => isOutdated())?.member
    if (!failedMember) return prepared
    const error = new ConflictError(
      `saving a state must not move items of ${failedMember.session.key}, or close that session`,
    )
    return { failedMember, error }
  }

  private async store(cut: Group, writer: CutWriter): Promise<void> {
    try {
      await writer.prepare()
    } catch (error) {
      if (!writer.isCancelled) this.reopen(cut, error)
      return
    }
    await writer.write((error) => this.fail(this.ties.withDependents(cut), error))
    if (writer.isCancelled) return
    this.writers.delete(cut)
    this.ties.remove(cut)
    for (const cutSave of writer.cutSaves) cutSave.member.onCutStored(cutSave)
    for (const next of new Set([...cut.members].flatMap((member) => this.ties.of(member)[0] ?? [])))
      if (this.ties.maySend(next)) this.writers.get(next)?.proceed()
    const following = membersOf([...this.ties.groups])
    if ([...following].some(({ session }) => session.queue.isSaveAwaited)) this.hurry()
    else if (following.size > 0) this.scheduleCutsAtBeat()
  }

  /** Turns a cut and all later ones back into one group, because the journal could not record the checkpoints of its snapshots. */
  private reopen(cut: Group, error: unknown): void {
    const ties = this.ties.withDependents(cut)
    for (const tie of ties) this.cancel(tie)
    this.ties.merge(ties)
    for (const member of membersOf(ties)) member.onCutReopened(error)
    this.fail(ties, error)
    this.pause(cut)
  }

  private cannotSave(group: Group, failedMember: GroupMember, cause: unknown): void {
    if (!failedMember.awaitsRepair(this.nowMs())) {
      this.abortGroup(failedMember, 'unsaveable', cause)
      return
    }
    const error = new SaveCallbackError(
      `not saved yet, because a deal ties this save to that of ${failedMember.session.key}, which fails with ${String(cause)}`,
      { cause },
    )
    this.alertOnce([failedMember], cause)
    for (const member of group.members) member.onAttemptFailed(member === failedMember ? cause : error)
    this.pause(group)
  }

  private fail(ties: readonly Group[], error: unknown): void {
    const members = [...membersOf(ties)]
    this.alertOnce(members, error)
    for (const member of members) member.onAttemptFailed(error)
  }

  private alertOnce(members: readonly GroupMember[], error: unknown): void {
    if (members.some(({ session }) => session.schedule.isFailing)) return
    const scope = members[0]!.session.key
    this.parts.alert({ scope, error }, `a deal of ${scope} is not stored yet: ${String(error)}`)
  }

  private pause({ members }: Group): void {
    for (const member of members) member.isPaused = true
    this.parts.host.environment.scheduler.after(RETRY_MS, () => {
      for (const member of members) member.isPaused = false
      this.hurry()
    })
  }

  /** Ends all sessions that are connected with the origin. For their saves, that is a crash of this server. */
  private abortGroup(origin: GroupMember, reason: SaveGroupEndedError['reason'], cause: unknown): void {
    this.abortTies(origin, reason, cause)()
  }

  /** Discards the ties of all sessions that are connected with the origin, and returns the function that ends those sessions. */
  private abortTies(origin: GroupMember, reason: SaveGroupEndedError['reason'], cause: unknown): () => void {
    const ties = this.ties.connectedWith(origin)
    const members = [...membersOf(ties)]
    const error = this.isEndingAll
      ? (cause as Error)
      : new SaveGroupEndedError(reason, origin.session.key, cause)
    // The game reacts to the end of one session while the others are still open, and must not get to save or tie those.
    for (const member of members) member.abortError = error
    for (const tie of ties) {
      if (this.writers.get(tie)?.wasSent) for (const { session } of tie.members) session.onWriteAbandoned()
      this.cancel(tie)
      this.ties.remove(tie)
    }
    if (this.isEndingAll) return () => {}
    return this.giveUp(
      members.map(({ session }) => session),
      error,
    )
  }

  /** Reports that the sessions lose their last deals, and returns the function that ends them. */
  private giveUp(sessions: readonly SessionDriver[], error: Error): () => void {
    const scopes = sessions.map(({ key }) => key)
    this.parts.alert(
      { scopes, error },
      `${scopes.length} sessions end without their last deals: ${String(error.cause)}`,
    )
    for (const session of sessions) session.schedule.gaveUp(error)
    return () => {
      for (const session of sessions) session.end(error)
    }
  }

  private cancel(tie: Group): void {
    this.writers.get(tie)?.cancel()
    this.writers.delete(tie)
  }

  private nowMs(): number {
    return this.parts.host.environment.clock.monotonicMs()
  }
}
