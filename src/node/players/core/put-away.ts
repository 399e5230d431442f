/**
 * Counts what a player has *put away* since the earlier save: into storages, without fetching it again, or into deals that stay. Those
 * items may be the very ones of that save, so a restore must not take them for lost. Net sums cannot tell that, because an item that was
 * used up or picked up many times offsets them.
 */
import { type Count, totalsOf } from './restoration.js'

interface InStorage {
  readonly item: string
  /** What has gone in and has not been fetched since. */
  left: bigint
  /** What has come out beyond that. */
  fetched: bigint
}

/** It has an entry for at most each of the ledger's lines that the plan has read. */
export class PutAway {
  private readonly stored = new Map<string, InStorage>()
  private readonly dealt: Count[] = []

  /** Takes the moves oldest first. A negative amount undoes an earlier move. */
  moved(storage: string, item: string, { deposited, withdrawn }: Record<'deposited' | 'withdrawn', bigint>) {
    const key = `${storage}\n${item}`
    const sums = this.stored.get(key) ?? { item, left: 0n, fetched: 0n }
    this.stored.set(key, sums)
    sums.left += deposited
    if (withdrawn > 0n) sums.left -= withdrawn
    else sums.fetched += withdrawn
    // A take beyond the deposits has fetched other items, and the undo of one that had fetched the player's own puts them away again.
    if (sums.left < 0n || sums.fetched < 0n) {
      const beyond = sums.fetched - sums.left
      Object.assign(sums, beyond > 0n ? { left: 0n, fetched: beyond } : { left: -beyond, fetched: 0n })
    }
  }

  /** What a deal brings makes up for nothing, since one block that is placed and picked up again comes any number of times. */
  gained({ amount, item }: Count): void {
    if (amount < 0n) this.dealt.push({ item, amount: -amount })
  }

  counts(): Count[] {
    const stored = [...this.stored.values()].map(({ item, left }) => ({ item, amount: left }))
    return [...totalsOf([...stored, ...this.dealt])].map(([item, amount]) => ({ item, amount }))
  }
}
