import { Socket } from 'node:net'
import type { PostgresPool, PostgresPoolClient } from 'kysely'
import pg, { type Client, type ClientBase, type Pool, type PoolConfig } from 'pg'
import { cancelStatement, type PostgresClient, runBorrowed } from '../../../platform/postgres-client.js'
import { lacking } from '../../load-drivers.js'
import { pauseMs } from '../../real-time.js'
import { FEW_CONNECTIONS } from '../settings.js'

/** Connections for statements. The listener is one more. */
const MAX_CONNECTIONS = 4
/** Shorter than the node's call timeout, so that no query keeps running after the node has given it up. */
const TIMEOUT_MS = 9_000
/** How long connections may take to end by themselves. */
const CLOSE_MS = 500

const RESTARTED = 'the database has restarted'
/**
 * Overrides those defaults of a shared server that would break a session, and reads what a session must know. A server
 * with the usual defaults gets no setting, so a pooler has none to pass on to other clients. Time limits from the URL
 * are left alone.
 */
const PREPARE = `select extract(epoch from pg_postmaster_start_time())::text as start,
  least(
    (select nullif(rolconnlimit, -1) from pg_roles where rolname = session_user),
    (select nullif(datconnlimit, -1) from pg_database where datname = current_database())
  ) as most,
  (select count(set_config(name, wanted, false)) from pg_settings join (values
    ('default_transaction_isolation', 'read committed'), ('idle_session_timeout', '0')
  ) as own (name, wanted) using (name) where setting <> wanted) as changed,
  case current_setting('client_min_messages') when 'error' then set_config('client_min_messages', 'warning', false) end,
  (select count(set_config(name, '${TIMEOUT_MS}', false)) from pg_settings where source <> 'client' and case
    when name in ('lock_timeout', 'statement_timeout', 'transaction_timeout') then setting::int between 1 and ${TIMEOUT_MS - 1}
  end) as raised`

/**
 * The connections of one session: some for statements, and one that listens. When the listener ends, all do. If
 * connections are scarce, the listener runs the statements too.
 */
export class PostgresConnections implements PostgresPool {
  readonly listener: Client
  /** The database server's start time. New connections to a server with a different one are refused. */
  startedAt = ''
  /**
   * Tracked so that they can be destroyed, since a frozen server never closes a connection. There are at most
   * `MAX_CONNECTIONS` and the listener, each removed when it has ended.
   */
  readonly #sockets = new Set<Socket>()
  /** The connections that are lent, whose statements are cancelled when the session ends. */
  readonly #lent = new Set<PostgresClient>()
  readonly #pool: Pool
  readonly #isSizeGiven: boolean
  /** Resolves when the listener is free for the next statement. Undefined while the pool runs them. */
  #turn: Promise<void> | undefined
  #listenerError: Error | undefined
  #closing: Promise<void> | undefined

  constructor(options: PoolConfig) {
    const settings: PoolConfig = {
      application_name: 'silo-mesh',
      max: MAX_CONNECTIONS,
      keepAlive: true,
      connectionTimeoutMillis: TIMEOUT_MS,
      query_timeout: TIMEOUT_MS,
      ...options,
      stream: () => this.#socket(),
      verify: (client, done) => {
        prepare(client).then(
          ({ start }) => done(start === this.startedAt ? undefined : new Error(RESTARTED)),
          done,
        )
      },
    }
    this.#pool = new pg.Pool(settings)
    this.#isSizeGiven = options.max !== undefined
    this.listener = new pg.Client(settings)
    if (typeof this.listener.connection.stream === 'function')
      throw lacking('pg', 'a function as its option stream')
    // A connection that breaks shows in the next call.
    this.#pool.on('error', () => undefined)
    this.#pool.on('connect', (client) => client.on('error', () => undefined))
    this.listener.on('error', (error) => {
      this.#listenerError ??= error
    })
    this.listener.on('end', () => void this.close())
  }

  async open(): Promise<void> {
    await this.listener.connect()
    const { most, start } = await prepare(this.listener)
    this.startedAt = start
    if (most !== null && most < FEW_CONNECTIONS && !this.#isSizeGiven) this.#turn = Promise.resolve()
  }

  /** Lends a connection for a statement or a transaction. */
  async connect(): Promise<PostgresPoolClient> {
    if (this.#closing)
      throw new Error(`the connection has ended: ${this.#listenerError?.message ?? 'it was closed'}`)
    const turn = this.#turn
    if (!turn) {
      const client = await this.#pool.connect()
      return this.#lend(client, () => client.release())
    }
    let release!: () => void
    this.#turn = new Promise((resolve) => {
      release = resolve
    })
    await turn
    return this.#lend(this.listener, release)
  }

  end(): Promise<void> {
    return this.close()
  }

  /** Calls that come later reject. */
  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  #lend(client: ClientBase, release: () => void): PostgresPoolClient {
    const own = client as unknown as PostgresClient
    this.#lent.add(own)
    const query = (text: string, values: unknown[]) => runBorrowed(own, () => client.query(text, values))
    return {
      query: query as unknown as PostgresPoolClient['query'],
      release: () => {
        this.#lent.delete(own)
        release()
      },
    }
  }

  async #close(): Promise<void> {
    const listenerEnded = Promise.resolve(this.#turn).then(() => this.listener.end())
    await Promise.race([Promise.allSettled([this.#pool.end(), listenerEnded]), pauseMs(CLOSE_MS)])
    await Promise.race([Promise.all([...this.#lent].map(cancelStatement)), pauseMs(CLOSE_MS)])
    for (const socket of this.#sockets) socket.destroy()
  }

  #socket(): Socket {
    const socket = new Socket()
    this.#sockets.add(socket)
    socket.once('close', () => this.#sockets.delete(socket))
    return socket
  }
}

async function prepare(
  client: ClientBase,
): Promise<{ readonly start: string; readonly most: number | null }> {
  return (await client.query(PREPARE)).rows[0]
}
