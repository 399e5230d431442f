import type { MeshNode } from '../../src/node/mesh-node.js'
import type { Run } from '../run/run.js'

export const LOOT = 'sim:loot'
/** What an honest player has put into each storage. It is enough to hide no second reversal. */
export const HONEST_AMOUNT = 100n

/** A durable operation of the cheater. Each has a storage to itself, whose quantity shows how often it was reversed. */
export interface Cheat {
  readonly storage: string
  readonly change: bigint
}

/**
 * No operation is reversed twice, or restored twice by an undo (G3). Those in the storages that are `due` have been reversed.
 * The node must have all writes.
 */
export function checkReversedOnce(
  run: Run,
  node: MeshNode,
  cheats: readonly Cheat[],
  due: readonly (string | undefined)[],
): void {
  for (const { change, storage } of cheats) {
    const remaining = node.storage(storage).visible(LOOT) - HONEST_AMOUNT
    run.checked('G3')
    if (remaining === 0n || (remaining === change && !due.includes(storage))) continue
    run.fail('G3', `rollbacks have left ${remaining} of a change by ${change} in ${storage}`, undefined)
  }
}
