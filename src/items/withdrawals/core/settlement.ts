/**
 * Withdrawals use escrow (O'Neil, "The Escrow Transactional Method") in its replicated form, the bounded counter
 * (Balegas et al., "Extending Eventually Consistent Cloud Databases for Enforcing Numeric Invariants").
 *
 * An item's quantity is divided into rights, each held by one replica. A deposit creates rights on the depositing
 * replica, and a grant moves rights to another. A withdrawal within the local rights is *backed*: it needs no
 * coordination and can never overdraw. A replica that runs short borrows from the richest reachable holders, and
 * keeps a reserve that follows its recent demand.
 *
 * *Provisional* withdrawals are an addition to that scheme. They take the items first and leave the replica in debt.
 * The withdrawal is confirmed once borrowed rights cover the debt, and compensated if the item turns out to be
 * overdrawn. docs/internals/withdrawals.md describes the protocol.
 */

import { assertInvariant } from '../../../base/model/errors.js'
import type { ReplicaId } from '../../../base/model/identity.js'
import { RenamedIds } from '../../../base/model/items/item-names.js'
import { CellKind } from '../../../state/model/cell.js'
import { addQuantities, subtractQuantities } from '../../../state/model/quantity.js'
import { lesser, notNegative, type Quantity } from '../../../state/model/rights.js'
import type { EntryRow } from '../../../state/model/rows.js'
import { despiteDamage } from '../../../state/packed/damage.js'
import type { OwnWrite } from '../../../state/partition/own-writes.js'
import type { Partition } from '../../../state/partition/partition.js'
import {
  isUndecided,
  outcomeOf,
  type ProvisionalState,
  type ProvisionalWithdrawal,
} from '../../../state/partition/provisional.js'
import type { RowHolder } from '../../../state/table/row-holders.js'
import { ActiveItems } from './active-items.js'
import { type Claim, Claims, type Poll, rightsWithinReach } from './claims.js'
import { Debts } from './debts.js'
import { DeferredAsks } from './deferred-asks.js'
import {
  type BorrowAnswer,
  type BorrowAsk,
  type Effect,
  EffectQueue,
  type ItemPlace,
  type SettlementReports,
} from './effects.js'
import { grantedInAll } from './granted-in-all.js'
import { ItemEntries } from './item-entries.js'
import type { ItemState } from './item-state.js'
import { chooseLosers } from './overdraw.js'
import { PollerQueue, pollerOf, type RemotePoller } from './poller-queue.js'
import { ProvisionalIndex } from './provisional-index.js'
import { Rationing } from './rationing/rationing.js'
import type { RationingPorts } from './rationing/rationing-ports.js'
import { cushionOf, fillReserve, spareRights, wantedAtHand } from './reserves.js'
import { type ConflictResolver, lowerIdResolver, requiresPerson } from './resolver.js'
import type { RationingConditions, Reachable } from './settlement-conditions.js'
import { ALL_CERTAIN, type SettlementConditions } from './settlement-conditions.js'
import type { AlsoWrite, WithdrawOutcome, WithdrawRequest } from './withdraw-request.js'
import { NOTHING_UNSAVED, type Unsaved, WithheldRights } from './withheld-rights.js'

export type { WithdrawOutcome, WithdrawRequest } from './withdraw-request.js'

/** After so long a conflict is decided by the order of ids, whatever resolvers say. */
export const RESOLVER_PATIENCE_MS = 10_000
/** With a resolver, a confirmation waits this long for servers that may hold a rival withdrawal. */
const RIVAL_PATIENCE_MS = 3_000
/** Entries scanned per tick for rights that remain under an item's former names. */
const NAMES_PER_TICK = 1_024
/** An item counts as wanted everywhere once this many replicas, and this share of all, have run short of it. */
const MIN_SHORT_REPLICAS = 3
const SHORT_SHARE = 0.1
/** The shortages of others that one tick learns from. They are only hints, so further ones are ignored. */
const MAX_SHORTAGES_PER_TICK = 1_024
const NO_LOSERS: ReadonlySet<string> = new Set()

/**
 * Withdrawals of one partition: backed by rights at once, or provisional and settled later. A pure state machine: calls
 * and time come in, own writes go into the partition, effects come out.
 *
 * Everything that must survive a crash is in cells. A compensation is one batch: the counter's `compensated` total and
 * the closed provisional cell. So it happens exactly once, and only its own server makes it (invariants W3, W5). The
 * constructor rebuilds the state here from the cells. While the server cannot be certain of its own writes, it spends
 * only its fresh deposits, and grants and settles nothing (invariant W7).
 *
 * Its driver (`WithdrawalDriver`, one per partition)
 * - constructs it after `writeAs`, again after each change of incarnation, and before `removeExpired`;
 * - calls `changed` from the partition's change listener, then `run` on its own turn, in slices, until that is false;
 * - calls `tick` about ten times a second, and sets `reachable`;
 * - takes the effects after each call. It carries out 'answer', 'settled' and 'parked' when the flush of the own writes
 *   made so far has landed, the others at once;
 * - sends 'borrow' and 'answer' to the server of that replica, which calls `borrowAsked` and `borrowAnswered`. Any of
 *   these messages may be lost, repeated or late;
 * - reports compensations to the application, and after a start reports those in `unacknowledged()` again.
 */
export class Settlement implements RowHolder {
  readonly index: ProvisionalIndex
  private readonly debts: Debts
  private readonly items: ActiveItems
  /** The items to evaluate, each removed by its evaluation. */
  private readonly dirty = new Set<EntryRow>()
  /** The provisional withdrawals of other servers that have arrived since the last tick, with their items. */
  private readonly shortages: [EntryRow, ProvisionalWithdrawal][] = []
  private readonly effects: EffectQueue
  /** The replicas that can be asked for rights. `setReachable` replaces it. */
  reachable: Reachable = new Set()
  readonly claims = new Claims()
  readonly withheld: WithheldRights
  private readonly deferred = new DeferredAsks()
  /** Decides which machines get a scarce item. */
  readonly rationing: Rationing

  constructor(
    private readonly partition: Partition,
    private readonly resolver: ConflictResolver = lowerIdResolver,
    private readonly conditions: SettlementConditions = ALL_CERTAIN,
    private readonly reports: SettlementReports = {},
    readonly entries: ItemEntries = new ItemEntries(partition, new RenamedIds()),
  ) {
    this.effects = new EffectQueue(reports)
    this.index = new ProvisionalIndex(partition)
    this.items = new ActiveItems(partition)
    this.withheld = new WithheldRights(partition, entries, conditions.insertions)
    this.debts = new Debts(partition, entries, this.index, conditions, this.withheld)
    for (const item of this.index.items()) this.dirty.add(item)
    partition.table.holders.add(this)
    this.rationing = new Rationing(this.rationingPorts(conditions.rationing))
    partition.table.holders.add(this.rationing)
  }

  private rationingPorts({ capacityOf, mayServe, reportOneOffs }: RationingConditions): RationingPorts {
    const { conditions, effects, entries, partition, reports, withheld } = this
    return {
      partition,
      entries,
      withheld,
      capacityOf,
      reportOneOffs,
      reachable: () => this.reachable,
      withinReach: (entry) => this.withinReach(entry),
      isCertain: () => conditions.isCertain(),
      unclaimed: (entry, spender) =>
        subtractQuantities(this.spendable(entry, spender), this.claimed(entry, 'all')),
      owed: (entry, to, ask) => (mayServe(to) && this.mayGrant(to, ask) ? this.wantedBy(entry, to, ask) : 0),
      grant: (entry, to, ask, most) => {
        const wanted = this.wantedBy(entry, to, ask)
        const amount = lesser(lesser(most, wanted), this.grantable(entry))
        if (!(Number.isSafeInteger(most) && amount > 0 && this.mayGrant(to, ask))) return
        partition.own.grant(entry, to, amount)
        reports.granted?.(to, ask, wanted, amount)
      },
      ask: (to, ask) => effects.ask(to, ask),
    }
  }

  /** Call it when another settlement takes over the partition. */
  abandon(): void {
    this.partition.table.holders.delete(this)
    this.partition.table.holders.delete(this.rationing)
  }

  needs(entry: EntryRow): boolean {
    return (
      this.dirty.has(entry) ||
      this.claims.has(entry) ||
      this.index.hasUndecided(entry) ||
      this.items.wasJustTaken(entry) ||
      this.items.get(entry)?.isInProgress === true ||
      this.shortages.some(([item]) => item === entry) ||
      this.entries.awaitsMove(entry)
    )
  }

  /** Drops the item's demand, which is all that is kept of an item that is not needed. */
  forget(entry: EntryRow): void {
    this.items.forget(entry)
  }

  woke(entry: EntryRow): void {
    this.entries.see(entry)
  }

  /** Takes `amount` when the own rights cover it; otherwise nothing happens. Costs no more than a deposit. */
  tryWithdraw(entry: EntryRow, amount: Quantity, alsoWrite?: AlsoWrite, spender?: string): boolean {
    if (!this.hasRights(entry, amount, spender)) return false
    if (alsoWrite) this.partition.own.batch([{ entry, withdrawn: amount }, alsoWrite()])
    else this.partition.own.withdraw(entry, amount)
    this.took(entry, amount)
    return true
  }

  private hasRights(entry: EntryRow, amount: Quantity, spender: string | undefined): boolean {
    // Rights are gathered from the item's former names only if those at hand are too few.
    return this.debts.spendable(entry, spender) >= amount || this.spendable(entry, spender) >= amount
  }

  /**
   * Notes a caller's deposit. Undos, compensations and renames must not be noted, because a lost write may have made
   * them already, and spent what they returned.
   */
  deposited(entry: EntryRow, amount: Quantity): void {
    if (!this.conditions.isCertain()) this.partition.own.fresh.add(entry, amount)
  }

  /** Takes the items at once: backed if the rights are here, and provisionally otherwise. */
  withdraw(request: WithdrawRequest, nowMs: number): WithdrawOutcome {
    const { amount, id, storage, item, alsoWrite } = request
    const entry = this.index.itemEntry(request)
    if (this.tryWithdraw(entry, amount, alsoWrite, request.caller?.scopes[0])) return { type: 'backed' }
    const attainable = this.debts.attainable(entry)
    if (attainable < amount) return { type: 'insufficient-quantity', attainable }
    this.items.of(entry, nowMs).demand.overdrew(amount, nowMs)
    const replica = this.partition.ownReplica.replica
    const { caller, madeAtMs = nowMs } = request
    const withdrawal = {
      id,
      replica,
      storage,
      item,
      amount,
      madeAtMs,
      state: 'open',
      ...(caller && { caller }),
    } as const
    const writes = [{ entry, withdrawn: amount }, this.index.write(withdrawal, nowMs)]
    this.partition.own.batch(alsoWrite ? [...writes, alsoWrite()] : writes)
    this.evaluate(entry, nowMs)
    return { type: 'provisional', withdrawal }
  }

  /** Rights of this server that a withdrawal may use now; negative is a debt. They include the unsaved insertion of the scope `spender`. */
  spendable(entry: EntryRow, spender?: string): Quantity {
    if (this.conditions.isCertain()) this.debts.gather(entry)
    return this.debts.spendable(entry, spender)
  }

  /** As `spendable`, for the undo of the spender's moves. */
  undoable(entry: EntryRow, spender: string): Quantity {
    if (this.conditions.isCertain()) this.debts.gather(entry)
    return this.debts.undoable(entry, spender)
  }

  /** As `spendable`, for taking a duplicate deposit back. */
  reversible(entry: EntryRow): Quantity {
    if (this.conditions.isCertain()) this.debts.gather(entry)
    return this.debts.reversible(entry)
  }

  /** What is withheld from the spender, here and on the servers that have been asked a moment ago. */
  unsaved(entry: EntryRow, spender: string | undefined, nowMs: number): Unsaved {
    const here = this.withheld.unsaved(entry, spender)
    const there = this.unsavedElsewhere(entry, nowMs)
    if (there === NOTHING_UNSAVED) return here
    return {
      amount: addQuantities(here.amount, there.amount),
      failing: addQuantities(here.failing, there.failing),
    }
  }

  unsavedElsewhere(entry: EntryRow, nowMs: number): Unsaved {
    const state = this.items.get(entry)
    return state?.isInProgress ? state.borrowing('claim').unsaved(this.reachable, nowMs) : NOTHING_UNSAVED
  }

  /** A save has freed rights, which changes no cell. The work is deferred to `run`. */
  freed(place: ItemPlace): void {
    this.deferred.freed(place)
    const entry = this.partition.table
      .awakeNamespace(CellKind.counter, place.storage)
      ?.entries.get(place.item)
    if (entry === undefined) return
    if (this.claims.has(entry) || this.index.hasUndecided(entry)) this.dirty.add(entry)
    this.rationing.freed(entry)
  }

  /** The spendable rights that may also go to another server, which fresh deposits may not. */
  grantable(entry: EntryRow): Quantity {
    const rights = this.spendable(entry)
    return this.conditions.isCertain() && this.conditions.isMerging() ? rights : lesser(rights, 0)
  }

  /** Returns the quantity minus the rights stranded on superseded replicas. */
  attainable(entry: EntryRow): Quantity {
    return this.debts.attainable(entry)
  }

  /** Notes that a merge has changed this entry. The work is deferred to `run`. */
  changed(entry: EntryRow): void {
    const { kind } = this.partition.table.namespaceOf(entry)
    if (kind === CellKind.provisional) {
      const before = this.index.find(this.partition.table.keyOf(entry))
      const found = this.index.read(entry)
      if (!found) return
      this.dirty.add(found.item)
      const isShortage = found.withdrawal.state === 'open' && !this.index.isOwn(found.withdrawal)
      if (isShortage && this.shortages.length < MAX_SHORTAGES_PER_TICK)
        this.shortages.push([found.item, found.withdrawal])
      this.reportIfSettledBefore(found.withdrawal, before)
    } else if (kind === CellKind.counter) {
      if (this.concernsAny(entry)) this.dirty.add(entry)
      this.rationing.changed(entry)
    }
  }

  /** A merged cell may show that a former incarnation had settled a withdrawal. The application may not know yet. */
  private reportIfSettledBefore(
    withdrawal: ProvisionalWithdrawal,
    before: ProvisionalWithdrawal | undefined,
  ): void {
    const outcome = outcomeOf(withdrawal.state)
    const isNews = before ? outcomeOf(before.state) !== outcome : withdrawal.state === 'compensated'
    if (outcome && isNews && this.index.isOwn(withdrawal)) this.effects.add({ type: 'settled', withdrawal })
  }

  get knowsNames(): boolean {
    return this.conditions.knowsNames()
  }

  /** Whether `run` or `takeEffects` would find anything. */
  get hasWork(): boolean {
    return this.dirty.size > 0 || this.deferred.areDue || !this.effects.isEmpty || this.rationing.hasWork
  }

  /** Whether any caller waits for rights or for an outcome. If not, the work can be left to the next tick. */
  get isAwaited(): boolean {
    const [undecided] = this.index.items()
    return undecided !== undefined || !this.claims.isEmpty || !this.effects.isEmpty
  }

  /** Settles what changes have made possible, at most `limit` items. Returns whether there is more. */
  run(nowMs: number, limit: number): boolean {
    if (this.deferred.areDue)
      for (const { ask, from } of this.deferred.takeDue(nowMs)) this.answer(from, ask, nowMs)
    for (const entry of this.dirty) {
      if (limit-- <= 0) return true
      this.dirty.delete(entry)
      this.evaluate(entry, nowMs)
    }
    // Machines get what the waiting calls, here and elsewhere, have left.
    this.rationing.run(nowMs)
    return this.rationing.hasWork
  }

  /** Expires claims, retries requests and refills reserves. A slow sweep does not delay the refill after a withdrawal. */
  tick(nowMs: number, sweepsSlowly = false): void {
    if (this.conditions.isCertain()) this.renew(nowMs)
    this.deferred.expire(nowMs)
    for (const entry of this.index.items()) this.dirty.add(entry)
    for (const entry of this.claims.expire(nowMs)) this.items.of(entry, nowMs).demand.leftUnused(nowMs)
    for (const entry of this.claims.entries()) this.dirty.add(entry)
    for (const entry of this.entries.step(NAMES_PER_TICK)) this.dirty.add(entry)
    this.learnFromShortages(nowMs)
    this.rationing.tick(nowMs)
    this.items.tick(nowMs, (entry, state) => {
      if (sweepsSlowly && this.conditions.isCertain()) this.refill(entry, state, nowMs)
    })
    this.sweepItems(nowMs, sweepsSlowly)
  }

  /** Another server asks for rights. Answers with the total granted to it, whether that has grown or not. */
  borrowAsked(from: ReplicaId, ask: BorrowAsk, nowMs: number): void {
    if (this.answer(from, ask, nowMs) === 'awaits-save') this.deferred.add(from, ask, nowMs)
  }

  private answer(from: ReplicaId, ask: BorrowAsk, nowMs: number): 'done' | 'awaits-save' {
    const { rationing } = this
    const entry = despiteDamage(() => this.index.itemEntry(ask))
    if (entry === undefined) return 'done'
    if (ask.standing && rationing.claimed(entry, from, ask, ask.standing, nowMs)) return 'done'
    const wanted = this.wantedBy(entry, from, ask)
    const reserve = this.items.get(entry)?.demand.reserve(nowMs) ?? 0
    const rights = this.grantable(entry)
    const claimed = addQuantities(
      this.claimedAgainst(from, ask, entry),
      this.queuedAhead(from, ask, entry, nowMs),
    )
    const spare = lesser(wanted, spareRights(ask.purpose, { rights, claimed, reserve }))
    const amount = lesser(spare, rationing.mostFor(entry, from, ask, wanted, nowMs))
    const mayGrant = amount > 0 && this.mayGrant(from, ask)
    if (mayGrant) {
      this.partition.own.grant(entry, from, amount)
      rationing.lent(entry, from, ask, amount, nowMs)
    }
    const poller = pollerOf(from, ask)
    if (poller && mayGrant) this.items.get(entry)?.queue?.remove(from)
    if (poller && amount < wanted) this.enqueue(poller, entry, subtractQuantities(wanted, amount), nowMs)
    if (wanted > 0) this.reports.granted?.(from, ask, wanted, mayGrant ? amount : 0)
    const { item, purpose, storage, target } = ask
    const lacking = subtractQuantities(wanted, amount)
    const awaitsSave = lacking > 0 && this.withheld.from(entry) > 0
    const note = awaitsSave && purpose === 'claim' && { unsaved: this.withheld.unsaved(entry) }
    this.effects.answer(from, {
      storage,
      item,
      purpose,
      target,
      total: this.grantedTo(entry, from, ask),
      ...note,
    })
    if (!awaitsSave) return 'done'
    // A reserve gets only half of what is free, and needs no save while the other half would do.
    const beyondFree = purpose === 'reserve' ? subtractQuantities(wanted, rights) : lacking
    this.withheld.hasten(entry, beyondFree, purpose === 'debt' || ask.isAwaited === true)
    return 'awaits-save'
  }

  private grantedTo(
    entry: EntryRow,
    asker: ReplicaId,
    { known = Number.POSITIVE_INFINITY }: BorrowAsk,
  ): Quantity {
    return grantedInAll(this.partition, entry, this.partition.ownReplica, asker, known)
  }

  /** How many more rights would meet the request (invariant W15). */
  private wantedBy(entry: EntryRow, asker: ReplicaId, ask: BorrowAsk): Quantity {
    return subtractQuantities(ask.target, this.grantedTo(entry, asker, ask))
  }

  private mayGrant(asker: ReplicaId, { known = Number.POSITIVE_INFINITY, standing }: BorrowAsk): boolean {
    const { conditions, partition } = this
    // For a request from before the stable point, the record of what was passed since then may be gone. A standing claim outlasts
    // many such points, and its level limits it where its target has become too generous.
    const isCurrent = known >= partition.ownReplica.stableUpTo || standing !== undefined
    if (!isCurrent || !partition.own.canGrant(asker)) return false
    return conditions.hasWritten(asker) && conditions.exchangesDeltasWith(asker)
  }

  /**
   * The rights that local claims keep from a request, by the order that docs/internals/withdrawals.md states: debts,
   * waiting calls, pollers, reserves.
   *
   * When claims of one rank compete, the lower replica id collects first; without that order two servers could
   * exchange the same rights for ever. A poller whose rights have arrived keeps them against all other pollers until it
   * polls again, so the lower id cannot starve the others.
   */
  private claimedAgainst(asker: ReplicaId, { isAwaited, purpose }: BorrowAsk, entry: EntryRow): Quantity {
    if (purpose === 'debt' || this.claims.isEmpty) return 0
    const { all, calls } = this.claims.targets(this.entriesOf(entry), this.withinReach(entry))
    const collectsFirst = this.partition.ownReplica.replica < asker
    if (isAwaited) return collectsFirst ? calls : 0
    if (purpose === 'reserve' || collectsFirst) return all
    return this.claims.polled(entry)?.keepsWhenMet && this.spendable(entry) >= all ? all : calls
  }

  /** The rights that other servers' pollers, whose turn comes first, keep from a request. */
  private queuedAhead(asker: ReplicaId, ask: BorrowAsk, entry: EntryRow, nowMs: number): Quantity {
    if (ask.purpose === 'debt' || ask.isAwaited) return 0
    return this.items.get(entry)?.queue?.keptFrom(pollerOf(asker, ask), nowMs) ?? 0
  }

  /** Remembers a refused server if the rights that it wants are waiting here to be spent. */
  private enqueue(poller: RemotePoller, entry: EntryRow, wanted: Quantity, nowMs: number): void {
    if (!this.claims.polled(entry)?.wasMet) return
    const state = this.items.of(entry, nowMs)
    state.queue ??= new PollerQueue(this.partition.ownReplica.replica)
    state.queue.add(poller, wanted, nowMs)
  }

  borrowAnswered(from: ReplicaId, answer: BorrowAnswer, nowMs: number): void {
    this.reports.received?.(from, answer)
    const entry = despiteDamage(() => this.index.itemEntry(answer))
    if (entry === undefined) return
    this.rationing.answered(entry, from, answer, nowMs)
    this.items.get(entry)?.borrowing(answer.purpose).answered(from, answer, nowMs)
    if (this.concerns(entry)) this.evaluate(entry, nowMs)
  }

  /** Sets the replicas to which a request can be sent. Those whose grant could not arrive are never asked. */
  setReachable(replicas: Reachable): void {
    this.reachable = {
      has: (replica) => replicas.has(replica) && this.conditions.exchangesDeltasWith(replica),
    }
    for (const entry of this.index.items()) this.dirty.add(entry)
  }

  /** A provisional withdrawal of any server, as its cells say; undefined when there is none of that id. */
  withdrawal(storage: string, id: string): ProvisionalWithdrawal | undefined {
    return this.index.lookup(storage, id)
  }

  /** Grantable rights that no waiting call has claimed. */
  available(entry: EntryRow): Quantity {
    return subtractQuantities(this.grantable(entry), this.claimed(entry, 'calls'))
  }

  /** The rights that the waiting calls here have claimed, or those calls and all of a lower rank. */
  claimed(entry: EntryRow, by: 'calls' | 'all'): Quantity {
    return this.claims.has(entry)
      ? this.claims.targets(this.entriesOf(entry), this.withinReach(entry))[by]
      : 0
  }

  /**
   * Declares a standing, non-urgent demand, which attracts rights as withdrawals do. The caller keeps repeating it.
   */
  wanted(entry: EntryRow, amount: Quantity, nowMs: number): void {
    this.items.of(entry, nowMs).demand.keep(amount, nowMs)
    this.withheld.hasten(entry, amount, false)
  }

  /** How many items this server has recently taken or asked for. */
  get activeItems(): number {
    return this.items.size
  }

  /** The rights that this server wants at hand: its reserve or its cushion, whichever is larger. */
  inDemand(entry: EntryRow, nowMs: number): Quantity {
    const state = this.items.get(entry)
    return state ? wantedAtHand(state.demand, this.cushion(entry, state), nowMs) : 0
  }

  /** Counts a backed withdrawal that was written outside this class, such as a transfer's move, as demand. */
  took(entry: EntryRow, amount: Quantity): void {
    this.items.took(entry, amount)
    if (this.claims.isEmpty || !this.claims.spent(entry, amount)) return
    const state = this.items.get(entry)
    if (state) state.queue = undefined
  }

  /** How many items this server could take after borrowing from every server that it can reach. */
  withinReach(entry: EntryRow): Quantity {
    const { entries, partition, reachable } = this
    return rightsWithinReach(
      entries.total(entry),
      entries.rightsOf(entry),
      partition.ownReplica.replica,
      reachable,
    )
  }

  /**
   * A synchronous caller wants rights that are not here, and is expected to ask again. This claims them for a moment,
   * and counts `reserveFactor` times as many as demand. Returns whether there is anything to borrow.
   */
  poll(entry: EntryRow, wanted: Poll, reserveFactor: number, nowMs: number): boolean {
    // Most refused polls meet an empty storage, and must stay cheap.
    if (this.entries.total(entry) <= 0) return false
    const amount = lesser(wanted.amount, this.withinReach(entry))
    if (amount <= 0 || (amount < wanted.amount && !wanted.acceptsFewer)) return false
    if (wanted.isTentative && this.hasHadItsChance(entry, amount, nowMs)) return false
    this.items.of(entry, nowMs).demand.keep(amount, nowMs, reserveFactor)
    this.claims.poll(entry, { ...wanted, amount }, nowMs)
    this.dirty.add(entry)
    return true
  }

  /**
   * Whether the rights that a tentative poller asks for are here, or were here a moment ago and went unused. Such a
   * poll must renew neither its claim nor the reserve, or a blocked machine would hold the rights for ever.
   */
  private hasHadItsChance(entry: EntryRow, amount: Quantity, nowMs: number): boolean {
    const demand = this.items.get(entry)?.demand
    const isHere = this.spendable(entry) >= amount
    if (!demand?.isInDoubt(nowMs)) return isHere || this.claims.polled(entry)?.wasMet === true
    if (isHere) demand.leftUnused(nowMs)
    return true
  }

  /** Claims rights for a waiting call, until `release`. */
  claim(entry: EntryRow, owner: number, claim: Claim): void {
    this.claims.add(entry, owner, claim)
    this.dirty.add(entry)
  }

  release(entry: EntryRow, owner: number): void {
    this.claims.release(entry, owner)
    if (this.claims.has(entry)) this.dirty.add(entry)
  }

  /** Whether this server made it, in any incarnation, and so reports how it ends. */
  isOwn(withdrawal: ProvisionalWithdrawal): boolean {
    return this.index.isOwn(withdrawal)
  }

  /** Returns this server's withdrawals that await manual resolution. */
  parked(): ProvisionalWithdrawal[] {
    return [...this.index.unfinished()].filter(({ state }) => state === 'parked')
  }

  /** Returns the durable compensations that the application has not acknowledged yet. */
  unacknowledged(): ProvisionalWithdrawal[] {
    return [...this.index.unfinished()].filter(
      (withdrawal) => withdrawal.state === 'compensated' && !this.index.isUnderWay(withdrawal),
    )
  }

  /** The application has taken note of a compensation. Returns false when there is none of that id. */
  acknowledge(
    id: string,
    nowMs: number,
    noteOf?: (withdrawal: ProvisionalWithdrawal) => OwnWrite['note'],
  ): boolean {
    const withdrawal = this.index.find(id)
    if (withdrawal?.state !== 'compensated') return false
    const write = this.index.write({ ...withdrawal, state: 'acknowledged' }, nowMs)
    this.partition.own.batch([{ ...write, note: noteOf?.(withdrawal) }])
    return true
  }

  /**
   * Resolves a parked withdrawal manually. 'compensate' reverses it. 'keep' lets it stand and writes off the
   * shortfall as a deposit. Returns 'not-yet' while local writes may be missing, and 'unknown' if no such withdrawal
   * is parked.
   */
  decide(id: string, decision: 'compensate' | 'keep', nowMs: number): 'decided' | 'not-yet' | 'unknown' {
    const withdrawal = this.index.find(id)
    if (withdrawal?.state !== 'parked') return 'unknown'
    if (!this.conditions.isCertain() || !this.debts.maySettle(withdrawal)) return 'not-yet'
    const entry = this.index.itemEntry(withdrawal)
    if (decision === 'compensate') this.compensate(entry, withdrawal, nowMs)
    else {
      const { amount, replica } = withdrawal
      const missing = lesser(this.debts.uncovered(entry, replica), amount)
      this.close(withdrawal, 'kept', this.debts.repay(entry, replica, missing, 'deposited'), nowMs)
    }
    this.evaluate(entry, nowMs)
    return 'decided'
  }

  takeEffects(): Effect[] {
    return this.effects.take()
  }

  /**
   * Decides what follows from an item's current state. Event handlers only update state and leave decisions to this.
   */
  private evaluate(changed: EntryRow, nowMs: number): void {
    if (!this.conditions.isCertain()) {
      const withheld = this.claims.has(changed) ? this.withheld.from(changed) : 0
      if (withheld > 0) this.withheld.hasten(changed, withheld, this.claims.owners([changed]).length > 0)
      if (withheld > 0 || this.debts.spendable(changed) > 0) this.wakeCalls([changed])
      return
    }
    const entry = this.entries.current(changed)
    this.debts.gather(entry)
    // A known conflict goes to the resolver first. Otherwise the faster borrower would win it.
    this.confirmCovered(entry, this.compensateLosers(entry, nowMs), nowMs)
    this.borrow(entry, nowMs)
    if (!this.claims.isEmpty) this.borrowForClaims(entry, nowMs)
  }

  /** Confirms what the rights that are here now cover, except the losers of a conflict. */
  private confirmCovered(entry: EntryRow, losers: ReadonlySet<string>, nowMs: number): void {
    this.debts.gather(entry)
    for (const each of this.entries.former(entry)) this.confirmIn(each, losers, nowMs)
    this.confirmIn(entry, losers, nowMs)
  }

  /** Confirms the covered withdrawals of one entry, lowest id first. */
  private confirmIn(entry: EntryRow, losers: ReadonlySet<string>, nowMs: number): void {
    if (!this.index.hasUndecided(entry)) return
    this.debts.coverFormer(entry)
    for (const [maker, sum] of this.debts.undecided(entry)) {
      const uncovered = this.debts.uncovered(entry, maker)
      if (uncovered > 0) this.withheld.hasten(this.entries.current(entry), uncovered, true)
      let covered = subtractQuantities(sum, uncovered)
      for (const withdrawal of covered > 0 ? this.debts.undecidedOf(entry, maker) : []) {
        if (losers.has(withdrawal.id)) continue
        covered = subtractQuantities(covered, withdrawal.amount)
        if (covered < 0) break
        if (this.awaitsRivals(entry, withdrawal, nowMs)) return
        this.close(withdrawal, 'confirmed', undefined, nowMs)
      }
    }
    const state = this.items.get(entry)
    if (state) state.coveredSinceMs = undefined
  }

  /**
   * Links return one by one after a split, so rights can arrive before a rival's withdrawal does. Where the application
   * has chosen who wins, a confirmation therefore waits a moment for the servers that have not been heard since.
   */
  private awaitsRivals(entry: EntryRow, withdrawal: ProvisionalWithdrawal, nowMs: number): boolean {
    if (this.resolver === lowerIdResolver || withdrawal.replica !== this.partition.ownReplica.replica)
      return false
    if (this.conditions.isHeldByAll(this.index.numberOf(withdrawal))) return false
    const state = this.items.of(entry, nowMs)
    state.coveredSinceMs ??= nowMs
    return nowMs - state.coveredSinceMs < RIVAL_PATIENCE_MS
  }

  /** Compensates or parks this server's losers of a visible overdraw. Returns the ids of all losers. */
  private compensateLosers(entry: EntryRow, nowMs: number): ReadonlySet<string> {
    const overdraw = this.debts.overdraw(entry)
    const state = overdraw > 0 ? this.items.of(entry, nowMs) : this.items.get(entry)
    if (!state) return NO_LOSERS
    if (overdraw === 0) {
      state.overdrawnSinceMs = undefined
      return NO_LOSERS
    }
    state.overdrawnSinceMs ??= nowMs
    const isPatient = nowMs - state.overdrawnSinceMs < RESOLVER_PATIENCE_MS
    const resolver = isPatient ? this.resolver : lowerIdResolver
    const { losers, strongest } = chooseLosers(this.debts.open(entry), resolver, {
      ...state.place,
      overdraw,
    })
    for (const loser of losers) {
      if (!this.debts.maySettle(loser) || loser.state === 'parked') continue
      const rival = strongest && losers.includes(strongest) ? undefined : strongest
      if (requiresPerson(this.resolver, loser, rival)) this.close(loser, 'parked', undefined, nowMs)
      else this.compensate(this.index.itemEntry(loser), loser, nowMs)
    }
    return new Set(losers.map(({ id }) => id))
  }

  private compensate(entry: EntryRow, loser: ProvisionalWithdrawal, nowMs: number): void {
    const counter = this.debts.repay(entry, loser.replica, loser.amount, 'compensated')
    if (counter) this.close(loser, 'compensated', counter, nowMs)
  }

  /** Brings a withdrawal into another state, in one batch with what that does to the counter. */
  private close(
    withdrawal: ProvisionalWithdrawal,
    state: ProvisionalState,
    counter: OwnWrite | undefined,
    nowMs: number,
  ): void {
    assertInvariant(isUndecided(withdrawal.state), 'W10', 'a withdrawal would be settled a second time')
    assertInvariant(
      state !== 'compensated' || counter !== undefined,
      'W3',
      'a compensation would return no items',
    )
    this.reports.decided?.(withdrawal, state)
    const closed = { ...withdrawal, state }
    const write = this.index.write(closed, nowMs)
    this.partition.own.batch(counter ? [counter, write] : [write])
    this.effects.add({ type: state === 'parked' ? 'parked' : 'settled', withdrawal: closed })
  }

  private borrow(entry: EntryRow, nowMs: number): void {
    const need = this.debts.missingInAll(entry)
    if (need <= 0) return
    const state = this.items.of(entry, nowMs)
    state.borrowing('debt').ask(need, this.reachable, nowMs, this.effects)
    // The cushion travels with the debt, because a busy server may not reach its next tick for a while.
    if (this.cushion(entry, state) > 0) this.refill(entry, state, nowMs)
  }

  private borrowForClaims(entry: EntryRow, nowMs: number): void {
    const entries = this.entriesOf(entry)
    if (!entries.some((each) => this.claims.has(each))) return
    const state = this.items.of(entry, nowMs)
    const { all, calls } = this.claims.targets(entries, this.withinReach(entry))
    const held = notNegative(this.spendable(entry))
    // The waiting calls borrow first and alone, so that the pollers' share does not travel at their rank.
    const isAwaited = held < calls
    const lacking = subtractQuantities(isAwaited ? calls : all, held)
    const polled = this.claims.polled(entry)
    const claimant = isAwaited ? { isAwaited } : { ...(polled?.isTentative && { isTentative: true }) }
    if (lacking > 0) {
      state.borrowing('claim').ask(lacking, this.reachable, nowMs, this.effects, claimant)
      this.withheld.hasten(entry, lacking, isAwaited)
    }
    if (polled && held >= all && all > calls) polled.wasMet = true
    this.refill(entry, state, nowMs)
    this.wakeCalls(entries)
  }

  private wakeCalls(entries: readonly EntryRow[]): void {
    for (const owner of this.claims.owners(entries)) this.effects.wake(owner)
  }

  private refill(entry: EntryRow, state: ItemState, nowMs: number): void {
    if (this.rationing.isDealt(entry, nowMs)) return
    if (state.demand.isBeyondSupply(this.entries.total(entry), this.partition.replicas().length, nowMs))
      return
    const rights = subtractQuantities(this.partition.own.rights(entry), this.withheld.unsaved(entry).failing)
    const held = { rights, cushion: this.cushion(entry, state) }
    fillReserve(held, state, this.reachable, nowMs, this.effects)
  }

  private cushion(entry: EntryRow, { demand }: ItemState): number {
    return cushionOf(demand, this.entries.total(entry), this.partition.replicas().length)
  }

  /** Lets the shortages of other servers count as demand here, which spares this server its own first one. */
  private learnFromShortages(nowMs: number): void {
    const enough = Math.max(MIN_SHORT_REPLICAS, Math.ceil(SHORT_SHARE * this.partition.replicas().length))
    for (const [entry, { amount, replica }] of this.shortages.splice(0))
      this.items.follow(entry, nowMs)?.demand.seenElsewhere(replica, amount, enough, nowMs)
  }

  private entriesOf(entry: EntryRow): EntryRow[] {
    return [entry, ...this.entries.former(entry)]
  }

  private renew(nowMs: number): void {
    const renewals = this.index.renewals(nowMs)
    for (const { entry, object } of renewals) this.partition.own.setObject(entry, object!)
  }

  /** Refills reserves and drops the state of idle items. */
  private sweepItems(nowMs: number, isSlow: boolean): void {
    this.items.visitSome((entry, state) => {
      state.expire(nowMs)
      if (state.isIdle(nowMs) && !this.index.hasUndecided(entry)) return false
      if (this.conditions.isCertain()) this.refill(entry, state, nowMs)
      return true
    }, isSlow)
  }

  /** Whether settlement tracks the item under this entry's name or under its current name. */
  private concernsAny(entry: EntryRow): boolean {
    if (this.concerns(entry)) return true
    const current = this.entries.current(entry)
    return current !== entry && this.concerns(current)
  }

  private concerns(entry: EntryRow): boolean {
    if (this.items.has(entry) || this.claims.has(entry) || this.partition.own.rights(entry) < 0) return true
    return this.index.hasUndecided(entry)
  }
}
