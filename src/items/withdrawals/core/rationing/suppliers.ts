import type { ReplicaId } from '../../../../base/model/identity.js'
import { addQuantities, subtractQuantities } from '../../../../state/model/quantity.js'
import type { Quantity } from '../../../../state/model/rights.js'
import type { EntryRow } from '../../../../state/model/rows.js'
import type { Partition } from '../../../../state/partition/partition.js'
import type { ReplicaState } from '../../../../state/partition/replica-state.js'
import type { Appetite, BorrowAnswer, BorrowAsk } from '../effects.js'
import { grantedInAll, shownHere } from '../granted-in-all.js'
import type { Reachable } from '../settlement-conditions.js'
import { REMEMBERED_MS } from './machine.js'

/** How long a holder serves a standing claim from its first grant on. One that gets nothing stands for `REMEMBERED_MS`. */
export const SERVED_MS = 10_000
/** An item that nobody has deposited for this long is no longer being produced. */
export const DRIED_UP_MS = 15_000
/** The time constant with which sums of deposits decay. Such a sum is therefore twenty seconds of a steady production. */
export const PRODUCTION_MS = 20_000
/** The interval at which claims are renewed while they are being served, and at which idle holders are sought. */
const RENEW_MS = 6_000
/** A claim's target lies this many levels ahead, which outlasts its renewal. */
const LEVELS_AHEAD = 4
/** An appetite that changes by less than these factors can wait for the renewal. */
const NEWS = { weight: 1.15, level: 1.5, batch: 1, floor: 1 } as const
/** How many of the richest idle holders one search adds. */
const IDLERS = 2

export type StandingAsk = Required<Pick<BorrowAsk, 'known' | 'standing' | 'target'>>

interface Supplier {
  /** When it was last seen to deposit the item, and to deposit it or leave it idle. */
  producedMs: number
  activeMs: number
  /** Its deposits as of `producedMs`, decayed by `PRODUCTION_MS`. */
  production: number
  /** When it last took a standing claim for a reserve, as a server without rationing does. */
  answeredMs: number
  sent?: StandingAsk & { readonly granted: Quantity; readonly atMs: number }
}

const NEVER = Number.NEGATIVE_INFINITY

/** Finds in an item's cells which other replicas produce it or leave it idle, and keeps a standing claim at each of them. */
export class Suppliers {
  /** At most one for each replica, removed `REMEMBERED_MS` after it was last active. */
  private readonly all = new Map<ReplicaId, Supplier>()
  /** What each other replica had deposited at the latest survey. */
  private deposits = new Map<ReplicaId, Quantity>()
  /** What each holder had at the latest search for idlers, and had withdrawn by then. */
  private holdings = new Map<ReplicaId, { readonly held: Quantity; readonly withdrawn: Quantity }>()
  private searchedMs = NEVER
  /** Whether a supplier has been found that has no claim yet. */
  hasNewcomer = false

  constructor(
    private readonly partition: Partition,
    private readonly entry: EntryRow,
  ) {
    this.deposits = this.readDeposits()
  }

  /** What those that serve no standing claims have deposited, decayed by `PRODUCTION_MS`. */
  unservedProduction(nowMs: number): number {
    let sum = 0
    for (const supplier of this.all.values())
      if (nowMs - supplier.answeredMs < 3 * RENEW_MS) sum += productionOf(supplier, nowMs)
    return sum
  }

  /** Returns what other replicas have deposited since the latest call. */
  survey(nowMs: number): number {
    const before = this.deposits
    this.deposits = this.readDeposits()
    let produced = 0
    for (const [replica, deposited] of this.deposits) {
      const more = Number(subtractQuantities(deposited, before.get(replica) ?? 0))
      if (more <= 0) continue
      produced += more
      const supplier = this.noteActive(replica, nowMs)
      supplier.production = productionOf(supplier, nowMs) + more
      supplier.producedMs = nowMs
    }
    return produced
  }

  /** A holder is idle if it has spent less than half of what it had at the previous search, as a keeper or a blocked consumer has. */
  findIdlers(reachable: Reachable, nowMs: number): void {
    if (isSameInterval(this.searchedMs, nowMs)) return
    const { entry, holdings: before, partition } = this
    const isFirst = nowMs - this.searchedMs > 2 * RENEW_MS
    this.searchedMs = nowMs
    this.holdings = new Map()
    const idlers: { replica: ReplicaId; held: Quantity }[] = []
    for (const [replica, held] of partition.rightsOf(entry)) {
      const state = partition.replica(replica)
      if (!state || held <= 0 || state === partition.ownReplica || !reachable.has(replica)) continue
      const withdrawn = this.totalsOf(state)?.withdrawn ?? 0
      this.holdings.set(replica, { held, withdrawn })
      const then = before.get(replica)
      const isIdle = then && 2 * Number(subtractQuantities(withdrawn, then.withdrawn)) < then.held
      if (isFirst || isIdle) idlers.push({ replica, held })
    }
    idlers.sort((one, other) => Number(other.held) - Number(one.held))
    for (const { replica } of idlers.slice(0, IDLERS)) this.noteActive(replica, nowMs)
  }

  /** Returns the claims that are due. All items renew theirs in the same round, so that one message carries them. */
  claims(appetite: Appetite, reachable: Reachable, nowMs: number): [ReplicaId, StandingAsk][] {
    const due: [ReplicaId, StandingAsk][] = []
    this.hasNewcomer = false
    for (const [replica, supplier] of this.all) {
      const state = this.partition.replica(replica)
      if (!state || nowMs - supplier.activeMs > REMEMBERED_MS) this.all.delete(replica)
      else if (reachable.has(replica) && this.needsClaim(supplier, state, appetite, nowMs)) {
        const known = shownHere(this.partition, this.entry, state)
        const granted = this.grantedBy(state, known)
        const ask = {
          known,
          standing: appetite,
          target: addQuantities(granted, LEVELS_AHEAD * appetite.level),
        }
        supplier.sent = { ...ask, granted, atMs: nowMs }
        due.push([replica, ask])
      }
    }
    return due
  }

  answered(from: ReplicaId, { purpose, target }: BorrowAnswer, nowMs: number): void {
    const supplier = this.all.get(from)
    if (supplier?.sent && purpose === 'reserve' && target === supplier.sent.target)
      supplier.answeredMs = nowMs
  }

  /** A claim at a supplier that does nothing stays valid, so an item that is not produced costs no messages. */
  private needsClaim(
    { activeMs, sent }: Supplier,
    state: ReplicaState,
    appetite: Appetite,
    nowMs: number,
  ): boolean {
    if (!sent || sent.standing.level === 0) return appetite.level > 0
    if (appetite.level === 0) return true
    if (nowMs - activeMs < DRIED_UP_MS && isNews(sent.standing, appetite)) return true
    if (isSameInterval(sent.atMs, nowMs)) return false
    return activeMs > sent.atMs || this.grantedBy(state, sent.known) > sent.granted
  }

  private noteActive(replica: ReplicaId, nowMs: number): Supplier {
    this.hasNewcomer ||= !this.all.has(replica)
    const supplier = this.all.get(replica) ?? {
      production: 0,
      producedMs: NEVER,
      activeMs: NEVER,
      answeredMs: NEVER,
    }
    supplier.activeMs = nowMs
    this.all.set(replica, supplier)
    return supplier
  }

  private readDeposits(): Map<ReplicaId, Quantity> {
    const deposits = new Map<ReplicaId, Quantity>()
    for (const state of this.partition.replicas()) {
      const deposited = state === this.partition.ownReplica ? 0 : (this.totalsOf(state)?.deposited ?? 0)
      if (deposited > 0) deposits.set(state.replica, deposited)
    }
    return deposits
  }

  private totalsOf({ index }: ReplicaState): { deposited: Quantity; withdrawn: Quantity } | undefined {
    const { table } = this.partition
    const row = table.findCell(this.entry, index)
    return row < 0 ? undefined : table.counterValue(row)
  }

  private grantedBy(supplier: ReplicaState, known: number): Quantity {
    const { entry, partition } = this
    return grantedInAll(partition, entry, supplier, partition.ownReplica.replica, known)
  }
}

function productionOf({ producedMs, production }: Supplier, nowMs: number): number {
  return production * Math.exp((producedMs - nowMs) / PRODUCTION_MS)
}

function isSameInterval(oneMs: number, otherMs: number): boolean {
  return Math.floor(oneMs / RENEW_MS) === Math.floor(otherMs / RENEW_MS)
}

function isNews(before: Appetite, now: Appetite): boolean {
  const differs = (field: keyof typeof NEWS) =>
    Math.max(before[field], now[field]) > NEWS[field] * Math.min(before[field], now[field])
  // The holder takes unsaved rights that it has not heard of for stock, and leaves their server out of its deals.
  if (4 * Math.abs((now.unsaved ?? 0) - (before.unsaved ?? 0)) > now.level) return true
  return differs('weight') || differs('level') || differs('batch') || differs('floor')
}
