import type { Clock } from '../../base/ports/environment.js'
import { earliestStampMs } from '../../state/gc/expiry.js'
import type { Partition } from '../../state/partition/partition.js'
import { firstTimeMs } from '../../state/partition/writer-clocks.js'
import type { IncarnationRecord } from './journal-records.js'

/**
 * How long this server has run, by its monotonic clock, summed over its starts. Cells that affect quantities expire by
 * this time. So a wall clock that is wrong or corrected does not change when they expire. Time in which the server is
 * off does not count.
 */
export class RunningTime {
  private readonly startedMs: number
  private ranMs = 0

  constructor(private readonly clock: Clock) {
    this.startedMs = clock.monotonicMs()
  }

  /**
   * Continues from the running time of earlier starts, as recorded in the journal. A crash may have lost part of it.
   */
  resume(ranMs: number): void {
    this.ranMs = ranMs
  }

  nowMs(): number {
    return Math.floor(this.ranMs + this.sinceStartMs())
  }

  sinceStartMs(): number {
    return this.clock.monotonicMs() - this.startedMs
  }
}

/** How long a server had run before this start, according to its journal. */
export function ranBefore({ replica, ranMs }: IncarnationRecord, partitions: Iterable<Partition>): number {
  let latest = ranMs ?? 0
  let earliest = Number.POSITIVE_INFINITY
  for (const partition of partitions) {
    latest = Math.max(latest, partition.clocks.timeOf(replica, Number.MAX_VALUE))
    if (ranMs === undefined) earliest = Math.min(earliest, earliestStampMs(partition, replica))
  }
  return Number.isFinite(earliest) ? Math.max(latest, firstTimeMs(earliest) ?? 0) : latest
}
