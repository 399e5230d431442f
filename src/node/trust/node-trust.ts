import type { Channel } from '../../base/ports/environment.js'
import { serverAtBackend } from '../../mesh/link/backend-address.js'
import type { Hello } from '../../mesh/link/hello.js'
import type { LinkTrust } from '../../mesh/link/link-manager-options.js'
import type { JoinAnswer, JoinRequest } from '../../mesh/trust/core/join-messages.js'
import type { OfGeneration } from '../../mesh/trust/core/secrets.js'
import { Joins } from '../../mesh/trust/joins.js'
import { SecretExchange } from '../../mesh/trust/secret-exchange.js'
import type { TrustParts } from '../../mesh/trust/trust-parts.js'
import { TrustStore } from '../../mesh/trust/trust-store.js'
import { TrustUpkeep } from '../../mesh/trust/trust-upkeep.js'
import type { NodeCore } from '../node-core.js'
import type { OpenParts } from '../open-parts.js'

/** Keys, tokens and rotations of a node. Links need it before the strong store exists, so it asks the core late. */
export class NodeTrust implements LinkTrust {
  readonly parts: TrustParts
  readonly upkeep: TrustUpkeep
  private readonly joins: Joins

  constructor(core: NodeCore, { keyPair: { publicKey }, ring }: OpenParts) {
    const { config, directory, durables, environment, gossip, view } = core
    const { logger, serverId } = config
    const entries = new TrustStore(() => core.home.store)
    const exchange = new SecretExchange({ entries, ring, logger, links: () => core.links.links })
    this.parts = {
      ...{ directory, entries, environment, exchange, logger, publicKey, ring, serverId, view },
      nowMs: () => gossip.time.nowMs(),
      get store() {
        return core.home.store
      },
    }
    this.joins = new Joins(this.parts)
    this.upkeep = new TrustUpkeep(this.parts, {
      keepsKey: config.dataDir !== undefined || config.keyFile !== undefined,
      canWrite: () => core.isWritable && durables.raftDisk.belongsTo !== '' && core.home.store.replica !== '',
      canRotate: config.backend === undefined,
      onChanged: () => core.membersChanged(),
    })
  }

  proofs({ handshakeHash }: Channel): OfGeneration[] {
    return this.parts.ring.proofs({ handshakeHash, publicKey: this.parts.publicKey })
  }

  admits(hello: Hello, { handshakeHash, remotePublicKey: publicKey }: Channel): boolean {
    return this.parts.exchange.admits(hello, { handshakeHash, publicKey })
  }

  async join(request: JoinRequest, channel: Channel): Promise<JoinAnswer> {
    // A backend could read the answer.
    if (serverAtBackend(channel.remoteAddress) !== undefined) return { refusal: 'unreachable' }
    return this.joins.answer(request, channel.remotePublicKey)
  }
}
