import {
  DiskFullError,
  NoLastingServerError,
  OverloadedError,
  SaveWriteStalledError,
} from '../../base/model/errors.js'
import type { PreparedItem } from '../../base/model/items/item-key.js'
import { strictJson } from '../../base/util/strict-json.js'
import type { ScopedOperation } from '../../durable/checkpoints/scoped-operation.js'
import { REPAIR_MS, SHORT_REPAIR_MS } from '../core/cut-rules.js'
import { isOver } from '../core/session-machine.js'
import type { Ties } from '../core/ties.js'
import type { SaveParts } from '../save-parts.js'
import type { SessionDriver } from '../session/session-driver.js'
import type { Capture, Snapshot } from '../session/session-snapshots.js'
import type { JointSave } from './joint-store.js'
import { MachineAllowance } from './machine-allowance.js'

/** One session's save in a cut. */
export interface Piece {
  readonly member: GroupMember
  readonly save: Capture
  readonly json: string
  /** The monotonic time of the first move that no earlier snapshot has. */
  readonly movedMs: number | undefined
}

/** A snapshot for a cut. The marks follow once all members have one, so that a failed attempt leaves none behind. */
export interface PreparedPiece {
  readonly member: GroupMember
  /** Whether a callback of the game has moved items of the session since, or closed it. */
  isOutdated(): boolean
  mark(): Piece
}

/** What a member knows of the server's groups. */
export interface MemberHost {
  readonly ties: Ties<GroupMember>
  /** Somebody waits for a group, which should therefore not wait for a beat. */
  hurry(): void
  /** Returns the function that ends the member's partners, if it has any. */
  ended(member: GroupMember, reason: unknown): (() => void) | undefined
}

interface Waiting {
  readonly promise: Promise<void>
  resolve(): void
  reject(error: unknown): void
}

/** A session's side of its groups and cuts. The session gets it with its first deal, and keeps it. */
export class GroupMember {
  /** The size of its save when it joined its group. */
  bytes = 0
  /** Whether its group is waiting for the next attempt. */
  isPaused = false
  /** Why its ties can never be stored. The session ends in the turn in which this is set. */
  broken: Error | undefined
  /** Its saves in the cuts that are not stored yet, oldest first. */
  private pieces: readonly Piece[] = []
  /** The callers that wait for each of its ties, at the same index. */
  private readonly waiting: (Waiting | undefined)[] = []
  private unsaveableSinceMs: number | undefined
  private busySinceMs: number | undefined
  /** Whether an operation has followed its latest snapshot for a cut. */
  private hasMoved = false
  /** One for each save that may be the stored one. */
  private allowances: readonly MachineAllowance[] = []

  constructor(
    private readonly parts: SaveParts,
    private readonly host: MemberHost,
    readonly session: SessionDriver,
    readonly joint: JointSave,
  ) {
    session.inventory?.limitMachines((by, item) => this.storable(by, item))
  }

  get isTied(): boolean {
    return this.broken !== undefined || this.host.ties.of(this).length > 0
  }

  get isInGroup(): boolean {
    return this.broken !== undefined || this.host.ties.groupOf(this) !== undefined
  }

  /** The time of the oldest move in its cuts. */
  get movedMs(): number | undefined {
    return this.pieces.find(({ movedMs }) => movedMs !== undefined)?.movedMs
  }

  /** Resolves when all its present ties are stored. It rejects when an attempt fails, although further ones follow. */
  whenStored(): Promise<void> {
    if (this.broken) return Promise.reject(this.broken)
    const last = this.host.ties.of(this).length - 1
    this.waiting[last] ??= newWaiting()
    return this.waiting[last].promise
  }

  hurry(): void {
    if (this.isInGroup) this.host.hurry()
  }

  /**
   * Delays a logout until its ties are stored, by the rules for a last save. `delayed` releases the caller of `close`.
   * @throws why they are not
   */
  async outlast(delayed: (error: unknown) => void): Promise<void> {
    while (this.isTied) {
      try {
        await this.whenStored()
      } catch (error) {
        if (this.broken) throw error
        const verdict = this.session.writer.cutFailed(error)
        if (verdict === 'give-up') throw error
        const isLong = [SaveWriteStalledError, NoLastingServerError, DiskFullError].some(
          (kind) => error instanceof kind,
        )
        if (verdict === 'hold' || isLong) delayed(error)
      }
    }
  }

  /** Looks at its gate, and returns whether a `run` has kept its group waiting for as long as a save of its own would wait. */
  isStuck(nowMs: number): boolean {
    this.busySinceMs = this.session.isInsideRun ? (this.busySinceMs ?? nowMs) : undefined
    return this.busySinceMs !== undefined && nowMs - this.busySinceMs >= this.session.options.timeoutMs
  }

  stuckError(): OverloadedError {
    return new OverloadedError(
      `not saved, because session.run() did not finish within ${this.session.options.timeoutMs} ms; an operation must not wait for save() or close() of a session with which its own is tied`,
    )
  }

  /** Takes its snapshot for a cut. @throws why the state cannot be saved */
  prepare(): PreparedPiece {
    const { session } = this
    const { state } = session
    const snapshot = session.machine.logout ? this.lastSnapshot() : session.takeSnapshot(false)
    const json = snapshot.json ?? strictJson(snapshot.state)
    this.hasMoved = false
    return {
      member: this,
      isOutdated: () => this.hasMoved || session.state !== state,
      mark: () => {
        const movedMs = session.schedule.uncapturedSinceMs
        const save = snapshot.moment.isLast ? this.lastSave() : session.mark(snapshot)
        return { member: this, json, movedMs, save }
      },
    }
  }

  /** Its snapshot has failed. Returns whether the game still has time to repair the state, which a failed logout has had already. */
  awaitsRepair(nowMs: number): boolean {
    this.unsaveableSinceMs ??= nowMs
    const { isInsideRun, machine, options } = this.session
    // A long `run` needs no repair, and may well end by itself.
    const repairMs = options.endsGroupSoon && !isInsideRun ? SHORT_REPAIR_MS : REPAIR_MS
    return machine.logout?.kind !== 'failed' && nowMs - this.unsaveableSinceMs < repairMs
  }

  /** How long its cut is repeated while the store refuses what that contains. No repair of a state can change a cut. */
  get contentPatienceMs(): number {
    if (this.session.options.endsGroupSoon) return SHORT_REPAIR_MS
    return this.session.hasShare ? REPAIR_MS : Number.POSITIVE_INFINITY
  }

  cut(piece: Piece): void {
    this.unsaveableSinceMs = undefined
    this.pieces = [...this.pieces, piece]
    this.session.schedule.capturedInCut()
  }

  /** The journal has refused the mark of a cut, so its later cuts have become a group again. */
  reopened(error: unknown): void {
    this.pieces = this.pieces.slice(0, this.host.ties.of(this).length - 1)
    if (this.session.machine.logout?.snapshot) this.session.handle({ kind: 'last-failed', error })
  }

  stored({ json, save }: Piece): void {
    const { session } = this
    this.pieces = this.pieces.slice(1)
    session.writer.handle({ kind: 'stored-in-cut', save })
    const { logout } = session.machine
    if (!this.isTied && !logout) session.snapshots.caughtUp(save)
    // The clean save follows alone, and needs a mark that is later than this one.
    if (logout?.kind === 'marked' && logout.save === save && logout.snapshot.isClean)
      session.handle({ kind: 'last-taken', snapshot: logout.snapshot })
    void this.joint.stored({ json, mark: save.mark.text, state: save.state }, save.moment!)
    this.waiting.shift()?.resolve()
  }

  /** An attempt to store one of its ties has failed. */
  failed(error: unknown): void {
    if (!isOver(this.session.state)) this.session.saveFailed(error)
    for (const waiting of this.waiting.splice(0)) waiting?.reject(error)
  }

  /** The session has ended, whether it is tied or not. Its signal should fire before the returned function ends its partners. */
  ended(reason: unknown): (() => void) | undefined {
    const endPartners = this.host.ended(this, reason)
    this.session.gate.letPass()
    this.pieces = []
    if (this.broken) this.failed(endPartners ? reason : this.broken)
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
    const saves = [stored!, ...this.pieces.map(({ save }) => save), ...unconfirmed]
    this.allowances = [...new Map(saves.map(({ holdings, mark }) => [mark, holdings]))].map(
      ([mark, holdings]) =>
        this.allowances.find((known) => known.mark === mark) ??
        new MachineAllowance(this.parts, mark, holdings!.stock),
    )
    return Math.min(...this.allowances.map((allowance) => allowance.of(by, item)))
  }

  /** A snapshot whose mark has failed can get another only if nothing can have been logged since. */
  private lastSnapshot(): Snapshot {
    const { session } = this
    if (session.machine.logout?.kind === 'due') session.captureLast()
    const logout = session.machine.logout!
    if (logout.kind === 'failed' && !logout.snapshot?.isSettled) throw logout.error
    return logout.snapshot!
  }

  private lastSave(): Capture {
    const { session } = this
    const before = session.machine.logout!
    const logout = before.kind === 'marked' ? before : session.captureLast()
    if (logout.kind === 'failed') throw logout.error
    return logout.save
  }
}

function newWaiting(): Waiting {
  let settlers!: Omit<Waiting, 'promise'>
  const promise = new Promise<void>((resolve, reject) => {
    settlers = { resolve, reject }
  })
  return { promise, ...settlers }
}
