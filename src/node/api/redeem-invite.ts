import { checkServerId } from '../../base/model/checks.js'
import { ConfigError, InvalidArgumentError, JoinRefusedError } from '../../base/model/errors.js'
import { requireKnownOptions } from '../../base/model/options.js'
import { swarmAddress } from '../../base/model/swarm-address.js'
import type { Environment } from '../../base/ports/environment.js'
import { sameBytes } from '../../base/util/same-bytes.js'
import { checkClusterFile } from '../../durable/commit/cluster-file.js'
import { HANDSHAKE_TIMEOUT_MS } from '../../mesh/link/link-manager-options.js'
import { type AskOptions, askToJoin } from '../../mesh/trust/ask-to-join.js'
import type { Welcome } from '../../mesh/trust/core/join-messages.js'
import {
  findSecrets,
  loadServerKey,
  SECRET_NAME,
  SERVER_KEY_NAME,
  writeSecrets,
} from '../../mesh/trust/key-files.js'
import { createRealEnvironment } from '../../platform/real-environment.js'
import type { MeshNodeOptions } from '../config/config.js'
import { readMeshSettings } from '../config/mesh-settings.js'
import { decodeToken, type TokenContent } from './token.js'

/** Options of `redeemInvite`. */
export interface RedeemOptions {
  /** A token from `node.invites.create` or `silo-mesh invite`. */
  readonly token: string
  /** The name that the new server takes. */
  readonly serverId: string
  /** Where `server.key` and `mesh.key` go: usually the server's `dataDir`. */
  readonly directory: string
  /** Ends the attempt. The token may be spent by then. */
  readonly signal?: AbortSignal
  /** Time, randomness, network and disk. Default: the real ones. */
  readonly environment?: Environment
}

/**
 * The options that `MeshNode.start` needs to join the mesh, including those that must be equal on all servers where
 * the mesh has changed them. They contain no secret; save them for later starts.
 */
export type RedeemedOptions = Required<
  Pick<MeshNodeOptions, 'clusterId' | 'serverId' | 'secretFile' | 'keyFile' | 'peers' | 'observer'>
> &
  Pick<MeshNodeOptions, 'swarm' | 'itemNamespace' | 'itemScales' | 'tiersAbove' | 'runTransfers'>

/** Hole punching through two NATs takes several round trips. */
const SWARM_HANDSHAKE_MS = 20_000

/**
 * Spends a token: makes a key for the server, lets the mesh bind it to the name, and stores the mesh secret. Both files are
 * durable when it resolves. After a crash or a lost answer, repeat it with the same directory: that spends nothing more.
 * @throws JoinRefusedError; InvalidArgumentError for a damaged token; ConfigError for a directory of another mesh;
 *   DiskError, AbortedError
 */
export async function redeemInvite(options: RedeemOptions): Promise<RedeemedOptions> {
  const known = { token: true, serverId: true, directory: true, signal: true, environment: true } as const
  requireKnownOptions('redeemInvite', options, known)
  const { directory, environment = createRealEnvironment(), signal, token } = options
  if (typeof token !== 'string' || typeof directory !== 'string' || directory === '')
    throw new InvalidArgumentError('redeemInvite: token and directory must be strings')
  const serverId = checkServerId(options.serverId)
  const content = decodeToken(token)
  const { addresses: peers, cluster_id: clusterId, proof, server_keys: serverKeys = [], swarm } = content
  const { disk, scheduler } = environment
  const [secretFile, keyFile] = [`${directory}/${SECRET_NAME}`, `${directory}/${SERVER_KEY_NAME}`]
  const letProcessEnd = environment.keepProcessAlive()
  try {
    await checkClusterFile(disk, directory, clusterId)
    await disk.makeDirectory(directory)
    const before = await findSecrets(disk, secretFile)
    const { keyPair } = await loadServerKey(environment, keyFile)
    const how = { keyPair, serverKeys, scheduler, ...(signal && { signal }) }
    const { role, secrets, settings }: Welcome = proof
      ? await ask(environment, content, { ...how, request: { serverId, proof } })
      : { role: 'voter', secrets: { first: content.secret!, rotated: [] }, settings: content.settings }
    if (before && !sameBytes(before.first, secrets.first))
      throw new ConfigError(`${secretFile} holds the secret of another mesh: give another directory`)
    await writeSecrets(disk, secretFile, secrets)
    return {
      clusterId,
      serverId,
      secretFile,
      keyFile,
      peers,
      observer: role === 'observer',
      ...(swarm && { swarm }),
      ...readMeshSettings(settings),
    }
  } finally {
    letProcessEnd()
  }
}

/** Asks the token's servers to admit this one, first by address and then over the DHT. */
async function ask(
  { network, openSwarm }: Environment,
  content: TokenContent,
  options: AskOptions,
): Promise<Welcome> {
  const direct = content.addresses.map((address) => ({
    network,
    address,
    handshakeTimeoutMs: HANDSHAKE_TIMEOUT_MS,
  }))
  try {
    return await askToJoin(direct, options)
  } catch (error) {
    const isOpen = error instanceof JoinRefusedError && (error.retryable || error.reason === 'other-mesh')
    if (!isOpen || !content.swarm || !openSwarm) throw error
  }
  const swarm = await openSwarm({ dht: content.swarm.dht, port: 0 })
  try {
    const way = { network: swarm.network, handshakeTimeoutMs: SWARM_HANDSHAKE_MS }
    return await askToJoin(
      options.serverKeys.map((key) => ({ ...way, address: swarmAddress(key) })),
      options,
    )
  } finally {
    await swarm.close()
  }
}
