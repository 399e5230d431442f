import { BACKEND_TYPES } from '../../node/config/backend-types.js'
import type { OpenPrivateBackend } from './private-backend.js'

/**
 * A file that all servers of this machine open. There is nothing to kill but the servers.
 * @throws ConfigError when this Node has no driver
 */
export const openSqlite: OpenPrivateBackend = async (directory) => {
  const url = `sqlite:${directory}/mesh.sqlite`
  const backend = await BACKEND_TYPES.sqlite.make({ url })
  const session = await backend.connect({ clusterId: 'probe', serverId: 'probe', onNews: () => undefined })
  await session.close()
  return { settings: { type: 'sqlite', url } }
}
