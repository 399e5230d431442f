import type { Container } from '../../src/items/containers/container.js'

/** A container of unlimited space for one item, whose count the game keeps in its own state. */
export function countedItems(item: string, held: () => number, change: (amount: number) => void): Container {
  return {
    contents: () => [{ item, amount: held() }],
    insert(_, amount) {
      change(amount)
      return amount
    },
    extract(_, most) {
      const amount = Math.min(most, held())
      change(-amount)
      return amount
    },
  }
}
