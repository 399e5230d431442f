/** What the containers of this package offer a session beyond the methods of a `Container`. */

import type { PreparedItem } from '../../base/model/items/item-key.js'
import type { Amount } from '../storage/amounts.js'
import type { Container, ContainerStack } from './container.js'

export interface DirectAccess {
  /** Returns a function that puts every stack back as it is now, even one that `insert` would refuse. */
  remember(): () => void
  /** Removes up to so many of each item, by key, in one pass over the stacks. */
  extractEach(amounts: ReadonlyMap<string, number>): void
  /** Removes all stacks, including those that cannot be counted. */
  clear(): void
  /** Whether some amount is below zero, or no number. It costs far less than a count. */
  mayBeOverdrawn(): boolean
  /**
   * Lists the stacks of one item without a pass over all others. It may miss a stack that the game has added under an unusual
   * spelling since the last call of `contents`, unless that is `spelling`.
   */
  stacksOf?(item: PreparedItem, spelling: string): ContainerStack[]
  /** Whether the item would not fit even if the container were empty. */
  refuses?(item: PreparedItem): boolean
}

const OFFER = Symbol('directAccess')
const OVERDRAWN = Symbol('overdrawn')

interface Offer extends Pick<Container<Amount>, 'contents' | 'extract' | 'insert'> {
  readonly access: () => DirectAccess | undefined
}

export function withDirectAccess<Own extends Container<Amount>>(
  access: Offer['access'],
  container: Own,
): Own {
  const { contents, extract, insert } = container
  return Object.assign(container, { [OFFER]: { access, contents, extract, insert } satisfies Offer })
}

/** A game that has replaced one of the methods expects to see every change, so its container gives no such access. */
export function directAccessTo(container: Container<Amount>): DirectAccess | undefined {
  return unchangedOffer(container)?.access()
}

/** Whether this package has made the container, and the game has replaced none of its methods. It runs no code of the game. */
export function isOfPackage(container: Container<Amount>): boolean {
  return unchangedOffer(container) !== undefined
}

/** Adds the slots with a negative amount to a container's listing, which leaves them out as empty. */
export function withOverdrawnSlots(
  listing: ContainerStack[],
  overdrawn: readonly ContainerStack[],
): ContainerStack[] {
  return overdrawn.length === 0 ? listing : Object.defineProperty(listing, OVERDRAWN, { value: overdrawn })
}

export function overdrawnSlotsOf(listing: object): readonly ContainerStack[] | undefined {
  return (listing as { [OVERDRAWN]?: readonly ContainerStack[] })[OVERDRAWN]
}

function unchangedOffer(container: Container<Amount>): Offer | undefined {
  const { [OFFER]: offer } = container as { [OFFER]?: Offer }
  const isUnchanged =
    offer?.contents === container.contents &&
    offer.extract === container.extract &&
    offer.insert === container.insert
  return isUnchanged ? offer : undefined
}
