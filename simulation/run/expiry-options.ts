import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import { EPOCH_MS } from '../../src/virtual/clock.js'
import type { FaultKind } from '../faults/fault.js'
import type { RunOptions } from './options.js'

const DAY_MS = 24 * 60 * 60 * 1000
/** A clock that was never set begins in 1970; others are a day off. */
const STRANGE_OFFSETS_MS = [-EPOCH_MS, -DAY_MS, DAY_MS]

export function drawStrangeOffsets(random: SeededRandom, servers: number): number[] {
  const share = random.pick([0, 0, 0.4])
  return Array.from({ length: servers }, () => (random.chance(share) ? random.pick(STRANGE_OFFSETS_MS) : 0))
}

/** Faults after which a server's time may be further from that of others than their clocks are. */
export const DISTURBS_TIME: ReadonlySet<FaultKind> = new Set(['clock-jump', 'slow-link', 'freeze', 'lag'])

/** What is kept goes within seconds. Wall clocks jump by days; or all are right, so that times to live can be compared. */
export function forExpiry(options: RunOptions, random: SeededRandom): RunOptions {
  const jumps = random.fork('jumps')
  const faults = options.faults.map((fault) =>
    fault.kind === 'clock-jump' && jumps.chance(0.5)
      ? { ...fault, byMs: jumps.pick([-3, -1, 1, 3]) * DAY_MS }
      : fault,
  )
  const isCalm = random.fork('calm').chance(0.4)
  const clocks = {
    faults: isCalm ? options.faults.filter(({ kind }) => !DISTURBS_TIME.has(kind)) : faults,
    ...(isCalm && { maxWallOffsetMs: 100, strangeOffsetsMs: [] }),
  }
  const retentionMs = random.integer(500, 10_000)
  const operationRetentionMs = random.integer(500, 10_000)
  return { ...options, ...clocks, node: { ...options.node, retentionMs, operationRetentionMs } }
}
