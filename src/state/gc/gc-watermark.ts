import { CellKind } from '../model/cell.js'
import type { CellRow, EntryRow } from '../model/rows.js'
import { despiteDamage } from '../packed/damage.js'
import { WAKING_COST } from '../packed/limits.js'
import type { PageCursor } from '../packed/packed-cells.js'
import type { Partition } from '../partition/partition.js'
import { addsUp } from '../partition/recount.js'
import type { ReplicaState } from '../partition/replica-state.js'
import { markToValue } from '../partition/watermark-pruner.js'
import { formerReplicas } from './rights-reclaimer.js'

/** The most cells covered by one watermark write, which is as many as are removed in one step. */
const CELLS_PER_SWEEP = 2_000

/** A pass over this replica's counter cells above the watermark, in the order of their numbers. */
interface Scan {
  /** The number of the last cell that it has seen. */
  position: number
  emptyCells: number
  liveCells: number
}

/** A cell of an awake storage is a row of the table, whereas one of a dormant storage is read from its pack through a cursor. */
function isAwake(cell: CellRow | PageCursor): cell is CellRow {
  return typeof cell === 'number'
}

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
  private scan: Scan | undefined
  /** The highest watermark that the last scan found worth the rewrites. The sweep advances to it in steps. */
  private target = 0

  constructor(private readonly partition: Partition) {}

  /** Starts a scan of the local cells, unless a scan or a sweep is in progress. */
  begin(): void {
    const { ownReplica } = this.partition
    if (this.replica !== ownReplica) {
      this.replica = ownReplica
      this.quietTo = 0
      this.target = 0
      this.scan = undefined
    }
    if (!this.isBusy) this.scan = { position: ownReplica.sweptTo, emptyCells: 0, liveCells: 0 }
  }

  /** Scans up to `limit` cells, or makes the writes that advance the watermark. */
  step(limit: number): void {
    const { ownReplica, states } = this.partition
    if (!this.isBusy) return
    // Folded cells would count again if their successor's cells were removed, so they must be dropped first.
    const isReclaiming = states.all.some(({ coveredBy }) => coveredBy.some(({ by }) => by === ownReplica))
    const hasUnfinishedFolds =
      states.folds.hasLeaving || isReclaiming || formerReplicas(this.partition).length > 0
    if (this.replica !== ownReplica || hasUnfinishedFolds) return
    despiteDamage(() => (this.scan ? this.continueScan(this.scan, limit) : this.sweep()))
  }

  private get isBusy(): boolean {
    return this.scan !== undefined || this.target > this.partition.ownReplica.sweptTo
  }

  /** Raises the target to each empty cell up to which the empty cells are at least as many as the live ones. */
  private continueScan(scan: Scan, limit: number): void {
    const { sleepers, table, zeroing } = this.partition
    const replica = this.replica!
    // Once the live cells outnumber all that could be empty, no later watermark pays, and the pack need not be read.
    const mostEmptyCells = table.rowCount + sleepers.cells.emptyCellsOf(replica)
    let seen = 0
    sleepers.forEachAfter(replica, scan.position, (number, cell) => {
      if (number > this.quietTo || seen >= limit || scan.liveCells > mostEmptyCells) return false
      seen += 1
      scan.position = number
      if (isAwake(cell) && !this.isCounter(cell)) return true
      const isEmpty = isAwake(cell) ? zeroing.isRemovable(cell) : cell.isEmpty
      if (isEmpty) scan.emptyCells += 1
      else scan.liveCells += 1
      if (isEmpty && scan.emptyCells >= scan.liveCells) this.target = number
      return true
    })
    if (seen >= limit) return
    this.scan = undefined
    this.quietTo = replica.known
  }

  /**
   * Looks at the next cells below the target. If all of them are empty, it advances the watermark over them. Otherwise it rewrites
   * the live ones, which gives them numbers above the target, and a later step finds only empty ones here.
   */
  private sweep(): void {
    const { own, sleepers, zeroing, table } = this.partition
    const { sweptTo } = this.replica!
    const swept = this.sweptEntry
    // The sweep waits for its previous write, and for a new pack if it has woken too many dormant storages.
    if (own.pendingObject(swept) || sleepers.isCrowded) return
    let upTo = sweptTo
    let cost = 0
    let mayAdvance = true
    sleepers.forEachAfter(this.replica!, sweptTo, (number, cell) => {
      if (number > this.target || cost >= CELLS_PER_SWEEP) return false
      cost += isAwake(cell) ? 1 : WAKING_COST
      upTo = number
      const row = isAwake(cell) ? cell : sleepers.wakeCell(cell)
      if (!this.isCounter(row)) return true
      const entry = table.entryOf(row)
      // An entry that does not add up may have been altered, and a rewrite would spread that. The sweep waits for it.
      const isSound = addsUp(this.partition, entry)
      if (isSound && zeroing.isRemovable(row)) return true
      mayAdvance = false
      if (isSound) own.touch(entry)
      return true
    })
    if (cost === 0) this.target = 0
    else if (mayAdvance) own.setObject(swept, markToValue(this.replica!.replica, upTo))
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
