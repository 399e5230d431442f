/** The switch between a mesh that rations scarce items and one that does not. */

import { NODE_OPTIONS } from '../../../src/node/config/node-options.js'

export const CAN_RATION = 'rationScarceItems' in NODE_OPTIONS

/** The options of a node. */
export function nodeOptions(isRationed: boolean): object {
  return isRationed ? { rationScarceItems: true } : {}
}

/** The options of `startServer`. */
export function serverOptions(isRationed: boolean) {
  return { defaults: isRationed ? '0.10' : '0.9', ...nodeOptions(isRationed) } as const
}

/** The options with which a game's own loop takes items for a machine. */
export function takeOptions(isRationed: boolean, machine: string): object | undefined {
  return isRationed ? { machine } : undefined
}
