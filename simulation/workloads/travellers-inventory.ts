import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { Container } from '../../src/items/containers/container.js'
import { STARTING_ITEMS, TRAVELLERS_ITEM } from '../run/travellers.js'

/** The code of the errors that the simulated game throws from its callbacks. */
export const GAME_FAILED = 'GAME_FAILED'

export function gameFailure(message: string): Error {
  return Object.assign(new Error(message), { code: GAME_FAILED })
}

/**
 * The inventory of a traveller. Other loot comes and goes, so its space changes at any moment and is often 0. Its methods
 * sometimes throw after they have moved a part of the items.
 */
export class TravellersInventory implements Container {
  items = 0
  private capacity = STARTING_ITEMS

  constructor(
    private readonly random: SeededRandom,
    private readonly failureShare: number,
  ) {}

  changeOtherLoot(): void {
    this.capacity = this.random.integer(STARTING_ITEMS / 2, 2 * STARTING_ITEMS)
  }

  contents(): { item: string; amount: number }[] {
    return [{ item: TRAVELLERS_ITEM, amount: this.items }]
  }

  /** Games often estimate their space wrongly, so this one sometimes promises too much. */
  spaceFor(): number {
    return this.random.chance(0.2) ? Number.POSITIVE_INFINITY : this.capacity - this.items
  }

  insert(_item: unknown, most: number): number {
    return this.change(1, Math.max(0, Math.min(most, this.capacity - this.items)))
  }

  extract(_item: unknown, most: number): number {
    return this.change(-1, Math.min(most, this.items))
  }

  private change(direction: 1 | -1, amount: number): number {
    const fails = this.random.chance(this.failureShare)
    this.items += direction * (fails ? this.random.integer(0, amount) : amount)
    if (fails) throw gameFailure('the inventory failed in the middle of a move')
    return amount
  }
}
