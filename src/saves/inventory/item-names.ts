/** How the containers of this package learn from their session what the name of an item means. Other containers ignore it. */

import { type ItemKey, type PreparedItem, prepareItem } from '../../base/model/items/item-key.js'

export interface ItemNames {
  /** Reads an item as the session's node does. @throws InvalidArgumentError, DefinitionMissingError */
  read(item: string | ItemKey): PreparedItem
  /** Whether the game has left out the namespace in one of the session's moves. */
  omitsNamespace(): boolean
}

/** For a container that belongs to no session. */
export const DEFAULT_NAMES: ItemNames = { read: (item) => prepareItem(item), omitsNamespace: () => false }

/** A property, unlike an entry in a `WeakMap`, survives a game's `{ ...inventory }`. */
const USE_NAMES = Symbol('useNames')

/** Spread the result into a container. */
export function receivingItemNames(use: (names: ItemNames) => void): object {
  return { [USE_NAMES]: use }
}

export function provideItemNames(container: object, names: ItemNames): void {
  const { [USE_NAMES]: use } = container as { [USE_NAMES]?: (names: ItemNames) => void }
  use?.(names)
}

/** For a container that delegates to others: spread `receiver` into it, and call `forwardTo` with each delegate. */
export function forwardingItemNames(): { readonly receiver: object; forwardTo(container: object): void } {
  let names: ItemNames | undefined
  let latest: object | undefined
  const forward = () => names && latest && provideItemNames(latest, names)
  return {
    receiver: receivingItemNames((given) => {
      names = given
      forward()
    }),
    forwardTo(container) {
      latest = container
      forward()
    },
  }
}

export function hasNamespace(name: string): boolean {
  return /^[^:[{]*:/.test(name)
}
