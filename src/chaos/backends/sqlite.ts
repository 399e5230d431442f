import type { OpenPrivateBackend } from './private-backend.js'

/** A file that all servers of this machine open. There is nothing to kill but the servers. */
export const openSqlite: OpenPrivateBackend = async (directory) => ({
  settings: { type: 'sqlite', url: `sqlite:${directory}/mesh.sqlite` },
})
