import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { DiskProfile } from '../../src/virtual/disk/store.js'
import type { NetworkProfile } from '../../src/virtual/network/conditions.js'

export function drawNetwork(random: SeededRandom): NetworkProfile {
  const minLatencyUs = random.pick([50, 500, 10_000])
  return {
    minLatencyUs,
    maxLatencyUs: minLatencyUs * random.pick([1, 5, 20]),
    jitterUs: random.pick([20, 500, 5_000]),
    maxJitterUs: random.pick([5_000, 300_000, 2_000_000]),
    bandwidthBytesPerUs: random.pick([1, 100, 1_000]),
    unacknowledgedTimeoutUs: random.pick([2_000_000, 15_000_000, 120_000_000]),
  }
}

export function drawDisk(random: SeededRandom): DiskProfile {
  return {
    writeUs: random.pick([10, 200]),
    syncUs: random.pick([200, 2_000, 20_000]),
    maxSyncUs: random.pick([10_000, 200_000, 2_000_000]),
    losesPages: random.chance(0.3),
  }
}
