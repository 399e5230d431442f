import { ConfigError } from '../../base/model/errors.js'
import { partsOfProvider } from './create-sync-provider.js'
import { MeshSyncProvider } from './mesh-sync-provider.js'
import type { SyncBackendType, SyncConfig } from './sync-config.js'

/** A `SyncConfig` for a class that implies its `backendType`. */
export interface BackendSyncConfig extends Omit<SyncConfig, 'backendType'> {
  /** If it is given, it must be the type of the class. */
  readonly backendType?: SyncBackendType
}

/** The provider for the servers of one process, as `createSyncProvider` makes it for 'MEMORY'. */
export class InMemorySyncProvider extends MeshSyncProvider {
  /** @throws ConfigError that names the field */
  constructor(config: BackendSyncConfig) {
    super(...partsFor('MEMORY', config))
  }
}

/** The provider over Redis, as `createSyncProvider` makes it for 'REDIS'. It loads `ioredis` when it connects. */
export class RedisSyncProvider extends MeshSyncProvider {
  /** @throws ConfigError that names the field */
  constructor(config: BackendSyncConfig) {
    super(...partsFor('REDIS', config))
  }
}

/** The provider over the database that `node.backend` names, as `createSyncProvider` makes it for 'DATABASE'. It loads the driver when it connects. */
export class DatabaseSyncProvider extends MeshSyncProvider {
  /** @throws ConfigError that names the field */
  constructor(config: BackendSyncConfig) {
    super(...partsFor('DATABASE', config))
  }
}

function partsFor(
  backendType: SyncBackendType,
  config: BackendSyncConfig,
): ReturnType<typeof partsOfProvider> {
  if ((config?.backendType ?? backendType) !== backendType)
    throw new ConfigError(
      `backendType: this class is for ${backendType}, so leave ${String(config.backendType)} out, or call createSyncProvider`,
    )
  return partsOfProvider({ ...config, backendType })
}
