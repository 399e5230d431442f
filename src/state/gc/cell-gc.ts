import { CellKind } from '../model/cell.js'
import type { CellRow } from '../model/rows.js'
import type { Partition } from '../partition/partition.js'
import { addsUp } from '../partition/recount.js'
import { markToValue } from '../partition/watermark-pruner.js'
import { GcWatermark } from './gc-watermark.js'

/**
 * Frees the cells of items that are gone everywhere (docs/internals/garbage-collection.md): the pure part, without a clock. All progress is read
 * from the cells, so a restarted server continues where it was.
 */
export class CellGc {
  private readonly sweep: GcWatermark
  private pass: IterableIterator<CellRow> | undefined
  /** Items whose own cell is newer than the last pass may be in use. */
  private quietTo = 0
  private knownAtPass = 0

  constructor(private readonly partition: Partition) {
    this.sweep = new GcWatermark(partition)
  }

  /** Goes over the cells once more. */
  begin(): void {
    const { ownReplica, table } = this.partition
    this.sweep.begin()
    if (this.pass) return
    this.pass = table.counters.rowsWithGrants()
    this.quietTo = this.knownAtPass
    this.knownAtPass = ownReplica.known
  }

  /** Looks at about `limit` cells. */
  step(limit: number): void {
    const { own, ownReplica, passing, table } = this.partition
    this.sweep.step(limit)
    for (let left = limit; this.pass && left > 0; left--) {
      const next = this.pass.next()
      if (next.done) {
        this.pass = undefined
        return
      }
      const entry = table.entryOf(next.value)
      if (entry < 0) continue
      const row = table.findCell(entry, ownReplica.index)
      const isQuiet = row < 0 || table.numberOf(row) <= this.quietTo
      if (isQuiet && passing.isDue(entry) && addsUp(this.partition, entry)) own.touch(entry)
    }
  }

  /** Every known server holds the own writes up to that number. Says so to those who wait for it. */
  held(upTo: number): void {
    const { own, ownReplica, table } = this.partition
    if (ownReplica.stableUpTo >= ownReplica.awaitedAt || upTo <= ownReplica.stableUpTo) return
    const entry = table.entry(table.namespace(CellKind.held, ''), '')
    if (!own.pendingObject(entry)) own.setObject(entry, markToValue(ownReplica.replica, upTo))
  }

  /** The own write that all others have to hold before this server goes on; undefined when it waits for none. */
  get awaited(): number | undefined {
    const { awaitedAt, stableUpTo } = this.partition.ownReplica
    return awaitedAt > stableUpTo ? awaitedAt : undefined
  }
}
