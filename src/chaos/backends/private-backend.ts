import type { BackendSettings } from '../../node/config/backend-settings.js'
import type { ServerProgram } from '../../platform/server-program.js'
import { openMariaDb } from './mariadb.js'
import { openNats } from './nats.js'
import { openPostgres } from './postgres.js'
import { openRedis } from './redis.js'
import { openSqlite } from './sqlite.js'

/** A backend that belongs to a single run. */
export interface PrivateBackend {
  /** The `backend` option for the nodes. */
  readonly settings: BackendSettings
  /** The backend's server, which has not been started. It is absent if the backend is a file. */
  readonly program?: ServerProgram
}

/** Prepares a backend that keeps its data in an existing directory. */
export type OpenPrivateBackend = (directory: string) => Promise<PrivateBackend>

/** The backends that the harness can start. To add one, add a file to this folder and a row here. */
export const PRIVATE_BACKENDS: Readonly<Record<string, OpenPrivateBackend>> = {
  redis: openRedis,
  postgres: openPostgres,
  mariadb: openMariaDb,
  sqlite: openSqlite,
  nats: openNats,
}
