import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import { HARMLESS_FAULTS } from './for-altered-cells.js'
import type { RunOptions } from './options.js'

/** Durable servers with many writes on few items, and disks that may be slow. The workload itself brings the crashes. */
export function forAlone(options: RunOptions, random: SeededRandom): RunOptions {
  return {
    ...options,
    faults: options.faults.filter(({ kind }) => HARMLESS_FAULTS.has(kind)),
    core: options.names.map((_, number) => number),
    startSpreadMs: 0,
    safetyMs: Math.max(options.safetyMs, 15_000),
    durability: options.names.map(() => 'group'),
    operationsPerSecond: 40,
    items: random.pick([2, 5, 40]),
    batchShare: 0,
    disk: { ...options.disk, syncUs: random.pick([200, 20_000]), maxSyncUs: 100_000 },
    heldFlushChanges: random.pick([2, 10]),
  }
}
