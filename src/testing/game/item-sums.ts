import type { GameCounts } from './definition.js'

/** Signed amounts by item. An item whose amount is 0 has no entry. */
export class ItemSums {
  private readonly amounts = new Map<string, bigint>()

  constructor(entries: Iterable<readonly [item: string, amount: bigint | string]> = []) {
    this.add(entries)
  }

  get isEmpty(): boolean {
    return this.amounts.size === 0
  }

  add(entries: Iterable<readonly [item: string, amount: bigint | string]>, sign = 1n): this {
    for (const [item, amount] of entries) {
      const sum = (this.amounts.get(item) ?? 0n) + sign * BigInt(amount)
      if (sum === 0n) this.amounts.delete(item)
      else this.amounts.set(item, sum)
    }
    return this
  }

  subtract(other: ItemSums): this {
    return this.add(other, -1n)
  }

  /** Sorted by item, so that equal sums have equal texts. */
  [Symbol.iterator](): Iterator<[item: string, amount: bigint]> {
    return [...this.amounts].sort(([first], [second]) => (first < second ? -1 : 1)).values()
  }

  toCounts(): GameCounts {
    return Object.fromEntries([...this].map(([item, amount]) => [item, Number(amount)]))
  }

  toJSON(): [item: string, amount: string][] {
    return [...this].map(([item, amount]) => [item, String(amount)])
  }

  describe(plus: '' | '+' = ''): string {
    return (
      [...this].map(([item, amount]) => `${amount > 0n ? plus : ''}${amount} ${item}`).join(', ') || 'nothing'
    )
  }
}
