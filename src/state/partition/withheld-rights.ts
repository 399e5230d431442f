import type { ReplicaId } from '../../base/model/identity.js'
import { addQuantities } from '../model/quantity.js'
import type { Quantity } from '../model/rights.js'
import type { EntryRow } from '../model/rows.js'

/** Rights to an entry, and the replica that they belong to. */
export type Withheld = readonly [holder: ReplicaId, amount: Quantity]

/**
 * Withholds the rights to unnumbered deposits found in a copied data directory. They count as pending local writes,
 * but the original has them too and may spend them, so the copy must not (invariant I6).
 */
export class WithheldRights {
  /** Set by the queue that holds the unnumbered writes. */
  find: ((entry: EntryRow) => Withheld | undefined) | undefined

  of(entry: EntryRow): Quantity {
    return this.find?.(entry)?.[1] ?? 0
  }

  /** Adds the withheld rights to their holder's entry in `rights`. */
  addTo(rights: Map<ReplicaId, Quantity>, entry: EntryRow): Map<ReplicaId, Quantity> {
    const found = this.find?.(entry)
    return found ? rights.set(found[0], addQuantities(rights.get(found[0]) ?? 0, found[1])) : rights
  }
}
