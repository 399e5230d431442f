import type { EventEmitter } from 'node:events'
import { Borrower, type Loan, type PoolDriver } from './borrower.js'

export const READ_ONLY_TRANSACTION = '25006'
const CANCEL_LIMIT_MS = 5_000

/** What `postgresSaves` needs of a `Pool` of the package `pg`. */
export interface PostgresSavesPool {
  /** Runs one statement in a transaction of its own. */
  query(statement: { text: string; values: unknown[] }): Promise<{ rows: unknown[] }>
}

interface Socket {
  destroy(error?: Error): void
  setTimeout(ms: number, listener: () => void): void
  unref(): void
}

/** The connection of pg's JavaScript client. The native client has none. */
interface Wire extends EventEmitter {
  readonly stream: Socket
  connect(portOrPath: number | string, host?: string): void
  cancel(processId: number, secretKey: number): void
}

interface Client extends PostgresSavesPool, EventEmitter {
  readonly host: string
  readonly port: number
  readonly processID: number
  readonly secretKey: number
  readonly readyForQuery?: boolean
  readonly connection?: Wire
  readonly _connecting?: boolean
  release(destroy?: boolean): void
}

interface Pool extends PostgresSavesPool, EventEmitter {
  /** No public member leads to a client that is still connecting. */
  readonly _clients?: readonly Client[]
  connect(): Promise<Client>
}

/** Stores that share a pool share what is known about its connections, and add one listener to it. */
const BORROWERS = new WeakMap<PostgresSavesPool, Borrower<PostgresSavesPool>>()

export function borrowerOf(pool: PostgresSavesPool): Borrower<PostgresSavesPool> {
  const borrower = BORROWERS.get(pool) ?? new Borrower(driverOf(pool))
  BORROWERS.set(pool, borrower)
  return borrower
}

function driverOf(pool: PostgresSavesPool): PoolDriver<PostgresSavesPool> {
  const isReadOnly = (error: unknown) => (error as { code?: string })?.code === READ_ONLY_TRANSACTION
  if (!isPool(pool)) {
    // A single client, or a game's wrapper around its pool, has no connection that the store may close.
    const keep = () => undefined
    const loan = { connection: pool, identity: pool, ping: async () => true, release: keep, discard: keep }
    return { borrow: async () => loan, onConnect: undefined, connecting: () => [], isReadOnly }
  }
  return {
    borrow: async () => loanOf(await pool.connect()),
    onConnect: (listener) => pool.on('connect', listener),
    connecting: () =>
      (pool._clients ?? []).flatMap(({ _connecting, connection }) =>
        _connecting && connection ? [connection.stream] : [],
      ),
    isReadOnly,
  }
}

function isPool(pool: PostgresSavesPool): pool is Pool {
  return 'totalCount' in pool && 'connect' in pool && 'on' in pool
}

function loanOf(client: Client): Loan<PostgresSavesPool> {
  // A borrowed client that loses its connection fails its statement, and would also end the process without a listener.
  const ignore = () => undefined
  client.on('error', ignore)
  return {
    connection: client,
    identity: client,
    ping: () => client.query({ text: 'SELECT 1', values: [] }),
    release() {
      client.off('error', ignore)
      client.release()
    },
    discard() {
      if (client.readyForQuery === false) cancelStatement(client)
      client.release(true)
      client.connection?.stream.destroy()
    },
  }
}

/**
 * A server process that waits for a lock does not notice that its client has gone. Without this request, each call that
 * is given up during a long lock would leave one behind, until the database had no connections left.
 */
function cancelStatement({ connection, host, port, processID, secretKey }: Client): void {
  if (!connection) return
  const wire = new (connection.constructor as new () => Wire)()
  wire.on('error', () => undefined)
  wire.once('connect', () => wire.cancel(processID, secretKey))
  if (host.startsWith('/')) wire.connect(`${host}/.s.PGSQL.${port}`)
  else wire.connect(port, host)
  wire.stream.setTimeout(CANCEL_LIMIT_MS, () => wire.stream.destroy())
  wire.stream.unref()
}
