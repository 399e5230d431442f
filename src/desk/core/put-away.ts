/**
 * Counts what a player has *put away* since the earlier save: into storages, without fetching it again, or into deals that stay. Those
 * items may be the very ones of that save, so a player's restore must not take them for lost. Net sums cannot tell that, because an item that was
 * used up or picked up many times offsets them.
 */
import { type Count, totalsOf } from './restoration.js'

interface Move {
  readonly timeMs: number
  /** It is negative for a take. */
  deposited: bigint
}

/** It has an entry for at most each of the ledger's lines that the plan has read. */
export class PutAway {
  private readonly stored = new Map<string, { readonly item: string; readonly moves: Move[] }>()
  private readonly dealt: Count[] = []

  /**
   * Takes the moves oldest first. A negative amount undoes the latest moves of its direction until `timeMs`, as if they had never happened.
   * Sums would forget whether an undone take had fetched the player's own items.
   */
  moved(storage: string, item: string, effect: Record<'deposited' | 'withdrawn', bigint>, timeMs = 0) {
    const key = `${storage}\n${item}`
    const moves = this.stored.get(key)?.moves ?? []
    this.stored.set(key, { item, moves })
    let deposited = effect.deposited - effect.withdrawn
    const isUndo = effect.deposited < 0n || effect.withdrawn < 0n
    for (let index = moves.length - 1; isUndo && deposited !== 0n && index >= 0; index--) {
      const move = moves[index]!
      if (move.timeMs > timeMs || move.deposited * deposited >= 0n) continue
      const sum = move.deposited + deposited
      ;[move.deposited, deposited] = sum * deposited > 0n ? [0n, sum] : [sum, 0n]
    }
    if (deposited !== 0n) moves.push({ timeMs, deposited })
  }

  /** What a deal brings makes up for nothing, since one block that is placed and picked up again comes any number of times. */
  gained({ amount, item }: Count): void {
    if (amount < 0n) this.dealt.push({ item, amount: -amount })
  }

  counts(): Count[] {
    // A take beyond the deposits has fetched other items.
    const stored = [...this.stored.values()].map(({ item, moves }) => ({
      item,
      amount: moves.reduce((left, { deposited }) => (left + deposited > 0n ? left + deposited : 0n), 0n),
    }))
    return [...totalsOf([...stored, ...this.dealt])].map(([item, amount]) => ({ item, amount }))
  }
}
