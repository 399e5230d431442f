import type { Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { basename, dirname } from 'node:path'
import { AddressInUseError, ConfigError, NotRunningError } from '../base/model/errors.js'
import { requireKnownOptions } from '../base/model/options.js'
import { readTextFile, writeTextFile } from '../base/util/text-file.js'
import type { Storage } from '../items/storage/storage.js'
import { type GameApiAccess, gameApiAccess } from '../node/access/game-api.js'
import type { MeshNode } from '../node/mesh-node.js'
import { EventFeed } from './event-feed.js'
import { createHttpServer, type Exchange, isLoopback } from './http-server.js'
import type { Services } from './operation.js'
import { Refusal } from './problem.js'
import { RemoteContainers } from './remote-containers.js'
import { RemoteLocks } from './remote-locks.js'
import { RemoteRegistries } from './remote-registries.js'
import { RequestRunner } from './request-runner.js'
import { ROUTES, type RouteParts } from './routes.js'

const TOKEN_NAME = 'game-api.token'
const TOKEN = /^[\x21-\x7e]{16,512}$/

/** Options of `serveGameApi()`. */
export interface GameApiOptions {
  /** The TCP port, or 0 for any free one. */
  readonly port: number
  /** The address to listen on. The default is 127.0.0.1, and any other than a loopback address needs `allowRemote`. */
  readonly host?: string
  /**
   * The file that holds the bearer token. It is created with a random token if it does not exist. The default is
   * `game-api.token` in the node's data directory.
   */
  readonly tokenFile?: string
  /**
   * Allows an address that other machines or containers can reach, and any Host header. The API has no TLS, so the token
   * then crosses that network in the clear. The default is false.
   */
  readonly allowRemote?: boolean
}

/** A running game API. It closes by itself when its node stops. */
export interface GameApi extends AsyncDisposable {
  /** Where games reach it, such as `http://127.0.0.1:7420`. */
  readonly url: string
  /** The file from which games read the token. */
  readonly tokenFile: string
  /** Stops listening, ends all connections and releases the locks of games. Clients repeat what was interrupted. */
  close(): Promise<void>
}

/**
 * Serves a node to games in other processes. They get its storages, save sessions, events, locks, anchors and transfers,
 * and none of an operator's powers.
 * @throws ConfigError, AddressInUseError, DiskError, NotRunningError
 */
export async function serveGameApi(node: MeshNode, options: GameApiOptions): Promise<GameApi> {
  requireKnownOptions('serveGameApi', options, { port: true, host: true, tokenFile: true, allowRemote: true })
  const core = gameApiAccess(node)
  core.disposable?.refuse('serve a game in another process, whose saves it could not hold back')
  const { dataDir, logger } = core.config
  const { allowRemote = false, host = '127.0.0.1', port } = options
  const { tokenFile = dataDir === undefined ? undefined : `${dataDir}/${TOKEN_NAME}` } = options
  if (!Number.isInteger(port) || port < 0 || port > 65_535)
    throw new ConfigError('game API: the port must be a whole number from 0 to 65535')
  if (!isLoopback(host) && allowRemote !== true)
    throw new ConfigError(
      `game API: ${host} is not a loopback address, and the API has no TLS. Use 127.0.0.1, or on a private network set allowRemote (--game-api-allow-remote)`,
    )
  if (tokenFile === undefined) throw new ConfigError('game API: a node without a dataDir needs a tokenFile')
  const token = await loadToken(core, tokenFile)

  const services = createServices(node)
  const handle = (exchange: Exchange) => route(exchange, parts)
  const server = createHttpServer({
    token,
    allowRemote,
    logger,
    scheduler: core.environment.scheduler,
    handle,
  })
  const url = await listen(server, host, port)
  const parts = { node, runner: new RequestRunner(services), feed: new EventFeed(node, core) }

  let closing: Promise<void> | undefined
  const close = () => {
    closing ??= new Promise((resolve) => {
      node.off('stopped', close)
      parts.feed.stop()
      services.locks.releaseAll()
      services.containers.stop()
      services.registries.stop()
      server.close(() => resolve())
      server.closeAllConnections()
    })
    return closing
  }
  node.on('stopped', close)
  if (core.stopping) {
    await close()
    throw new NotRunningError('game API: the node has stopped')
  }
  logger.info({ url, tokenFile }, 'the game API is listening')
  return { url, tokenFile, close, [Symbol.asyncDispose]: close }
}

/** Returns what the operations need of a node. */
export function createServices(node: MeshNode): Services {
  const core = gameApiAccess(node)
  const { scheduler } = core.environment
  // Most operations name the same shared storage as the one before. That of a world is looked up, as it may be dropped.
  let last: Storage | undefined
  return {
    node,
    core,
    locks: new RemoteLocks(node, scheduler),
    registries: new RemoteRegistries(node, scheduler),
    containers: new RemoteContainers(node, core),
    storage({ storage, world }) {
      if (world !== undefined) return node.storage(storage, { world })
      if (last?.id !== storage) last = node.storage(storage)
      return last
    },
  }
}

function route(exchange: Exchange, parts: RouteParts): Promise<void> {
  const routes = Object.values(ROUTES)
  const found = routes.find(({ method, path }) => method === exchange.method && path === exchange.path)
  if (found) return found.handle(exchange, parts)
  const known = routes.map(({ method, path }) => `${method} ${path}`).join(', ')
  throw new Refusal('NO_SUCH_ROUTE', `there is no such route; the game API has ${known}`)
}

/** @throws ConfigError, DiskError */
async function loadToken({ environment: { disk, random } }: GameApiAccess, path: string): Promise<string> {
  const stored = await readTextFile(disk, path, 4_096)
  if (stored === undefined) {
    const token = Buffer.from(random.bytes(32)).toString('base64url')
    await writeTextFile(disk, { directory: dirname(path), name: basename(path) }, `${token}\n`)
    return token
  }
  const token = stored.trim()
  if (TOKEN.test(token)) return token
  throw new ConfigError(
    `game API: ${path} must hold one token of 16 to 512 ASCII characters without spaces; delete it to get a new one`,
  )
}

/** Returns the URL. @throws AddressInUseError, ConfigError */
function listen(server: Server, host: string, port: number): Promise<string> {
  return new Promise((resolve, reject) => {
    server.on('error', (cause: NodeJS.ErrnoException) =>
      reject(
        cause.code === 'EADDRINUSE'
          ? new AddressInUseError(`game API: ${host}:${port} is in use; choose another port`, { cause })
          : new ConfigError(`game API: cannot listen on ${host}:${port}: ${cause.message}`, { cause }),
      ),
    )
    server.listen({ port, host, exclusive: true }, () => {
      const { address, family, port: bound } = server.address() as AddressInfo
      resolve(`http://${family === 'IPv6' ? `[${address}]` : address}:${bound}`)
    })
  })
}
