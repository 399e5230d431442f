import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { Fault, SickDisk } from '../faults/fault.js'
import type { RunOptions } from './options.js'

/** A workload or variant also runs with sick disks, under its name followed by this. It comes after all other suffixes. */
export const WITH_SICK_DISKS = '+sick'

/** A hung disk needs nine seconds to end a session, and the mesh some more to show what follows. */
const LEAST_SAFETY_MS = 25_000
const ILLNESSES: readonly SickDisk['illness'][] = ['full', 'full', 'hung', 'hung', 'hung', 'slow', 'low']
const LASTS_MS = [1_000, 4_000, 9_000, 12_000, 16_000] as const

/** The name of the workload or variant without that suffix. */
export function withoutSickDisks(name: string): string {
  return name.endsWith(WITH_SICK_DISKS) ? name.slice(0, -WITH_SICK_DISKS.length) : name
}

/**
 * Adds a few illnesses of the servers' disks to the faults. Some strike all servers at once, and some
 * meet a crash, during the illness or just after its cure.
 */
export function withSickDisks(options: RunOptions, random: SeededRandom): RunOptions {
  const safetyMs = Math.max(options.safetyMs, LEAST_SAFETY_MS)
  const all = [...options.names.keys()]
  const faults = [...options.faults]
  let id = Math.max(-1, ...faults.map((fault) => fault.id))
  for (let left = random.integer(1, 4); left > 0; left--) {
    const [illness, forMs] = [random.pick(ILLNESSES), random.pick(LASTS_MS)]
    const atMs = random.integer(2_000, safetyMs - forMs)
    // The last servers have the players in most workloads.
    const server = random.pick(random.chance(0.5) ? all.slice(-2) : all)
    for (const each of random.chance(0.15) ? all : [server])
      faults.push({ id: ++id, atMs, kind: 'sick-disk', server: each, illness, forMs })
    if (random.chance(0.6)) continue
    const afterMs = random.chance(0.5) ? random.integer(0, forMs) : forMs + random.delay(20, 3_000)
    const crash = {
      kind: 'crash',
      server,
      power: random.chance(0.5),
      forMs: random.integer(100, 3_000),
    } as const
    faults.push({ id: ++id, atMs: atMs + afterMs, ...crash })
  }
  const inOrder = faults.sort((left: Fault, right: Fault) => left.atMs - right.atMs)
  return { ...options, safetyMs, faults: inOrder, hasSickDisks: true }
}
