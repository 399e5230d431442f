import type { ItemHistory } from '../base/model/items/item-history.js'
import { gainOf } from '../durable/ledger/core/deals.js'
import { type SavedSpan, unreconciledDeals, unrecordedDeals } from './core/deal-coverage.js'
import type { DeskHost } from './desk-host.js'
import type { LinesAfterMark } from './lines-after-mark.js'
import type { ItemAmount } from './save-reader.js'

/** What deals with the same partners have brought a player, or with a negative `amount` have given away. */
export interface NetDeal extends ItemAmount {
  /** The scopes of the other players and chunks, such as `player:bob` or `world:overworld/0,0`. */
  readonly partners: readonly string[]
}

export function netDealsOf({ deals }: LinesAfterMark, history: ItemHistory): Omit<NetDeal, 'text'>[] {
  const sums = new Map<string, Omit<NetDeal, 'text'>>()
  for (const line of deals) {
    const { partners } = line
    const item = history.present(line.item, line.timeMs)
    const key = [...partners, item].join('\n')
    sums.set(key, { partners, item, amount: (sums.get(key)?.amount ?? 0n) + gainOf(line) })
  }
  return [...sums.values()].filter(({ amount }) => amount !== 0n)
}

/** Why those sums may be wrong, apart from the lines that the ledgers have lost. */
export function doubtsAboutDeals({ view }: DeskHost, { deals }: LinesAfterMark, span: SavedSpan): string[] {
  const departed = [...new Set(deals.map(({ serverId }) => serverId))].filter((server) =>
    view.hasEverDeparted(server),
  )
  return [...unrecordedDeals(span), ...unreconciledDeals(span, departed)]
}
