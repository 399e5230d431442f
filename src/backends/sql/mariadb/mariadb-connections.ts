import type { MysqlPool, MysqlPoolConnection } from 'kysely'
import { createPool, type Pool, type PoolConnection, type PoolOptions, type RowDataPacket } from 'mysql2'
import { pauseMs } from '../../real-time.js'
import { FEW_CONNECTIONS } from '../settings.js'
import { fallBackToClearText } from './optional-tls.js'

const MAX_CONNECTIONS = 4
/** Shorter than the node's timeout for opening a session. */
const TIMEOUT_MS = 9_000
/** How long connections may take to end by themselves. */
const CLOSE_MS = 500
/** A server that freezes in a transaction blocks others for so many seconds. */
const IDLE_SECONDS = 5

/** Every variable that the statements rely on, since a shared server may have any defaults. */
const SETTINGS = [
  `set names utf8mb4, session autocommit = 1, completion_type = 'NO_CHAIN', time_zone = '+00:00',
    sql_mode = 'STRICT_ALL_TABLES,NO_ENGINE_SUBSTITUTION', sql_safe_updates = 0, sql_auto_is_null = 0,
    sql_select_limit = 18446744073709551615, max_join_size = 18446744073709551615,
    max_statement_time = ${TIMEOUT_MS / 1_000}, wait_timeout = 28800, innodb_lock_wait_timeout = ${IDLE_SECONDS},
    idle_transaction_timeout = ${IDLE_SECONDS}, idle_readonly_transaction_timeout = 0, idle_write_transaction_timeout = 0`,
  'set session transaction isolation level read committed',
]
/** A node of Galera otherwise answers reads before it has applied what was committed on another one. */
const GALERA_SETTING = 'set session wsrep_sync_wait = 7'
const FACTS = `select unix_timestamp() - variable_value as started, @@max_user_connections as most,
    (select variable_value from information_schema.global_variables where variable_name = 'WSREP_ON') as galera
  from information_schema.global_status where variable_name = 'UPTIME'`

/** The connections of one session. If one of them cannot be prepared, all end. */
export class MariaConnections implements MysqlPool {
  readonly #pool: Pool
  readonly #isSizeGiven: boolean
  /**
   * Tracked so that they can be destroyed, since a frozen server never closes a connection. There are at most
   * `MAX_CONNECTIONS`, each removed when it has ended.
   */
  readonly #open = new Set<PoolConnection>()
  readonly #prepared = new WeakSet<PoolConnection>()
  /** When the database server started, as the first connection found it. */
  #started: unknown
  #failure: Error | undefined
  #closing: Promise<void> | undefined

  constructor(options: PoolOptions, isTlsOptional = false) {
    this.#isSizeGiven = options.connectionLimit !== undefined
    this.#pool = createPool({
      connectionLimit: MAX_CONNECTIONS,
      connectTimeout: TIMEOUT_MS,
      enableKeepAlive: true,
      ...options,
      charset: 'utf8mb4',
      supportBigNumbers: true,
    })
    if (isTlsOptional) fallBackToClearText(this.#pool)
    this.#pool.on('connection', (connection) => {
      this.#open.add(connection)
      // A connection that breaks shows in the next call.
      connection.on('error', () => this.#open.delete(connection))
      connection.on('end', () => this.#open.delete(connection))
    })
  }

  /** Lends a connection for a statement or a transaction. */
  getConnection(lent: (error: unknown, connection: MysqlPoolConnection) => void): void {
    this.#pool.getConnection((error, connection) => {
      const end = (failure: unknown) => lent(failure, connection as unknown as MysqlPoolConnection)
      if (error || this.#prepared.has(connection)) return end(error && (this.#failure ?? error))
      this.#prepare(connection).then(
        () => end(undefined),
        (failure: Error) => {
          // The poller hides its errors, so the whole session has to end for the node to notice.
          this.#failure ??= failure
          connection.destroy()
          void this.close()
          end(failure)
        },
      )
    })
  }

  end(ended: (error: unknown) => void): void {
    void this.close().then(ended)
  }

  /** Calls that come later reject. */
  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  async #prepare(connection: PoolConnection): Promise<void> {
    const asking = connection.promise()
    const [version] = (await asking.query<RowDataPacket[]>('select version() as text'))[0]
    // The engine refuses another kind of server with a better message than these statements would get.
    if (!/mariadb/i.test(version!.text)) return
    for (const setting of SETTINGS) await asking.query(setting)
    const [facts] = (await asking.query<RowDataPacket[]>(FACTS))[0]
    const { galera, most, started } = facts!
    this.#started ??= started
    // A restarted database may have lost writes that this session has seen.
    if (started !== this.#started) throw new Error('the database has restarted')
    if (galera === 'ON') await asking.query(GALERA_SETTING)
    if (most > 0 && most < FEW_CONNECTIONS && !this.#isSizeGiven) this.#pool.config.connectionLimit = 1
    this.#prepared.add(connection)
  }

  async #close(): Promise<void> {
    const ended = new Promise<void>((resolve) => this.#pool.end(() => resolve()))
    await Promise.race([ended, pauseMs(CLOSE_MS)])
    for (const connection of this.#open) connection.destroy()
    this.#open.clear()
  }
}
