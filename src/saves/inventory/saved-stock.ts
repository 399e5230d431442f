import type { ScopedOperation } from '../../durable/checkpoints/scoped-operation.js'
import type { Kind, Tally } from '../../items/containers/tally.js'

/** What the containers of a session held at a snapshot. */
export class SavedStock {
  /** What has been inserted since, by container and key. It has only kinds that the tallies have, and goes with them. */
  private readonly inserted = new Map<string, bigint>()

  /** A save with a single container has it under the name undefined. */
  constructor(readonly tallies: ReadonlyMap<string | undefined, Tally>) {}

  /** The kinds of each container, one container after the other. */
  kinds(): Kind[] {
    return [...this.tallies.values()].flatMap(({ kinds }) => [...kinds.values()])
  }

  /** Returns the key in `tallies` for the container that a move names as `by`. */
  nameOf(by: string | undefined): string | undefined {
    return this.tallies.has(undefined) ? undefined : by
  }

  held(by: string | undefined, item: string): bigint {
    return this.tallies.get(this.nameOf(by))?.kinds.get(item)?.count ?? 0n
  }

  /** Whether any container has gained or lost items that can be counted exactly. */
  differsFrom(earlier: SavedStock): boolean {
    return this.hasCountDifferentFrom(earlier) || earlier.hasCountDifferentFrom(this)
  }

  /**
   * Deducts the insertions of an operation, and returns whether this snapshot has all their items. Otherwise the player has
   * found, crafted or used them since, and a correction after a crash could not take them out of the save.
   */
  covers({ by, changes }: ScopedOperation): boolean {
    const name = this.nameOf(by)
    return changes.every(({ deposited, item }) => {
      if (deposited <= 0) return true
      const key = `${name ?? ''}\n${item}`
      const sum = (this.inserted.get(key) ?? 0n) + BigInt(deposited)
      if (sum > this.held(by, item)) return false
      this.inserted.set(key, sum)
      return true
    })
  }

  private hasCountDifferentFrom(other: SavedStock): boolean {
    for (const [name, { kinds }] of this.tallies) {
      const others = other.tallies.get(name)?.kinds
      if (others === kinds) continue
      for (const [key, { count, flaw }] of kinds)
        if (flaw === undefined && count !== (others?.get(key)?.count ?? 0n)) return true
    }
    return false
  }
}
