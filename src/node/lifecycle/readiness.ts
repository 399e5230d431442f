import { LinkRefusedError } from '../../base/model/errors.js'
import { refusedNameRemedy } from '../../base/model/remedies.js'
import { type ServerStanding, standingOf } from '../../base/model/standing.js'
import type { Clock } from '../../base/ports/environment.js'
import { Milestone } from '../../durable/commit/write-group.js'
import { OWNER_HAS_DISK } from '../../mesh/link/admission.js'
import { RECONNECT_MAX_MS } from '../../mesh/link/link-manager-options.js'
import { isHolderRunning } from '../../mesh/link/namesakes.js'
import type { NodeEmitter } from '../node-events.js'

/** A full server that has not refused this one again for so long is no longer there. */
const REFUSAL_LASTS_MS = 3 * RECONNECT_MAX_MS
/** In a mass start a full server has room again within seconds, so those who await `ready` are told only after this. */
const CROWDED_OUT_PATIENCE_MS = 30_000
/** The time within which the mesh replaces the former self of a server that has returned empty (invariant F16). */
const REPLACEMENT_MS = 60_000

export interface ReadinessPorts {
  readonly serverId: string
  readonly hasDisk: boolean
  readonly clock: Clock
  /** After this time, the name of a server without a disk is no longer refused just because its former process seems alive. */
  readonly nameFreedMs: number
  readonly isDisposable: boolean
  /** Whether it has a copy of its mesh. Such a server has lost only its key. */
  hasLoaded(): boolean
  isHeard(server: string): boolean
  isLinked(): boolean
  /** Whether the server is stopping, was retired, or has not finished leaving. */
  isLeaving(): boolean
  /**
   * Whether a member of the refuser's mesh has a link with this server. Just any link is not enough, because two servers that have
   * both lost their directories accept each other.
   */
  isAcceptedDespite(refuser: string): boolean
  /** Whether it has yielded its links to another process of its name. */
  hasGivenWay(): boolean
  /** Whether a running process of its name has the better claim. That is never so for a member in its own directory, which a clone may have displaced. */
  yieldsToNamesake(): boolean
  /** Keeps this process out of the mesh for good. */
  stayOut(): void
  /** Called when the standing has become 'refused'. */
  onRefused(refuser: string): void
  /** Called when that standing ends. */
  onAdmitted(): void
}

/**
 * Knows this server's standing. It is reached when the node has loaded its mesh and counts in it. If a peer refuses this server's name, or the mesh has no
 * link left for it, the current waiters are rejected; the failure is not permanent, because a later attempt may succeed.
 */
export class Readiness extends Milestone<undefined> {
  /** Why a peer refused this server's name. It is cleared when a member accepts the server. */
  nameRefused: string | undefined
  private refuser: string | undefined
  /** Whether that was the verdict of a member. A second process of the same name refuses the rightful one too. */
  private isRefusedByMember = false
  private refusedSinceMs: number | undefined
  /** Whether the last refusal was one that the replacement of this server's former self would end. */
  private isReplaceable = false
  private staysOut = false
  /**
   * The peers that had no link left for this server, with the times of their first and last refusals. Each is removed
   * after `REFUSAL_LASTS_MS`, or when this server is ready.
   */
  private readonly fullPeers = new Map<string, { readonly sinceMs: number; readonly lastMs: number }>()

  constructor(
    emitter: NodeEmitter,
    private readonly ports: ReadinessPorts,
  ) {
    super()
    emitter.on('linkUp', ({ serverId }) => {
      if (!this.isRefusedByMember || serverId === this.refuser) this.forgetRefusal()
    })
    emitter.on('linkRefused', ({ peer, reason, detail, by }) => {
      if (by !== 'remote') return
      if (reason === 'too-many-links') this.refusedAsFull(peer)
      if (reason === 'name-in-use') this.refusedByName(peer, detail)
    })
  }

  private refusedByName(peer: string, detail: string): void {
    const { ports } = this
    const isByNamesake = peer === ports.serverId
    const isSecond = isHolderRunning({ detail }) && !this.reached && ports.yieldsToNamesake()
    if (!this.staysOut) this.nameRefused = `${peer}: ${detail}`
    // A member's refusal outlasts that of the namesake, which ends with its process.
    if (!isByNamesake || !this.isRefusedByMember) this.refuser = peer
    this.refusedSinceMs ??= ports.clock.monotonicMs()
    const isLasting =
      isSecond ||
      ports.hasDisk ||
      detail.endsWith(OWNER_HAS_DISK) ||
      ports.clock.monotonicMs() - this.refusedSinceMs >= ports.nameFreedMs
    if (isLasting && !ports.isAcceptedDespite(peer) && (!isByNamesake || isSecond || ports.hasGivenWay())) {
      if (isSecond) this.stayOut()
      if (!this.isRefusedByMember) {
        this.isRefusedByMember = true
        ports.onRefused(peer)
      }
    }
    this.isReplaceable = !isByNamesake && detail.endsWith(OWNER_HAS_DISK) && !isHolderRunning({ detail })
    this.fail(new LinkRefusedError('name-in-use', this.nameRefused + this.remedy), false)
  }

  /** Whether this server has returned empty and is refused, but the mesh may still retire its former self unasked. */
  get awaitsReplacement(): boolean {
    const { clock, hasDisk, hasLoaded, isDisposable } = this.ports
    if (this.refusedSinceMs === undefined || !this.isReplaceable || this.staysOut) return false
    const isEmpty = hasDisk && !isDisposable && !hasLoaded()
    return isEmpty && clock.monotonicMs() - this.refusedSinceMs < REPLACEMENT_MS
  }

  /**
   * Like `wait`, but outlasts the refusals that precede a replacement. A game would exit on them, and its restart would void the
   * evidence that the replacement needs.
   */
  waitThroughReplacement(): Promise<undefined> {
    if (this.reached) return this.wait()
    return this.wait().catch((error: unknown) => {
      const isNameRefused = error instanceof LinkRefusedError && error.reason === 'name-in-use'
      if (isNameRefused && this.awaitsReplacement) return this.waitThroughReplacement()
      throw error
    })
  }

  private stayOut(): void {
    if (this.staysOut) return
    this.staysOut = true
    this.nameRefused += ' (the second stays out until it is restarted)'
    this.ports.stayOut()
  }

  /** A digest shows which servers its sender knows. */
  digestHeard(): void {
    if (this.isRefusedByMember && this.ports.isAcceptedDespite(this.refuser!)) this.forgetRefusal()
  }

  /** A refusal does not say whether the name's owner is disposable, but the successor of such a server usually is so itself. */
  private get remedy(): string {
    const { hasDisk, hasLoaded, isDisposable, serverId } = this.ports
    if (this.staysOut || !(hasDisk || this.isRefusedByMember)) return ''
    return isDisposable
      ? `. If a lost disposable server had the name, just wait: the mesh retires it, by default after two minutes, and then admits this one. \`silo-mesh members retire ${serverId}\` on another server shortens the wait`
      : `. ${refusedNameRemedy(serverId, hasLoaded())}`
  }

  forgetRefusal(): void {
    if (this.staysOut) return
    if (this.isRefusedByMember) this.ports.onAdmitted()
    this.nameRefused = undefined
    this.isRefusedByMember = false
    this.refusedSinceMs = undefined
  }

  /** The member that has last refused this server's name, while that refusal stands. */
  get refusedBy(): string | undefined {
    return this.isRefusedByMember ? this.refuser : undefined
  }

  get standing(): ServerStanding {
    const { isLeaving, isLinked } = this.ports
    return standingOf({
      isLeaving: isLeaving(),
      isNameRefused: this.isRefusedByMember,
      isLinked: isLinked(),
      hasCaughtUp: this.reached,
    })
  }

  /**
   * Whatever players gave to a refused server would never reach the mesh, and be gone with its directory.
   * @throws LinkRefusedError
   */
  requireAccepted(): void {
    if (!this.isRefusedByMember || this.standing !== 'refused') return
    throw new LinkRefusedError(
      'name-in-use',
      `${this.nameRefused}. This server takes no players and no items. Start it under a new name or with its former data directory${this.remedy}`,
    )
  }

  /**
   * Says why this server must not become ready: peers had no link left for it, and it hears none of them by way of
   * others. The servers that it does reach may then be a mesh of their own.
   */
  get crowdedOut(): string | undefined {
    const nowMs = this.ports.clock.monotonicMs()
    for (const [peer, { lastMs }] of this.fullPeers)
      if (this.reached || nowMs - lastMs > REFUSAL_LASTS_MS) this.fullPeers.delete(peer)
    const peers = [...this.fullPeers.keys()]
    if (peers.length === 0 || peers.some(this.ports.isHeard)) return undefined
    const others = peers.length > 1 ? ` and ${peers.length - 1} more` : ''
    return `${peers[0]}${others} had no link left for this server. A mesh of this size needs tiers: see docs/operations/running.md`
  }

  private refusedAsFull(peer: string): void {
    if (this.reached) return
    const lastMs = this.ports.clock.monotonicMs()
    const sinceMs = this.fullPeers.get(peer)?.sinceMs ?? lastMs
    this.fullPeers.set(peer, { sinceMs, lastMs })
    const { crowdedOut } = this
    if (crowdedOut !== undefined && lastMs - sinceMs >= CROWDED_OUT_PATIENCE_MS)
      this.fail(new LinkRefusedError('too-many-links', crowdedOut), false)
  }
}
