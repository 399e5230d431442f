import type { Peer } from './peer.js'

/** After a hub has passed a delta on to its edges, it collects the next ones for so long. */
export const FEED_PAUSE_MS = 10

/**
 * Paces the deltas that a hub passes on to its edges. A lone delta leaves at once. Those of a burst leave together, so
 * that an edge gets one frame, writes its journal once and sends one batch of acknowledgements.
 */
export class EdgeFeed {
  /** The linked edges for which deltas are being collected. Each is removed when they are sent. */
  private readonly due = new Set<Peer>()
  private isPausing = false

  constructor(
    private readonly after: (delayMs: number, task: () => void) => void,
    private readonly pump: (peer: Peer) => void,
  ) {}

  /** The edge lacks a delta, which leaves with the next `flush`. */
  add(peer: Peer): void {
    this.due.add(peer)
  }

  flush(): void {
    if (this.isPausing || this.due.size === 0) return
    this.isPausing = true
    this.after(FEED_PAUSE_MS, () => {
      this.isPausing = false
      this.flush()
    })
    for (const peer of this.due) this.pump(peer)
    this.due.clear()
  }
}
