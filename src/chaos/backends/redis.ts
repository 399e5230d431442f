import { freePort } from '../../platform/free-port.js'
import { ServerProgram } from '../../platform/server-program.js'
import type { OpenPrivateBackend } from './private-backend.js'

/** Prepares a Redis server with an append-only file that is synced every second, as is usual in production. */
export const openRedis: OpenPrivateBackend = async (directory) => {
  const port = await freePort()
  const place = ['--bind', '127.0.0.1', '--port', String(port), '--dir', directory]
  const words = [...place, '--appendonly', 'yes', '--appendfsync', 'everysec', '--save', '']
  return {
    settings: { type: 'redis', url: `redis://127.0.0.1:${port}` },
    program: new ServerProgram({ program: 'redis-server', words, port }),
  }
}
