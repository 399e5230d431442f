import type { SeededRandom } from '../../../src/base/util/seeded-random.js'
import type { Run } from '../../run/run.js'
import { STARTING_ITEMS, TRAVELLERS_ITEM } from '../../run/travellers.js'
import type { AttendedSession, GameLane } from '../game-lane.js'
import { PASSING, type Result } from './results.js'

const MOST_STEP_MS = 80
const RETRY_MS = 50
const COPIES_KEPT = 8
const STEPS = [
  'insert',
  'insert',
  'take',
  'take',
  'autosave',
  'autosave',
  'logout',
  'logout',
  'freeze',
  'restore',
] as const

interface Save {
  readonly held: number
  /** What the player's storage has according to this save. */
  readonly banked: number
  readonly stamp?: {
    readonly mark: string
    readonly position: number
    readonly number: string
    readonly closed?: true
  }
  /** The harness has put it in the place of a later save. */
  readonly isDisplaced?: true
}

/**
 * A player whose engine's save is rolled back, or overwritten by the late save of a frozen game. The player has a private
 * storage, so its quantity tells, apart from any ledger, whether every correction was exact (U22).
 */
export class RestoredPlayer {
  /** From then on, a login only saves. */
  private untilUs = 0
  private stored: Save = { held: STARTING_ITEMS, banked: 0 }
  private copies: Save[] = []
  /** The save that a rollback has replaced, which the operator puts back if the copy is refused. */
  private newest: Save | undefined
  /** What a frozen game will write when it wakes. */
  private late: Save | undefined
  /** How many sessions have been given each number. A correction repeats that of an idle session which its server cannot know of. */
  private readonly numbers = new Map<string, number>()
  /** What the storage has according to the latest save whose confirmation was answered. */
  private confirmedBanked = 0
  /** By server, what a closed save has banked beyond that, until that server answers a confirmation. */
  private readonly missedLogouts = new Map<number, { readonly save: Save; readonly amount: number }>()
  private lives = 0
  private session: AttendedSession | undefined
  private isIdle = false
  /** What the latest correction has left to the operator, or undefined if this login has had none. */
  private left: number | undefined

  constructor(
    private readonly run: Run,
    private readonly lanes: readonly GameLane[],
    private readonly random: SeededRandom,
    private readonly name: string,
  ) {
    this.playFor(run.options.safetyMs)
    run.probes.on('outdatedSaveCorrected', ({ left, scope }) => {
      if (scope === `player:${this.id}`) this.left = Number(left)
    })
    this.login()
  }

  playFor(durationMs: number): void {
    this.untilUs = this.run.nowUs + durationMs * 1_000
  }

  /** Why the storage does not agree with the stored save, if it does not. */
  disagreement(): string | undefined {
    if (!this.isIdle) return `${this.id} has not loaded and saved`
    const { banked } = this.stored
    const nodes = this.run.cluster.servers.flatMap(({ node }) => node ?? [])
    const stock = nodes
      .map((node) => node.storage(this.id).visible(TRAVELLERS_ITEM))
      .find((each) => each !== BigInt(banked))
    return stock === undefined
      ? undefined
      : `${this.id} has banked ${banked} by the save, and the storage has ${stock}`
  }

  /** Names both the player and the storage. */
  private get id(): string {
    return `${this.name}-${this.lives}`
  }

  private login(): void {
    const lane = this.random.pick(this.lanes)
    const session = {
      mark: undefined,
      recall() {},
      crash: () => this.session === session && this.loginSoon(),
    }
    this.session = session
    this.isIdle = false
    this.left = undefined
    lane.sessions.push(session)
    this.open(lane, {})
  }

  private loginSoon(): void {
    this.session = undefined
    this.isIdle = false
    this.run.cluster.after(RETRY_MS, () => this.login())
  }

  private open(lane: GameLane, counted: object): void {
    const { held, isDisplaced, stamp } = this.stored
    const operation = { op: 'saves.open', scope: { player: this.id }, ...stamp, ...counted, timeoutMs: 1_000 }
    this.call(lane, operation, (result) => {
      const { count, error } = result
      // The ledgers decide about a twin, and must find that it lacks nothing.
      const isJudged = this.isTwin(this.stored) ? Boolean(this.left) : this.left !== undefined
      if (!isDisplaced && (count || isJudged)) this.fail(lane, 'a save that is up to date is corrected')
      if (error && !PASSING.has(error.code)) return this.refused(lane, error.message)
      if (result.mark !== undefined) return this.opened(lane, result)
      const next = count ? { held: count.map(({ key }) => ({ key, amount: held })) } : {}
      this.after(RETRY_MS, () => this.open(lane, next))
    })
  }

  private refused(lane: GameLane, message: string): void {
    const needsLines =
      this.stored.isDisplaced || (this.isTwin(this.stored) && !message.includes('corrected already'))
    if (!needsLines || !message.includes('lines are missing')) this.fail(lane, message)
    if (!this.newest) {
      this.beginAnew()
      return
    }
    // An earlier attempt may have ended the newest session before a crash left a gap.
    this.stored = { ...this.newest, isDisplaced: true }
    this.newest = undefined
    this.loginSoon()
  }

  private opened(lane: GameLane, { corrections = [], mark, number, position }: Result): void {
    const { banked, held, isDisplaced } = this.stored
    const taken = -corrections.reduce((sum, { amount }) => sum + Number(amount), 0)
    this.run.checked('U22')
    if (taken < 0 || taken > (isDisplaced ? held : 0))
      this.fail(lane, `a save with ${held} items gives up ${taken}`)
    // A server that is cut off from the later sessions loads an older copy unawares.
    if (this.newest && this.left === undefined) {
      this.beginAnew()
      return
    }
    const stamp = { mark: mark!, position: position!, number: number! }
    // A resumed session may continue the number of its own save.
    if (!this.stored.stamp || isDisplaced || sessionOf(this.stored.stamp) !== sessionOf(stamp))
      this.numbers.set(sessionOf(stamp), (this.numbers.get(sessionOf(stamp)) ?? 0) + 1)
    const live = { held: held - taken, banked: banked + taken + (this.left ?? 0), stamp }
    // The moves after the newest save are undone, so the storage has what that has banked.
    const expected = this.newest?.banked ?? banked
    if (!this.undoableAmounts().includes(expected - live.banked))
      this.fail(
        lane,
        `a save that lacks ${expected - banked} items gives up ${taken}, and ${this.left} are left`,
      )
    this.newest = undefined
    this.save(lane, live, () => this.play(lane, live))
  }

  /**
   * The correction of an older copy also undoes the last moves of a later session whose server has missed its logout. It then takes
   * that much less from the copy, so the count stays exact.
   */
  private undoableAmounts(): number[] {
    const copy = this.stored.stamp
    if (!this.newest || !copy) return [0]
    const missed = [...this.missedLogouts.values()]
      .filter(({ save: { stamp } }) => stamp !== copy && numberOf(stamp!) >= numberOf(copy))
      .map(({ amount }) => amount)
    return missed.reduce((sums, amount) => sums.flatMap((sum) => [sum, sum + amount]), [0])
  }

  private play(lane: GameLane, live: Save): void {
    const { late, random } = this
    const go = (next: Save) => this.after(random.integer(1, MOST_STEP_MS), () => this.play(lane, next))
    if (this.run.nowUs >= this.untilUs) {
      this.save(lane, live, () => {
        this.isIdle = true
      })
      return
    }
    const step = random.pick(STEPS)
    const closed = { ...live, stamp: { ...live.stamp!, closed: true as const } }
    if ((step === 'insert' && live.held === 0) || (step === 'take' && live.banked === 0)) go(live)
    else if (step === 'insert' || step === 'take') this.move(lane, live, step, go)
    else if (step === 'autosave') this.save(lane, live, () => go(live))
    else if (step === 'logout') this.save(lane, closed, () => (late ? this.displace(late) : this.loginSoon()))
    else if (step === 'restore') this.displace(late ?? random.pick(this.copies))
    else {
      this.late = random.chance(0.5) ? closed : live
      this.loginSoon()
    }
  }

  private move(lane: GameLane, live: Save, op: 'insert' | 'take', then: (next: Save) => void): void {
    const amount = this.random.integer(1, op === 'take' ? live.banked : live.held)
    const stamp = live.stamp!
    const operation = { op, storage: this.id, item: TRAVELLERS_ITEM, amount, session: stamp.mark }
    this.call(lane, { ...operation, ...(op === 'take' && { timeoutMs: 200 }) }, (result) => {
      const { amount: moved = '0', error, position = stamp.position } = result
      if (error?.code === 'SCOPE_CLOSED' && this.isTwin(live)) return this.loginSoon()
      if (error && !PASSING.has(error.code)) this.fail(lane, `${op} has failed: ${error.message}`)
      const inserted = Number(moved) * (op === 'take' ? -1 : 1)
      then({ held: live.held - inserted, banked: live.banked + inserted, stamp: { ...stamp, position } })
    })
  }

  private save(lane: GameLane, save: Save, then: () => void): void {
    const { closed = false, mark, position } = save.stamp!
    this.stored = save
    this.copies = [...this.copies, save].slice(-COPIES_KEPT)
    if (closed)
      this.missedLogouts.set(lane.server.number, { save, amount: save.banked - this.confirmedBanked })
    this.call(lane, { op: 'saves.confirm', session: mark, position, closed }, ({ error }) => {
      if (error?.code === 'SCOPE_CLOSED' && this.isTwin(save)) return this.loginSoon()
      if (error) this.fail(lane, `a save cannot be confirmed: ${error.message}`)
      this.confirmedBanked = save.banked
      this.missedLogouts.delete(lane.server.number)
      then()
    })
  }

  private isTwin({ stamp }: Save): boolean {
    return stamp !== undefined && this.numbers.get(sessionOf(stamp))! > 1
  }

  private displace(save: Save): void {
    this.late = undefined
    if (save !== this.stored) [this.newest, this.stored] = [this.stored, { ...save, isDisplaced: true }]
    this.loginSoon()
  }

  /** Nothing says any more what the storage should have, so the story goes on with another player. */
  private beginAnew(): void {
    this.lives++
    this.stored = { held: STARTING_ITEMS, banked: 0 }
    this.copies = []
    this.numbers.clear()
    this.missedLogouts.clear()
    this.newest = undefined
    this.late = undefined
    this.loginSoon()
  }

  private call(lane: GameLane, operation: object, receive: (result: Result) => void): void {
    const { session } = this
    lane.call<Result>(operation, (result) => this.session === session && receive(result))
  }

  private after(delayMs: number, step: () => void): void {
    const { session } = this
    this.run.cluster.after(delayMs, () => this.session === session && step())
  }

  private fail(lane: GameLane, message: string): void {
    this.run.fail('U22', `${this.id}: ${message}`, lane.server.number)
  }
}

/** The line and the number, without the time and the ancestry. */
function sessionOf({ number }: { readonly number: string }): string {
  return number.split(':', 2).join(':')
}

function numberOf({ number }: { readonly number: string }): number {
  return Number(number.split(':')[1])
}
