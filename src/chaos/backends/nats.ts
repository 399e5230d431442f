import { freePort } from '../../platform/free-port.js'
import { ServerProgram } from '../../platform/server-program.js'
import type { OpenPrivateBackend } from './private-backend.js'

/** Prepares a NATS server whose JetStream keeps its streams in the directory. */
export const openNats: OpenPrivateBackend = async (directory) => {
  const port = await freePort()
  const words = ['--addr', '127.0.0.1', '--port', String(port), '--jetstream', '--store_dir', directory]
  return {
    settings: { type: 'nats', url: `nats://127.0.0.1:${port}` },
    program: new ServerProgram({ program: 'nats-server', words, port }),
  }
}
