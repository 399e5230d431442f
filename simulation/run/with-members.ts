import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { RunOptions } from './options.js'

/** The workloads in which players play. Their game servers often have `role: 'member'`, as the manual recommends. */
const WITH_MEMBERS: ReadonlySet<string> = new Set([
  'chests',
  'containers',
  'saves',
  'take-overs',
  'claimed-saves',
  'renamed-saves',
  'joins',
])

/** In half of those runs, each server but the first declines its vote with even odds. */
export function withMembers(options: RunOptions, random: SeededRandom): RunOptions {
  if (!WITH_MEMBERS.has(options.workload) || random.chance(0.5)) return options
  return {
    ...options,
    nonVoters: [...options.names.keys()].filter((server) => server > 0 && random.chance(0.5)),
  }
}
