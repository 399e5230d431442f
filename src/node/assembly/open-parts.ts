import type { Environment, KeyPair, Swarm } from '../../base/ports/environment.js'
import { checkClusterFile } from '../../durable/commit/cluster-file.js'
import type { DurableState } from '../../durable/commit/durable-state.js'
import { loadServerKey, readSecrets, SERVER_KEY_NAME } from '../../mesh/trust/key-files.js'
import { KeyRing } from '../../mesh/trust/key-ring.js'
import type { NodeConfig } from '../config/config.js'
import { LossReports } from '../health/loss-reports.js'
import { wasLeaving } from '../lifecycle/interrupted-leave.js'
import { isOffline } from '../lifecycle/offline-network.js'
import { openState } from '../lifecycle/returned-server.js'
import { UnnamedDirectory } from '../lifecycle/unnamed-directory.js'
import { checkGroupEntry } from './create-structure.js'
import { openSwarm } from './create-swarm.js'

/** The resources that must be opened before a node can be assembled. */
export interface OpenParts {
  readonly secret: Uint8Array
  readonly ring: KeyRing
  readonly durableState: DurableState
  readonly keyPair: KeyPair
  readonly swarm: Swarm | undefined
  readonly losses: LossReports
  /** The last run ended in the middle of `leave`. */
  readonly isLeaving: boolean
  /** The data directory was retired at some time. */
  readonly wasRetired: boolean
  /** Set if the data directory has yet to learn the name of its mesh. */
  readonly unnamed: UnnamedDirectory | undefined
}

/** @throws ConfigError, DirectoryInUseError, JournalDamagedError, DiskError, AddressInUseError */
export async function openParts(config: NodeConfig, environment: Environment): Promise<OpenParts> {
  const { disk } = environment
  const { dataDir, logger, keyFile = dataDir && `${dataDir}/${SERVER_KEY_NAME}` } = config
  // An offline node meets no mesh, and its command may not know the name.
  const needsName =
    dataDir !== undefined &&
    !isOffline(environment.network) &&
    !(await checkClusterFile(disk, dataDir, config.clusterId))
  const secrets = config.secret
    ? { first: config.secret, rotated: [] }
    : await readSecrets(disk, config.secretFile!)
  const { durableState, wasRetired } = await openState(config, environment)
  try {
    const { keyPair, isNew } = await loadServerKey(environment, keyFile)
    if (isNew && durableState.incarnation.starts > 1)
      logger.warn(
        {},
        `${keyFile} was missing, so this server has a new key, which its peers refuse. Stop it and restore that file, or run \`silo-mesh release ${config.serverId}\` on another server`,
      )
    const ring = await KeyRing.open({ dataDir, disk, logger }, secrets)
    checkGroupEntry(config, durableState, isNew)
    const isLeaving =
      dataDir !== undefined && (await wasLeaving(disk, dataDir, durableState.incarnation.replica, logger))
    if (config.peers.length > 0) await environment.network.requireChannels?.()
    const unnamed = needsName
      ? await UnnamedDirectory.open({ ...config, dataDir }, environment, durableState)
      : undefined
    const losses = await LossReports.open(config, environment)
    const swarm = await openSwarm(config, environment)
    return {
      secret: secrets.first,
      ring,
      durableState,
      keyPair,
      swarm,
      isLeaving,
      unnamed,
      losses,
      wasRetired,
    }
  } catch (error) {
    await durableState.close()
    throw error
  }
}
