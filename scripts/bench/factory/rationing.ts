/** The switch between a mesh that rations scarce items and one that does not. */

import type { MachineOption } from '../../../src/index.js'

/** The options of a node. */
export function nodeOptions(isRationed: boolean) {
  return { rationScarceItems: isRationed, rounds: isRationed, spareKeepers: isRationed }
}

/** The options of `startServer`. */
export function serverOptions(isRationed: boolean) {
  return { defaults: isRationed ? '0.10' : '0.9' } as const
}

/** The options with which a game's own loop takes items for a machine. */
export function takeOptions(isRationed: boolean, machine: string): MachineOption | undefined {
  return isRationed ? { machine } : undefined
}
