/**
 * A *deal* moves items between the saves of several sessions, which are then *tied* until it is stored. Tied sessions
 * form a *group* until their snapshots are taken. Those snapshots are a *cut*, which is stored atomically, and a *tie*
 * is either a group or a cut. Each snapshot gets a *mark*, its position in the undo log.
 */

import { NoLastingServerError, OverloadedError, SaveWriteStalledError } from '../../base/model/errors.js'
import type { PreparedItem } from '../../base/model/items/item-key.js'
import type { ScopedOperation } from '../../durable/checkpoints/scoped-operation.js'
import { isPassingDiskFault } from '../../durable/health/disk-watch.js'
import { REPAIR_MS, SHORT_REPAIR_MS } from '../core/cut-rules.js'
import { isOver } from '../core/session-machine.js'
import type { Ties } from '../core/ties.js'
import type { SaveParts } from '../save-parts.js'
import type { SessionDriver } from '../session/session-driver.js'
import type { Capture, Snapshot } from '../session/session-snapshots.js'
import type { JointSave } from './joint-store.js'
import { MachineAllowance } from './machine-allowance.js'

/** One session's save in a cut. */
export interface CutSave {
  readonly member: GroupMember
  readonly save: Capture
  readonly json: string
  /** The monotonic time of the first move that no earlier snapshot has. */
  readonly movedMs: number | undefined
}

/** A snapshot for a cut. The marks follow once all members have one, so that a failed attempt leaves none behind. */
export interface PreparedCutSave {
  readonly member: GroupMember
  /** Whether a callback of the game has moved the session's items, or closed the session, since this snapshot. */
  isOutdated(): boolean
  mark(): CutSave
}

/** What a member knows of the server's groups. */
export interface MemberHost {
  readonly ties: Ties<GroupMember>
  /** Takes the pending cuts without waiting for the next group commit, because a caller is waiting for one. */
  hurry(): void
  /** Returns the function that ends the member's partners, if it has any. */
  ended(member: GroupMember, reason: unknown): (() => void) | undefined
}

interface Deferred {
  readonly promise: Promise<void>
  resolve(): void
  reject(error: unknown): void
}

/** A session's side of its groups and cuts. The session gets it with its first deal, and keeps it. */
export class GroupMember {
  /** The size of the session's save when it joined its group. */
  bytes = 0
  /** Whether the member's group is waiting to retry after a failure. */
  isPaused = false
  /** Why the member's ties can never be stored. The session ends in the turn in which this is set. */
  abortError: Error | undefined
  /** The session's saves in the cuts that are not stored yet, oldest first. */
  private cutSaves: readonly CutSave[] = []
  /** The promises of `whenStored`, each at the index of its tie in `Ties.of`. */
  private readonly waiting: (Deferred | undefined)[] = []
  private unsaveableSinceMs: number | undefined
  private busySinceMs: number | undefined
  /** Whether an operation has followed the session's latest snapshot for a cut. */
  private hasMoved = false
  /** What the session's machines may put into storages, for each save that may be the stored one. */
  private allowances: readonly MachineAllowance[] = []

  constructor(
    private readonly parts: SaveParts,
    private readonly host: MemberHost,
    readonly session: SessionDriver,
    readonly joint: JointSave,
  ) {
    session.inventory.limitMachines((by, item) => this.storable(by, item))
  }

  get isTied(): boolean {
    return this.abortError !== undefined || this.host.ties.of(this).length > 0
  }

  get isInGroup(): boolean {
    return this.abortError !== undefined || this.host.ties.groupOf(this) !== undefined
  }

  /** The time of the session's oldest move in an unstored cut. */
  get movedMs(): number | undefined {
    return this.cutSaves.find(({ movedMs }) => movedMs !== undefined)?.movedMs
  }

  /**
   * Resolves when all present ties of the member are stored. It rejects when an attempt fails, although further
   * attempts follow.
   */
  whenStored(): Promise<void> {
    if (this.abortError) return Promise.reject(this.abortError)
    const last = this.host.ties.of(this).length - 1
    this.waiting[last] ??= newDeferred()
    return this.waiting[last].promise
  }

  hurry(): void {
    if (this.isInGroup) this.host.hurry()
  }

  /**
   * Delays a logout until the member's ties are stored, by the retry rules of a last save. In a long wait it calls
   * `onDelayed`, which makes `close` reject while the attempts go on.
   * @throws why the ties cannot be stored
   */
  async waitUntilUntied(onDelayed: (error: unknown) => void): Promise<void> {
    while (this.isTied) {
      try {
        await this.whenStored()
      } catch (error) {
        if (this.abortError) throw error
        const verdict = this.session.writer.cutFailed(error)
        if (verdict === 'give-up') throw error
        const isLong =
          error instanceof SaveWriteStalledError ||
          error instanceof NoLastingServerError ||
          isPassingDiskFault(error)
        if (verdict === 'background' || isLong) onDelayed(error)
      }
    }
  }

  /** Notes whether a `session.run()` is in flight, and returns whether that has blocked the group's snapshots for `timeoutMs`. */
  isStuck(nowMs: number): boolean {
    this.busySinceMs = this.session.isInsideRun ? (this.busySinceMs ?? nowMs) : undefined
    return this.busySinceMs !== undefined && nowMs - this.busySinceMs >= this.session.options.timeoutMs
  }

  stuckError(): OverloadedError {
    return new OverloadedError(
      `not saved, because session.run() did not finish within ${this.session.options.timeoutMs} ms; an operation must not wait for save() or close() of a session with which its own is tied`,
    )
  }

  /** Takes the session's snapshot for a cut. @throws why the state cannot be saved */
  prepare(): PreparedCutSave {
    const { session } = this
    const { state } = session
    const snapshot = session.machine.logout ? this.lastSnapshot() : session.captures.takeSnapshot(false)
    const { json } = snapshot
    this.hasMoved = false
    return {
      member: this,
      isOutdated: () => this.hasMoved || session.state !== state,
      mark: () => {
        const movedMs = session.schedule.uncapturedSinceMs
        const save = snapshot.moment.isLast ? this.lastSave() : session.captures.mark(snapshot)
        return { member: this, json, movedMs, save }
      },
    }
  }

  /**
   * Records a failed snapshot, and returns whether the game still has time to repair the state. A failed logout gets no
   * more time.
   */
  awaitsRepair(nowMs: number): boolean {
    this.unsaveableSinceMs ??= nowMs
    const { isInsideRun, machine, options } = this.session
    // A long `run` needs no repair, and may well end by itself.
    const repairMs = options.onSaveFailed || isInsideRun ? REPAIR_MS : SHORT_REPAIR_MS
    return machine.logout?.kind !== 'failed' && nowMs - this.unsaveableSinceMs < repairMs
  }

  onCutTaken(cutSave: CutSave): void {
    this.unsaveableSinceMs = undefined
    this.cutSaves = [...this.cutSaves, cutSave]
    this.session.schedule.capturedInCut()
  }

  /** The journal has refused the marks of a cut, so that cut and the later ones have become a group again. */
  onCutReopened(error: unknown): void {
    this.cutSaves = this.cutSaves.slice(0, this.host.ties.of(this).length - 1)
    if (this.session.machine.logout?.snapshot) this.session.handle({ kind: 'last-failed', error })
  }

  onCutStored({ json, save }: CutSave): void {
    const { session } = this
    this.cutSaves = this.cutSaves.slice(1)
    session.writer.handle({ kind: 'stored-in-cut', save })
    const { logout } = session.machine
    if (!this.isTied && !logout) session.snapshots.caughtUp(save)
    // A cut leaves the save open. The logout's closed save follows by itself, and needs a later mark.
    if (logout?.kind === 'marked' && logout.save === save && logout.snapshot.isClean)
      session.handle({ kind: 'last-taken', snapshot: logout.snapshot })
    void this.joint.stored({ json, mark: save.mark.text, state: save.state }, save.moment!)
    this.waiting.shift()?.resolve()
  }

  /** Reports a failed attempt at one of the member's ties to the session and to all waiting callers. */
  onAttemptFailed(error: unknown): void {
    if (!isOver(this.session.state)) this.session.failures.saveFailed(error)
    for (const waiting of this.waiting.splice(0)) waiting?.reject(error)
  }

  /**
   * Handles the end of the session, whether or not it is tied. Fire its signal first, and then call the returned
   * function to end its partners.
   */
  ended(reason: unknown): (() => void) | undefined {
    const endPartners = this.host.ended(this, reason)
    this.session.gate.resumeOperations()
    this.cutSaves = []
    if (this.abortError) this.onAttemptFailed(endPartners ? reason : this.abortError)
    return endPartners
  }

  logged(operation: ScopedOperation): void {
    this.hasMoved = true
    if (!this.isTied) this.allowances = []
    for (const allowance of this.allowances) allowance.logged(operation)
  }

  private storable(by: string | undefined, item: PreparedItem): number {
    if (!this.isTied) return Number.POSITIVE_INFINITY
    const { stored, unconfirmed } = this.session.snapshots
    // The marks that a full journal has refused may have pushed a cut in doubt out of `unconfirmed`.
    const saves = [stored!, ...this.cutSaves.map(({ save }) => save), ...unconfirmed]
    this.allowances = [...new Map(saves.map(({ holdings, mark }) => [mark, holdings]))].map(
      ([mark, holdings]) =>
        this.allowances.find((known) => known.mark === mark) ??
        new MachineAllowance(this.parts, mark, holdings!.stock),
    )
    return Math.min(...this.allowances.map((allowance) => allowance.of(by, item)))
  }

  /** Returns the logout's snapshot. One whose mark has failed is usable only if no operation can have been logged since. */
  private lastSnapshot(): Snapshot {
    const { session } = this
    if (session.machine.logout?.kind === 'due') session.captures.captureLast()
    const logout = session.machine.logout!
    if (logout.kind === 'failed' && !logout.snapshot?.isSettled) throw logout.error
    return logout.snapshot!
  }

  private lastSave(): Capture {
    const { session } = this
    const before = session.machine.logout!
    const logout = before.kind === 'marked' ? before : session.captures.captureLast()
    if (logout.kind === 'failed') throw logout.error
    return logout.save
  }
}

function newDeferred(): Deferred {
  let settlers!: Omit<Deferred, 'promise'>
  const promise = new Promise<void>((resolve, reject) => {
    settlers = { resolve, reject }
  })
  return { promise, ...settlers }
}
