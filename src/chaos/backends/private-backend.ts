import type { BackendSettings } from '../../node/config/backend-settings.js'
import {
  installMariaDb,
  installPostgres,
  natsProgram,
  redisProgram,
} from '../../platform/database-programs.js'
import { freePort } from '../../platform/free-port.js'
import type { ServerProgram } from '../../platform/server-program.js'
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

/** The backends that the harness can start, each with the durability that is usual in production. */
export const PRIVATE_BACKENDS: Readonly<Record<string, OpenPrivateBackend>> = {
  async redis(directory) {
    const port = await freePort()
    const program = redisProgram(directory, port, ['--appendonly', 'yes', '--appendfsync', 'everysec'])
    return { settings: { type: 'redis', url: `redis://127.0.0.1:${port}` }, program }
  },
  async postgres(directory) {
    const programOn = await installPostgres(directory)
    const port = await freePort()
    const url = `postgres://mesh@127.0.0.1:${port}/postgres`
    return { settings: { type: 'postgres', url }, program: programOn(port) }
  },
  async mariadb(directory) {
    const programOn = await installMariaDb(directory)
    const port = await freePort()
    const url = `mariadb://root@127.0.0.1:${port}/mysql`
    return { settings: { type: 'mariadb', url, prefix: 'demo' }, program: programOn(port) }
  },
  sqlite: openSqlite,
  async nats(directory) {
    const port = await freePort()
    return {
      settings: { type: 'nats', url: `nats://127.0.0.1:${port}` },
      program: natsProgram(directory, port),
    }
  },
}
