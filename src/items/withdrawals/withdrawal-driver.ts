import { encodeMessage } from '../../base/codec/encode.js'
import type { WireTuple } from '../../base/codec/wire-value.js'
import {
  ConflictError,
  InsufficientQuantityError,
  InsufficientRightsError,
  NotRunningError,
} from '../../base/model/errors.js'
import { type ReplicaId, serverOfReplica } from '../../base/model/identity.js'
import {
  LOADING_REMEDY,
  type LockedItems,
  NOT_LOADED,
  type Shortfall,
  STILL_LOADING,
  STORAGE_LACKS,
} from '../../base/model/shortfall.js'
import type { Environment, Timer } from '../../base/ports/environment.js'
import { jsonSafe } from '../../base/util/json-safe.js'
import { nextPoll } from '../../base/util/polls.js'
import type { RunningTime } from '../../durable/commit/running-time.js'
import { Milestone, type WriteGroup } from '../../durable/commit/write-group.js'
import { addQuantities, subtractQuantities } from '../../state/model/quantity.js'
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
import { POLLS_AHEAD, type Poll } from './core/claims.js'
import { type Effect, type ItemPlace, URGENT_EFFECTS } from './core/effects.js'
import type { ItemEntries } from './core/item-entries.js'
import type { ConflictResolver } from './core/resolver.js'
import { Settlement } from './core/settlement.js'
import type { Reachable, SettlementConditions } from './core/settlement-conditions.js'
import type { AlsoWrite } from './core/withdraw-request.js'
import { dryRun, notBacked, tooFew } from './dry-run.js'
import { LoadWait } from './load-wait.js'
import { describeUnsaved, lockedItems, obstacleTo, type Reach, type UnsavedCauses } from './locked-items.js'
import { Rationer, type RationerPorts } from './rationer.js'
import { ReachWatch } from './reach-watch.js'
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

type Escrow = Pick<
  Settlement,
  | 'activeItems'
  | 'available'
  | 'parked'
  | 'reachable'
  | 'reversible'
  | 'spendable'
  | 'took'
  | 'tryWithdraw'
  | 'unacknowledged'
  | 'undoable'
  | 'withheld'
  | 'withinReach'
>

/** The interval at which claims, retries and reserves are checked. */
const TICK_MS = 100
/** Items settled in one turn of the event loop. */
const ITEMS_PER_TURN = 64

/** Drives the pure settlement core of one partition: time, messages, the journal, the application. */
export class WithdrawalDriver {
  private settlement: Settlement
  /** One for each provisional withdrawal of this server, until it is settled. */
  private readonly milestones = new Map<string, Milestone<Settled>>()
  readonly acquisitions: Acquisitions
  readonly reachWatch: ReachWatch
  readonly load: LoadWait
  private readonly core: RationerPorts = { settlement: () => this.settlement, nowMs: () => this.nowMs() }
  private timer: Timer | undefined
  private running = false
  private stopped = false
  private paused = false
  /** The replicas that can be asked for rights. Each change of the links replaces it. */
  private reachable: Reachable = new Set()

  constructor(private readonly options: WithdrawalDriverOptions) {
    this.settlement = this.settle()
    this.load = new LoadWait(options.environment, options)
    this.reachWatch = new ReachWatch(options.partition, () => this.reach)
    this.acquisitions = new Acquisitions({
      ...this.core,
      scheduler: options.environment.scheduler,
      rightsOf: (entry) => options.partition.rightsOf(entry),
      hasRefused: (donor) => options.hasRefused?.(donor) === true,
      claimsChanged: () => this.runSoon(),
    })
  }

  /** The calls of the core that have no effects to carry out. A new incarnation replaces it, so do not keep it. */
  get escrow(): Escrow {
    return this.settlement
  }

  /** Groups the entries that belong to one item. */
  get entries(): ItemEntries {
    return this.options.entries
  }

  rationerFor(machine: string, spender?: string): Rationer {
    return new Rationer(this.core, machine, spender)
  }

  /** Starts the driver, or resumes it after `pause`. */
  start(): void {
    this.paused = false
    this.timer?.cancel()
    this.scheduleTick()
    this.runSoon()
  }

  /**
   * Suspends settlement while this server gives its rights away, and rejects the calls that wait for rights.
   * Earlier decisions are still reported, and outstanding requests for rights stay valid.
   */
  pause(): void {
    this.withdrawStandingClaims()
    this.paused = true
    this.timer?.cancel()
    const error = new NotRunningError('this server is giving up its rights')
    for (const calls of [this.load, this.acquisitions]) calls.rejectAll(error)
  }

  stop(): void {
    this.withdrawStandingClaims()
    this.stopped = true
    this.timer?.cancel()
    const error = new NotRunningError('the node stopped')
    for (const calls of [this.load, this.acquisitions]) calls.rejectAll(error)
    for (const milestone of this.milestones.values()) milestone.fail(error, true)
  }

  /** Producers would otherwise go on granting rights that this server is about to take away with it. */
  private withdrawStandingClaims(): void {
    if (this.settlement.rationing.withdraw(this.nowMs())) this.carryOut()
  }

  /** Rebuilds the settlement core from the cells after this server has taken a new incarnation. */
  changeIncarnation(): void {
    // The last merge may have shown how withdrawals were settled.
    this.carryOut()
    this.settlement.abandon()
    this.settlement = this.settle()
    this.settlement.setReachable(this.reachable)
    this.acquisitions.rejectAll(new NotRunningError('this server took a new incarnation'))
    // From now on this incarnation reports how former withdrawals end.
    this.runSoon()
  }

  setReachable(replicas: Reachable): void {
    this.reachable = replicas
    this.settlement.setReachable(replicas)
    this.load.check()
    this.runSoon()
  }

  /** An entry of the partition has changed by a merge. */
  changed(entry: EntryRow): void {
    this.settlement.changed(entry)
    if (!this.options.beats || this.settlement.isAwaited) this.runSoon()
  }

  /** As `Settlement.deposited`, which says what must not be noted. */
  deposited(entry: EntryRow, amount: Quantity): void {
    this.settlement.deposited(entry, amount)
    this.produced(entry, amount)
  }

  /** A caller or a transfer has put items into a storage, of which machines may be waiting for their parts. */
  produced(entry: EntryRow, amount: Quantity): void {
    const { rationing } = this.settlement
    if (!rationing.isActive) return
    rationing.deposited(entry, amount, this.nowMs())
    if (rationing.hasWork) this.runSoon()
  }

  /** A save has freed rights that somebody has lacked. */
  freed(place: ItemPlace): void {
    this.settlement.freed(place)
    this.runSoon()
  }

  /** A synchronous call was refused rights. Fetches them, and a reserve, so that the caller's next polls succeed. */
  polled(entry: EntryRow, wanted: Poll): void {
    if (this.settlement.poll(entry, wanted, POLLS_AHEAD, this.nowMs())) this.runSoon()
  }

  /** Fetches the rights to at most `amount` items ahead of a withdrawal. */
  prefetch(entry: EntryRow, amount: Quantity): void {
    if (this.settlement.poll(entry, { amount, acceptsFewer: true }, 1, this.nowMs())) this.runSoon()
  }

  /** How many items a backed withdrawal can take now without undercutting a provisional one that is already visible. */
  takeable(entry: EntryRow, spender?: string): Quantity {
    return notNegative(lesser(this.settlement.spendable(entry, spender), this.entries.total(entry)))
  }

  /** How many items need no borrowing. A listing is the same for every reader, so this includes the unsaved insertions of all sessions. */
  atHand(entry: EntryRow): Quantity {
    const takeable = this.takeable(entry)
    if (!this.options.conditions.isCertain()) return takeable
    return notNegative(
      lesser(addQuantities(takeable, this.settlement.withheld.from(entry)), this.entries.total(entry)),
    )
  }

  /** The items that borrowing would not bring, if there are any. */
  locked(entry: EntryRow): LockedItems | undefined {
    const mayBorrow = this.options.conditions.isCertain() && !this.load.isLoading()
    return this.lockedBeyond(entry, mayBorrow ? this.settlement.withinReach(entry) : this.takeable(entry))
  }

  /** This replica and all that have rights to the item or owe some. It is undefined while a grant has yet to reach its receiver. */
  holders(entry: EntryRow): ReplicaId[] | undefined {
    const holders = [this.self]
    let rest = this.entries.total(entry)
    for (const [replica, held] of this.entries.rightsOf(entry)) {
      if (held !== 0 && replica !== this.self) holders.push(replica)
      rest = subtractQuantities(rest, held)
    }
    return rest === 0 ? holders : undefined
  }

  /** Returns a test of whether this server can use a replica's rights. It remembers its answers, so it is good for one turn. */
  reachTest(): (replica: ReplicaId) => boolean {
    const { reach } = this
    const answers = new Map<ReplicaId, boolean>()
    return (replica) => {
      if (!answers.has(replica)) answers.set(replica, !reach.isLoading && !obstacleTo(replica, reach))
      return answers.get(replica)!
    }
  }

  /** Explains why a call that has finished borrowing gets no more than is takeable. */
  shortfall(entry: EntryRow | undefined, spender?: string): Shortfall {
    const locked =
      entry === undefined
        ? undefined
        : this.lockedBeyond(entry, this.takeable(entry, spender), this.unsaved(entry, spender))
    const unloaded = this.load.isLoading() ? STILL_LOADING : this.options.hasNotLoaded() && NOT_LOADED
    if (unloaded) return locked ? jsonSafe({ ...unloaded, locked }) : unloaded
    return locked
      ? jsonSafe({ reason: 'rights-unreachable', message: locked.message, locked })
      : STORAGE_LACKS
  }

  /** Adds to the error of a withdrawal that some of its items are not saved yet, if that is so. */
  explainUnsaved(error: InsufficientRightsError, entry: EntryRow, spender: string | undefined): void {
    const unsaved = this.unsaved(entry, spender)
    if (unsaved > 0n) error.message += `. ${describeUnsaved(unsaved, this.unsavedCauses(entry))}`
  }

  private unsaved(entry: EntryRow, spender: string | undefined): bigint {
    return BigInt(this.settlement.unsaved(entry, spender, this.nowMs()).amount)
  }

  private unsavedCauses(entry: EntryRow): UnsavedCauses {
    const { amount, failing } = this.settlement.unsavedElsewhere(entry, this.nowMs())
    // Only a save can be known to fail.
    return {
      deposits: BigInt(this.settlement.withheld.allHeld(entry)),
      unknown: BigInt(amount) - BigInt(failing),
    }
  }

  private lockedBeyond(entry: EntryRow, obtainable: Quantity, unsaved = 0n): LockedItems | undefined {
    const amount = BigInt(this.entries.total(entry)) - BigInt(obtainable)
    return amount > 0n
      ? lockedItems(
          amount,
          this.entries.rightsOf(entry),
          this.reach,
          BigInt(lesser(unsaved, amount)),
          this.unsavedCauses(entry),
        )
      : undefined
  }

  private get reach(): Reach {
    const { conditions, isLoading } = this.options
    return { self: this.self, reachable: this.settlement.reachable, conditions, isLoading: isLoading() }
  }

  /** Declares a standing, non-urgent demand, for which rights are borrowed in the background. */
  wanted(entry: EntryRow, amount: Quantity): void {
    this.settlement.wanted(entry, amount, this.nowMs())
  }

  /** The rights that this server wants at hand for its coming withdrawals. */
  inDemand(entry: EntryRow): Quantity {
    return this.settlement.inDemand(entry, this.nowMs())
  }

  forgetDemand(entry: EntryRow): void {
    this.settlement.forget(entry)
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
    const { environment, groupOf, partition } = this.options
    const { settlement } = this
    const madeAtMs = Math.floor(environment.clock.wallMs())
    const { type } = settlement.withdraw({ ...place, amount, id, caller, alsoWrite, madeAtMs }, this.nowMs())
    if (type === 'insufficient-quantity')
      throw tooFew(partition, settlement, settlement.index.itemEntry(place), place.item, amount)
    const settled = type === 'backed' ? reached('confirmed') : new Milestone<Settled>()
    const made = { id, kind: type, settled, group: groupOf(partition) }
    if (type === 'backed') return made
    this.milestones.set(id, settled)
    this.carryOut()
    return made
  }

  /** Explains why a backed withdrawal did not get its rights. */
  notBacked(entry: EntryRow, amount: Quantity, spender?: string): InsufficientRightsError {
    const { partition } = this.options
    const error = notBacked(partition, this.settlement, entry, partition.table.keyOf(entry), amount)
    this.explainUnsaved(error, entry, spender)
    return error
  }

  /** Explains that a withdrawal has waited in vain for the load, by the error that its mode has for such a lack. */
  stillLoading(
    entry: EntryRow | undefined,
    item: string,
    amount: Quantity,
    mode: 'optimistic' | 'backed',
  ): Error {
    const visible = entry === undefined ? 0n : BigInt(notNegative(this.entries.total(entry)))
    const held = entry === undefined ? 0n : BigInt(this.takeable(entry))
    const facts = { item, requested: BigInt(amount), visible, remedy: LOADING_REMEDY }
    return mode === 'backed' && visible >= amount
      ? new InsufficientRightsError({ ...facts, ownRights: held, holders: [] })
      : new InsufficientQuantityError({ ...facts, attainable: held })
  }

  /** Predicts a withdrawal's kind without making it. @throws InsufficientQuantityError, InsufficientRightsError */
  dryRun(
    place: ItemPlace,
    amount: Quantity,
    mode: 'optimistic' | 'backed',
    spender?: string,
  ): MadeWithdrawal['kind'] {
    return dryRun(this.options.partition, this.settlement, place, amount, mode, spender)
  }

  /** Returns the quantity minus the rights stranded on superseded replicas. */
  attainable(entry: EntryRow | undefined): bigint {
    return entry === undefined ? 0n : BigInt(this.settlement.attainable(entry))
  }

  receiveAsks(from: ReplicaId, tuple: WireTuple): void {
    if (askedReplica(tuple) !== this.self) return
    for (const ask of asksFromTuple(tuple)) {
      this.settlement.borrowAsked(from, ask, this.nowMs())
      if (ask.purpose !== 'reserve' || ask.standing?.level) this.options.onNeededElsewhere?.(ask.storage)
    }
    this.carryOut()
    if (this.settlement.rationing.hasWork) this.runSoon()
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

  private settle(): Settlement {
    const { conditions, entries, environment, partition, resolver } = this.options
    const reports = environment.probe && reportSettlement(environment.probe, partition)
    return new Settlement(partition, resolver, conditions, reports, entries)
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
    if (this.options.beats && !this.settlement.hasWork) return
    this.running = true
    this.options.environment.scheduler.soon(() => {
      this.running = false
      if (this.stopped || this.paused) return
      if (this.settlement.run(this.nowMs(), ITEMS_PER_TURN)) this.runSoon()
      this.carryOut()
    })
  }

  private scheduleTick(): void {
    this.timer = nextPoll(this.options.environment.scheduler, TICK_MS, () => {
      if (this.stopped) return
      this.scheduleTick()
      this.settlement.tick(this.nowMs(), this.options.beats)
      this.load.check()
      this.reachWatch.check()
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
  /** Whether to sweep slowly, and to take no turn of the event loop without work for it. */
  readonly beats?: boolean
  readonly resolver: ConflictResolver
  readonly conditions: SettlementConditions
  /** Whether this server is linked, and has yet to catch up with its peers. */
  readonly isLoading: () => boolean
  /** Whether this server is new and has no link, so that an empty storage here says nothing about the mesh. */
  readonly hasNotLoaded: () => boolean
  /** See `AcquisitionPorts`. */
  readonly hasRefused?: (donor: ReplicaId) => boolean
  readonly groupOf: (partition: Partition) => WriteGroup
  /** Sends a message to the server of a replica, if it is linked; it may get lost. */
  readonly send: (replica: ReplicaId, message: Uint8Array) => void
  /** Called when a withdrawal of this server has been compensated. */
  readonly onCompensated: (withdrawal: ProvisionalWithdrawal) => void
  /** Returns a journal note to write atomically with the acknowledgement of a compensation. */
  readonly acknowledgementNote?: (withdrawal: ProvisionalWithdrawal) => JournalNote | undefined
  /** Is told of each storage in which another server needs rights now, rather than for a reserve. */
  readonly onNeededElsewhere?: (storage: string) => void
  readonly onParked: (withdrawal: ProvisionalWithdrawal) => void
  readonly onSettled: (withdrawal: ProvisionalWithdrawal) => void
}
