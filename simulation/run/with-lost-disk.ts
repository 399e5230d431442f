import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { RunOptions } from './options.js'

/** A workload with saves also runs with the loss of one disk, under its name followed by this. It comes after all other suffixes. */
export const WITH_LOST_DISK = '+lost'

export interface LostDisk {
  /** The first of the servers that meets the conditions of `loseOneDisk` loses it. */
  readonly candidates: readonly number[]
  readonly earliestMs: number
  readonly downMs: number
  /** Whether an operator retires the server, where there is a Raft group. Otherwise it returns under its name, with its key alone. */
  readonly isRetired: boolean
  /** Whether its links fall silent shortly before, so that its last moves reach no peer. */
  readonly fallsSilent: boolean
}

/** The name of the workload or variant without that suffix. */
export function withoutLostDisk(name: string): string {
  return name.endsWith(WITH_LOST_DISK) ? name.slice(0, -WITH_LOST_DISK.length) : name
}

export function withLostDisk(options: RunOptions, random: SeededRandom): RunOptions {
  const lostDisk = {
    candidates: random.shuffle([...options.names.keys()]),
    earliestMs: Math.round(options.safetyMs * (0.2 + 0.5 * random.uniform())),
    downMs: 100 + random.delay(2_000, 10_000),
    isRetired: options.founder !== undefined && random.chance(0.5),
    fallsSilent: random.chance(0.5),
  }
  return { ...options, lostDisk }
}
