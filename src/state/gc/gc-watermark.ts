import { CellKind } from '../model/cell.js'
import type { CellRow, EntryRow } from '../model/rows.js'
import { despiteDamage } from '../packed/damage.js'
import { WAKING_COST } from '../packed/limits.js'
import type { Partition } from '../partition/partition.js'
import { addsUp } from '../partition/recount.js'
import type { ReplicaState } from '../partition/replica-state.js'
import { markToValue } from '../partition/watermark-pruner.js'
import { formerReplicas } from './rights-reclaimer.js'

/** The most cells covered by one watermark write, which is as many as are removed in one step. */
const CELLS_PER_SWEEP = 2_000

/**
 * Removes this replica's empty counter cells by advancing a watermark (docs/internals/garbage-collection.md).
 *
 * One write declares that all of the replica's counter cells up to a sequence number are gone, so a server that was
 * away or restored needs no tombstones. Live cells below the watermark are first rewritten with higher numbers. The
 * watermark advances only so far that at least as many cells are removed as rewritten.
 */
export class GcWatermark {
  private replica: ReplicaState | undefined
  /** Only writes up to this number are candidates, because they have been unchanged since the previous scan. */
  private quietTo = 0
  /** The scan's position, and the number of empty (`done`) and live (`left`) cells that it has found. */
  private position = 0
  private done = 0
  private left = 0
  /** The highest watermark that the last scan found worth the rewrites. */
  private target = 0
  private isWalking = false

  constructor(private readonly partition: Partition) {}

  /** Starts a scan of the local cells, unless a scan or a sweep is in progress. */
  begin(): void {
    const { ownReplica } = this.partition
    if (this.replica !== ownReplica) {
      this.replica = ownReplica
      this.quietTo = 0
      this.target = 0
      this.isWalking = false
    }
    if (this.isWalking || this.target > ownReplica.sweptTo) return
    this.isWalking = true
    this.position = ownReplica.sweptTo
    this.done = 0
    this.left = 0
  }

  /** Scans up to `limit` cells, or makes the writes that advance the watermark. */
  step(limit: number): void {
    const { ownReplica, states } = this.partition
    if (!this.isWalking && this.target <= ownReplica.sweptTo) return
    // Folded cells would count again if their successor's cells were removed, so they must be dropped first.
    const isTakingOver = states.all.some(({ coveredBy }) => coveredBy.some(({ by }) => by === ownReplica))
    const hasFormers = states.folds.hasLeaving || isTakingOver || formerReplicas(this.partition).length > 0
    if (this.replica !== ownReplica || hasFormers) return
    despiteDamage(() => (this.isWalking ? this.walk(limit) : this.sweep()))
  }

  private walk(limit: number): void {
    const { sleepers, table, zeroing } = this.partition
    const replica = this.replica!
    // Once the live cells outnumber all that could be empty, no later watermark pays, and the pack need not be read.
    const mostDone = table.rowCount + sleepers.cells.emptyCellsOf(replica)
    let seen = 0
    sleepers.forEachAfter(replica, this.position, (number, cell) => {
      if (number > this.quietTo || seen >= limit || this.left > mostDone) return false
      seen += 1
      this.position = number
      if (typeof cell === 'number' && !this.isCounter(cell)) return true
      if (!(typeof cell === 'number' ? zeroing.isDone(cell) : cell.isEmpty)) {
        this.left += 1
        return true
      }
      this.done += 1
      if (this.done >= this.left) this.target = number
      return true
    })
    if (seen >= limit) return
    this.isWalking = false
    this.quietTo = replica.known
  }

  /** Advances the watermark over the next cells, once the live ones among them have been rewritten. */
  private sweep(): void {
    const { own, sleepers, zeroing, table } = this.partition
    const { sweptTo } = this.replica!
    const swept = this.sweptEntry
    if (own.pendingObject(swept) || sleepers.isCrowded) return
    let upTo = sweptTo
    let seen = 0
    let isReady = true
    sleepers.forEachAfter(this.replica!, sweptTo, (number, cell) => {
      if (number > this.target || seen >= CELLS_PER_SWEEP) return false
      seen += typeof cell === 'number' ? 1 : WAKING_COST
      upTo = number
      const row = typeof cell === 'number' ? cell : sleepers.wakeCell(cell)
      if (!this.isCounter(row)) return true
      const entry = table.entryOf(row)
      const isSound = addsUp(this.partition, entry)
      if (isSound && zeroing.isDone(row)) return true
      isReady = false
      if (isSound) own.touch(entry)
      return true
    })
    if (seen === 0) this.target = 0
    else if (isReady) own.setObject(swept, markToValue(this.replica!.replica, upTo))
  }

  private get sweptEntry(): EntryRow {
    const { table } = this.partition
    return table.entry(table.namespace(CellKind.swept, ''), '')
  }

  private isCounter(row: CellRow): boolean {
    const { table } = this.partition
    return table.namespaceOf(table.entryOf(row)).kind === CellKind.counter
  }
}
