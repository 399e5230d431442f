import type { ReplicaId } from '../../base/model/identity.js'
import { addQuantities } from '../model/quantity.js'
import type { Quantity } from '../model/rights.js'
import type { EntryRow } from '../model/rows.js'

/** Rights to an entry, and the replica that they belong to. */
export type Withheld = readonly [holder: ReplicaId, amount: Quantity]

/**
 * A copy of a data directory may hold deposits without a number. They count like own writes under way, but the original
 * has them too, and may spend them. So their rights are not the copy's (invariant I6).
 */
export class WithheldRights {
  /** Set by what keeps the writes without a number. */
  find: ((entry: EntryRow) => Withheld | undefined) | undefined

  of(entry: EntryRow): Quantity {
    return this.find?.(entry)?.[1] ?? 0
  }

  /** Adds them to those of their holder. */
  addTo(rights: Map<ReplicaId, Quantity>, entry: EntryRow): Map<ReplicaId, Quantity> {
    const found = this.find?.(entry)
    return found ? rights.set(found[0], addQuantities(rights.get(found[0]) ?? 0, found[1])) : rights
  }
}
