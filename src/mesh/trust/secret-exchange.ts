import { encodeMessage } from '../../base/codec/encode.js'
import { MessageType } from '../../base/codec/message-type.js'
import type { WireTuple } from '../../base/codec/wire-value.js'
import type { Logger } from '../../base/model/logger.js'
import { serverAtBackend } from '../link/backend-address.js'
import type { Hello } from '../link/hello.js'
import type { Link } from '../link/link.js'
import type { Rotation } from './core/entries.js'
import { isKnownKey } from './core/rules.js'
import { generationsFromWire, generationsToWire, mergeRotated, type OfGeneration } from './core/secrets.js'
import { isSecretOf, type KeyRing, type Prover } from './key-ring.js'
import type { TrustStore } from './trust-store.js'

export interface SecretExchangeOptions {
  readonly entries: TrustStore
  /** The trust entries after applying the whole local log, including entries not known to be committed. */
  readonly logged: () => TrustStore | undefined
  readonly ring: KeyRing
  readonly logger: Logger
  readonly links: () => ReadonlyMap<string, Link>
  readonly onNewSecret?: () => void
}

/**
 * Who may link after a rotation of the mesh secret, and how the secret spreads (docs/operations/security.md). A server needs the present
 * secret, or a key that the strong keys name. A server sends the secret only after it has applied the rotation, and has
 * closed the links that it forbids (invariant Y1).
 */
export class SecretExchange {
  /** The rotation by which the open links were judged. */
  private applied: Rotation | undefined
  private hasApplied = false
  /** The secrets that each peer has sent, which may be newer than the local strong keys. */
  private readonly offered = new WeakMap<Link, readonly OfGeneration[]>()
  /** Secrets of rotations that this server has proposed, until one has happened. */
  private proposed: OfGeneration[] = []

  constructor(private readonly options: SecretExchangeOptions) {}

  /** Whether this server's latest secret is the one that its strong keys name. */
  get hasSecret(): boolean {
    this.refresh()
    return this.applied ? this.hasApplied : this.options.ring.generation === 0
  }

  /** Whether a server that has proven the first secret may link. */
  admits({ rotationProofs = [], serverId }: Hello, prover: Prover): boolean {
    const { entries, ring } = this.options
    const rotation = entries.rotation()
    if (!rotation && ring.generation === 0) return true
    if (isKnownKey(prover.publicKey, entries.binding(serverId), rotation)) return true
    // A server that has just joined has the secret before it has the strong keys.
    const isAhead = ring.generation > (rotation?.generation ?? 0)
    if ((this.hasSecret || isAhead) && ring.provesLatest(prover, rotationProofs)) return true
    return isAhead && this.isKnownInLog(serverId, prover)
  }

  /**
   * Checks the key against the whole local log. A crash may keep a rotation's secret but lose the commit index.
   * Having the secret proves that the rotation committed, and without the rotation's keys this server could admit no
   * peer and so would never learn the commit index again.
   */
  private isKnownInLog(serverId: string, { publicKey }: Prover): boolean {
    const logged = this.options.logged()
    const rotation = logged?.rotation()
    if (!logged || !rotation || !isSecretOf(rotation, this.options.ring.secrets.rotated)) return false
    return isKnownKey(publicKey, logged.binding(serverId), rotation)
  }

  /** The secrets that a linked server has shown. */
  offeredBy(server: string): readonly OfGeneration[] {
    const link = this.options.links().get(server)
    return (link && this.offered.get(link)) ?? []
  }

  propose(secret: OfGeneration): void {
    this.proposed = [...this.proposed, secret].slice(-MAX_PROPOSED_SECRETS)
  }

  linkUp(link: Link): void {
    if (this.hasSecret) this.send(link)
  }

  /** @throws FrameError */
  receive(link: Link, tuple: WireTuple): void {
    this.offered.set(link, mergeRotated([], generationsFromWire(tuple[1])))
    this.refresh()
  }

  /** Acts on what the strong keys say now. */
  refresh(): void {
    const { entries, links, logger, ring } = this.options
    const rotation = entries.rotation()
    if (rotation === this.applied && this.hasApplied) return
    const isNew = rotation !== this.applied
    this.applied = rotation
    this.hasApplied = false
    if (!rotation || rotation.generation < ring.generation) return
    if (isNew) this.closeForbidden(rotation)
    if (!isSecretOf(rotation, ring.secrets.rotated)) {
      const offers = [...links().keys()].map((server) => this.offeredBy(server))
      const found = [...this.proposed.map((one) => [one]), ...offers].find((some) =>
        isSecretOf(rotation, some),
      )
      if (!found) return
      ring.add(found)
      this.proposed = this.proposed.filter(({ generation }) => generation > rotation.generation)
      logger.info({ generation: rotation.generation }, 'this server has the new mesh secret')
      this.options.onNewSecret?.()
    }
    this.hasApplied = true
    for (const link of links().values()) this.send(link)
  }

  private closeForbidden(rotation: Rotation): void {
    const { entries, links, logger } = this.options
    for (const [serverId, link] of [...links()]) {
      if (isKnownKey(link.remote.publicKey, entries.binding(serverId), rotation)) continue
      if (isSecretOf(rotation, this.offeredBy(serverId))) continue
      logger.warn({ serverId }, 'a link is closed: the mesh secret has changed, and its key is not known')
      link.close('the mesh secret has changed')
    }
  }

  private send(link: Link): void {
    const { entries, ring } = this.options
    const { remoteAddress, serverId } = link.remote
    if (ring.generation === 0 || entries.binding(serverId)?.role === 'observer') return
    // Never send secrets over a link through a backend, which could read them.
    if (serverAtBackend(remoteAddress) !== undefined) return
    link.sendControl(encodeMessage([MessageType.secrets, generationsToWire(ring.secrets.rotated)]))
  }
}

/**
 * Older proposals are dropped. If one of them commits after all, its secret is missing and the mesh rotates again.
 */
const MAX_PROPOSED_SECRETS = 8
