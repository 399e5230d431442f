import { idOfKey } from '../../base/model/items/item-names.js'
import { inSlices } from '../../base/util/slices.js'
import type { Holding } from '../../desk/desk-host.js'
import { addQuantities } from '../../state/model/quantity.js'
import type { Quantity } from '../../state/model/rights.js'
import type { NodeCore } from '../node-core.js'
import { scanHoldings } from './storage-scan.js'
import type { Place } from './storage-search.js'

/** The item ids whose supply is counted. The items of further ids are reported as one sum. */
export const MAX_SUPPLY_ITEMS = 20_000
const LARGEST_HOLDERS = 5

export interface Holder extends Place {
  readonly quantity: Quantity
}

/** What exists of one item id, with all its variants. */
export class ItemSupply {
  /** In storages and in transit. */
  total: Quantity = 0
  inTransit: Quantity = 0
  storages = 0
  /** Largest first. */
  readonly holders: Holder[] = []
  /** The storage that is being scanned, and the sum of its variants so far. */
  private place: Place | undefined
  private held: Quantity = 0

  add({ place, quantity }: Holding): void {
    this.total = addQuantities(this.total, quantity)
    if (place === undefined) {
      this.inTransit = addQuantities(this.inTransit, quantity)
      return
    }
    if (place !== this.place) {
      this.place = place
      this.held = 0
      this.storages += 1
    }
    this.held = addQuantities(this.held, quantity)
    if (this.held > (this.holders[LARGEST_HOLDERS - 1]?.quantity ?? 0)) this.rank(place, this.held)
  }

  private rank({ storage, world }: Place, quantity: Quantity): void {
    const { holders } = this
    const former = holders.findIndex((holder) => holder.storage === storage && holder.world === world)
    if (former >= 0) holders.splice(former, 1)
    holders.splice(holders.findLastIndex((holder) => holder.quantity >= quantity) + 1, 0, {
      storage,
      world,
      quantity,
    })
    holders.splice(LARGEST_HOLDERS)
  }
}

export interface SupplyCount {
  readonly items: ReadonlyMap<string, ItemSupply>
  /** The items whose ids did not fit into `items`. */
  readonly uncounted: Quantity
}

/** Counts in slices while the game goes on, so items that move meanwhile can be counted twice or not at all. */
export async function countSupply(core: NodeCore, signal: AbortSignal): Promise<SupplyCount> {
  const items = new Map<string, ItemSupply>()
  let uncounted: Quantity = 0
  const supplyOf = (id: string) => {
    if (!items.has(id) && items.size < MAX_SUPPLY_ITEMS) items.set(id, new ItemSupply())
    return items.get(id)
  }
  const count = (holding: Holding) => {
    if (holding.quantity <= 0) return
    // Most keys are bare ids, which need no parsing.
    const supply = items.get(holding.item) ?? supplyOf(idOfKey(holding.item))
    if (supply) supply.add(holding)
    else uncounted = addQuantities(uncounted, holding.quantity)
  }
  await inSlices(core.environment, scanHoldings(core), count, signal)
  return { items, uncounted }
}
