import type { EntryRow } from '../../../state/model/rows.js'
import type { Partition } from '../../../state/partition/partition.js'
import { Borrowing } from './borrowing.js'
import { Demand } from './demand.js'
import type { BorrowAsk, ItemPlace } from './effects.js'
import type { LateDonors } from './late-donors.js'
import type { PollerQueue } from './poller-queue.js'

/** The volatile settlement state of one item. None of it needs to survive a crash. */
export class ItemState {
  readonly demand: Demand
  /** Since when an explained overdraw has been visible. */
  overdrawnSinceMs: number | undefined
  /** Since when a covered withdrawal has been waiting for rivals that this server may not have heard of. */
  coveredSinceMs: number | undefined
  /** Who is next if the pollers here leave their rights unused. A withdrawal that ends their claim drops it. */
  queue: PollerQueue | undefined
  /**
   * Each purpose borrows separately, so that a refused reserve does not delay a debt. All three are created lazily,
   * because most items never borrow.
   */
  private debt: Borrowing | undefined
  private claim: Borrowing | undefined
  private reserve: Borrowing | undefined

  constructor(
    private readonly partition: Partition,
    private readonly entry: EntryRow,
    private readonly lateDonors: LateDonors,
    nowMs: number,
  ) {
    this.demand = new Demand(nowMs)
  }

  get place(): ItemPlace {
    const { table } = this.partition
    return { storage: table.namespaceOf(this.entry).name, item: table.keyOf(this.entry) }
  }

  borrowing(purpose: BorrowAsk['purpose']): Borrowing {
    this[purpose] ??= new Borrowing(this.partition, this.entry, this.place, purpose, this.lateDonors)
    return this[purpose]
  }

  /** Forgets requests that have been answered or have timed out. */
  expire(nowMs: number): void {
    this.debt?.expire(nowMs)
    this.claim?.expire(nowMs)
    this.reserve?.expire(nowMs)
  }

  /** Whether the state can be dropped, because nothing is in progress and the demand has decayed. */
  isIdle(nowMs: number): boolean {
    return !this.isInProgress && this.demand.isIdle(nowMs)
  }

  /** Whether rights have been asked for, or a conflict is being timed. */
  get isInProgress(): boolean {
    const isBorrowing =
      this.debt?.isIdle === false || this.claim?.isIdle === false || this.reserve?.isIdle === false
    return isBorrowing || this.overdrawnSinceMs !== undefined
  }
}
