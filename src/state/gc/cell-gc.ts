/**
 * Garbage collection of the replicated state. This folder holds the pure logic, and mesh/gc holds the drivers that
 * supply time and acknowledgements. Every removal follows from a numbered write, so no tombstones are needed, except
 * that registers expire by the mesh's clock. Three things would otherwise grow for ever:
 *
 * - Counter cells of items that are used up. `CellGc` has the cells zeroed (partition/cell-zeroing.ts), and each
 *   zeroing step waits until every known server holds the previous one. `GcWatermark` then removes the empty cells
 *   with one write, which waits for no acknowledgement.
 * - Cells of former replicas. `RightsReclaimer` recovers their rights once every known server has reported how much
 *   of them it holds. After a grace period `FoldWriter` merges their cells into the successor's, and they are
 *   dropped once every known server holds the fold.
 * - Operation ids, events, withdrawal outcomes and expired registers. `ExpirySweep` removes them when their time is
 *   up, without acknowledgements.
 *
 * docs/internals/garbage-collection.md gives the reasons and the counterexamples.
 */

import { CellKind } from '../model/cell.js'
import type { CellRow } from '../model/rows.js'
import { rowsWithGrants } from '../partition/dormant/scans.js'
import type { Partition } from '../partition/partition.js'
import { addsUp } from '../partition/recount.js'
import { markToValue } from '../partition/watermark-pruner.js'
import { GcWatermark } from './gc-watermark.js'

/**
 * Garbage-collects the cells of items that are used up on every server. It is pure and has no clock. All progress is
 * derived from the cells, so a restarted server continues where it left off.
 */
export class CellGc {
  private readonly sweep: GcWatermark
  private pass: IterableIterator<CellRow | undefined> | undefined
  /** A local cell numbered above this was written since the last scan, so its item may still be in use. */
  private quietTo = 0
  private knownAtPass = 0

  constructor(private readonly partition: Partition) {
    this.sweep = new GcWatermark(partition)
  }

  /** Starts another scan of the cells. */
  begin(): void {
    const { ownReplica } = this.partition
    this.sweep.begin()
    if (this.pass) return
    this.pass = rowsWithGrants(this.partition, { isZeroing: true })
    this.quietTo = this.knownAtPass
    this.knownAtPass = ownReplica.known
  }

  /** Looks at about `limit` cells. */
  step(limit: number): void {
    const { own, ownReplica, zeroing, table } = this.partition
    this.sweep.step(limit)
    for (let left = limit; this.pass && left > 0; left--) {
      const next = this.pass.next()
      if (next.done) {
        this.pass = undefined
        return
      }
      if (next.value === undefined) continue
      const entry = table.entryOf(next.value)
      if (entry < 0) continue
      const row = table.findCell(entry, ownReplica.index)
      const isQuiet = row < 0 || table.numberOf(row) <= this.quietTo
      if (isQuiet && zeroing.isDue(entry) && addsUp(this.partition, entry)) own.touch(entry)
    }
  }

  /** Publishes, if anything waits for it, that every known server holds this replica's writes up to `upTo`. */
  held(upTo: number): void {
    const { own, ownReplica, table } = this.partition
    if (ownReplica.stableUpTo >= ownReplica.awaitedAt || upTo <= ownReplica.stableUpTo) return
    const entry = table.entry(table.namespace(CellKind.held, ''), '')
    if (!own.pendingObject(entry)) own.setObject(entry, markToValue(ownReplica.replica, upTo))
  }

  /** The sequence number that all servers must acknowledge before collection can continue, if there is one. */
  get awaited(): number | undefined {
    const { awaitedAt, stableUpTo } = this.partition.ownReplica
    return awaitedAt > stableUpTo ? awaitedAt : undefined
  }
}
