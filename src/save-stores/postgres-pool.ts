import type { EventEmitter } from 'node:events'
import {
  cancelStatement,
  isRunningStatement,
  type PostgresClient,
  runBorrowed,
  runConfirmed,
} from '../platform/postgres-client.js'
import { Borrower, type Loan, type PoolDriver } from './borrower.js'

export const READ_ONLY_TRANSACTION = '25006'
/** How `CREATE TABLE IF NOT EXISTS` fails when another server commits the same table meanwhile. */
export const CREATED_BY_ANOTHER: ReadonlySet<unknown> = new Set(['23505', '42P07', '42710'])
/** Bypasses the type parsers that the game has installed. */
export const AS_TEXT = { getTypeParser: () => String }

/**
 * Makes this one commit durable on a connection that commits asynchronously, and keeps any stronger setting. It also
 * lets the warning through that is the only sign of a commit which no standby has confirmed.
 */
export const DURABLY = `RETURNING set_config('client_min_messages', 'warning', true), CASE current_setting('synchronous_commit')
  WHEN 'off' THEN set_config('synchronous_commit', 'on', true) END`

/** What `postgresSaves` needs of a `Pool` of the package `pg`. */
export interface PostgresSavesPool {
  /** Runs one statement in a transaction of its own. */
  query(statement: { text: string; values: unknown[] }): Promise<{ rows: unknown[] }>
}

interface Client extends PostgresSavesPool, PostgresClient {
  readonly _connecting?: boolean
  release(destroy?: boolean): void
}

interface Pool extends PostgresSavesPool, EventEmitter {
  /** No public member leads to a client that is still connecting. */
  readonly _clients?: readonly Client[]
  readonly options?: { readonly max?: number }
  readonly idleCount: number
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
    const connection: PostgresSavesPool = isClient(pool)
      ? { query: (statement) => runConfirmed(pool, () => pool.query(statement)) }
      : pool
    const loan = { connection, identity: pool, ping: async () => true, release: keep, discard: keep }
    return { borrow: async () => loan, onConnect: undefined, connecting: () => [], isReadOnly }
  }
  return {
    size: pool.options?.max,
    borrow: async () => loanOf(await pool.connect()),
    idle: () => pool.idleCount,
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

export function isClient(pool: PostgresSavesPool): pool is Client {
  return 'processID' in pool && 'on' in pool
}

function loanOf(client: Client): Loan<PostgresSavesPool> {
  // A borrowed client that loses its connection fails its statement, and would also end the process without a listener.
  const ignore = () => undefined
  client.on('error', ignore)
  let isDiscarded = false
  const close = () => {
    client.release(true)
    client.connection?.stream.destroy()
  }
  return {
    connection: {
      async query(statement) {
        if (isDiscarded) throw new Error('the call was given up')
        return runBorrowed(client, () => client.query(statement))
      },
    },
    identity: client,
    ping: () => client.query({ text: 'SELECT 1', values: [] }),
    release() {
      client.off('error', ignore)
      client.release()
    },
    discard() {
      isDiscarded = true
      if (isRunningStatement(client)) void cancelStatement(client).finally(close)
      else close()
    },
  }
}
