import { InvalidArgumentError } from '../../base/model/errors.js'
import type { PreparedItem } from '../../base/model/items/item-key.js'
import { requireKnownOptions } from '../../base/model/options.js'
import { type Container, unusableSpaceError } from '../../items/containers/container.js'
import { type DirectAccess, withDirectAccess } from '../../items/containers/direct-access.js'
import { heldIn } from './holder.js'
import { receivingItemNames } from './item-names.js'
import { RecordNames } from './record-names.js'

/** How many of each item a player has. It is also the form in which `plainInventory` saves them. */
export type ItemCounts = Record<string, number>

/** The part of a `Map` that `plainInventory` uses, which the maps of game frameworks have too. */
export interface ItemMap {
  /** As `Map.get`. */
  get(item: string): number | undefined
  /** As `Map.set`. */
  set(item: string, amount: number): unknown
  /** As `Map.delete`. */
  delete(item: string): unknown
  /** As `Map.keys`. */
  keys(): Iterable<string>
}

/** The options of `plainInventory()`. */
export interface PlainInventoryOptions {
  /** How many more of an item fit. By default there is no limit. */
  readonly spaceFor?: ((item: PreparedItem) => number) | undefined
}

/** The three options of `Saves.open()` that `plainInventory()` provides. */
export interface PlainInventory {
  /** As `SessionOptions.inventory`. */
  readonly inventory: Container
  /** Returns a copy of the counts. */
  readonly snapshot: () => ItemCounts
  /** Replaces the counts with saved ones. At a first login it leaves them as they are. */
  readonly apply: (saved: ItemCounts | undefined) => void
}

/**
 * Makes a player's inventory of a record or a `Map` of counts. Spread the result into the options of `Saves.open()`. The
 * session changes the counts in place, and the game may do so too. Whatever they hold before a first login is the starter kit.
 *
 * A new item is spelt with or without its namespace, as the other items are, or else as the game's own calls spell them. An emptied
 * count stays at 0, unless its item has data. Give each login counts of its own.
 * @throws InvalidArgumentError
 */
export function plainInventory(
  items: ItemCounts | ItemMap,
  options: PlainInventoryOptions = {},
): PlainInventory {
  requireKnownOptions('plainInventory', options, { spaceFor: true })
  const counts = mapOf(items)
  const names = new RecordNames(counts)
  const held = (name: string) => requireCount(name, counts.get(name) ?? 0)
  // Listings are the hot path, and a name that a record has just listed needs no check that it is the record's own.
  const listed =
    counts === items ? held : (name: string) => requireCount(name, (items as ItemCounts)[name] ?? 0)
  const add = (item: PreparedItem, name: string, change: number) => {
    const amount = held(name) + change
    // Items with data come in countless variants, whose zeros would make a save grow for ever.
    if (amount === 0 && item.text !== item.id) counts.delete(name)
    else counts.set(name, amount)
  }
  const heldName = (item: PreparedItem) => {
    const found = names.of(item)
    // A stored record may have the canonical text beside the game's own spelling.
    return found.find((name) => name !== item.text) ?? found[0]
  }
  const spaceFor = (item: PreparedItem) => {
    const name = heldName(item)
    const countable = Number.MAX_SAFE_INTEGER - Math.max(0, name === undefined ? 0 : held(name))
    const space = options.spaceFor?.(item) ?? countable
    if (Number.isNaN(Number(space))) throw unusableSpaceError(item, space)
    return Math.max(0, Math.floor(Math.min(countable, Number(space))))
  }
  const access: DirectAccess = {
    remember() {
      const before = new Map([...counts.keys()].map((name) => [name, listed(name)]))
      return () => {
        for (const name of [...counts.keys()]) if (!before.has(name)) counts.delete(name)
        for (const [name, amount] of before) if (counts.get(name) !== amount) counts.set(name, amount)
      }
    },
    clear() {
      for (const name of [...counts.keys()]) if (counts.get(name)! > 0) counts.set(name, 0)
    },
    stacksOf: (item, spelling) =>
      names.of(item, spelling).map((name) => ({ item: name, amount: held(name) })),
    mayBeOverdrawn() {
      for (const name of counts.keys()) if (!(listed(name) >= 0)) return true
      return false
    },
    extractEach(amounts) {
      const left = new Map(amounts)
      for (const name of [...counts.keys()]) {
        const key = names.keyOf(name) ?? ''
        const part = Math.min(left.get(key) ?? 0, held(name))
        if (!(part > 0)) continue
        add(names.read(name), name, -part)
        left.set(key, left.get(key)! - part)
      }
    },
  }

  return {
    inventory: withDirectAccess<Required<Container>>(() => access, {
      contents() {
        names.expire()
        const stacks: { item: string; amount: number }[] = []
        for (const item of counts.keys()) {
          const amount = listed(item)
          if (amount !== 0) stacks.push({ item, amount })
        }
        return stacks
      },
      spaceFor,
      insert(item, most) {
        const added = Math.min(most, spaceFor(item))
        if (added > 0) add(item, heldName(item) ?? names.spell(item), added)
        return added
      },
      extract(item, most) {
        let left = most
        for (const name of held(item.text) >= most ? [item.text] : names.of(item)) {
          const part = Math.min(left, held(name))
          if (part <= 0) continue
          add(item, name, -part)
          left -= part
        }
        return most - left
      },
      ...receivingItemNames((given) => names.use(given)),
      ...heldIn(() => items),
    }),
    snapshot: () => Object.fromEntries([...counts.keys()].map((item) => [item, listed(item)])),
    apply(saved) {
      if (saved === undefined) return
      if (!isRecord(saved) || Object.values(saved).some((amount) => typeof amount !== 'number'))
        throw new InvalidArgumentError(
          'plainInventory: the save is no record of item counts; if the game saves more, pass only that part to apply()',
        )
      for (const name of [...counts.keys()]) counts.delete(name)
      for (const [name, amount] of Object.entries(saved)) counts.set(name, amount)
    },
  }
}

/** A save with such a count would be refused by every later login. */
function requireCount(name: string, amount: unknown): number {
  if (typeof amount === 'number') return amount
  throw new InvalidArgumentError(
    `the count of ${JSON.stringify(name)} is of the type ${typeof amount}; make it a number`,
  )
}

function mapOf(items: ItemCounts | ItemMap): ItemMap {
  if (!isRecord(items) || !Object.isExtensible(items))
    throw new InvalidArgumentError(
      'inventory: a record or a Map of counts that can be changed expected, such as { diamond: 64 }',
    )
  if (typeof items.get === 'function') return items as ItemMap
  const record = items as ItemCounts
  return {
    get: (name) => (Object.hasOwn(record, name) ? record[name] : undefined),
    set: (name, amount) => Reflect.set(record, name, amount),
    delete: (name) => Reflect.deleteProperty(record, name),
    keys: () => Object.keys(record),
  }
}

function isRecord(value: unknown): boolean {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}
