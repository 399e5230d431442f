/** One interval can pass without a heartbeat through jitter alone. */
const LATE_BEATS = 2

/**
 * Detects links on which nothing arrives, as when the other machine has vanished, much sooner than TCP does. It
 * counts this server's own heartbeats instead of time, so a local stall is not blamed on a peer. A silent link stays
 * open, because a large frame on a slow connection looks the same.
 */
export class SilentLinks {
  /** By server; the end of a link removes its row. */
  private readonly links = new Map<
    string,
    { readonly link: HeardLink; heardMs: number; quietBeats: number }
  >()

  constructor(private readonly beatsUntilSilent: number) {}

  linkUp(server: string, link: HeardLink): void {
    this.links.set(server, { link, heardMs: link.lastHeardMs, quietBeats: 0 })
  }

  linkDown(server: string, link: HeardLink): void {
    if (this.links.get(server)?.link === link) this.links.delete(server)
  }

  isSilent(server: string): boolean {
    return (this.links.get(server)?.quietBeats ?? 0) >= this.beatsUntilSilent
  }

  /** Whether the link has missed a heartbeat. */
  isLate(server: string): boolean {
    return (this.links.get(server)?.quietBeats ?? 0) >= LATE_BEATS
  }

  /** Call at each local heartbeat. Returns the servers whose link has become silent or has recovered. */
  beat(): string[] {
    const changed: string[] = []
    for (const [server, row] of this.links) {
      const wasSilent = this.isSilent(server)
      row.quietBeats = row.link.lastHeardMs === row.heardMs ? row.quietBeats + 1 : 0
      row.heardMs = row.link.lastHeardMs
      if (this.isSilent(server) !== wasSilent) changed.push(server)
    }
    return changed
  }
}

interface HeardLink {
  readonly lastHeardMs: number
}
