import { LinkRefusedError } from '../../base/model/errors.js'
import type { Clock } from '../../base/ports/environment.js'
import { Milestone } from '../../durable/commit/write-group.js'
import { RECONNECT_MAX_MS } from '../../mesh/link/link-manager-options.js'
import type { NodeEmitter } from '../node-events.js'

/** A full server that has not refused this one again for so long is no longer there. */
const REFUSAL_LASTS_MS = 3 * RECONNECT_MAX_MS
/** In a mass start a full server has room again within seconds, so those who await `ready` are told only after this. */
const CROWDED_OUT_PATIENCE_MS = 30_000

/**
 * Reached when the node has caught up with its first peer. If a peer refuses this server's name, or the mesh has no
 * link left for it, the current waiters are rejected; the failure is not permanent, because a later attempt may succeed.
 */
export class Readiness extends Milestone<undefined> {
  /** Why a peer refused this server's name. It is cleared when a link opens. */
  nameRefused: string | undefined
  /**
   * The peers that had no link left for this server, with the times of their first and last refusals. Each is removed
   * after `REFUSAL_LASTS_MS`, or when this server is ready.
   */
  private readonly fullPeers = new Map<string, { readonly sinceMs: number; readonly lastMs: number }>()

  constructor(
    emitter: NodeEmitter,
    private readonly clock: Clock,
    private readonly isHeard: (server: string) => boolean,
  ) {
    super()
    emitter.on('linkUp', () => {
      this.nameRefused = undefined
    })
    emitter.on('linkRefused', ({ peer, reason, detail, by }) => {
      if (by !== 'remote') return
      if (reason === 'too-many-links') this.refusedAsFull(peer)
      if (reason !== 'name-in-use') return
      this.nameRefused = `${peer}: ${detail}`
      this.fail(new LinkRefusedError(reason, this.nameRefused), false)
    })
  }

  /**
   * Says why this server must not become ready: peers had no link left for it, and it hears none of them by way of
   * others. The servers that it does reach may then be a mesh of their own.
   */
  get crowdedOut(): string | undefined {
    const nowMs = this.clock.monotonicMs()
    for (const [peer, { lastMs }] of this.fullPeers)
      if (this.reached || nowMs - lastMs > REFUSAL_LASTS_MS) this.fullPeers.delete(peer)
    const peers = [...this.fullPeers.keys()]
    if (peers.length === 0 || peers.some(this.isHeard)) return undefined
    const others = peers.length > 1 ? ` and ${peers.length - 1} more` : ''
    return `${peers[0]}${others} had no link left for this server. A mesh of this size needs tiers: see docs/operations/running.md`
  }

  private refusedAsFull(peer: string): void {
    if (this.reached) return
    const lastMs = this.clock.monotonicMs()
    const sinceMs = this.fullPeers.get(peer)?.sinceMs ?? lastMs
    this.fullPeers.set(peer, { sinceMs, lastMs })
    const { crowdedOut } = this
    if (crowdedOut !== undefined && lastMs - sinceMs >= CROWDED_OUT_PATIENCE_MS)
      this.fail(new LinkRefusedError('too-many-links', crowdedOut), false)
  }
}
