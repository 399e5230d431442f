import type { ReplicaId } from '../../../base/model/identity.js'
import type { Quantity } from '../../../state/model/rights.js'

/** The reserve covers this much time at the current withdrawal rate, so that upcoming withdrawals are backed. */
const RESERVE_MS = 10_000
/**
 * Demand drops to zero after this long without a withdrawal, however large it was. With a longer time, a server that
 * withdrew a million items would keep the last rights from others for minutes. With a shorter time, an item that is
 * withdrawn every few seconds would never have rights in reserve.
 */
export const FORGOTTEN_AFTER_MS = 30_000
/** The time constant of the exponential decay. */
const MEMORY_MS = 10_000
/**
 * How long tentative polls attract no rights after they have left some unused. It cannot be for ever, because a machine
 * whose rights have since gone elsewhere has no way to show that it can spend again.
 */
const DOUBTED_MS = 5_000
/** For this long after an item has run out, its stock is taken to be all that there is to share. */
const RUN_OUT_MS = 5_000
/** A reserve is worth fetching only if it can cover this many withdrawals. */
const LEAST_WITHDRAWALS = 2

/**
 * Estimates the local withdrawal rate of one item as an exponentially weighted moving average. The estimate only
 * decides where rights are held and never changes a quantity, so floating point is precise enough.
 */
export class Demand {
  private perMs = 0
  private atMs: number
  /** The largest amount that was taken at once since the demand was last zero. */
  peak = 0
  /** The other replicas that have run short of the item since then. */
  private others: Set<ReplicaId> | undefined
  private othersPeak = 0
  /** The time of the most recent demand. */
  private lastMs = Number.NEGATIVE_INFINITY
  private doubtedUntilMs = Number.NEGATIVE_INFINITY
  /** When the storage was last seen to have none of the item, unless a caller that cannot wait has lacked it since. */
  private ranOutMs = Number.NEGATIVE_INFINITY

  constructor(nowMs: number) {
    this.atMs = nowMs
  }

  /** Adds `amount` to the demand. */
  add(amount: Quantity, nowMs: number): void {
    this.decay(nowMs)
    this.perMs += Number(amount) / MEMORY_MS
    this.peak = Math.max(this.peak, this.othersPeak, Number(amount))
    this.lastMs = this.atMs
    this.doubtedUntilMs = Number.NEGATIVE_INFINITY
  }

  /** Adds a provisional withdrawal, which could not wait for its rights. */
  overdrew(amount: Quantity, nowMs: number): void {
    this.add(amount, nowMs)
    this.ranOutMs = Number.NEGATIVE_INFINITY
  }

  /** The pollers got the rights that they asked for and spent none, so the reserve that they raised is given up. */
  leftUnused(nowMs: number): void {
    this.perMs = 0
    this.doubtedUntilMs = nowMs + DOUBTED_MS
  }

  /** Whether rights were left unused recently, and nothing has been withdrawn since. */
  isInDoubt(nowMs: number): boolean {
    return nowMs < this.doubtedUntilMs
  }

  /** Raises the reserve to at least `amount`. Unlike `add`, repeated calls do not accumulate. */
  keep(amount: Quantity, nowMs: number, factor = 1): void {
    this.decay(nowMs)
    this.perMs = Math.max(this.perMs, (factor * Number(amount)) / RESERVE_MS)
    this.lastMs = this.atMs
    this.ranOutMs = Number.NEGATIVE_INFINITY
  }

  /**
   * Whether the reserve cannot be filled, because the item has just run out and its `stock` is too small for every replica to have
   * one. The next waiting call would only take such a reserve away again. Pollers, transfers and provisional withdrawals cannot wait, and so keep theirs.
   */
  isBeyondSupply(stock: Quantity, replicas: number, nowMs: number): boolean {
    if (stock <= 0) this.ranOutMs = nowMs
    return nowMs - this.ranOutMs < RUN_OUT_MS && stock < LEAST_WITHDRAWALS * this.peak * replicas
  }

  /**
   * Notes that another replica had to withdraw provisionally. Once `enough` different ones have, players take the item
   * everywhere, and this server expects to be next.
   */
  seenElsewhere(replica: ReplicaId, amount: Quantity, enough: number, nowMs: number): void {
    this.decay(nowMs)
    this.others ??= new Set()
    if (this.others.size < enough) this.others.add(replica)
    this.othersPeak = Math.max(this.othersPeak, Number(amount))
    this.lastMs = this.atMs
    if (this.others.size >= enough) this.peak = Math.max(this.peak, this.othersPeak)
  }

  /** Returns the rights that this server should hold in reserve. */
  reserve(nowMs: number): Quantity {
    this.decay(nowMs)
    const reserve = Math.ceil(this.perMs * RESERVE_MS)
    return Number.isSafeInteger(reserve) ? reserve : BigInt(reserve)
  }

  /** Whether the demand has dropped to zero. */
  isIdle(nowMs: number): boolean {
    this.decay(nowMs)
    return this.perMs === 0 && this.others === undefined && !this.isInDoubt(nowMs)
  }

  private decay(nowMs: number): void {
    const elapsedMs = Math.max(0, nowMs - this.atMs)
    this.atMs = Math.max(nowMs, this.atMs)
    this.perMs *= Math.exp(-elapsedMs / MEMORY_MS)
    if (this.atMs - this.lastMs < FORGOTTEN_AFTER_MS) return
    this.perMs = 0
    this.peak = 0
    this.othersPeak = 0
    this.others = undefined
  }
}
