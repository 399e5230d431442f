import { TrustChangeRefusedError } from '../../base/model/errors.js'
import { requireKnownOptions } from '../../base/model/options.js'
import type { StrongOptions } from '../../consensus/group/strong-keys.js'
import { isSecretOf } from '../../mesh/trust/key-ring.js'
import { rotate } from '../../mesh/trust/rotation.js'
import type { NodeCore } from '../node-core.js'

/** How far the present mesh secret has spread. Observers never get it, and are in neither list. */
export interface KeyView {
  /** How often the secret was rotated. */
  readonly generation: number
  /** Servers that are known to have it. */
  readonly have: readonly string[]
  /** Servers that are not known to have the secret. Each receives it when it next connects. */
  readonly awaited: readonly string[]
  /** Set if this server's disk has refused the secret, so that its next start has to get it from a peer. */
  readonly isUnsaved?: boolean
}

/** `node.keys`: rotation of the mesh secret. No method returns the secret itself. */
export class Keys {
  readonly #core: NodeCore

  /** @internal */
  constructor(core: NodeCore) {
    this.#core = core
  }

  /** Reports which servers hold the current secret, as far as this server knows. */
  view(): KeyView {
    const { directory, entries, exchange, ring, serverId, view } = this.#core.trust.parts
    const rotation = entries.rotation()
    const saysItHas = (server: string) => directory.get(server)?.secretGeneration === rotation?.generation
    const has = (server: string) =>
      !rotation ||
      (server === serverId
        ? exchange.hasSecret
        : isSecretOf(rotation, exchange.offeredBy(server)) || saysItHas(server))
    const servers = view
      .knownServers()
      .filter((server) => !view.isObserver(server))
      .sort()
    return {
      generation: rotation?.generation ?? 0,
      have: servers.filter(has),
      awaited: servers.filter((server) => !has(server)),
      ...(ring.isUnsaved && { isUnsaved: true }),
    }
  }

  /**
   * Replaces the mesh secret without closing any link. From then on the old secret admits no new server. Members
   * receive the new secret on the strength of their own keys, even after an absence, and store it in
   * `mesh-rotated.key`. A memory-only server without a `keyFile` needs that file at its next start. If this server
   * crashes during the rotation, another server rotates again.
   * @throws TrustChangeRefusedError in a mesh with a backend, and while the keys of half of the
   * voters are unknown here; NoQuorumError, OutcomeUnknownError
   */
  async rotate(options: StrongOptions = {}): Promise<void> {
    requireKnownOptions('keys.rotate', options, { timeoutMs: true, signal: true })
    requireRotatable(this.#core)
    await rotate(this.#core.trust.parts, options)
  }
}

/** @throws TrustChangeRefusedError */
export function requireRotatable({ config, groups }: NodeCore): void {
  if (config.backend || groups.peerHasBackend)
    throw new TrustChangeRefusedError(
      'this mesh has a backend, which a new mesh secret would not protect. Change the password of the backend, and retire the server: see docs/operations/security.md',
    )
}
