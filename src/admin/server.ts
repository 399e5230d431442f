import { type ControlPlace, listenOnControlSocket } from '../platform/control-socket.js'
import { type AppOptions, closeApp, createApp } from './app.js'
import type { RouteTable } from './route.js'

/**
 * The limit on concurrent connections. It exceeds the limit on streams, so that short requests are still answered.
 */
const MAX_CONNECTIONS = 32

export interface ControlServer {
  /** Where the socket is. */
  readonly path: string
  /** Stops listening, closes every connection and removes the socket. */
  close(): Promise<void>
}

/**
 * Serves the routes on a data directory's control socket until closed. The caller must hold the directory's lock.
 * Anyone who can open the socket has full control, so its file mode is the only access check.
 * @throws DiskError
 */
export async function serveControl<Table extends RouteTable>(
  dataDir: string,
  options: AppOptions<Table>,
): Promise<ControlServer> {
  const app = createApp(options)
  await app.ready()
  app.server.maxConnections = MAX_CONNECTIONS
  let place: ControlPlace
  try {
    place = await listenOnControlSocket(dataDir, app.server)
  } catch (error) {
    await app.close()
    throw error
  }
  if (options.keepsProcessAlive === false) app.server.on('connection', (socket) => socket.unref()).unref()
  return {
    path: place.path,
    close: async () => {
      const closed = closeApp(app, options.scheduler)
      // The socket goes before any wait, because the next server of this directory may already be starting.
      place.remove()
      await closed
    },
  }
}
