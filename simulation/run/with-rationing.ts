import type { MachineOption } from '../../src/items/withdrawals/withdraw-options.js'
import type { Run } from './run.js'

/** Every workload and variant also runs with games that name their machines, under its name followed by this. It comes after `+beats`. */
export const WITH_RATIONING = '+rationing'

/** The name of the workload or variant without that suffix. */
export function withoutRationing(name: string): string {
  return name.endsWith(WITH_RATIONING) ? name.slice(0, -WITH_RATIONING.length) : name
}

/** The options with which a call says that it is a machine's, in a run whose games do so. */
export function asMachine({ options }: Run, machine: string): MachineOption | undefined {
  return options.namesMachines && { machine }
}
