import type { StoragePlace } from '../../../base/model/storage-place.js'
import { type BucketRate, TokenBucket } from '../../../base/util/token-bucket.js'
import { CellKind } from '../../../state/model/cell.js'
import { lesser, type Quantity } from '../../../state/model/rights.js'
import type { EntryRow } from '../../../state/model/rows.js'
import type { Partition } from '../../../state/partition/partition.js'
import type { Namespace } from '../../../state/table/namespace.js'
import { Candidates } from './candidates.js'
import { CycleBackoff } from './cycle-backoff.js'

/** What a transfer moves, from where to where. */
export interface Route {
  /** Ids of storages, and of their worlds: never the same storage. The source is in the partition of the mover. */
  readonly source: string
  readonly sourceWorld?: string | undefined
  readonly target: string
  readonly targetWorld?: string | undefined
  /** Items per second, at most. */
  readonly rate: number
  /** Whether an item, by its canonical key, is to be moved. */
  matches(item: string): boolean
  /** Takes items out, and to a storage of another partition. Undefined: the target is in that of the source. */
  readonly carry?: (from: EntryRow, item: string, amount: number) => void
  /** The items are then in transit, and another server puts them into the target. Default false. */
  readonly isHandOver?: boolean
  /** Whether items may move at present. Once it is closed, the transfer moves nothing until it is run again. Default: always. */
  readonly isOpen?: () => boolean
}

/** Items that were moved, all or none. */
export interface Move extends Pick<Route, 'source' | 'sourceWorld' | 'target' | 'targetWorld'> {
  readonly transferId: string
  readonly item: string
  readonly amount: number
  /** Whether other transfers lead it back. */
  readonly circles: boolean
  /** Undefined: this server did both. Otherwise another server does the rest of it, or has done it. */
  readonly half?: 'taken' | 'put' | undefined
}

export interface MoverPorts {
  readonly partition: Partition
  /** Own rights to a kind of item that no withdrawal under way needs. */
  available(entry: EntryRow): Quantity
  /** So many wait here: rights to them are to be attracted, as withdrawals would. Said again while they wait. */
  wanted(entry: EntryRow, amount: Quantity): void
  /** Whether transfers lead that kind of item from one storage to another one. */
  leads(item: string, from: StoragePlace, to: StoragePlace): boolean
  /** Items were moved; `from` and `to` are the entries. `to` is undefined when it is in another partition. */
  moved(move: Move, from: EntryRow, to: EntryRow | undefined): void
}

/**
 * What a transfer saves up while it moves nothing, in seconds of its rate. One item is added to that, which a slow rate
 * needs.
 */
export const BURST_SECONDS = 0.5
/** Between two visits while there is something to move: so often, at most, it moves. */
export const VISIT_US = 250_000
/** What waits for rights is looked at again after this, doubled while nothing comes. A grant wakes it at once. */
const RETRY_MIN_US = 250_000
const RETRY_MAX_US = 5_000_000

/** What one visit did, and when the next one is due; undefined: when something changes. */
export interface Visit {
  readonly looks: number
  readonly nextUs: number | undefined
}

/** One transfer that this server runs. */
export class TransferRun {
  readonly source: Namespace
  /** Items that were moved. */
  moved = 0n
  private readonly candidates: Candidates
  private readonly budget: TokenBucket
  private readonly rest = new CycleBackoff()
  private retryUs = RETRY_MIN_US
  private visitedUs = Number.NEGATIVE_INFINITY

  constructor(
    private readonly ports: MoverPorts,
    readonly transferId: string,
    readonly route: Route,
    nowUs: number,
    /** The same transfer as it was until now: it gets no second burst. */
    before?: TransferRun,
  ) {
    const { table } = ports.partition
    this.source = table.namespace(CellKind.counter, route.source)
    this.candidates = new Candidates(() => this.source.entries.values())
    const rate = budgetRate(route.rate)
    // It begins empty, so that an owner that takes over gives no second burst.
    this.budget = before?.budget ?? new TokenBucket({ ...rate, tokens: 0, nowUs })
    this.budget.setRate(rate, nowUs)
  }

  /** Kinds of items that are there and wait for the rights to them. */
  get waiting(): number {
    return this.candidates.waitingCount
  }

  /** Whether other transfers bring back what it moves: then it is slowed down. */
  get isCircling(): boolean {
    return this.rest.endsUs !== undefined
  }

  /** When it should be visited for something that has changed just now. */
  readyAtUs(nowUs: number): number {
    const creditUs = this.budget.available(nowUs) > 0 ? nowUs : this.budget.readyAtUs()
    // Many small changes are one visit's work.
    return Math.max(creditUs, this.visitedUs + VISIT_US)
  }

  /** So much has changed that all kinds are to be looked at. */
  walk(): void {
    this.candidates.walk()
    this.retryUs = RETRY_MIN_US
  }

  /** A kind of item that it moves has changed. */
  mark(entry: EntryRow): void {
    this.candidates.mark(entry)
    this.retryUs = RETRY_MIN_US
  }

  /** Moves what it may, looking at no more than `limit` kinds. `siblings` are the transfers of its source on this server. */
  visit(nowUs: number, limit: number, siblings: ReadonlySet<TransferRun>): Visit {
    this.visitedUs = nowUs
    if (this.route.isOpen?.() === false) return { looks: 1, nextUs: undefined }
    for (const entry of this.rest.end(nowUs)) this.candidates.mark(entry)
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
    if (!this.candidates.isWaiting) return this.rest.endsUs
    const inUs = hasMoved ? RETRY_MIN_US : this.retryUs
    this.retryUs = Math.min(RETRY_MAX_US, 2 * inUs)
    this.candidates.retry()
    return nowUs + inUs
  }

  /** Moves as many of one kind as there are, as the rights cover, and as the rate allows. Returns how many. */
  private take(entry: EntryRow, credit: number, nowUs: number, siblings: ReadonlySet<TransferRun>): number {
    const { available, partition, wanted } = this.ports
    const total = partition.table.total(entry)
    // The row of an item that was gone may have been given to another storage.
    if (partition.table.namespaceOf(entry) !== this.source) return 0
    if (total <= 0 || this.rest.holds(entry, nowUs)) return 0
    const item = partition.table.keyOf(entry)
    if (!this.route.matches(item)) return 0
    // Never more than the credit, which is a number.
    const most = Number(lesser(total, credit))
    const backed = available(entry)
    const amount = backed <= 0 ? 0 : Number(lesser(backed, most))
    if (amount > 0) {
      const circles = this.circles(item)
      // The rights may have come for a transfer that leads out of the cycle. It would lose them each time.
      if (circles && [...siblings].some((run) => run.leadsOut(item, nowUs))) {
        this.candidates.wait(entry)
        return 0
      }
      this.move(entry, item, amount, circles)
      if (circles && total <= amount) this.rest.expect(entry, nowUs)
    }
    if (amount === most && total > most) this.candidates.mark(entry)
    if (amount < most) {
      this.candidates.wait(entry)
      wanted(entry, most - amount)
    }
    return amount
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
  private leadsOut(item: string, nowUs: number): boolean {
    const canMove = this.route.isOpen?.() !== false && this.budget.available(nowUs) > 0
    return canMove && this.route.matches(item) && !this.circles(item)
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

  /** One batch: withdrawn there and deposited here, or neither, on every server and after every crash (T1). */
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
