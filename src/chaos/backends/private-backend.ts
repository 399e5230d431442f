import type { BackendSettings } from '../../node/config/backend-settings.js'
import type { ServerProgram } from '../../platform/server-program.js'
import { openMariaDb } from './mariadb.js'
import { openNats } from './nats.js'
import { openPostgres } from './postgres.js'
import { openRedis } from './redis.js'
import { openSqlite } from './sqlite.js'

/** A backend of the demo's own. */
export interface PrivateBackend {
  /** What the game servers get. */
  readonly settings: BackendSettings
  /** Not started yet. Absent: there is no server to kill, since the backend is a file. */
  readonly program?: ServerProgram
}

/** Makes a backend whose data is in the directory, which exists. */
export type OpenPrivateBackend = (directory: string) => Promise<PrivateBackend>

/** Backends that the demo can run on. A new one takes a file in this folder, and a row here. */
export const PRIVATE_BACKENDS: Readonly<Record<string, OpenPrivateBackend>> = {
  redis: openRedis,
  postgres: openPostgres,
  mariadb: openMariaDb,
  sqlite: openSqlite,
  nats: openNats,
}
