/** Makes the inventory of a session from a description. A session needs its containers before it has loaded the state that they are in. */

import { InvalidArgumentError } from '../base/model/errors.js'
import type { SavedStack } from '../desk/lent-saves.js'
import type { Container } from '../items/containers/container.js'
import { directAccessTo, withDirectAccess } from '../items/containers/direct-access.js'
import type { Amount } from '../items/storage/amounts.js'
import { IF_FIELD_IS_NEW } from '../saves/core/game-terms.js'
import { type CostlyLookup, withOneLookup } from '../saves/inventory/container-lookup.js'
import { heldIn, holderOf } from '../saves/inventory/holder.js'
import { forwardingItemNames } from '../saves/inventory/item-names.js'
import { type ItemCounts, plainInventory } from '../saves/inventory/plain-inventory.js'
import type { Items, SaveDescription } from './description.js'
import type { RoundLookups } from './round-lookups.js'

type AnyContainer = Container<Amount>
type Use = 'read' | 'change'
type NamedItems = Readonly<Record<string, Items>>

/** The `inventories()` of one save that the machines of a round share. */
export interface RoundLookup {
  readonly named: NamedItems
  /** A second result, made at the first move, which shows whether the game hands out copies. */
  again?: NamedItems
}

export function inventoryOf<State>(
  description: SaveDescription<State>,
  stateOf: () => State | undefined,
  rounds?: RoundLookups<RoundLookup>,
): AnyContainer | ReadonlyMap<string, AnyContainer> {
  const named = () => {
    const state = stateOf()
    return state === undefined ? {} : lookUp('inventories()', () => description.inventories!(state))
  }
  const itemsOf = (name: string | undefined) =>
    name === undefined
      ? requireItems(
          lookUp('inventory()', () => description.inventory!(stateOf()!)),
          name,
        )
      : requireItems(containers.named()[name], name)
  const containerOf = (name: string | undefined) =>
    liveContainer(
      () => itemsOf(name),
      (counts) => {
        const { spaceFor } = description
        return plainInventory(counts, {
          spaceFor: spaceFor && ((item) => spaceFor(stateOf()!, item, name)),
        }).inventory
      },
      (items, use) => containers.used(name, items, use),
    )
  const containers: LiveContainers = new LiveContainers(named, containerOf, rounds)
  return description.inventories ? containers : containerOf(undefined)
}

/** Lists the items of a saved state as its session would count them. */
export function stacksOf<State>(description: SaveDescription<State>, state: State): SavedStack[] {
  const inventory = inventoryOf(description, () => state)
  const containers = inventory instanceof LiveContainers ? [...inventory] : [[undefined, inventory] as const]
  return withOneLookup(inventory, () =>
    containers.flatMap(([by, container]) =>
      [...(container as AnyContainer).contents()].map(({ amount, item }) => ({ item, amount, by })),
    ),
  )
}

/**
 * Calls an accessor of the game, and explains the undefined or TypeError that a field missing from an older save
 * causes.
 * @throws InvalidArgumentError
 */
function lookUp<Found>(callback: string, find: () => Found): Found {
  let found: Found
  try {
    found = find()
  } catch (cause) {
    if ((cause as Error | undefined)?.name !== 'TypeError') throw cause
    throw new InvalidArgumentError(`${callback} has failed with ${String(cause)}. ${IF_FIELD_IS_NEW}`, {
      cause,
    })
  }
  if (found === undefined || found === null)
    throw new InvalidArgumentError(`${callback} has returned ${String(found)}. ${IF_FIELD_IS_NEW}`)
  return found
}

/** @throws InvalidArgumentError */
function requireItems(items: Items | undefined, name: string | undefined): Items {
  if (typeof items === 'object' && items !== null && !Array.isArray(items)) return items
  const subject = name === undefined ? 'an inventory' : `the inventory ${JSON.stringify(name)}`
  const found = Array.isArray(items)
    ? 'an array; for slots, return slotContainer(slots, mapping)'
    : `${String(items)}. ${IF_FIELD_IS_NEW}`
  throw new InvalidArgumentError(`${subject} must be a record of counts or a container, not ${found}`)
}

/** A container that delegates to whatever `find` returns at the moment. */
function liveContainer(
  find: () => Items,
  ofCounts: (counts: ItemCounts) => AnyContainer,
  used: (items: Items, use: Use) => void,
): AnyContainer {
  const reader = forwardingItemNames()
  let last: { readonly items: Items; readonly container: AnyContainer } | undefined
  const present = () => {
    const items = find()
    if (items !== last?.items) {
      last = {
        items,
        container:
          typeof items.contents === 'function' ? (items as AnyContainer) : ofCounts(items as ItemCounts),
      }
      reader.forwardTo(last.container)
    }
    return last.container
  }
  const using = <Result>(use: Use, call: (container: AnyContainer) => Result): Result => {
    const container = present()
    const { items } = last!
    try {
      return call(container)
    } finally {
      used(items, use)
    }
  }
  return withDirectAccess<AnyContainer>(() => directAccessTo(present()), {
    contents: () => using('read', (container) => container.contents()),
    extract: (item, most) => using('change', (container) => container.extract(item, most)),
    insert: (item, most) => using('change', (container) => container.insert(item, most)),
    spaceFor: (item) => using('read', (container) => container.spaceFor?.(item)) ?? Number.POSITIVE_INFINITY,
    // A literal that begins with a spread gets a hidden class of its own, which slows every pass over a chunk.
    ...reader.receiver,
    ...heldIn(() => holderOf(present())),
  })
}

/**
 * A map of containers that updates its names from the game's state at each access, or once for a round of machines. A name keeps its container for as
 * long as it exists.
 */
class LiveContainers extends Map<string, AnyContainer> implements CostlyLookup {
  /** The cached result of the game's `inventories()`, during `withOneLookup`. */
  private pinned: NamedItems | undefined
  private isVisited = false

  constructor(
    private readonly askGame: () => NamedItems,
    private readonly containerOf: (name: string) => AnyContainer,
    /** Undefined if every access has to ask the game. */
    private readonly rounds: RoundLookups<RoundLookup> | undefined,
  ) {
    super()
  }

  named(): NamedItems {
    return this.pinned ?? this.ofRound()?.named ?? this.askGame()
  }

  /**
   * A round goes on with its look-ups only if this package has read the items, or has changed them in place. Any call of the
   * game's own container may have replaced inventories, and a move into a copy must show up as one that did not happen.
   */
  used(name: string | undefined, items: Items, use: Use): void {
    if (!this.rounds) return
    const isOfPackage = typeof items.contents !== 'function' || directAccessTo(items as AnyContainer)
    const isHarmless = isOfPackage && (use === 'read' || (name !== undefined && this.isLasting(name, items)))
    if (!isHarmless) this.rounds.drop()
  }

  private isLasting(name: string, items: Items): boolean {
    const lookup = this.ofRound()
    if (!lookup) return false
    lookup.again ??= this.askGame()
    const again = lookup.again[name]
    return typeof again === 'object' && again !== null && holderOf(again) === holderOf(items)
  }

  private ofRound(): RoundLookup | undefined {
    return this.isVisited ? this.rounds?.of(this, () => ({ named: this.askGame() })) : undefined
  }

  inRound<Result>(visit: () => Result): Result {
    const outer = this.isVisited
    this.isVisited = true
    try {
      return visit()
    } finally {
      this.isVisited = outer
    }
  }

  withOneLookup<Result>(read: () => Result): Result {
    const outer = this.pinned
    this.pinned = this.named()
    try {
      return read()
    } finally {
      this.pinned = outer
    }
  }

  override get(name: string): AnyContainer | undefined {
    if (!Object.hasOwn(this.named(), name)) return undefined
    if (!super.has(name)) this.set(name, this.containerOf(name))
    return super.get(name)
  }

  override keys(): MapIterator<string> {
    this.syncNames()
    return super.keys()
  }

  override [Symbol.iterator](): MapIterator<[string, AnyContainer]> {
    this.syncNames()
    return super.entries()
  }

  private syncNames(): void {
    const named = this.named()
    for (const name of super.keys()) if (!Object.hasOwn(named, name)) this.delete(name)
    for (const name of Object.keys(named)) if (!super.has(name)) this.set(name, this.containerOf(name))
  }
}
