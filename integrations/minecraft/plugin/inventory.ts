import type { Item } from 'prismarine-item'
import { type Container, type PreparedItem, slotContainer } from 'silo-mesh'
import type { Slots } from './squid.js'
import type { Stacks } from './stacks.js'

export type LooseItems = readonly (readonly [text: string, amount: number])[]

export interface SavedInventory {
  readonly slots: readonly (readonly [slot: number, text: string, count: number])[]
  /** Items without a slot, such as the stack on the cursor or a starter kit. */
  readonly loose?: LooseItems
  /** The name of `loose` in the saves of version 0.2 of this plugin, where an amount may be negative. */
  readonly owed?: LooseItems
}

export interface SlotRange {
  readonly first: number
  readonly last: number
}

/** A player's or a block's slots, as a `Container` and as part of a save. Insertions use the slots `first` to `last`. */
export class Inventory implements Container {
  /** An extraction begins here, so that a click empties the slot that was clicked. */
  clickedSlot: number | undefined

  constructor(
    private readonly stacks: Stacks,
    private game: Slots,
    private readonly range: SlotRange,
  ) {}

  contents(): { slot: number; item: PreparedItem; amount: number }[] {
    return this.game.slots.flatMap((stack, slot) =>
      stack ? [{ slot, item: this.stacks.itemOf(stack), amount: stack.count }] : [],
    )
  }

  spaceFor(item: PreparedItem): number {
    return this.within(this.insertable(), (slots) => slots.spaceFor(item))
  }

  insert(item: PreparedItem, most: number): number {
    return this.within(this.insertable(), (slots) => slots.insert(item, most))
  }

  extract(item: PreparedItem, most: number): number {
    const order = new Set([this.clickedSlot ?? 0, ...this.game.slots.keys()])
    return this.within([...order], (slots) => slots.extract(item, most))
  }

  snapshot(): SavedInventory {
    return { slots: this.contents().map(({ slot, item, amount }) => [slot, item.text, amount]) }
  }

  /** Finds slots for the loose items, and returns those that remain. */
  restore({ slots, owed = [], loose = owed }: SavedInventory): LooseItems {
    for (const [slot, text, count] of slots) this.set(slot, this.stacks.node.item(text), count)
    return loose.flatMap(([text, amount]) => {
      const item = this.stacks.node.item(text)
      const left = amount > 0 ? amount - this.insert(item, amount) : amount + this.extract(item, -amount)
      return left === 0 ? [] : [[text, left] as const]
    })
  }

  /** Puts the stacks into other slots, and uses those from now on. */
  moveInto(game: Slots): void {
    for (const [slot, stack] of this.game.slots.entries()) if (stack) game.updateSlot(slot, stack)
    this.game = game
  }

  private set(slot: number, item: PreparedItem, count: number): void {
    this.game.updateSlot(slot, count > 0 ? (this.stacks.stackOf(item, count) ?? null) : null)
  }

  private insertable(): number[] {
    const { first, last } = this.range
    return Array.from({ length: last - first + 1 }, (_, offset) => first + offset)
  }

  /** Works on a copy of these slots, because the game tells its client only of changes through `updateSlot`. */
  private within(numbers: readonly number[], use: (slots: Required<Container>) => number): number {
    const { game, stacks } = this
    const copy = numbers.map((slot) => game.slots[slot])
    const result = use(
      slotContainer<Item>(copy, {
        size: copy.length,
        read: (stack) => ({ item: stacks.itemOf(stack), amount: stack.count }),
        make: (item, count) => stacks.stackOf(item, count),
        stackSize: (stack) => stack.stackSize,
      }),
    )
    for (const [at, slot] of numbers.entries())
      if (copy[at] !== game.slots[slot]) game.updateSlot(slot, copy[at] ?? null)
    return result
  }
}

/** Slots for a block, since flying-squid's own containers are empty stubs. */
export function blockSlots(): Slots {
  const slots: (Item | null)[] = []
  return { slots, updateSlot: (slot, item) => (slots[slot] = item) }
}
