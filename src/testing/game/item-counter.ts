import { InvalidArgumentError } from '../../base/model/errors.js'
import type { PreparedItem } from '../../base/model/items/item-key.js'
import type { SavedStack } from '../../desk/lent-saves.js'
import { type Belongings, type HeldItems, SaveReader } from '../../desk/save-reader.js'
import { countingAccess } from '../../node/access/counting.js'
import { provideItemNames } from '../../saves/inventory/item-names.js'
import type { Items } from '../../server/description.js'
import type { GameServer } from '../../server/game-server.js'
import { inventoryOf, stacksOf } from '../../server/live-inventory.js'
import type { TestServerOptions } from '../test-mesh.js'
import type { GameCounts } from './definition.js'
import { ItemSums } from './item-sums.js'
import type { SaveKind } from './tallies.js'

type LiveContainer = Extract<Items, { contents(): unknown }>

export interface SaveContents {
  readonly items: ItemSums
  readonly debts: ItemSums
  /** The items whose amounts are no counts. */
  readonly uncounted: readonly string[]
  /** What an inventory has less than none of. */
  readonly overdrawn: ItemSums
}

/** Counts items by their canonical texts, as one server's build and settings read them. */
export class ItemCounter {
  private readonly ofStacks: SaveReader

  constructor(
    private readonly server: GameServer,
    private readonly build: TestServerOptions,
  ) {
    this.ofStacks = this.readerOf({ itemsOf: (stacks) => stacks as SavedStack[] })
  }

  inState(kind: SaveKind, state: unknown): ItemSums {
    return sumsOf(this.heldIn(kind, state).items)
  }

  /** Names each item with its inventory, so that a story also shows a move from the bag to the bank. */
  byInventory(kind: SaveKind, state: unknown): Pick<SaveContents, 'items' | 'uncounted'> {
    const { items, uncounted } = this.heldIn(kind, state)
    return { items: placedSumsOf(items), uncounted }
  }

  /** The same for a stored save, as a text. */
  describeSave(kind: SaveKind, id: string, json: string): string {
    const { flaws, items } = this.readSave(kind, id, json)
    return [placedSumsOf(items).describe(), ...flaws].join()
  }

  /** The live containers of a state, with their names if it has several. */
  containersOf(kind: SaveKind, state: unknown): [name: string | undefined, container: LiveContainer][] {
    const inventory = inventoryOf(this.build[kind]!, () => state)
    const containers: ReturnType<ItemCounter['containersOf']> =
      inventory instanceof Map ? [...inventory] : [[undefined, inventory as LiveContainer]]
    const { prepare } = countingAccess(this.server.node).itemParts
    for (const [, container] of containers)
      provideItemNames(container, { read: prepare, omitsNamespace: () => false })
    return containers
  }

  /** @throws InvalidArgumentError */
  prepare(item: string): PreparedItem {
    const { prepare, renamed } = countingAccess(this.server.node).itemParts
    return renamed(prepare(item))
  }

  inSave(kind: SaveKind, id: string, json: string): SaveContents {
    const { debts, items, uncounted } = this.readSave(kind, id, json)
    return {
      items: sumsOf(items),
      debts: sumsOf(debts),
      uncounted,
      overdrawn: sumsOf(items.filter(({ amount }) => amount < 0n)),
    }
  }

  /** @throws InvalidArgumentError */
  declared(counts: GameCounts): ItemSums {
    const sums = new ItemSums()
    for (const [item, amount] of Object.entries(counts)) {
      const { items, uncounted } = this.ofStacks.read([{ item, amount: amount < 0 ? -amount : amount }], item)
      if (uncounted.length > 0) throw new InvalidArgumentError(`${amount} is no amount of ${item}`)
      sums.add(sumsOf(items), amount < 0 ? -1n : 1n)
    }
    return sums
  }

  private heldIn(kind: SaveKind, state: unknown): Belongings {
    return this.ofStacks.read(stacksOf(this.build[kind]!, state), kind)
  }

  private readSave(kind: SaveKind, id: string, json: string): Belongings {
    const { saves } = this.server
    return this.readerOf(kind === 'player' ? saves : saves.chunks!).read(JSON.parse(json), id)
  }

  private readerOf(saves: ConstructorParameters<typeof SaveReader>[1]): SaveReader {
    return new SaveReader(countingAccess(this.server.node).itemParts, saves)
  }
}

function placedSumsOf(held: readonly HeldItems[]): ItemSums {
  return new ItemSums(
    held.map(({ amount, by, text }) => [by === undefined ? text : `${text} in ${by}`, amount]),
  )
}

function sumsOf(held: readonly HeldItems[]): ItemSums {
  return new ItemSums(held.map(({ amount, text }) => [text, amount]))
}
