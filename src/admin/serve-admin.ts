import { ConfigError, DiskError, NotRunningError } from '../base/model/errors.js'
import { requireKnownOptions } from '../base/model/options.js'
import { ADDRESS_EXAMPLES, readHostAndPort } from '../base/util/host-and-port.js'
import { callHost } from '../base/util/host-callback.js'
import { checkLentSaves, type LentSaves } from '../desk/lent-saves.js'
import { adminAccess } from '../node/access/admin.js'
import type { MeshNode } from '../node/mesh-node.js'
import { nodeHandlers } from './handlers.js'
import { checkMetricItems } from './http/metric-items.js'
import { dashboardToken } from './http/token.js'
import { routes } from './routes.js'
import { ServedNode } from './served-node.js'
import { serveControl } from './server.js'

/** Options of `serveAdmin()`. */
export interface AdminOptions {
  /**
   * The `host:port` for `/livez`, `/readyz`, `/metrics` and the dashboard. Port 0 picks a free one. By default no port
   * is opened.
   */
  readonly http?: string | undefined
  /**
   * The directory for the control socket and the dashboard's token, which commands take as `--data-dir`. The default
   * is the node's `dataDir`. A memory-only node without this option has no control socket.
   */
  readonly directory?: string
  /** The ids of up to 100 items whose totals `/metrics` shows, to anyone who can reach the port. Default: none. */
  readonly metricItems?: readonly string[] | undefined
  /** Called by `silo-mesh stop`. Without it the command is refused, because the node belongs to the game. */
  readonly onStop?: () => unknown
  /** Called when `silo-mesh leave` has stopped the node, with whether the departure is complete. */
  readonly onLeave?: (hasLeft: boolean) => unknown
  /** Lends the game's saves to the operator's commands. Give it on every server that has sessions. */
  readonly saves?: LentSaves | undefined
}

/** The operator's ways into a node. They close by themselves when the node stops. */
export interface AdminServer extends AsyncDisposable {
  /** The path of the control socket, or undefined if there is none. */
  readonly socketPath: string | undefined
  /** The base URL of the HTTP port, or undefined if there is none. */
  readonly url: string | undefined
  /** The address of the dashboard, which contains its token. Treat it as a password. */
  readonly dashboardUrl: string | undefined
  /** Closes the socket and the port, and leaves the node running. The call is idempotent. */
  close(): Promise<void>
}

/**
 * Lets operators reach an embedded node with the `silo-mesh` command, and optionally over HTTP. If the file system has
 * no sockets, the node logs a warning and goes without the control socket.
 * @throws ConfigError, AddressInUseError, DirectoryInUseError, DiskError, NotRunningError
 */
export function serveAdmin(node: MeshNode, options: AdminOptions = {}): Promise<AdminServer> {
  return serveAdminWithPlace(node, options, undefined)
}

/** @internal As `serveAdmin`, for a server that can tell a backup where its saves are. */
export async function serveAdminWithPlace(
  node: MeshNode,
  options: AdminOptions,
  placeOfSaves: ServedNode['placeOfSaves'],
): Promise<AdminServer> {
  requireKnownOptions('serveAdmin', options, {
    http: true,
    directory: true,
    metricItems: true,
    onStop: true,
    onLeave: true,
    saves: true,
  })
  const { config, delayedStop, environment, lendSaves, stopping } = adminAccess(node)
  const { directory = config.dataDir, http, onLeave, onStop } = options
  const address = http === undefined ? undefined : readHostAndPort(http)
  if (http !== undefined && !address)
    throw new ConfigError(`http ${JSON.stringify(http)}: ${ADDRESS_EXAMPLES}`)
  if (directory === undefined && !address)
    throw new ConfigError('serveAdmin: a node without a dataDir needs the option directory or http')

  const metricItems = checkMetricItems(options.metricItems ?? [], config.itemNamespace)
  const saves = checkLentSaves('serveAdmin', options.saves ?? {})

  const served = new ServedNode(node, onStop, metricItems, saves)
  served.placeOfSaves = placeOfSaves
  served.onLeave =
    onLeave &&
    ((hasLeft) => callHost(onLeave, [hasLeft], (error) => config.logger.error({ error }, 'onLeave failed')))
  const { keepProcessAlive: keepsProcessAlive, logger } = config
  const handlers = nodeHandlers(node, environment, served)
  const app = { routes, handlers, logger, scheduler: environment.scheduler, keepsProcessAlive }
  const opened: { close(): Promise<void> }[] = []
  let closing: Promise<unknown> | undefined
  const close = async () => {
    served.monitor.stop()
    if (saves.open && !closing) lendSaves(undefined)
    node.off('stopped', close)
    closing ??= Promise.all(opened.map((server) => server.close()))
    await closing
  }

  try {
    if (directory !== undefined) await environment.disk.makeDirectory(directory)
    let url: string | undefined
    // The port opens first, so that no command can ask for the dashboard before it has an address.
    if (address) {
      const { serveHttp } = await import('./http/http-server.js')
      const token = await dashboardToken(environment, directory)
      const server = await serveHttp(served, { ...app, address, token })
      opened.push(server)
      url = server.url
      served.dashboardUrl = `${url}/#token=${token}`
    }
    const withoutSocket = (error: unknown) => {
      if (!(error instanceof DiskError)) throw error
      logger.warn(
        { error },
        'there is no control socket: commands such as `silo-mesh status` cannot ask this server',
      )
      return undefined
    }
    const control =
      directory === undefined ? undefined : await serveControl(directory, app).catch(withoutSocket)
    if (control)
      opened.push({
        // The socket's file is removed synchronously, so a hung disk would block the thread that has to end the process.
        async close() {
          const delayed = delayedStop()
          if (!delayed) return control.close()
          delayed
            .then(() => control.close())
            .catch((error: unknown) => logger.warn({ error }, 'the control socket could not be closed'))
        },
      })
    if (stopping()) throw new NotRunningError('the node has stopped')
    node.on('stopped', close)
    if (saves.open) lendSaves(saves.open)
    const { dashboardUrl } = served
    return { socketPath: control?.path, url, dashboardUrl, close, [Symbol.asyncDispose]: close }
  } catch (error) {
    await close()
    throw error
  }
}
