import { encodeMessage } from '../../base/codec/encode.js'
import type { WireTuple } from '../../base/codec/wire-value.js'
import { AbortedError, ConflictError, NotRunningError, OverloadedError } from '../../base/model/errors.js'
import { type ReplicaId, serverOfReplica } from '../../base/model/identity.js'
import type { Environment, Timer } from '../../base/ports/environment.js'
import type { RunningTime } from '../../durable/commit/running-time.js'
import { Milestone, type WriteGroup } from '../../durable/commit/write-group.js'
import { lesser, notNegative, type Quantity } from '../../state/model/rights.js'
import type { EntryRow } from '../../state/model/rows.js'
import type { JournalNote } from '../../state/partition/journal-notes.js'
import type { Partition } from '../../state/partition/partition.js'
import {
  isUndecided,
  outcomeOf,
  type ProvisionalOutcome,
  type ProvisionalWithdrawal,
  type WithdrawalCaller,
} from '../../state/partition/provisional.js'
import { Acquisitions } from './acquisitions.js'
import {
  answersFromTuple,
  answersToTuple,
  askedReplica,
  asksFromTuple,
  asksToTuple,
} from './borrow-messages.js'
import { type Claim, POLLS_AHEAD } from './core/claims.js'
import { type Effect, type ItemPlace, URGENT_EFFECTS } from './core/effects.js'
import type { ItemEntries } from './core/item-entries.js'
import type { ConflictResolver } from './core/resolver.js'
import { Settlement, type WithdrawRequest } from './core/settlement.js'
import type { Reachable, SettlementConditions } from './core/settlement-conditions.js'
import type { AlsoWrite } from './core/withdraw-request.js'
import { dryRun, notBacked, tooFew } from './dry-run.js'
import { reportSettlement } from './report-settlement.js'

/** How a provisional withdrawal ended. */
export type Settled = ProvisionalOutcome

/** A withdrawal that was made, with the milestones that it has yet to reach. */
export interface MadeWithdrawal {
  readonly id: string
  readonly kind: 'backed' | 'provisional'
  /** The group commit that carries the withdrawal. */
  readonly group: WriteGroup
  /** Already reached for a backed withdrawal. */
  readonly settled: Milestone<Settled>
}

/** The interval at which timeouts, retries and reserves are checked. */
const TICK_MS = 100
/** Items settled in one turn of the event loop. */
const ITEMS_PER_TURN = 64

/** Drives the pure settlement core of one partition: time, messages, the journal, the application. */
export class WithdrawalDriver {
  private settlement: Settlement
  private readonly milestones = new Map<string, Milestone<Settled>>()
  private readonly waiters = new BackedWaiters()
  readonly acquisitions: Acquisitions
  private timer: Timer | undefined
  private running = false
  private stopped = false
  private paused = false
  private reachable: Reachable = new Set()

  constructor(private readonly options: WithdrawalDriverOptions) {
    this.settlement = this.settle()
    this.acquisitions = new Acquisitions({
      scheduler: options.environment.scheduler,
      settlement: () => this.settlement,
      claimsChanged: () => this.runSoon(),
    })
  }

  /** Groups the entries that belong to one item. */
  get entries(): ItemEntries {
    return this.options.entries
  }

  /** Starts the driver, or resumes it after `pause`. */
  start(): void {
    this.paused = false
    this.timer?.cancel()
    this.scheduleTick()
    this.runSoon()
  }

  /**
   * Suspends settlement while this server gives its rights away, and rejects the withdrawals that wait for rights.
   * Earlier decisions are still reported, and outstanding requests for rights stay valid.
   */
  pause(): void {
    this.paused = true
    this.timer?.cancel()
    this.settlement.waiting.cancel()
    this.rejectWaiting(new NotRunningError('this server is giving up its rights'))
  }

  stop(): void {
    this.stopped = true
    this.timer?.cancel()
    const error = new NotRunningError('the node stopped')
    this.rejectWaiting(error)
    for (const milestone of this.milestones.values()) milestone.fail(error, true)
  }

  /** Rebuilds the settlement core from the cells after this server has taken a new incarnation. */
  changeIncarnation(): void {
    // The last merge may have shown how withdrawals were settled.
    this.carryOut()
    this.settlement = this.settle()
    this.settlement.setReachable(this.reachable)
    this.rejectWaiting(new NotRunningError('this server took a new incarnation'))
    // From now on this incarnation reports how former withdrawals end.
    this.runSoon()
  }

  setReachable(replicas: Reachable): void {
    this.reachable = replicas
    this.settlement.setReachable(replicas)
    this.runSoon()
  }

  /** An entry of the partition has changed by a merge. */
  changed(entry: EntryRow): void {
    this.settlement.changed(entry)
    this.runSoon()
  }

  tryWithdraw(entry: EntryRow, amount: Quantity, alsoWrite?: AlsoWrite): boolean {
    return this.settlement.tryWithdraw(entry, amount, alsoWrite)
  }

  /** A synchronous call was refused rights. Fetches them, and a reserve, so that the caller's next polls succeed. */
  polled(entry: EntryRow, wanted: Omit<Claim, 'untilMs'>): void {
    if (this.settlement.poll(entry, wanted, POLLS_AHEAD, this.nowMs())) this.runSoon()
  }

  /** Fetches the rights to at most `amount` items ahead of a withdrawal. */
  prefetch(entry: EntryRow, amount: Quantity): void {
    if (this.settlement.poll(entry, { amount, acceptsFewer: true }, 1, this.nowMs())) this.runSoon()
  }

  /** How many items a backed withdrawal can take now without undercutting a provisional one that is already visible. */
  takeable(entry: EntryRow): Quantity {
    return notNegative(lesser(this.spendable(entry), this.entries.total(entry)))
  }

  /** Returns the local rights that no waiting withdrawal needs. */
  available(entry: EntryRow): Quantity {
    return this.settlement.available(entry)
  }

  /** Declares a standing, non-urgent demand, for which rights are borrowed in the background. */
  wanted(entry: EntryRow, amount: Quantity): void {
    this.settlement.wanted(entry, amount, this.nowMs())
  }

  /** Counts a backed withdrawal that was written elsewhere as demand. */
  took(entry: EntryRow, amount: Quantity): void {
    this.settlement.took(entry, amount)
  }

  /** Returns the current state of an earlier withdrawal. One that has no provisional cell is reported as backed. */
  recall(storage: string, id: string): Pick<MadeWithdrawal, 'id' | 'kind' | 'settled'> {
    const known = this.settlement.withdrawal(storage, id)
    if (!known) return { id, kind: 'backed', settled: reached('confirmed') }
    const kind = 'provisional'
    const outcome = outcomeOf(known.state)
    if (outcome) return { id, kind, settled: reached(outcome) }
    const settled = this.milestones.get(id) ?? new Milestone<Settled>()
    if (this.settlement.isOwn(known)) this.milestones.set(id, settled)
    else
      settled.fail(
        new ConflictError(`made by ${serverOfReplica(known.replica)}, which will report how it ends`),
        true,
      )
    return { id, kind, settled }
  }

  /** @throws InsufficientQuantityError */
  withdrawOptimistic(
    place: ItemPlace,
    amount: Quantity,
    id: string,
    alsoWrite?: AlsoWrite,
    caller?: WithdrawalCaller,
  ): MadeWithdrawal {
    const request = { ...place, amount, id, mode: 'optimistic', untilMs: 0, caller } as const
    const made = this.begin({ ...request, ...(alsoWrite && { alsoWrite }) })
    if (made === 'waiting') throw new OverloadedError('an optimistic withdrawal never waits')
    return made
  }

  /** Rejects with InsufficientQuantityError, InsufficientRightsError, OverloadedError, AbortedError. */
  withdrawBacked(
    place: ItemPlace,
    amount: Quantity,
    id: string,
    options: BackedOptions,
  ): Promise<MadeWithdrawal> {
    if (options.signal?.aborted)
      return Promise.reject(new AbortedError('withdrawal aborted; nothing was taken'))
    const untilMs = this.nowMs() + options.timeoutMs
    return new Promise((resolve, reject) => {
      this.waiters.add(id, { resolve, reject, place, amount })
      try {
        const { alsoWrite } = options
        const made = this.begin({
          ...place,
          amount,
          id,
          mode: 'backed',
          untilMs,
          ...(alsoWrite && { alsoWrite }),
        })
        if (made !== 'waiting') this.waiters.settle(id, (waiter) => waiter.resolve(made))
      } catch (error) {
        this.waiters.settle(id, (waiter) => waiter.reject(error as Error))
      }
    })
  }

  /** Predicts a withdrawal's kind without making it. @throws InsufficientQuantityError, InsufficientRightsError */
  dryRun(place: ItemPlace, amount: Quantity, mode: WithdrawRequest['mode']): MadeWithdrawal['kind'] {
    return dryRun(this.options.partition, this.settlement, place, amount, mode)
  }

  /** Returns the quantity minus the rights stranded on superseded replicas. */
  attainable(entry: EntryRow | undefined): bigint {
    return entry === undefined ? 0n : BigInt(this.settlement.attainable(entry))
  }

  /** Rights that a withdrawal here may use now; negative is a debt. */
  spendable(entry: EntryRow): Quantity {
    return this.settlement.spendable(entry)
  }

  receiveAsks(from: ReplicaId, tuple: WireTuple): void {
    if (askedReplica(tuple) !== this.self) return
    for (const ask of asksFromTuple(tuple)) this.settlement.borrowAsked(from, ask, this.nowMs())
    this.carryOut()
  }

  receiveAnswers(from: ReplicaId, tuple: WireTuple): void {
    for (const answer of answersFromTuple(tuple)) this.settlement.borrowAnswered(from, answer, this.nowMs())
    this.carryOut()
  }

  /** The undecided withdrawals of an item, by any server. */
  undecided(entry: EntryRow): readonly ProvisionalWithdrawal[] {
    return this.settlement.index.undecided(entry)
  }

  /** Returns this server's undecided withdrawals. */
  open(): ProvisionalWithdrawal[] {
    return [...this.settlement.index.unfinished()].filter(({ state }) => isUndecided(state))
  }

  /** This server's withdrawals that are undecided, or compensated and not yet acknowledged. */
  unfinished(): ProvisionalWithdrawal[] {
    const { index } = this.settlement
    return [...index.unfinished()].filter(({ id }) => index.find(id) !== undefined)
  }

  parked(): ProvisionalWithdrawal[] {
    return this.settlement.parked()
  }

  unacknowledged(): ProvisionalWithdrawal[] {
    return this.settlement.unacknowledged()
  }

  acknowledge(id: string): boolean {
    const known = this.settlement.acknowledge(id, this.nowMs(), this.options.acknowledgementNote)
    if (known) this.options.groupOf(this.options.partition)
    return known
  }

  /** @throws NotRunningError while this server cannot be certain of its own writes. */
  decide(id: string, decision: 'compensate' | 'keep'): boolean {
    const outcome = this.settlement.decide(id, decision, this.nowMs())
    if (outcome === 'not-yet') {
      throw new NotRunningError(
        'this server has yet to hear from its peers since it started; decide again then',
      )
    }
    this.carryOut()
    return outcome === 'decided'
  }

  private rejectWaiting(error: Error): void {
    this.waiters.rejectAll(error)
    this.acquisitions.rejectAll(error)
  }

  private settle(): Settlement {
    const { conditions, entries, environment, partition, resolver } = this.options
    const reports = environment.probe && reportSettlement(environment.probe, partition)
    return new Settlement(partition, resolver, conditions, reports, entries)
  }

  private begin(request: WithdrawRequest): MadeWithdrawal | 'waiting' {
    const madeAtMs = Math.floor(this.options.environment.clock.wallMs())
    const outcome = this.settlement.withdraw({ ...request, madeAtMs }, this.nowMs())
    const { amount, id, item } = request
    switch (outcome.type) {
      case 'insufficient-quantity':
        throw tooFew(
          this.options.partition,
          this.settlement,
          this.settlement.index.itemEntry(request),
          item,
          amount,
        )
      case 'overloaded':
        throw new OverloadedError('too many withdrawals wait for rights')
      case 'waiting':
        this.carryOut()
        return 'waiting'
      case 'backed':
        return this.made(id, 'backed')
      case 'provisional': {
        const made = this.made(id, 'provisional')
        this.carryOut()
        return made
      }
    }
  }

  private made(id: string, kind: MadeWithdrawal['kind']): MadeWithdrawal {
    const settled = new Milestone<Settled>()
    if (kind === 'backed') settled.reach('confirmed')
    else this.milestones.set(id, settled)
    return { id, kind, settled, group: this.options.groupOf(this.options.partition) }
  }

  /** Performs the core's effects. All but the urgent ones wait until the preceding local writes are durable. */
  private carryOut(): void {
    const { groupOf, partition } = this.options
    // Renewals produce no effect, but their writes still need a group commit.
    if (partition.own.openGeneration.length > 0) groupOf(partition)
    const effects = this.settlement.takeEffects()
    if (effects.length === 0) return
    const urgent = effects.filter(({ type }) => URGENT_EFFECTS.has(type))
    const others = effects.filter(({ type }) => !URGENT_EFFECTS.has(type))
    for (const effect of urgent) this.perform(effect)
    if (others.length === 0) return
    const group = groupOf(partition)
    // Wait out a full disk: the writes will be committed eventually, and the effects must follow (invariant W11).
    group.durable.waitOut().then(
      () => {
        for (const effect of others) this.perform(effect)
      },
      // The journal failed or the node stops: at the next start the cells say what to report.
      () => undefined,
    )
  }

  private perform(effect: Effect): void {
    if (this.stopped) return
    const { options } = this
    switch (effect.type) {
      case 'borrow':
        options.send(
          effect.to,
          encodeMessage(
            asksToTuple({ partition: options.partition.name, from: this.self, to: effect.to }, effect.asks),
          ),
        )
        return
      case 'answer':
        options.send(
          effect.to,
          encodeMessage(answersToTuple(options.partition.name, this.self, effect.answers)),
        )
        return
      case 'withdrawn':
        this.waiters.settle(effect.id, ({ resolve }) => resolve(this.made(effect.id, 'backed')))
        return
      case 'refused':
        this.waiters.settle(effect.id, ({ amount, place, reject }) =>
          reject(notBacked(options.partition, place.item, amount, effect.shortage)),
        )
        return
      case 'claimed':
        this.acquisitions.review(effect.owner)
        return
      case 'parked':
        options.onParked(effect.withdrawal)
        return
      case 'settled':
        this.reportSettled(effect.withdrawal)
    }
  }

  private reportSettled(withdrawal: ProvisionalWithdrawal): void {
    const { id, state, storage } = withdrawal
    const milestone = this.milestones.get(id)
    this.milestones.delete(id)
    const outcome = outcomeOf(state)
    if (!outcome) return
    milestone?.reach(outcome)
    this.options.onSettled({ ...withdrawal, state: outcome })
    // After a restore, or in a copy of this server, peers may deliver a compensation that the application has
    // already acknowledged. Its states can arrive one at a time, so check the latest.
    const isOpen = this.settlement.withdrawal(storage, id)?.state !== 'acknowledged'
    if (state === 'compensated' && isOpen) this.options.onCompensated(withdrawal)
  }

  private runSoon(): void {
    if (this.running || this.stopped || this.paused) return
    this.running = true
    this.options.environment.scheduler.soon(() => {
      this.running = false
      if (this.stopped || this.paused) return
      if (this.settlement.run(this.nowMs(), ITEMS_PER_TURN)) this.runSoon()
      this.carryOut()
    })
  }

  private scheduleTick(): void {
    this.timer = this.options.environment.scheduler.after(TICK_MS, () => {
      if (this.stopped) return
      this.scheduleTick()
      this.settlement.tick(this.nowMs())
      this.carryOut()
      this.runSoon()
    })
  }

  private get self(): ReplicaId {
    return this.options.partition.ownReplica.replica
  }

  /**
   * Uses running time, so that setting the wall clock affects neither timeouts, rates nor the retention of outcomes.
   */
  private nowMs(): number {
    return this.options.runningTime.nowMs()
  }
}

function reached(settled: Settled): Milestone<Settled> {
  const milestone = new Milestone<Settled>()
  milestone.reach(settled)
  return milestone
}

export interface WithdrawalDriverOptions {
  readonly partition: Partition
  /** Groups the partition's entries that belong to one item. */
  readonly entries: ItemEntries
  readonly environment: Environment
  readonly runningTime: RunningTime
  readonly resolver: ConflictResolver
  readonly conditions: SettlementConditions
  readonly groupOf: (partition: Partition) => WriteGroup
  /** Sends a message to the server of a replica, if it is linked; it may get lost. */
  readonly send: (replica: ReplicaId, message: Uint8Array) => void
  /** Called when a withdrawal of this server has been compensated. */
  readonly onCompensated: (withdrawal: ProvisionalWithdrawal) => void
  /** Returns a journal note to write atomically with the acknowledgement of a compensation. */
  readonly acknowledgementNote?: (withdrawal: ProvisionalWithdrawal) => JournalNote | undefined
  readonly onParked: (withdrawal: ProvisionalWithdrawal) => void
  readonly onSettled: (withdrawal: ProvisionalWithdrawal) => void
}

export interface BackedOptions {
  readonly timeoutMs: number
  readonly signal: AbortSignal | undefined
  readonly alsoWrite: AlsoWrite | undefined
}

interface Waiter {
  readonly resolve: (made: MadeWithdrawal) => void
  readonly reject: (error: Error) => void
  readonly place: ItemPlace
  readonly amount: Quantity
}

/** The callers of backed withdrawals that wait for rights, by the id of the withdrawal. */
export class BackedWaiters {
  private readonly waiters = new Map<string, Waiter>()

  add(id: string, waiter: Waiter): void {
    this.waiters.set(id, waiter)
  }

  /** Ends the wait, if there is one. */
  settle(id: string, settle: (waiter: Waiter) => void): void {
    const waiter = this.waiters.get(id)
    if (!waiter) return
    this.waiters.delete(id)
    settle(waiter)
  }

  rejectAll(error: Error): void {
    for (const { reject } of this.waiters.values()) reject(error)
    this.waiters.clear()
  }
}
