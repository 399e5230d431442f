import { freePort } from '../../platform/free-port.js'
import { ServerProgram } from '../../platform/server-program.js'
import type { OpenPrivateBackend } from './private-backend.js'

/** As a careful owner runs it: it writes a log, and syncs that every second. */
export const openRedis: OpenPrivateBackend = async (directory) => {
  const port = await freePort()
  const place = ['--bind', '127.0.0.1', '--port', String(port), '--dir', directory]
  const words = [...place, '--appendonly', 'yes', '--appendfsync', 'everysec', '--save', '']
  return {
    settings: { type: 'redis', url: `redis://127.0.0.1:${port}` },
    program: new ServerProgram({ program: 'redis-server', words, port }),
  }
}
