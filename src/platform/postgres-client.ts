/** Cancels statements on a client of the package `pg`, and notices when a cancel has weakened a commit. */
import type { EventEmitter } from 'node:events'
import { setTimeout as delay } from 'node:timers/promises'

/** A cancel has no effect if it arrives before its statement, so it is sent twice. */
const CANCEL_ATTEMPTS = 2
const CANCEL_LIMIT_MS = 1_000
/** A request that is late is still of use to a server that is reached directly. */
const REQUEST_LIMIT_MS = 5_000
/** The routine of the server that waits for standbys. Unlike the text of its warning, this name is never translated. */
const STANDBY_WAIT = 'SyncRepWaitForLSN'

interface Socket {
  readonly destroyed: boolean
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

/** Members of a client that the types of pg leave out. */
export interface PostgresClient extends EventEmitter {
  readonly host: string
  readonly port: number
  readonly processID: number
  readonly secretKey: number
  readonly readyForQuery?: boolean
  readonly connection?: Wire
  end(): Promise<void>
}

export class UnconfirmedCommitError extends Error {
  constructor() {
    super(
      'the wait for a synchronous standby was cancelled, so a failover can lose this write; check the standbys',
    )
  }
}

/** How many commits of each client its standbys have not confirmed. */
const UNCONFIRMED = new WeakMap<EventEmitter, number>()

/**
 * Runs a statement, and rejects if the synchronous standbys have not confirmed its commit. PostgreSQL answers a commit
 * whose wait for them is cancelled with success and a warning, although a failover would lose it.
 */
export async function runConfirmed<Result>(
  client: EventEmitter,
  run: () => Promise<Result>,
): Promise<Result> {
  if (!UNCONFIRMED.has(client)) {
    UNCONFIRMED.set(client, 0)
    client.on('notice', ({ routine }: { routine?: string }) => {
      if (routine === STANDBY_WAIT) UNCONFIRMED.set(client, UNCONFIRMED.get(client)! + 1)
    })
  }
  const before = UNCONFIRMED.get(client)
  const result = await run()
  if (UNCONFIRMED.get(client) === before) return result
  throw new UnconfirmedCommitError()
}

/** As `runConfirmed`, on a client that nobody else uses meanwhile, and whose statement may therefore be cancelled. */
export async function runBorrowed<Result>(
  client: PostgresClient,
  run: () => Promise<Result>,
): Promise<Result> {
  try {
    return await runConfirmed(client, run)
  } catch (error) {
    // An error that is not the server's, such as that of `query_timeout`, leaves the statement running.
    if ((error as { severity?: string })?.severity === undefined && isRunningStatement(client)) {
      await cancelStatement(client)
      // A cancel that is still on its way would hit the next borrower's statement. Pools drop a client that has ended.
      void client.end()
      client.connection?.stream.destroy()
    }
    throw error
  }
}

export function isRunningStatement(client: PostgresClient): boolean {
  return client.readyForQuery === false && client.connection?.stream.destroyed === false
}

/**
 * Resolves once the client's statement has ended, or after two seconds. A server process that waits for a lock does not
 * notice that its client has gone, so merely closing the connection would leave that process behind. The connection
 * must stay open meanwhile, because PgBouncer passes on no cancel for a client that has left.
 */
export async function cancelStatement(client: PostgresClient): Promise<void> {
  for (let attempt = 0; attempt < CANCEL_ATTEMPTS && isRunningStatement(client); attempt++)
    await cancelOnce(client, client.connection!)
}

/** Also waits until the server has hung up on the request, for a second at most. */
async function cancelOnce({ host, port, processID, secretKey }: PostgresClient, own: Wire): Promise<void> {
  const wire = new (own.constructor as new () => Wire)()
  wire.on('error', () => undefined)
  wire.once('connect', () => wire.cancel(processID, secretKey))
  const listening = new AbortController()
  const heard = (from: Wire, event: string) =>
    new Promise<void>((resolve) => {
      from.once(event, resolve)
      listening.signal.addEventListener('abort', () => from.off(event, resolve))
    })
  const ended = Promise.all([
    heard(wire, 'end'),
    Promise.race([heard(own, 'readyForQuery'), heard(own, 'end')]),
  ])
  if (host.startsWith('/')) wire.connect(`${host}/.s.PGSQL.${port}`)
  else wire.connect(port, host)
  wire.stream.setTimeout(REQUEST_LIMIT_MS, () => wire.stream.destroy())
  wire.stream.unref()
  await Promise.race([ended, delay(CANCEL_LIMIT_MS, undefined, { signal: listening.signal })])
  listening.abort()
}
