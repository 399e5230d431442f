import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { MachineOption } from '../../src/items/withdrawals/withdraw-options.js'
import type { RunOptions } from './options.js'
import type { Run } from './run.js'

/** Every workload and variant also runs with rationing, under its name followed by this. It comes after `+beats`. */
export const WITH_RATIONING = '+rationing'

/** The name of the workload or variant without that suffix. */
export function withoutRationing(name: string): string {
  return name.endsWith(WITH_RATIONING) ? name.slice(0, -WITH_RATIONING.length) : name
}

/** Gives all or some servers `rationScarceItems`. */
export function withRationing(options: RunOptions, random: SeededRandom): RunOptions {
  return { ...options, rationingServers: drawRationingServers(options, random) }
}

export function drawRationingServers({ names, olderReleases }: RunOptions, random: SeededRandom): number[] {
  const share = random.pick([1, 1, 0.6])
  return [...names.keys()].filter((server) => random.chance(share) && !olderReleases?.includes(server))
}

/** In a run with rationing, the options with which a call says that it is a machine's. Servers without rationing get them too. */
export function asMachine({ options }: Run, machine: string): MachineOption | undefined {
  return options.rationingServers && { machine }
}
