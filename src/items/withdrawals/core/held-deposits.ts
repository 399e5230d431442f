import { addQuantities, subtractQuantities } from '../../../state/model/quantity.js'
import type { Quantity } from '../../../state/model/rights.js'
import type { ItemPlace } from './effects.js'

/** Another server may have made the same deposit, or is known to have made it earlier. */
export type HoldReason = 'unchecked' | 'duplicate'

/** The spender that takes duplicate deposits back, and so may use their rights. No scope has this key. */
export const TAKING_BACK = '\u0000take-back'

/** The rights of this replica's deposits under operation ids, which nobody may spend while they may have to be taken back. */
export class HeldDeposits {
  /** By storage and item. Whoever has added an amount removes it, and a row goes with its last one. */
  private readonly byStorage = new Map<string, Map<string, Record<HoldReason, Quantity>>>()
  /** Is called whenever somebody lacks rights that are held as unchecked. */
  onWanted: () => void = () => undefined

  get isEmpty(): boolean {
    return this.byStorage.size === 0
  }

  of({ item, storage }: ItemPlace): Readonly<Record<HoldReason, Quantity>> | undefined {
    return this.byStorage.get(storage)?.get(item)
  }

  concern(storage: string): boolean {
    return this.byStorage.has(storage)
  }

  add({ item, storage }: ItemPlace, reason: HoldReason, amount: Quantity): void {
    const items = this.byStorage.get(storage) ?? new Map<string, Record<HoldReason, Quantity>>()
    const held = items.get(item) ?? { unchecked: 0, duplicate: 0 }
    held[reason] = addQuantities(held[reason], amount)
    this.byStorage.set(storage, items.set(item, held))
  }

  remove({ item, storage }: ItemPlace, reason: HoldReason, amount: Quantity): void {
    const items = this.byStorage.get(storage)!
    const held = items.get(item)!
    held[reason] = subtractQuantities(held[reason], amount)
    if (held.unchecked <= 0 && held.duplicate <= 0) items.delete(item)
    if (items.size === 0) this.byStorage.delete(storage)
  }
}
