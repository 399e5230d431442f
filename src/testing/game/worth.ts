/**
 * The rule of value. If no single exchange raises the worth of what a player has, no round of exchanges does. A game in which some round
 * makes a profit therefore breaks this rule, whatever worth it gives its items.
 */

import type { Deed } from './deed.js'
import type { Stage } from './hosts.js'
import type { ItemCounter } from './item-counter.js'

/** Fractional worths add up with rounding errors, which stay below this share of the turnover. */
const TOLERANCE = 1e-9

export function requireNoProfit({ story, test }: Stage, counter: ItemCounter, deed: Deed): void {
  if (!test.worth || deed.exchanged.isEmpty) return
  const nameOf = (item: string) => test.countAs(counter.prepare(item))
  const worths = new Map(Object.entries(test.worth).map(([item, worth]) => [nameOf(item), worth]))
  const gains = [...deed.exchanged].map(([item, amount]) => Number(amount) * (worths.get(nameOf(item)) ?? 0))
  const profit = gains.reduce((sum, gain) => sum + gain, 0)
  if (profit <= TOLERANCE * gains.reduce((sum, gain) => sum + Math.abs(gain), 0)) return
  const hint =
    deed.hasOddAmount || gains.some((gain) => gain < 0)
      ? ''
      : '. If that is loot or a reward, declare it with { gift: true }'
  story.fail(
    'profit',
    `${deed.action?.name ?? 'the game'} makes a profit of ${Number(profit.toPrecision(12))}, with ${deed.exchanged.describe('+')}${hint}`,
  )
}
