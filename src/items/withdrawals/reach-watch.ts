import type { Partition } from '../../state/partition/partition.js'
import { obstacleTo, type Reach } from './locked-items.js'

/**
 * Tells open windows when rights come into reach or leave it, which changes no cell. It compares instead of listening,
 * because links, routes, incarnations and numbering all have a say.
 */
export class ReachWatch {
  /** One for each watched page, removed when its iteration ends. */
  private readonly listeners = new Set<() => void>()
  private seen: string | undefined

  constructor(
    private readonly partition: Partition,
    private readonly reach: () => Reach,
  ) {}

  /** Returns the function that ends the subscription. */
  subscribe(listener: () => void): () => void {
    if (this.listeners.size === 0) this.seen = this.obstacles()
    this.listeners.add(listener)
    return () => this.listeners.delete(listener)
  }

  check(): void {
    if (this.listeners.size === 0) return
    const obstacles = this.obstacles()
    if (obstacles === this.seen) return
    this.seen = obstacles
    for (const listener of this.listeners) listener()
  }

  private obstacles(): string {
    const reach = this.reach()
    return [
      reach.isLoading,
      ...this.partition.replicas().map(({ replica }) => obstacleTo(replica, reach)),
    ].join()
  }
}
