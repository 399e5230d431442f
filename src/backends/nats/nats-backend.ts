import type { NodeConnectionOptions } from '@nats-io/transport-node'
import { ConfigError } from '../../base/model/errors.js'
import { requireKnownOptions } from '../../base/model/options.js'
import type { Backend, BackendConnectOptions, BackendSession } from '../../base/ports/backend.js'
import { requireExports, withDrivers } from '../load-drivers.js'
import { refusalOf } from './nats-errors.js'
import { connectOptions } from './nats-options.js'
import { NatsSession } from './nats-session.js'

/** The options of `connect` in `@nats-io/transport-node`, except for reconnection, which the node handles itself. */
export type NatsClientOptions = Omit<NodeConnectionOptions, 'reconnect' | 'servers'>

/** Options of a `NatsBackend`. */
export interface NatsBackendOptions {
  /** `nats://user@host:port`, or `tls://`; several for a cluster. Default: nats://127.0.0.1:4222. */
  readonly url?: string | readonly string[]
  /** Password of the user that the first URL names. */
  readonly password?: string
  /** Options of the client, such as `token`, `tls` or `authenticator`. They take precedence over the URL, but cannot turn off its TLS. */
  readonly options?: NatsClientOptions
  /** The prefix of stream and subject names. Default 'silo'. */
  readonly prefix?: string
  /** How many servers of a NATS cluster keep each stream, when this server creates them: 1, 3 or 5; default 1. More than one needs NATS 2.9.21. */
  readonly replicas?: number
}

const DEFAULT_URL = 'nats://127.0.0.1:4222'
const PREFIX = /^[\w-]{1,32}$/

/**
 * Stores a mesh's cells and strong keys in NATS JetStream. It needs NATS 2.9 or newer, and the packages
 * `@nats-io/transport-node` and `@nats-io/jetstream`. docs/guide/backends.md describes its durability and security.
 * One game server can store 16,384 pieces for the shared storages and as many for each world, which is several million
 * entries. Beyond that its writes fail, and its log says why.
 */
export class NatsBackend implements Backend {
  /** The backend's name in logs and status. */
  readonly name = 'nats'
  readonly #connectOptions: NodeConnectionOptions
  readonly #warnings: string[] = []
  readonly #prefix: string
  readonly #replicas: number | undefined

  /** Validates the options without connecting. @throws InvalidArgumentError for an unknown option; ConfigError */
  constructor(given: NatsBackendOptions = {}) {
    requireKnownOptions('NatsBackend', given, {
      url: true,
      password: true,
      options: true,
      prefix: true,
      replicas: true,
    })
    const { url = DEFAULT_URL, password, options, prefix = 'silo', replicas } = given
    if (!PREFIX.test(prefix))
      throw new ConfigError(
        'NatsBackend: a prefix of 1 to 32 letters, digits, hyphens and underscores expected',
      )
    if (![1, 3, 5].includes(replicas ?? 1)) throw new ConfigError('NatsBackend: 1, 3 or 5 replicas expected')
    this.#connectOptions = connectOptions([url].flat(), password, options, this.#warnings)
    this.#prefix = prefix
    this.#replicas = replicas
  }

  /** Called by the node. @throws ConfigError without the packages; BackendRefusedError; errors of the client */
  async connect(options: BackendConnectOptions): Promise<BackendSession> {
    const [{ connect, nuid }, { jetstream, jetstreamManager }] = await load()
    const connection = await connect(this.#connectOptions).catch((error: unknown) => {
      // The client rejects with nothing if a proxy closes the connection.
      throw refusalOf(error) ?? error ?? new Error('the connection to NATS ended at once')
    })
    try {
      const manager = await jetstreamManager(connection)
      const client = jetstream(connection)
      const uniqueName = () => nuid.next()
      const session = new NatsSession({
        ...options,
        connection,
        client,
        manager,
        prefix: this.#prefix,
        replicas: this.#replicas,
        uniqueName,
      })
      session.warnings.push(...this.#warnings)
      await session.open()
      return session
    } catch (error) {
      await connection.close()
      throw refusalOf(error) ?? error
    }
  }
}

async function load() {
  const [transport, streams] = await withDrivers(
    ['@nats-io/transport-node', '@nats-io/jetstream'],
    () => Promise.all([import('@nats-io/transport-node'), import('@nats-io/jetstream')]),
    'the NATS backend needs two packages: npm install @nats-io/transport-node @nats-io/jetstream',
  )
  requireExports('@nats-io/transport-node', transport, ['connect', 'nuid'])
  requireExports('@nats-io/jetstream', streams, ['jetstream', 'jetstreamManager'])
  return [transport, streams] as const
}
