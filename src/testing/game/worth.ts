/**
 * The rule of value. If no single exchange raises the worth of what a player has, no round of exchanges does. A game in which some round
 * makes a profit therefore breaks this rule, whatever worth it gives its items.
 */

import { withContents } from './boxes.js'
import type { Deed } from './deed.js'
import type { Stage } from './hosts.js'
import type { ItemCounter } from './item-counter.js'
import type { ItemSums } from './item-sums.js'

/** Fractional worths add up with rounding errors, which stay below this share of the turnover. */
const TOLERANCE = 1e-9

export function requireNoProfit({ story, test }: Stage, counter: ItemCounter, deed: Deed): void {
  if (!test.worth || deed.exchanged.isEmpty) return
  const nameOf = (item: string) => test.countAs(counter.prepare(item))
  const worths = new Map(Object.entries(test.worth).map(([item, worth]) => [nameOf(item), worth]))
  const gains = [...withContents(deed.exchanged, counter, test.notItems)].map(
    ([item, amount]) => Number(amount) * (worths.get(nameOf(item)) ?? 0),
  )
  const profit = gains.reduce((sum, gain) => sum + gain, 0)
  if (profit <= TOLERANCE * gains.reduce((sum, gain) => sum + Math.abs(gain), 0)) return
  const hint =
    deed.hasOddAmount || gains.some((gain) => gain < 0)
      ? ''
      : '. If that is loot or a reward, declare it with { gift: true }. If it is made of something that an earlier step has used up, keep that in an inventory until the product appears, and declare both then'
  story.fail(
    'profit',
    `${deed.action?.name ?? 'the game'} makes a profit of ${Number(profit.toPrecision(12))}, with ${deed.exchanged.describe('+')}${hint}`,
  )
}

/** Tells the story which items the rule has met, and under which names the test has priced items. */
export function noteDeclared(
  { story, test }: Stage,
  counter: ItemCounter,
  items: ItemSums,
  isExchange: boolean,
): void {
  if (!test.worth) return
  const nameOf = (item: string) => test.countAs(counter.prepare(item))
  story.prices.priced ??= new Map(Object.keys(test.worth).map((key) => [nameOf(key), key]))
  for (const [item, amount] of withContents(items, counter, test.notItems))
    story.prices.note(nameOf(item), isExchange && amount > 0n)
}
