import type { Tuning } from '../../src/base/model/tuning.js'
import { SNAPSHOT_MIN_BYTES } from '../../src/durable/commit/snapshotter.js'
import type { RunOptions } from './options.js'

/** Thresholds so low that a short run has many snapshots, packs, pages of grants and flushes, and faults between them. */
export function tuningOf(options: RunOptions): Partial<Tuning> {
  const { dormancy, listedGrants } = options
  return {
    ...(dormancy && { dormancy }),
    ...(options.beats && { busyMoves: options.beats.busyMoves }),
    ...(options.rounds && { rounds: options.rounds.tuning }),
    listedGrants: { inMainCell: listedGrants, onPage: 2 * listedGrants },
    heldInOneFlush: options.heldFlushChanges,
    cellFreeingMs: options.freeingMs,
    journalWeight: Math.max(1, SNAPSHOT_MIN_BYTES / options.snapshotEveryBytes),
  }
}
