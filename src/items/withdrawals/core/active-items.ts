import type { Quantity } from '../../../state/model/rights.js'
import type { EntryRow } from '../../../state/model/rows.js'
import type { Partition } from '../../../state/partition/partition.js'
import { CHUNK_ROWS } from '../../../state/table/chunks.js'
import { Float64Column } from '../../../state/table/column.js'
import { ItemState } from './item-state.js'
import { LateDonors } from './late-donors.js'

/** Items visited per tick to refill reserves and drop idle state. This bounds background traffic and tick time. */
const SWEEP_PER_TICK = 512
/** A slow sweep spreads its round over this many ticks, unless the items are few. */
const SLOW_SWEEP = { ticks: 10, leastPerTick: 16 } as const
/** Items whose demand estimate is updated per tick. The others keep accumulating until their turn. */
const DEMANDS_PER_TICK = 512
/** Beyond this many active items, demand for further items is not tracked. They borrow only when they run short. */
const MAX_FOLLOWED = 65_536

/** Tracks the items of a partition that have requests in progress or were recently withdrawn on this server. */
export class ActiveItems {
  /**
   * An item is removed when nothing was taken for half a minute. Beyond 65,536 items, rights come only when they are
   * short.
   */
  private readonly states = new Map<EntryRow, ItemState>()
  /**
   * The amount withdrawn per entry since its demand was last updated. This is a backed withdrawal's only overhead.
   */
  private readonly taken = new Float64Column<EntryRow>()
  /** The entries with a nonzero amount in `taken`, each listed once. `coming` fills while `due` is drained. */
  private coming: EntryRow[] = []
  private due: EntryRow[] = []
  private readonly lateDonors = new LateDonors()
  private sweep: IterableIterator<[EntryRow, ItemState]> | undefined

  constructor(private readonly partition: Partition) {}

  /** The number of tracked items. Idle items are removed. */
  get size(): number {
    return this.states.size
  }

  get(entry: EntryRow): ItemState | undefined {
    return this.states.get(entry)
  }

  has(entry: EntryRow): boolean {
    return this.states.has(entry)
  }

  /** Whether a withdrawal of the item has yet to be added to its demand. */
  wasJustTaken(entry: EntryRow): boolean {
    return entry < this.taken.length && this.taken.get(entry) !== 0
  }

  forget(entry: EntryRow): void {
    this.states.delete(entry)
  }

  /** Returns the item's state, creating it if necessary. */
  of(entry: EntryRow, nowMs: number): ItemState {
    let state = this.states.get(entry)
    if (!state) {
      state = new ItemState(this.partition, entry, this.lateDonors, nowMs)
      this.states.set(entry, state)
    }
    return state
  }

  /** Returns the item's state for tracking its demand, unless too many items are tracked already. */
  follow(entry: EntryRow, nowMs: number): ItemState | undefined {
    const isFollowed = this.states.has(entry) || this.states.size < MAX_FOLLOWED
    return isFollowed ? this.of(entry, nowMs) : undefined
  }

  /** Records a withdrawal, which counts as demand from the next tick on. */
  took(entry: EntryRow, amount: Quantity): void {
    const { taken } = this
    while (taken.length <= entry) taken.push(0)
    const before = taken.get(entry)
    if (before === 0) this.coming.push(entry)
    taken.set(entry, before + Number(amount))
  }

  /** Moves the accumulated withdrawals into the demand estimates, and reports each item whose demand has grown. */
  tick(nowMs: number, onGrown?: (entry: EntryRow, state: ItemState) => void): void {
    for (let count = 0; count < DEMANDS_PER_TICK; count++) {
      if (this.due.length === 0) {
        if (this.coming.length === 0) {
          this.shrink()
          return
        }
        ;[this.due, this.coming] = [this.coming, this.due]
      }
      const entry = this.due.pop()!
      const amount = this.taken.get(entry)
      this.taken.set(entry, 0)
      const state = this.follow(entry, nowMs)
      if (!state) continue
      state.demand.add(amount, nowMs)
      onGrown?.(entry, state)
    }
  }

  /** Shrinks `taken` after the table has released rows. */
  private shrink(): void {
    const { length } = this.partition.table.openSlot
    const kept = Math.ceil(length / CHUNK_ROWS) * CHUNK_ROWS
    if (this.taken.length > kept) this.taken.truncate(kept)
  }

  /** Visits a bounded number of items per call, round-robin, and drops those for which `visit` returns false. */
  visitSome(visit: (entry: EntryRow, state: ItemState) => boolean, isSlow = false): void {
    const share = Math.max(SLOW_SWEEP.leastPerTick, this.states.size / SLOW_SWEEP.ticks)
    const most = isSlow ? Math.min(share, SWEEP_PER_TICK) : SWEEP_PER_TICK
    this.sweep ??= this.states.entries()
    for (let count = 0; count < most; count++) {
      const next = this.sweep.next()
      if (next.done) {
        this.sweep = undefined
        return
      }
      const [entry, state] = next.value
      if (!visit(entry, state)) this.states.delete(entry)
    }
  }
}
