import { createPool, type Pool, type PoolConnection } from 'mysql2'
import { pauseMs } from '../pause.js'

const MAX_CONNECTIONS = 4
/** Shorter than the node's timeout for opening a session. */
const TIMEOUT_MS = 9_000
/** How long connections may take to end by themselves. */
const CLOSE_MS = 500

/** The connections of one session. */
export class MariaConnections {
  readonly pool: Pool
  /** Tracked so that they can be destroyed, since a frozen server never closes a connection. */
  readonly #open = new Set<PoolConnection>()
  #closing: Promise<void> | undefined

  constructor(url: string, options: Readonly<Record<string, unknown>>) {
    this.pool = createPool({
      connectionLimit: MAX_CONNECTIONS,
      connectTimeout: TIMEOUT_MS,
      enableKeepAlive: true,
      ...options,
      supportBigNumbers: true,
      uri: url,
    })
    this.pool.on('connection', (connection) => {
      this.#open.add(connection)
      // A connection that breaks shows in the next call.
      connection.on('error', () => this.#open.delete(connection))
      connection.on('end', () => this.#open.delete(connection))
    })
  }

  /** Calls that come later reject. */
  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  async #close(): Promise<void> {
    const ended = new Promise<void>((resolve) => this.pool.end(() => resolve()))
    await Promise.race([ended, pauseMs(CLOSE_MS)])
    for (const connection of this.#open) connection.destroy()
    this.#open.clear()
  }
}
