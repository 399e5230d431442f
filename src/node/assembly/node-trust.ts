import type { Channel } from '../../base/ports/environment.js'
import { loggedState } from '../../consensus/group/committed-state.js'
import { listKeys } from '../../consensus/group/logged-store.js'
import type { RaftDisk } from '../../consensus/group/raft-disk.js'
import { TRUST_PREFIX } from '../../consensus/kv/group-keys.js'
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
import { meshSettingsJson } from '../config/mesh-settings.js'
import type { NodeCore } from '../node-core.js'
import type { OpenParts } from './open-parts.js'

/**
 * Manages a node's keys, tokens and secret rotations. The links need it before the strong keys exist, so it reads
 * the core's fields lazily.
 */
export class NodeTrust implements LinkTrust {
  readonly parts: TrustParts
  readonly upkeep: TrustUpkeep
  private readonly joins: Joins

  constructor(core: NodeCore, { keyPair: { publicKey }, ring }: OpenParts) {
    const { config, directory, durableState, environment, gossip, view } = core
    const { logger, serverId } = config
    const entries = new TrustStore(() => core.home.store)
    let ofLog: TrustStore | undefined
    const logged = () => (ofLog ??= entriesOfLog(durableState.raftDisk))
    const exchange = new SecretExchange({
      entries,
      logged,
      ring,
      logger,
      links: () => core.links.links,
      onNewSecret: () => core.presence.changed(),
    })
    this.parts = {
      ...{ directory, entries, environment, exchange, logger, publicKey, ring, serverId, view },
      settings: meshSettingsJson(config),
      configuration: () => core.strong.status()?.raft.configuration ?? { learners: [], voters: [] },
      nowMs: () => gossip.time.nowMs(),
      get store() {
        return core.home.store
      },
    }
    this.joins = new Joins(this.parts)
    this.upkeep = new TrustUpkeep(this.parts, {
      keepsKey: config.dataDir !== undefined || config.keyFile !== undefined,
      canWrite: () =>
        core.isWritable && durableState.raftDisk.belongsTo !== '' && core.home.store.replica !== '',
      canRotate: config.backend === undefined,
      onChanged: () => core.changes.membersChanged(),
    })
  }

  proofs({ handshakeHash }: Channel): OfGeneration[] {
    return this.parts.ring.proofs({ handshakeHash, publicKey: this.parts.publicKey })
  }

  admits(hello: Hello, { handshakeHash, remotePublicKey: publicKey }: Channel): boolean {
    return this.parts.exchange.admits(hello, { handshakeHash, publicKey })
  }

  async join(request: JoinRequest, channel: Channel): Promise<JoinAnswer> {
    // Refuse to join over a backend, which could read the secret in the answer.
    if (serverAtBackend(channel.remoteAddress) !== undefined) return { refusal: 'unreachable' }
    return this.joins.answer(request, channel.remotePublicKey)
  }
}

/** Replays the log once, and keeps only the entries about keys. */
function entriesOfLog(disk: RaftDisk): TrustStore | undefined {
  if (disk.belongsTo === '') return undefined
  const kept = listKeys(loggedState(disk), TRUST_PREFIX)
  return new TrustStore(() => ({
    get: (wanted) => kept.find(({ key }) => key === wanted),
    list: (prefix) => kept.filter(({ key }) => key.startsWith(prefix)),
  }))
}
