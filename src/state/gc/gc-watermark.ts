import { CellKind } from '../model/cell.js'
import type { CellRow, EntryRow } from '../model/rows.js'
import type { Partition } from '../partition/partition.js'
import { addsUp } from '../partition/recount.js'
import type { ReplicaState } from '../partition/replica-state.js'
import { markToValue } from '../partition/watermark-pruner.js'
import { formerReplicas } from './rights-reclaimer.js'

/** Cells that one write sweeps: as many as are removed at once. */
const CELLS_PER_SWEEP = 2_000

/**
 * Removes the own counter cells that say nothing any more (docs/internals/garbage-collection.md). One write says that all counter cells up to a
 * number are gone. So a server that was away, or was put back, needs no list of them. Those that still say something
 * are written again before. The sweep goes only so far that these are not more than those that go.
 */
export class GcWatermark {
  private replica: ReplicaState | undefined
  /** Own writes up to this number may go: they had been there when the last pass began. */
  private quietTo = 0
  /** Where the pass over the own cells is, and what it has found so far. */
  private position = 0
  private done = 0
  private left = 0
  /** As far as the last pass found it worth the writes. */
  private target = 0
  private isWalking = false

  constructor(private readonly partition: Partition) {}

  /** A new pass over the own cells, unless one is under way. What was written since the last one may change soon. */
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

  /** Looks at up to `limit` cells, or writes what sweeps the next ones. */
  step(limit: number): void {
    const { ownReplica, states } = this.partition
    // Folded cells count again when those of their successor go. They are dropped first.
    const isTakingOver = states.all.some(({ coveredBy }) => coveredBy.some(({ by }) => by === ownReplica))
    const hasFormers = states.folds.hasLeaving || isTakingOver || formerReplicas(this.partition).length > 0
    if (this.replica !== ownReplica || hasFormers) return
    if (this.isWalking) this.walk(limit)
    else if (this.target > ownReplica.sweptTo) this.sweep()
  }

  private walk(limit: number): void {
    const { log, known } = this.replica!
    let seen = 0
    log.forEachAfter(this.position, (number, row) => {
      if (number > this.quietTo || seen >= limit) return false
      seen += 1
      this.position = number
      if (!this.isCounter(row)) return true
      if (!this.partition.passing.isDone(row)) {
        this.left += 1
        return true
      }
      this.done += 1
      if (this.done >= this.left) this.target = number
      return true
    })
    if (seen >= limit) return
    this.isWalking = false
    this.quietTo = known
  }

  /** The next cells go once those among them that say something have been written again. */
  private sweep(): void {
    const { own, passing, table } = this.partition
    const { log, sweptTo } = this.replica!
    const swept = this.sweptEntry
    if (own.pendingObject(swept)) return
    let upTo = sweptTo
    let seen = 0
    let isReady = true
    log.forEachAfter(sweptTo, (number, row) => {
      if (number > this.target || seen >= CELLS_PER_SWEEP) return false
      seen += 1
      upTo = number
      if (!this.isCounter(row)) return true
      const entry = table.entryOf(row)
      const isSound = addsUp(this.partition, entry)
      if (isSound && passing.isDone(row)) return true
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
