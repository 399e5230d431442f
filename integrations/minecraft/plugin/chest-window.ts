import type { ItemPage, ItemQuery, SessionStorage } from 'silo-mesh'
import type { Inventory } from './inventory.js'
import type { Click, Player } from './squid.js'
import type { Stacks } from './stacks.js'

export const WINDOW_ID = 77
/** A double chest: five rows of items and a row of buttons, followed by the player's 36 slots. */
export const SLOT = { items: 45, previous: 45, status: 49, next: 53, inventory: 54, end: 90 } as const
const DOUBLE_CHEST = 5
/** Window slot 54 is slot 9 of the player's inventory. */
const INVENTORY_OFFSET = 45
/** A click waits no longer than this for rights from a server that has gone silent. */
const TAKE_TIMEOUT_MS = 500
const REMEMBERED_STATES = 32

/** The shared storage in a chest window. A click moves one item in or out, and a shift-click moves a stack. */
export class ChestWindow {
  private page: ItemPage | undefined
  private search = ''
  private view: AbortController | undefined
  private stateId = 0
  /** The pages that were sent, by state id. A click means the item that the player saw, even if its slot has changed. */
  private readonly sent = new Map<number, ItemPage>()

  constructor(
    private readonly player: Player,
    private readonly inventory: Inventory,
    private readonly storage: SessionStorage,
    private readonly stacks: Stacks,
  ) {}

  open(search = ''): void {
    this.search = search
    const windowTitle = JSON.stringify({ text: search === '' ? 'Shared chest' : `Shared chest: ${search}` })
    this.player._client.write('open_window', {
      windowId: WINDOW_ID,
      inventoryType: DOUBLE_CHEST,
      windowTitle,
    })
    this.show({})
  }

  close(): void {
    this.view?.abort()
    this.page = undefined
  }

  async click({ mode, slot, stateId }: Click): Promise<void> {
    const { page } = this
    if (!page) return
    try {
      if (mode > 1) return
      const seen = this.sent.get(stateId)?.entries[slot]
      if (seen) await this.take(seen.text, mode === 1)
      else if (slot >= SLOT.inventory) this.put(slot - INVENTORY_OFFSET, mode === 1)
      else if (slot === SLOT.next && page.next) this.show({ after: page.next })
      else if (slot === SLOT.previous && page.previous) this.show({ before: page.previous })
    } finally {
      // The client has predicted the outcome of its click, so every click is answered with the truth.
      this.draw()
    }
  }

  private put(slot: number, isStack: boolean): void {
    const stack = this.player.inventory.slots[slot]
    if (!stack) return
    this.inventory.clickedSlot = slot
    const { amount } = this.storage.insert(this.stacks.itemOf(stack), isStack ? stack.count : 1)
    if (amount === 0n) this.player.chat('The chest is full.')
  }

  private async take(text: string, isStack: boolean): Promise<void> {
    const item = this.stacks.node.item(text)
    if (this.inventory.spaceFor(item) === 0) return this.player.chat('Your inventory has no space for that.')
    const most = isStack ? (this.stacks.stackOf(item, 1)?.stackSize ?? 0) : 1
    const { amount } = await this.storage.take(item, most, { timeoutMs: TAKE_TIMEOUT_MS })
    if (amount === 0n) this.player.chat('That item is gone, or on a server that cannot be reached.')
  }

  private show(cursor: Pick<ItemQuery, 'after' | 'before'>): void {
    this.view?.abort()
    this.view = new AbortController()
    const pages = this.storage.watch({
      ...cursor,
      search: this.search,
      limit: SLOT.items,
      signal: this.view.signal,
    })
    const follow = async () => {
      let isFirst = true
      for await (const page of pages) {
        // Fetching the rights while the player looks makes most clicks immediate.
        if (isFirst) for (const { item } of page.entries) this.storage.requestRights(item, 64)
        isFirst = false
        this.page = page
        this.draw()
      }
    }
    follow().catch((error: Error) => this.player.chat(error.message))
  }

  private draw(): void {
    const { page, player, stacks } = this
    if (!page) return
    const button = (id: string, text: string) =>
      stacks.stackOf(stacks.node.item({ id, components: { display: { Name: JSON.stringify({ text }) } } }), 1)
    const slots = page.entries.map(({ text, quantity }) =>
      stacks.stackOf(stacks.node.item(text), quantity < 64n ? Number(quantity) : 64),
    )
    if (page.previous) slots[SLOT.previous] = button('arrow', 'Previous page')
    if (page.next) slots[SLOT.next] = button('arrow', 'Next page')
    slots[SLOT.status] = button(
      'compass',
      `${page.total} kinds found, ${this.storage.totals().items} items in all. Try /search`,
    )
    const items = Array.from({ length: SLOT.end }, (_, slot) =>
      stacks.Item.toNotch(
        (slot < SLOT.inventory ? slots[slot] : player.inventory.slots[slot - INVENTORY_OFFSET]) ?? null,
      ),
    )
    this.sent.set(++this.stateId, page)
    this.sent.delete(this.stateId - REMEMBERED_STATES)
    player._client.write('window_items', {
      windowId: WINDOW_ID,
      stateId: this.stateId,
      items,
      carriedItem: stacks.Item.toNotch(null),
    })
  }
}
