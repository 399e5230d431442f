import type { Item } from 'prismarine-item'
import type { Container, PreparedItem } from 'silo-mesh'
import type { Slots } from './squid.js'
import type { Stacks } from './stacks.js'

export interface SavedInventory {
  readonly slots: readonly (readonly [slot: number, text: string, count: number])[]
  /** Items that are still to be given (positive) or taken away (negative), by their text. */
  readonly owed: readonly (readonly [text: string, amount: number])[]
}

/** A player's or a block's slots, as a `Container` and as part of a save. Insertions use the slots `first` to `last`. */
export class Inventory implements Container {
  private readonly owed = new Map<string, number>()

  constructor(
    private readonly stacks: Stacks,
    private readonly game: Slots,
    private readonly range: { readonly first: number; readonly last: number },
  ) {}

  contents(): { slot: number; item: PreparedItem; amount: number }[] {
    return this.game.slots.flatMap((stack, slot) =>
      stack ? [{ slot, item: this.stacks.itemOf(stack), amount: stack.count }] : [],
    )
  }

  /** How many of an item fit. */
  space(item: PreparedItem): number {
    return this.openings(item).reduce((sum, { free }) => sum + free, 0)
  }

  insert(item: PreparedItem, most: number): number {
    let left = most
    for (const { slot, held, free } of this.openings(item)) {
      const added = Math.min(left, free)
      if (added > 0) this.set(slot, item, held + added)
      left -= added
    }
    return most - left
  }

  extract(wanted: PreparedItem, most: number): number {
    let left = most
    for (const { slot, item, amount } of this.contents()) {
      const removed = item.key === wanted.key ? Math.min(left, amount) : 0
      if (removed > 0) this.set(slot, item, amount - removed)
      left -= removed
    }
    return most - left
  }

  set(slot: number, item: PreparedItem, count: number): void {
    this.game.updateSlot(slot, count > 0 ? (this.stacks.stackOf(item, count) ?? null) : null)
  }

  /** Gives or takes items. What does not fit, or is not there, is remembered in the save and tried again at each load. */
  adjust(item: PreparedItem, amount: number): void {
    const due = amount + (this.owed.get(item.text) ?? 0)
    const rest = due > 0 ? due - this.insert(item, due) : due + this.extract(item, -due)
    if (rest === 0) this.owed.delete(item.text)
    else this.owed.set(item.text, rest)
  }

  snapshot(): SavedInventory {
    return {
      slots: this.contents().map(({ slot, item, amount }) => [slot, item.text, amount]),
      owed: [...this.owed],
    }
  }

  restore({ slots, owed }: SavedInventory): void {
    for (const [slot, text, count] of slots) this.set(slot, this.stacks.node.item(text), count)
    for (const [text, amount] of owed) this.adjust(this.stacks.node.item(text), amount)
  }

  /** The slots that can take the item, partial stacks first. */
  private openings(item: PreparedItem): { slot: number; held: number; free: number }[] {
    const stackSize = this.stacks.stackOf(item, 1)?.stackSize ?? 0
    const openings = []
    for (let slot = this.range.first; slot <= this.range.last; slot++) {
      const stack = this.game.slots[slot]
      const held = stack?.count ?? 0
      if (held < stackSize && (!stack || this.stacks.itemOf(stack).key === item.key))
        openings.push({ slot, held, free: stackSize - held })
    }
    return openings.sort((left, right) => right.held - left.held)
  }
}

/** Slots for a block, since flying-squid's own containers are empty stubs. */
export function blockSlots(): Slots {
  const slots: (Item | null)[] = []
  return { slots, updateSlot: (slot, item) => (slots[slot] = item) }
}
