import type { StoragePlace } from '../../../base/model/storage-place.js'
import { type BucketRate, TokenBucket } from '../../../base/util/token-bucket.js'
import { CellKind } from '../../../state/model/cell.js'
import { addQuantities } from '../../../state/model/quantity.js'
import { lesser, type Quantity } from '../../../state/model/rights.js'
import type { EntryRow } from '../../../state/model/rows.js'
import type { Partition } from '../../../state/partition/partition.js'
import type { Namespace } from '../../../state/table/namespace.js'
import { Candidates } from './candidates.js'
import { CycleBackoff } from './cycle-backoff.js'

/** What a transfer moves, from where to where. */
export interface Route {
  /** The ids of the two distinct storages and of their worlds. The source is in the mover's partition. */
  readonly source: string
  readonly sourceWorld?: string | undefined
  readonly target: string
  readonly targetWorld?: string | undefined
  /** Items per second, at most. */
  readonly rate: number
  /** How many of each kind stay in the source. Default 0. */
  readonly leave?: number | undefined
  /** Whether an item, by its canonical key, is to be moved. */
  matches(item: string): boolean
  /** How many of `most` items the target has space for. Absent: all of them. */
  readonly fits?: (item: string, most: number) => number
  /** Moves items to a storage in another partition. Undefined if source and target share a partition. */
  readonly carry?: (from: EntryRow, item: string, amount: number) => void
  /** If true, `carry` puts the items in transit and another server deposits them in the target. Default false. */
  readonly isHandOver?: boolean
  /**
   * Whether the route is usable now; by default it always is. A closed route moves nothing until the transfer is run
   * again.
   */
  readonly isOpen?: () => boolean
}

/** One atomic move of items. */
export interface Move extends Pick<Route, 'source' | 'sourceWorld' | 'target' | 'targetWorld'> {
  readonly transferId: string
  readonly item: string
  readonly amount: number
  /** Whether other transfers lead the item back to the source. */
  readonly circles: boolean
  /**
   * The half of a hand-over that this server performed. Undefined if it performed both the withdrawal and the
   * deposit.
   */
  readonly half?: 'taken' | 'put' | undefined
}

/** As `Rationer` of the withdrawals. */
export interface TransferRationer {
  allowance(entry: EntryRow, amount: Quantity, takes: 'any', floor?: number): Quantity
  isDealt(entry: EntryRow): boolean
  took(entry: EntryRow, amount: Quantity): void
}

export interface MoverPorts {
  readonly partition: Partition
  /** Own rights to a kind of item that no withdrawal under way needs. */
  available(entry: EntryRow): Quantity
  /**
   * Declares demand for rights, which attracts them as withdrawals do. It is repeated for as long as the items wait.
   */
  wanted(entry: EntryRow, amount: Quantity): void
  /** The transfer's way to its share of scarce items. */
  rationerOf(transferId: string): TransferRationer
  /** Whether transfers lead that kind of item from one storage to another one. */
  leads(item: string, from: StoragePlace, to: StoragePlace): boolean
  /** Items were moved; `from` and `to` are the entries. `to` is undefined when it is in another partition. */
  moved(move: Move, from: EntryRow, to: EntryRow | undefined): void
}

/**
 * The burst that an idle transfer can save up, in seconds of its rate. One item is added so that slow rates work.
 */
export const BURST_SECONDS = 0.5
/** The interval between visits of a busy transfer, which limits how often it moves items. */
export const VISIT_US = 250_000
/** The backoff range for items that wait for rights. A grant wakes the transfer without waiting for the retry. */
const RETRY_MIN_US = 250_000
const RETRY_MAX_US = 5_000_000

/** The work done by a visit and when the next is due. Undefined means not before something changes. */
export interface Visit {
  readonly looks: number
  readonly nextUs: number | undefined
}

/** One transfer that this server runs. */
export class TransferRun {
  readonly source: Namespace
  /** Items that were moved. */
  moved = 0n
  /** Whether the kind that was looked at last lacked space in the target. */
  isTargetFull = false
  private readonly rationer: TransferRationer
  private readonly candidates: Candidates
  private readonly budget: TokenBucket
  private readonly backoff = new CycleBackoff()
  private retryUs = RETRY_MIN_US
  private visitedUs = Number.NEGATIVE_INFINITY

  constructor(
    private readonly ports: MoverPorts,
    readonly transferId: string,
    readonly route: Route,
    nowUs: number,
    /** The previous run of the same transfer, whose budget is kept so that an update allows no extra burst. */
    before?: TransferRun,
  ) {
    const { table } = ports.partition
    this.source = table.namespace(CellKind.counter, route.source)
    this.rationer = ports.rationerOf(transferId)
    this.candidates = new Candidates(() => this.source.entries.values())
    const rate = budgetRate(route.rate)
    // The bucket starts empty, so that a change of owner allows no extra burst.
    this.budget = before?.budget ?? new TokenBucket({ ...rate, tokens: 0, nowUs })
    this.budget.setRate(rate, nowUs)
  }

  /** Kinds of items that are there and wait for the rights to them. */
  get waiting(): number {
    return this.candidates.waitingCount
  }

  /** Whether the transfer is being slowed down because other transfers bring its items back. */
  get isCircling(): boolean {
    return this.backoff.endsUs !== undefined
  }

  /** Returns the earliest time for a visit that handles a change made now. */
  readyAtUs(nowUs: number): number {
    const creditUs = this.budget.available(nowUs) > 0 ? nowUs : this.budget.readyAtUs()
    // Keep visits apart, so that one visit handles many small changes.
    return Math.max(creditUs, this.visitedUs + VISIT_US)
  }

  /** Requests a scan of the whole source, after too many changes to track. */
  walk(): void {
    this.candidates.walk()
    this.retryUs = RETRY_MIN_US
  }

  /** A kind of item that it moves has changed. */
  mark(entry: EntryRow): void {
    this.candidates.mark(entry)
    this.retryUs = RETRY_MIN_US
  }

  /** An entry of its source is about to lose its row. */
  forget(entry: EntryRow): void {
    this.candidates.remove(entry)
    this.backoff.forget(entry)
  }

  /**
   * Moves what rights and rate allow, examining at most `limit` items. `siblings` are this server's transfers from
   * the same source.
   */
  visit(nowUs: number, limit: number, siblings: ReadonlySet<TransferRun>): Visit {
    this.visitedUs = nowUs
    if (this.route.isOpen?.() === false) return { looks: 1, nextUs: undefined }
    for (const entry of this.backoff.end(nowUs)) this.candidates.mark(entry)
    let credit = this.budget.available(nowUs)
    let looks = 1
    const before = this.moved
    while (credit > 0 && looks <= limit) {
      const entry = this.candidates.next()
      if (entry === undefined) return { looks, nextUs: this.whenAllSeen(nowUs, this.moved > before) }
      looks += 1
      credit -= this.take(entry, credit, nowUs, siblings)
    }
    const nextUs = credit > 0 ? nowUs : Math.max(nowUs + VISIT_US, this.budget.readyAtUs())
    return { looks, nextUs }
  }

  private whenAllSeen(nowUs: number, hasMoved: boolean): number | undefined {
    if (!this.candidates.isWaiting) return this.backoff.endsUs
    const inUs = hasMoved ? RETRY_MIN_US : this.retryUs
    this.retryUs = Math.min(RETRY_MAX_US, 2 * inUs)
    this.candidates.retry()
    return nowUs + inUs
  }

  /** Moves as many of one kind as there are, as the rights cover, and as the rate allows. Returns how many. */
  private take(entry: EntryRow, credit: number, nowUs: number, siblings: ReadonlySet<TransferRun>): number {
    const { available, partition, wanted } = this.ports
    const total = this.surplus(entry)
    if (total < 0) return 0
    const item = partition.table.keyOf(entry)
    if (!this.route.matches(item)) return 0
    // Even an emptied source is asked, since another machine may be taking all that is produced before this one sees any.
    const allowed = this.allowance(entry, item, credit)
    if (total <= 0) return 0
    // The cycle may have been opened while the item was away.
    if (this.backoff.expects(item) && this.circles(item)) {
      this.backoff.hold(entry, item, nowUs)
      return 0
    }
    // The conversion is exact, because the result is at most `credit`, which is a number.
    const due = Number(lesser(total, credit))
    const most = this.route.fits?.(item, due) ?? due
    this.isTargetFull = most < due
    if (this.isTargetFull) this.candidates.wait(entry)
    const backed = lesser(available(entry), allowed ?? most)
    const amount = backed <= 0 ? 0 : Number(lesser(backed, most))
    if (amount > 0) {
      const circles = this.circles(item)
      // Yield to a transfer that leads out of the cycle, which would otherwise lose the rights it borrowed every
      // time.
      if (circles && [...siblings].some((run) => run.leadsOut(entry, item, nowUs))) {
        this.candidates.wait(entry)
        return 0
      }
      this.move(entry, item, amount, circles)
      this.rationer.took(entry, amount)
      if (circles && total <= amount) this.backoff.expect(item, nowUs)
    }
    if (amount === due && total > due) this.candidates.mark(entry)
    if (amount < most) {
      this.candidates.wait(entry)
      if (allowed === undefined || !this.rationer.isDealt(entry)) wanted(entry, most - amount)
    }
    return amount
  }

  /** The transfer's due of a kind, or undefined if it is not rationed. Items that only go round need no share. */
  private allowance(entry: EntryRow, item: string, credit: number): Quantity | undefined {
    if (this.circles(item)) return undefined
    const appetite = this.route.fits?.(item, credit) ?? credit
    return appetite > 0 ? this.rationer.allowance(entry, appetite, 'any', this.route.leave) : 0
  }

  /** How many of a kind the source holds beyond what is to stay there. */
  private surplus(entry: EntryRow): Quantity {
    return addQuantities(this.ports.partition.table.total(entry), -(this.route.leave ?? 0))
  }

  private circles(item: string): boolean {
    const { source, sourceWorld, target, targetWorld } = this.route
    return this.ports.leads(
      item,
      { storage: target, world: targetWorld },
      { storage: source, world: sourceWorld },
    )
  }

  /** Whether it can move that kind now, to a storage from which it does not come back. */
  private leadsOut(entry: EntryRow, item: string, nowUs: number): boolean {
    const canMove = this.route.isOpen?.() !== false && this.budget.available(nowUs) > 0
    return canMove && this.surplus(entry) > 0 && this.route.matches(item) && !this.circles(item)
  }

  private move(from: EntryRow, item: string, amount: number, circles: boolean): void {
    const { carry, isHandOver, source, sourceWorld, target, targetWorld } = this.route
    let to: EntryRow | undefined
    if (carry) carry(from, item, amount)
    else to = this.moveWithin(from, item, amount)
    this.budget.take(amount)
    this.moved += BigInt(amount)
    const half = isHandOver ? 'taken' : undefined
    const places = { source, sourceWorld, target, targetWorld }
    const move = { transferId: this.transferId, ...places, item, amount, circles, half } as const
    this.ports.moved(move, from, to)
  }

  /** Writes the withdrawal and the deposit as one batch, which is atomic on every server and across crashes (T1). */
  private moveWithin(from: EntryRow, item: string, amount: number): EntryRow {
    const { own, table } = this.ports.partition
    const to = table.entry(table.namespace(CellKind.counter, this.route.target), item)
    own.batch([
      { entry: from, withdrawn: amount },
      { entry: to, deposited: amount },
    ])
    return to
  }
}

/** Over any time t at most rate × (t + `BURST_SECONDS`) + 1 items (invariant T2). */
export function budgetRate(itemsPerSecond: number): BucketRate {
  return { perSecond: itemsPerSecond, burst: 1 + itemsPerSecond * BURST_SECONDS }
}
