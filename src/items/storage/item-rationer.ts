import type { ItemKey } from '../../base/model/items/item-key.js'
import type { Rationer } from '../withdrawals/rationer.js'
import type { ItemLookup } from './item-lookup.js'

/** A `Rationer` for those who name the items of one storage by their keys, and who fill a container before they withdraw. */
export class ItemRationer {
  constructor(
    private readonly rationer: Rationer,
    private readonly lookup: Pick<ItemLookup, 'find'>,
  ) {}

  allowance(item: string | ItemKey, most: number, floor?: number): number {
    const entry = this.lookup.find(item)
    return entry === undefined || most <= 0 ? 0 : Number(this.rationer.allowance(entry, most, 'any', floor))
  }

  isDealt(item: string | ItemKey): boolean {
    const entry = this.lookup.find(item)
    return entry !== undefined && this.rationer.isDealt(entry)
  }

  took(item: string | ItemKey, amount: number): void {
    const entry = this.lookup.find(item)
    if (entry !== undefined && amount > 0) this.rationer.took(entry, amount)
  }
}
