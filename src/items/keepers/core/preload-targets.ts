import type { ReplicaId } from '../../../base/model/identity.js'
import { addQuantities, narrowQuantity } from '../../../state/model/quantity.js'
import { lesser, notNegative, type Quantity } from '../../../state/model/rights.js'
import type { EntryRow } from '../../../state/model/rows.js'
import type { Partition } from '../../../state/partition/partition.js'
import type { Namespace } from '../../../state/table/namespace.js'
import { PRELOADED_KINDS } from './idle-rights.js'

/** The rights to one kind that a server wants to hold after a preload. */
export interface PreloadTarget {
  readonly entry: EntryRow
  readonly amount: Quantity
}

/**
 * Decides what a preload borrows from the keepers: half of each kind, or `leastOf` it if that is more. A half is rounded down and includes the rights that are here already, so
 * repeated preloads never add up to more.
 */
export function preloadTargets(
  partition: Partition,
  storage: Namespace,
  keepers: readonly ReplicaId[],
  leastOf: (entry: EntryRow) => number = () => Number.POSITIVE_INFINITY,
): PreloadTarget[] {
  const targets: PreloadTarget[] = []
  for (const entry of storage.entries.values()) {
    const rights = partition.rightsOf(entry)
    const here = notNegative(partition.own.rights(entry))
    const all = keepers.map((keeper) => notNegative(rights.get(keeper) ?? 0)).reduce(addQuantities, here)
    const least = lesser(all, leastOf(entry))
    const amount = addQuantities(least, least) >= all ? least : narrowQuantity(BigInt(all) / 2n)
    if (amount > here) targets.push({ entry, amount })
    if (targets.length === PRELOADED_KINDS) break
  }
  return targets
}
