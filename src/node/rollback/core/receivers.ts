import type { DealLine } from '../../../durable/ledger/core/deals.js'

/** Who has got an item in deals. Items of a kind are alike, so this is a lead and no proof. */
export interface Receiver {
  readonly item: string
  readonly amount: bigint
  /** The scope of the player or chunk that had the items. */
  readonly from: string
  /** The scopes of all that may have got them, of which there is one unless the deal had more than two sides. */
  readonly to: readonly string[]
}

/**
 * Follows one item through the lines of its deals, oldest first. `lootOf` says how many a line's player has taken from storages. Nobody
 * passes on more than that and what they have received, so that a busy chest does not implicate all its users.
 */
export function receiversOf(
  item: string,
  lines: readonly DealLine[],
  lootOf: (line: DealLine) => bigint,
): Receiver[] {
  /** By scope, the loot that deals have brought, minus what they have taken away. */
  const balances = new Map<string, bigint>()
  const balanceOf = (scope: string) => balances.get(scope) ?? 0n
  const receivers = new Map<string, Receiver>()
  const pass = (from: string, to: readonly string[], moved: bigint, held: bigint) => {
    const amount = moved < held ? moved : held
    if (amount <= 0n) return
    balances.set(from, balanceOf(from) - amount)
    for (const scope of to) balances.set(scope, balanceOf(scope) + amount)
    const key = [from, ...to].join('\n')
    receivers.set(key, { item, from, to, amount: amount + (receivers.get(key)?.amount ?? 0n) })
  }
  for (const line of lines) {
    const { amount, partners, scopes, type } = line
    const player = scopes[0]!
    if (type === 'withdraw') pass(player, partners, amount, lootOf(line) + balanceOf(player))
    else {
      // A chunk has no lines, so what leaves it shows only in that of the player who gets it.
      const chunk = partners.find((scope) => scope.startsWith('world:') && balanceOf(scope) > 0n)
      if (chunk) pass(chunk, [player], amount, balanceOf(chunk))
    }
  }
  return [...receivers.values()]
}
