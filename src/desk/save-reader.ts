import { ConfigError } from '../base/model/errors.js'
import type { ItemHistory } from '../base/model/items/item-history.js'
import type { ItemKey, PreparedItem } from '../base/model/items/item-key.js'
import { idOfKey } from '../base/model/items/item-names.js'
import { TextCache } from '../base/util/text-cache.js'
import { ContainerCounter, type Tally } from '../items/containers/tally.js'
import { requireReadable, type SaveDebt, unwrapState } from '../saves/core/save-envelope.js'
import type { SaveParts } from '../saves/save-parts.js'
import type { LentSaves, SavedStack } from './lent-saves.js'

/** So many of an item, under its present name. */
export interface ItemAmount {
  /** The item's key. */
  readonly item: string
  /** Its canonical text, which differs from the key only for a large item. */
  readonly text: string
  /** How many. In a difference or a debt it may be negative. */
  readonly amount: bigint
}

/** The items of one kind in one of a player's containers. */
export interface HeldItems extends ItemAmount {
  /** The name of the container, if the save has several. */
  readonly by: string | undefined
}

export interface Belongings {
  readonly items: HeldItems[]
  readonly debts: HeldItems[]
  /** The keys of the kinds whose amount is no whole number, so that no session moves them. They are not among `items`. */
  readonly uncounted: string[]
  /** Describes each of those amounts, so that two saves can be compared. */
  readonly flaws: string[]
  /** Whether some stacks have an item that cannot be parsed. They are not among `items` either. */
  readonly hasUnreadable: boolean
}

export const NO_BELONGINGS: Belongings = {
  items: [],
  debts: [],
  uncounted: [],
  flaws: [],
  hasUnreadable: false,
}

export type ItemParts = Pick<SaveParts, 'prepare' | 'renamed' | 'settings'>

/** Counts the items in stored saves as a session would count them after a login. */
export class SaveReader {
  private readonly parsed = new TextCache<PreparedItem>()

  constructor(
    private readonly parts: ItemParts,
    private readonly saves: Pick<LentSaves, 'itemsOf' | 'version'>,
  ) {}

  /**
   * A reader for the saves of an earlier time. The renames that have ended since then apply before those in force, which may
   * concern the ids that they have freed.
   */
  asOf(history: ItemHistory, timeMs: number): SaveReader {
    const renamed = (item: PreparedItem) => {
      const key = history.present(item.key, timeMs)
      return key === item.key ? item : this.prepare(idOfKey(key) + item.text.slice(item.id.length))
    }
    const { prepare, settings } = this.parts
    return new SaveReader({ prepare, renamed, settings }, this.saves)
  }

  /** @throws SaveDamagedError, SaveTooNewError, InvalidArgumentError, ConfigError, and what `itemsOf` throws */
  read(stored: unknown, scope: string, isWanted?: (stack: SavedStack) => boolean): Belongings {
    const { debts, state } = unwrapState(stored, scope)
    requireReadable(stored, scope, this.saves)
    const containers = new Map<string | undefined, SavedStack[]>()
    for (const stack of this.saves.itemsOf ? this.saves.itemsOf(state) : plainStacksOf(state, scope)) {
      if (isWanted?.(stack) === false) continue
      if (!containers.has(stack.by)) containers.set(stack.by, [])
      containers.get(stack.by)!.push(stack)
    }
    const tallies = [...containers].map(([by, stacks]) => [by, this.count(stacks)] as const)
    return this.belongingsOf(tallies, debts)
  }

  belongingsOf(
    tallies: Iterable<readonly [by: string | undefined, Tally]>,
    debts: readonly SaveDebt[],
  ): Belongings {
    const held = (found: PreparedItem, amount: bigint, by: string | undefined): HeldItems => {
      const { key, text } = this.parts.renamed(found)
      return { item: key, text, amount, by }
    }
    const items: HeldItems[] = []
    const uncounted: string[] = []
    const flaws: string[] = []
    let hasUnreadable = false
    for (const [by, { kinds, unnamed }] of tallies) {
      hasUnreadable ||= unnamed.error !== undefined
      for (const { count, flaw, inexactAmounts, item } of kinds.values()) {
        if (flaw !== undefined) {
          uncounted.push(this.parts.renamed(item).key)
          flaws.push(`${by} ${item.key} ${count} ${inexactAmounts}`)
        } else if (count) items.push(held(item, count, by))
      }
    }
    return {
      items,
      uncounted,
      flaws,
      hasUnreadable,
      debts: debts.map(({ amount, by, text }) => held(this.prepare(text), amount, by)),
    }
  }

  private count(stacks: readonly SavedStack[]): Tally {
    const container = { contents: () => stacks, extract: () => 0, insert: () => 0 }
    const { itemScales } = this.parts.settings
    return new ContainerCounter(container, { prepare: this.prepare, itemScales }).count()
  }

  private readonly prepare = (item: string | ItemKey): PreparedItem => {
    if (typeof item !== 'string') return this.parts.prepare(item)
    return this.parsed.get(item) ?? this.parsed.set(item, this.parts.prepare(item))
  }
}

/** A debt counts as part of its container. */
export function allOf({ debts, items }: Belongings): HeldItems[] {
  return [...items, ...debts]
}

/** @throws ConfigError */
function plainStacksOf(state: unknown, scope: string): SavedStack[] {
  const isRecord = typeof state === 'object' && state !== null && !Array.isArray(state)
  const stacks = isRecord ? Object.entries(state).map(([item, amount]) => ({ item, amount })) : undefined
  if (stacks?.every(({ amount }) => typeof amount === 'number')) return stacks
  throw new ConfigError(
    `the save of ${scope} is no plain inventory, so the game must lend saves.itemsOf, which lists the items of a saved state`,
  )
}
