import { Socket } from 'node:net'
import pg, { type Client, type ClientBase, type Pool, type PoolConfig } from 'pg'
import { pauseMs } from '../pause.js'

/** Connections for statements. The listener is one more. */
const MAX_CONNECTIONS = 4
/** Shorter than the node's call timeout, so that no query keeps running after the node has given it up. */
const TIMEOUT_MS = 9_000
/** How long connections may take to end by themselves. */
const CLOSE_MS = 500

const RESTARTED = 'the database has restarted'

/** The connections of one session: some for statements, and one that listens. When the listener ends, all do. */
export class PostgresConnections {
  readonly pool: Pool
  readonly listener: Client
  /** The database server's start time. New connections to a server with a different one are refused. */
  startedAt = ''
  /** Tracked so that they can be destroyed, since a frozen server never closes a connection. */
  readonly #sockets = new Set<Socket>()
  #closing: Promise<void> | undefined

  constructor(url: string, options: Readonly<Record<string, unknown>>) {
    const settings: PoolConfig = {
      application_name: 'silo-mesh',
      max: MAX_CONNECTIONS,
      keepAlive: true,
      connectionTimeoutMillis: TIMEOUT_MS,
      query_timeout: TIMEOUT_MS,
      ...options,
      connectionString: url,
      stream: () => this.#socket(),
      verify: (client, done) => {
        startOf(client).then(
          (startedAt) => done(startedAt === this.startedAt ? undefined : new Error(RESTARTED)),
          done,
        )
      },
    }
    this.pool = new pg.Pool(settings)
    this.listener = new pg.Client(settings)
    // A connection that breaks shows in the next call.
    this.pool.on('error', () => undefined)
    this.pool.on('connect', (client) => client.on('error', () => undefined))
    this.listener.on('error', () => undefined)
    this.listener.on('end', () => void this.close())
  }

  async open(): Promise<void> {
    await this.listener.connect()
    this.startedAt = await startOf(this.listener)
  }

  /** Calls that come later reject. */
  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  async #close(): Promise<void> {
    const ended = Promise.allSettled([this.pool.end(), this.listener.end()])
    await Promise.race([ended, pauseMs(CLOSE_MS)])
    for (const socket of this.#sockets) socket.destroy()
  }

  #socket(): Socket {
    const socket = new Socket()
    this.#sockets.add(socket)
    socket.once('close', () => this.#sockets.delete(socket))
    return socket
  }
}

async function startOf(client: ClientBase): Promise<string> {
  const { rows } = await client.query('select extract(epoch from pg_postmaster_start_time())::text as start')
  return rows[0].start
}
