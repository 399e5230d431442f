import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import { troublesDiskOf } from '../faults/disk-trouble.js'
import type { Run } from '../run/run.js'
import { TRAVELLERS_ITEM, TRAVELLERS_STORAGES, travellersWithhold } from '../run/travellers.js'
import type { AttendedSession, GameLane } from './game-lane.js'
import { type PlayerRow, type RevisionStore, replacedBy } from './revision-store.js'

const MOST_TICK_MS = 120
/** The share of visits whose game neither recalls saves nor closes them on request, which the game API allows. */
const RELEASED_SHARE = 0.25
/** The chance in each tick that a player makes the state unsaveable for the rest of the visit, where insertions are withheld. */
const CHEAT_CHANCE = 0.03
const LIMITS = { takeOverAfterMs: 200, takeOverSilentAfterMs: 3_000, timeoutMs: 1_000 } as const
/** The share of a span by which the clocks of the servers may be off. */
const CLOCK_TOLERANCE = 0.1

/** The visit that has written each row. */
const writers = new WeakMap<PlayerRow, ClaimingVisit>()

interface Correction {
  readonly amount: string
}

interface Reconciliation {
  readonly mark: string
  readonly outcome: string
  readonly corrections: readonly Correction[]
}

/** The fields of all results that a visit reads. */
export interface Result {
  readonly error?: { readonly code: string; readonly message: string }
  readonly pending?: true
  readonly claimInMs: number
  readonly mark: string
  readonly position?: number
  readonly number?: string
  readonly amount: string
  readonly carried?: readonly string[]
  readonly corrections: readonly Correction[]
  readonly reconciliations?: readonly Reconciliation[]
  readonly reconciliation: Reconciliation
}

/**
 * The stay of a player at a game that keeps players in its own store, as the Java client does it. A visit knows nothing of
 * later ones, and plays on until it is recalled, or the store or its node refuses it.
 */
export class ClaimingVisit implements AttendedSession {
  phase: 'opening' | 'open' | 'closing' | 'ended' = 'opening'
  live: PlayerRow | undefined
  /** The last row that this visit knows it has stored. */
  private stored: PlayerRow | undefined
  private readonly unsaved: Reconciliation[] = []
  private isWriting = false
  private inFlight = 0
  readonly closesOnRequest: boolean
  private stalledUntilUs = 0
  private savedUs = 0
  private readonly beganUs: number
  private isRecalled = false
  private isUnsaveable = false
  /** The session that this login is waiting for. */
  private awaited: { readonly mark: string | undefined; readonly sinceUs: number } | undefined

  constructor(
    private readonly run: Run,
    private readonly player: string,
    private readonly store: RevisionStore,
    readonly lane: GameLane,
    private readonly random: SeededRandom,
    private readonly movesUntilUs: number,
  ) {
    this.beganUs = run.nowUs
    this.closesOnRequest = run.nowUs >= movesUntilUs || !random.chance(RELEASED_SHARE)
    lane.sessions.push(this)
    this.claim()
  }

  get mark(): string | undefined {
    return this.phase === 'ended' ? undefined : this.live?.mark
  }

  get isFailing(): boolean {
    return this.isUnsaveable && this.phase !== 'ended'
  }

  recall(): void {
    this.isRecalled = true
  }

  /** The game's thread neither moves, saves nor closes for so long, while its node runs. */
  stall(forMs: number): void {
    this.stalledUntilUs = this.run.nowUs + forMs * 1_000
  }

  logOut(): void {
    if (!this.isLive) return
    this.phase = this.live && !this.isUnsaveable ? 'closing' : 'ended'
    if (this.live) this.live = { ...this.live, closed: this.inFlight === 0, holder: undefined }
  }

  crash(): void {
    this.phase = 'ended'
  }

  private get isLive(): boolean {
    return this.phase === 'opening' || this.phase === 'open'
  }

  private claim(): void {
    this.store.read((row, revision) => {
      if (!this.isLive) return
      if (row.holder && this.closesOnRequest) this.recallSave(row, revision)
      else this.replace(row)
    })
  }

  private recallSave(row: PlayerRow, revision: number): void {
    const { nowUs } = this.run
    const { holder, mark } = row
    if (!this.awaited || this.awaited.mark !== mark) this.awaited = { mark, sinceUs: nowUs }
    const waitedMs = Math.floor((nowUs - this.awaited.sinceUs) / 1_000)
    const login = { session: mark, holder, revision: String(revision), waitedMs, ...LIMITS }
    this.call({ op: 'saves.recall', ...login }, ({ claimInMs }) =>
      claimInMs === 0 ? this.replace(row, () => this.judgeTakeOver(row)) : this.claim(),
    )
  }

  private replace(row: PlayerRow, onStore?: () => void): void {
    const claimed: PlayerRow = { ...row, isClaim: true, ...(this.closesOnRequest && { holder: undefined }) }
    this.store.write(claimed, row, (isStored) => (isStored ? this.open(claimed) : this.claim()), onStore)
  }

  private judgeTakeOver(row: PlayerRow): void {
    this.run.checked('U5')
    const silentMs = (this.run.nowUs - this.store.storedUs) / 1_000
    const isEarly = silentMs < LIMITS.takeOverSilentAfterMs * (1 - CLOCK_TOLERANCE)
    if (isEarly && writers.get(row)?.isLive)
      this.fail(
        'U5',
        `it was claimed from a game that had saved ${Math.round(silentMs)} ms before, and still plays`,
      )
  }

  private open(row: PlayerRow): void {
    const { held, holder: _holder, isClaim: _isClaim, replaced: _replaced, ...stamp } = row
    const options = {
      claimed: true,
      ...(travellersWithhold(this.run) && { withholdUnsaved: true }),
      takeOverAfterMs: this.random.pick([50, 500]),
      timeoutMs: 1_000,
    }
    this.stored = row
    this.call({ op: 'saves.open', scope: { player: this.player }, ...stamp, ...options }, (result) => {
      const { carried = [], corrections, mark, number, position = 0, reconciliations = [] } = result
      const holder = this.closesOnRequest ? this.lane.holder : undefined
      this.live = {
        held: held + sumOf(corrections),
        mark,
        position,
        number,
        carried,
        holder,
        replaced: replacedBy(mark, row),
      }
      this.unsaved.push(...reconciliations)
      for (const each of carried) this.reconcile(each)
      this.tick()
    })
  }

  private reconcile(mark: string): void {
    this.call({ op: 'saves.reconcile', session: this.live!.mark, mark }, ({ reconciliation }) => {
      const live = this.live!
      const carried = live.carried.filter((other) => other !== mark)
      this.live = { ...live, held: live.held + sumOf(reconciliation.corrections), carried }
      this.unsaved.push(reconciliation)
    })
  }

  private tick(): void {
    const { random, run } = this
    if (this.phase === 'ended' || run.over) return
    run.cluster.after(random.integer(1, MOST_TICK_MS), () => this.tick())
    if (run.nowUs < this.stalledUntilUs) return
    if (this.isRecalled) this.logOut()
    if (this.phase === 'open' && this.inFlight < 3 && run.nowUs < this.movesUntilUs) this.move()
    if (this.phase === 'open' && travellersWithhold(run) && random.chance(CHEAT_CHANCE))
      this.isUnsaveable = true
    if (this.isUnsaveable) return
    // An idle session saves too, which shows a login that cannot reach its node that the game is not silent.
    const isDue = run.nowUs - this.savedUs > (LIMITS.takeOverSilentAfterMs / 2) * 1_000
    if (isDue && this.live === this.stored) this.live = { ...this.live! }
    if (this.live !== this.stored && !this.isWriting) this.save(this.live!)
  }

  private move(): void {
    const { random } = this
    const isTake = random.chance(0.5)
    const operation = {
      ...(isTake ? { op: 'take', timeoutMs: 50 } : { op: 'insert' }),
      storage: random.pick(TRAVELLERS_STORAGES),
      item: TRAVELLERS_ITEM,
      amount: random.integer(1, isTake ? 20 : 9),
      session: this.live!.mark,
    }
    this.inFlight++
    this.call(operation, ({ amount, position = 0 }) => {
      const live = this.live!
      this.inFlight--
      this.live = {
        ...live,
        held: live.held + Number(amount) * (isTake ? 1 : -1),
        position: Math.max(live.position!, position),
      }
    })
  }

  private save(row: PlayerRow): void {
    const settled = this.unsaved.splice(0).map(({ mark, outcome }) => ({ mark, outcome }))
    this.isWriting = true
    this.savedUs = this.run.nowUs
    const hasNewMoves = row.mark === this.stored!.mark && row.position !== this.stored!.position
    const waiting = { op: 'saves.replicate', session: row.mark, timeoutMs: LIMITS.takeOverAfterMs / 4 }
    if (hasNewMoves) this.lane.call<Result>(waiting, () => this.phase !== 'ended' && this.write(row, settled))
    else this.write(row, settled)
  }

  private write(row: PlayerRow, settled: readonly Omit<Reconciliation, 'corrections'>[]): void {
    writers.set(row, this)
    this.store.write(row, this.stored!, (isStored) => {
      if (!isStored) this.phase = 'ended'
      if (this.phase === 'ended') return
      const dropped = settled.find(({ outcome }) => outcome !== 'reconciled')
      if (dropped) this.fail('U2', `${dropped.mark} is ${dropped.outcome}`)
      this.isWriting = false
      this.stored = row
      const { closed, mark: session, position } = row
      if (travellersWithhold(this.run)) this.lane.stored.set(session!, position!)
      this.lane.call<Result>({ op: 'saves.confirm', session, position, closed, settled }, ({ error }) => {
        if (error) this.refused(error)
        else if (this.phase === 'opening') this.phase = 'open'
      })
      if (this.phase === 'closing' && row === this.live) this.phase = 'ended'
    })
  }

  /** Repeats a call while it is pending. A result that arrives after the logout is not booked. */
  private call(operation: object, receive: (result: Result) => void): void {
    if (!this.isLive) return
    this.lane.call<Result>(operation, (result) => {
      if (result.error) this.refused(result.error)
      else if (result.pending) this.call(operation, receive)
      else if (this.isLive) receive(result)
    })
  }

  /** Anything may happen to a visit that has lost its claim. */
  private refused({ code, message }: NonNullable<Result['error']>): void {
    const isLockedOut = code === 'SAVE_OWNER_UNAVAILABLE' && message.includes('down or cut off')
    // A server that has stepped aside refuses logins, and nothing of a session that it has opened.
    const isTurnedAway =
      code === 'OVERLOADED' && !this.live && troublesDiskOf(this.run.options.faults, this.lane.server.number)
    // A login ends at its timeout on a server that has yet to reach its mesh, which only a fault can bring about for long.
    const isTooEarly = code === 'NO_QUORUM' && !this.live && this.beganUs < this.movesUntilUs
    const isPassing =
      code === 'SCOPE_CLOSED' ||
      isTurnedAway ||
      isTooEarly ||
      (code === 'SAVE_OWNER_UNAVAILABLE' && !isLockedOut)
    if (this.store.row === this.stored && !isPassing) this.fail(isLockedOut ? 'U4' : 'U2', message)
    this.phase = 'ended'
  }

  private fail(invariant: string, problem: string): void {
    this.run.fail(invariant, `the save of ${this.player} has failed: ${problem}`, this.lane.server.number)
  }
}

export function sumOf(corrections: readonly Correction[]): number {
  return corrections.reduce((sum, { amount }) => sum + Number(amount), 0)
}
