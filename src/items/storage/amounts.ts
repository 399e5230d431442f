import { checkAmount } from '../../base/model/checks.js'
import { parseDecimal } from '../../base/model/decimal.js'
import { InvalidArgumentError } from '../../base/model/errors.js'
import { canonicalItemId, endOfItemId } from '../../base/model/items/item-id.js'
import { canonicalItemKey, type ItemKey } from '../../base/model/items/item-key.js'

/**
 * A quantity of items. A number or a bigint counts items, or the smallest unit of a currency. A string is a decimal
 * number such as '12.34', and is accepted only for items that have a scale (option `itemScales`).
 */
export type Amount = number | bigint | string

/** How items are named and counted on this server. */
export interface ItemSettings {
  /** The namespace given to item ids that have none. */
  readonly itemNamespace: string
  /** The number of decimal places in an item's amounts, by item id. */
  readonly itemScales: ReadonlyMap<string, number>
}

/** @throws InvalidArgumentError for a malformed id */
export function itemSettings(itemNamespace: string, scales: Readonly<Record<string, number>>): ItemSettings {
  const entries = Object.entries(scales).map(
    ([id, scale]) => [canonicalItemId(id, itemNamespace), scale] as const,
  )
  return { itemNamespace, itemScales: new Map(entries) }
}

/** Converts an amount to a whole number of the item's smallest unit. @throws InvalidArgumentError */
export function countOf(settings: ItemSettings, item: string | ItemKey, amount: Amount): number | bigint {
  if (typeof amount !== 'string') return checkAmount(amount)
  const key = canonicalItemKey(item, settings.itemNamespace)
  const id = key.slice(0, endOfItemId(key))
  const scale = settings.itemScales.get(id)
  if (scale === undefined) {
    throw new InvalidArgumentError(
      `amount refused: a text needs a scale, and ${id} has none in the option itemScales; give a number or a bigint`,
    )
  }
  return checkAmount(parseDecimal(amount, scale))
}
