import { BACKEND_TYPES } from '../../node/config/backend-types.js'
import type { OpenPrivateBackend } from './private-backend.js'

/**
 * Prepares a SQLite file that all servers open.
 * @throws ConfigError if this version of Node.js has no SQLite driver
 */
export const openSqlite: OpenPrivateBackend = async (directory) => {
  const url = `sqlite:${directory}/mesh.sqlite`
  const backend = await BACKEND_TYPES.sqlite.make({ url })
  const session = await backend.connect({ clusterId: 'probe', serverId: 'probe', onNews: () => undefined })
  await session.close()
  return { settings: { type: 'sqlite', url } }
}
