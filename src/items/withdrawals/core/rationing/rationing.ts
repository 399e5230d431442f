/**
 * Borrowing gives a scarce item to whoever asks first, and every loser asks again. Rationing turns that around for machines: a server
 * whose machines go short leaves a *standing claim* with the item's producers, which deal each deposit among those claims and their
 * own machines. Each server then sets its part aside as its machines' *dues*. docs/internals/rationing.md describes the rules.
 */

import type { ReplicaId } from '../../../../base/model/identity.js'
import type { Quantity } from '../../../../state/model/rights.js'
import type { EntryRow } from '../../../../state/model/rows.js'
import type { RowHolder } from '../../../../state/table/row-holders.js'
import type { Appetite, BorrowAnswer, BorrowAsk } from '../effects.js'
import { MAX_LEVEL, type Want } from './machine.js'
import { NO_APPETITE } from './machines.js'
import { Ration } from './ration.js'
import type { RationingPorts } from './rationing-ports.js'

/** The interval at which each item is looked at. */
const ROUND_MS = 1_000
/** Further items are not rationed, and further machines take whatever rights are here. A machine counts once for each item. */
export const MAX_RATIONED = { items: 10_000, machines: 100_000 } as const
const LOOKS_PER_TICK = 1_024
/** A deal in the turn after its deposit shares that cell's write, so a turn makes many. */
const DEALS_PER_TURN = 256
/** An item that has been deposited within this time is expected again, so a machine that lacks it keeps its other ingredients. */
const AWAITED_MS = 60_000
/** So many machines of one item that have asked only once suggest a game that makes up a name for each call. */
const SUSPICIOUS_ONE_OFFS = 100
/** A machine that has lacked an ingredient so lately is taken to lack it still. */
const WAITING_MS = 3_000
/**
 * Nothing is set aside for shorter polling, such as that of a server which is about to leave its standing claim. Pollers ask several
 * times a second, so they also lose their due after this time.
 */
const LASTING_POLLS_MS = 1_500

/** Rations the scarce items of one partition. It is pure, and none of its state has to survive a crash. */
export class Rationing implements RowHolder {
  /** The items that machines have lacked. A look removes one that is plentiful again, or that nobody wants any more. */
  private readonly rations = new Map<EntryRow, Ration>()
  /** Those that have not been seen to be produced, oldest first. They give way to new items, or unique ones could fill the table. */
  private readonly unproduced = new Set<EntryRow>()
  private machineCount = 0
  /** The items with new rights or claims, each removed by its deal. */
  private readonly undealt = new Set<EntryRow>()
  /** The items whose claims go out at the next tick. */
  private readonly pressing = new Set<EntryRow>()
  /** When each machine last lacked an item that is being produced. Each round removes the entries older than `WAITING_MS`. */
  private readonly waitingSinceMs = new Map<string, number>()
  /** The items that have yet to be looked at in the present round. */
  private unlooked: EntryRow[] = []
  private roundMs = Number.NEGATIVE_INFINITY

  constructor(private readonly ports: RationingPorts) {}

  /**
   * Dues must not go to a keeper as idle rights, and a storage that fell asleep between two deposits would lose its claims. An item
   * whose machines use each deposit at once looks like garbage, and collecting it would hide its production from everybody.
   */
  needs(entry: EntryRow): boolean {
    const ration = this.rations.get(entry)
    if (!ration) return false
    const { isAwaited, machines, scarcity } = ration
    if (machines.due > 0 || this.roundMs - scarcity.shortMs < WAITING_MS) return true
    return isAwaited && scarcity.isProduced(this.roundMs, AWAITED_MS)
  }

  forget(entry: EntryRow): void {
    this.machineCount -= this.rations.get(entry)?.machines.size ?? 0
    this.rations.delete(entry)
    this.undealt.delete(entry)
    this.pressing.delete(entry)
    this.unproduced.delete(entry)
  }

  /** Withdraws this server's standing claims and forgets everything. Returns whether there was anything. */
  withdraw(nowMs: number): boolean {
    const wasActive = this.isActive
    for (const [entry, ration] of this.rations) {
      ration.claim(nowMs, NO_APPETITE)
      this.forget(entry)
    }
    return wasActive
  }

  /** Whether rights come to the machines here unasked, so that their polls and reserves would only rob others. */
  isDealt(entry: EntryRow, nowMs: number): boolean {
    return this.rations.get(entry)?.isDealt(nowMs) ?? false
  }

  /** As `Ration.borrowable`. */
  borrowable(entry: EntryRow, name: string, nowMs: number): number {
    const ration = this.rations.get(entry)
    const machine = ration?.machines.get(name)
    return ration && machine ? ration.borrowable(machine, nowMs) : 0
  }

  /** How many of the `held` rights, which the machine could spend and wants, it may take now. */
  allow(entry: EntryRow, asked: Want, held: number, nowMs: number): number {
    const ration = held < asked.amount ? this.rationOf(entry, nowMs) : this.rations.get(entry)
    if (!ration || (asked.amount > MAX_LEVEL && asked.takes === 'whole')) return held
    if (!ration.machines.get(asked.machine)) {
      if (this.machineCount >= MAX_RATIONED.machines) return held
      this.machineCount += 1
    }
    const want = asked.amount > MAX_LEVEL ? { ...asked, amount: MAX_LEVEL } : asked
    const { allowed, machine } = ration.allow(want, held, nowMs)
    if (allowed < machine.batch && ration.scarcity.isProduced(nowMs, AWAITED_MS))
      this.waitingSinceMs.set(want.machine, nowMs)
    else if (
      want.takes !== 'any' &&
      nowMs - (this.waitingSinceMs.get(want.machine) ?? -WAITING_MS) < WAITING_MS
    )
      machine.waited(nowMs)
    if (allowed < want.amount && ration.isDealt(nowMs) && ration.isPressing) this.pressing.add(entry)
    return allowed
  }

  took(entry: EntryRow, name: string, amount: number, nowMs: number): void {
    const ration = this.rations.get(entry)
    const machine = ration?.machines.get(name)
    if (machine) ration?.took(machine, amount, nowMs)
  }

  /**
   * The most that a request for `wanted` rights may get of an item. Debts and waiting calls go before all machines. The pollers of
   * another server count as a machine here, so that those without rationing neither starve nor take everything. Such pollers go
   * round all holders, and so weigh that much less at each. Their first poll may be a player's, and goes first too.
   */
  mostFor(entry: EntryRow, from: ReplicaId, ask: BorrowAsk, wanted: Quantity, nowMs: number): Quantity {
    const ration = this.rations.get(entry)
    if (ask.purpose === 'debt' || ask.isAwaited || wanted <= 0 || !ration?.isDealt(nowMs)) return wanted
    if (ask.purpose === 'reserve') return ration.spare(nowMs)
    const machine = pollersOf(from)
    const askingForMs = ration.machines.get(machine)?.askingForMs(nowMs)
    const holders = Math.max(1, this.ports.partition.replicas().length - 1)
    const weight = (askingForMs ?? 0) < LASTING_POLLS_MS ? 0 : 1 / holders
    const amount = Math.min(MAX_LEVEL, Number(wanted))
    const held = Math.max(0, Math.min(amount, Number(this.ports.unclaimed(entry, undefined))))
    const allowed = this.allow(
      entry,
      { machine, amount, takes: 'any', weight, patienceMs: LASTING_POLLS_MS },
      held,
      nowMs,
    )
    return askingForMs === undefined ? wanted : allowed
  }

  lent(entry: EntryRow, to: ReplicaId, ask: BorrowAsk, amount: Quantity, nowMs: number): void {
    if (ask.purpose === 'claim' && !ask.isAwaited) this.took(entry, pollersOf(to), Number(amount), nowMs)
  }

  /** Returns false if the claim cannot stand here, so that it has to be answered. */
  claimed(entry: EntryRow, from: ReplicaId, ask: BorrowAsk, appetite: Appetite, nowMs: number): boolean {
    const ration = appetite.level > 0 ? this.rationOf(entry, nowMs) : this.rations.get(entry)
    ration?.claims.put(from, ask, appetite, nowMs)
    if (ration) this.undealt.add(entry)
    return ration !== undefined || appetite.level === 0
  }

  answered(entry: EntryRow, from: ReplicaId, answer: BorrowAnswer, nowMs: number): void {
    this.rations.get(entry)?.suppliers.answered(from, answer, nowMs)
  }

  deposited(entry: EntryRow, amount: Quantity, nowMs: number): void {
    this.rations.get(entry)?.deposited(Math.min(MAX_LEVEL, Number(amount)), nowMs)
    this.freed(entry)
  }

  /** There may be new rights here. The work is deferred to `run`. */
  freed(entry: EntryRow): void {
    if (this.rations.get(entry)?.claims.size) this.undealt.add(entry)
  }

  /** A merge has changed the entry. */
  changed(entry: EntryRow): void {
    this.rations.get(entry)?.changed()
  }

  /** Whether any item is rationed. Until then, deposits and merges need not be reported. */
  get isActive(): boolean {
    return this.rations.size > 0
  }

  /** How many items, and how many machines of all items, are remembered. */
  get sizes(): { readonly items: number; readonly machines: number } {
    return { items: this.rations.size, machines: this.machineCount }
  }

  get hasWork(): boolean {
    return this.undealt.size > 0
  }

  run(nowMs: number): void {
    let left = DEALS_PER_TURN
    for (const entry of this.undealt) {
      if (left-- === 0) return
      this.undealt.delete(entry)
      this.rations.get(entry)?.deal(nowMs)
    }
  }

  tick(nowMs: number): void {
    if (!this.isActive) {
      this.waitingSinceMs.clear()
      return
    }
    for (const entry of this.pressing) this.rations.get(entry)?.claim(nowMs)
    this.pressing.clear()
    if (this.unlooked.length === 0 && Math.floor(nowMs / ROUND_MS) !== Math.floor(this.roundMs / ROUND_MS))
      this.beginRound(nowMs)
    for (const entry of this.unlooked.splice(-LOOKS_PER_TICK)) this.look(entry, nowMs)
  }

  private beginRound(nowMs: number): void {
    this.roundMs = nowMs
    this.unlooked = [...this.rations.keys()]
    for (const [machine, sinceMs] of this.waitingSinceMs)
      if (nowMs - sinceMs >= WAITING_MS) this.waitingSinceMs.delete(machine)
  }

  /** After a rename, the machines ask for the item under its new name, and begin anew there. */
  private look(entry: EntryRow, nowMs: number): void {
    const ration = this.rations.get(entry)
    if (!ration) return
    const before = ration.machines.size
    const isKept = this.ports.entries.current(entry) === entry && ration.look(nowMs)
    this.machineCount -= before - ration.machines.size
    if (ration.machines.oneOffs >= SUSPICIOUS_ONE_OFFS)
      this.ports.reportOneOffs(entry, ration.machines.oneOffs)
    if (ration.scarcity.wasEverProduced) this.unproduced.delete(entry)
    if (!isKept) this.forget(entry)
  }

  private rationOf(entry: EntryRow, nowMs: number): Ration | undefined {
    const { rations, unproduced } = this
    if (rations.has(entry)) return rations.get(entry)
    const [oldest] = rations.size >= MAX_RATIONED.items ? unproduced : []
    if (oldest !== undefined) this.forget(oldest)
    if (rations.size >= MAX_RATIONED.items) return undefined
    unproduced.add(entry)
    return rations.set(entry, new Ration(this.ports, entry, nowMs)).get(entry)
  }
}

function pollersOf(replica: ReplicaId): string {
  return `pollers ${replica}`
}
