/** What a container transfer may move. */

import { inPresentNotation } from '../../base/model/items/former-notation.js'
import type { ItemNames } from '../../base/model/items/item-names.js'
import type { ContainerTransfer } from '../../consensus/registry/container-transfer.js'
import { matchesUnderAnyName, namedItems } from '../../consensus/registry/item-patterns.js'
import type { Storage } from '../storage/storage.js'
import { forOneMove, type Kind } from './tally.js'

type Filter = Pick<ContainerTransfer, 'filter' | 'items'>

export function admits({ filter, items }: Filter, key: string, names: ItemNames): boolean {
  return matchesUnderAnyName(items, key, names) === (filter === 'whitelist')
}

/** The kinds that an output examines. Those that it names come first, and spare the scan if they are all it wants. */
export function* outputCandidates(
  { filter, items }: Filter,
  storage: Storage,
  names: ItemNames,
): IterableIterator<string> {
  if (filter === 'whitelist') {
    const { areAll, keys } = namedItems(items)
    for (const key of keys) {
      const current = names.current(inPresentNotation(key))
      yield current
      if (names.confirmed !== names) yield* names.former(current)
    }
    if (areAll) return
  }
  for (const { item } of storage.visibleItems()) yield item
}

/** How many of a kind the storage holds beyond what an output is to leave there. It may be negative. */
export function surplusInStorage(
  { leaveInStorage = 0 }: ContainerTransfer,
  storage: Storage,
  key: string,
): number {
  return Number(storage.visible(key) - BigInt(leaveInStorage))
}

/** Counts a container's items by kind, under whichever name it holds them, and applies `keepInContainer` to them. */
export class ContainerStock {
  /** One row for each kind in the container, for one visit. */
  private readonly amounts = new Map<string, number>()

  constructor(
    private readonly transfer: ContainerTransfer,
    private readonly names: ItemNames,
    kinds: Iterable<Kind>,
  ) {
    for (const { count = 0n, item } of kinds) this.add(item.key, forOneMove(count))
  }

  /** How many of a kind may still move in the transfer's direction. */
  movable(key: string): number {
    const { direction, keepInContainer } = this.transfer
    if (keepInContainer === undefined) return Number.POSITIVE_INFINITY
    const excess = (this.amounts.get(this.names.current(key)) ?? 0) - keepInContainer
    return Math.max(0, direction === 'input' ? excess : -excess)
  }

  add(key: string, amount: number): void {
    const current = this.names.current(key)
    this.amounts.set(current, (this.amounts.get(current) ?? 0) + amount)
  }
}
