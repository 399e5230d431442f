import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { FaultKind } from '../faults/fault.js'
import type { RunOptions } from './options.js'

/** Faults that remove nothing from a disk, and end no process. */
export const HARMLESS_FAULTS: ReadonlySet<FaultKind> = new Set([
  'lag',
  'partition',
  'break',
  'slow-link',
  'slow-disk',
])

/**
 * Durable servers that compare checksums often. A restart would read the cells as they were written. All are healed
 * together: without the writer of an altered cell nobody may know which copy is right.
 */
export function forAlteredCells(options: RunOptions, random: SeededRandom): RunOptions {
  return {
    ...options,
    node: { ...options.node, checksumIntervalMs: random.pick([500, 1_000]) },
    faults: options.faults.filter(({ kind }) => HARMLESS_FAULTS.has(kind)),
    core: options.names.map((_, number) => number),
    startSpreadMs: 0,
    durability: options.names.map(() => 'group'),
    batchShare: 0,
  }
}
