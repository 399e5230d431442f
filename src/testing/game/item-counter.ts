import { InvalidArgumentError } from '../../base/model/errors.js'
import { countingAccess } from '../../node/access/counting.js'
import type { SavedStack } from '../../node/players/lent-saves.js'
import { type HeldItems, SaveReader } from '../../node/players/save-reader.js'
import type { GameServer } from '../../server/game-server.js'
import { stacksOf } from '../../server/live-inventory.js'
import type { TestServerOptions } from '../test-mesh.js'
import type { GameCounts } from './definition.js'
import { ItemSums } from './item-sums.js'
import type { SaveKind } from './tallies.js'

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
    return sumsOf(this.heldIn(kind, state))
  }

  /** Names each item with its inventory, so that a story also shows a move from the bag to the bank. */
  byInventory(player: unknown): ItemSums {
    return new ItemSums(
      this.heldIn('player', player).map(({ amount, by, text }) => [
        by === undefined ? text : `${text} in ${by}`,
        amount,
      ]),
    )
  }

  inSave(kind: SaveKind, id: string, json: string): SaveContents {
    const { saves } = this.server
    const { debts, items, uncounted } = this.readerOf(kind === 'player' ? saves : saves.chunks!).read(
      JSON.parse(json),
      id,
    )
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

  private heldIn(kind: SaveKind, state: unknown): HeldItems[] {
    return this.ofStacks.read(stacksOf(this.build[kind]!, state), kind).items
  }

  private readerOf(saves: ConstructorParameters<typeof SaveReader>[1]): SaveReader {
    return new SaveReader(countingAccess(this.server.node).itemParts, saves)
  }
}

function sumsOf(held: readonly HeldItems[]): ItemSums {
  return new ItemSums(held.map(({ amount, text }) => [text, amount]))
}
