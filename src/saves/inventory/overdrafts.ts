/** An *overdraft* is a count below zero. A game that overdraws one side of an exchange gives the other side items that never existed. */

import type { Tally } from '../../items/containers/tally.js'

/** A container's count of one item, which is below zero. */
interface Overdraft {
  /** The container, or undefined if the save has only one. */
  readonly by: string | undefined
  readonly item: string
  readonly count: bigint
}

/** The counts of an inventory, by the names of its containers. */
export type Tallies = ReadonlyMap<string | undefined, Tally>

/** Returns a count that has fallen below zero, or further below, between two counts of the same inventory. */
export function newOverdraft(before: Tallies, after: Tallies): Overdraft | undefined {
  for (const [by, { overdrawn }] of after)
    for (const [item, count] of overdrawn)
      if (count < (before.get(by)?.overdrawn.get(item) ?? 0n)) return { by, item, count }
  return undefined
}

export function describeOverdraft(scope: string, { by, count, item }: Overdraft): string {
  return `${by === undefined ? scope : `the container ${JSON.stringify(by)} of ${scope}`} has ${count} of ${item}`
}
