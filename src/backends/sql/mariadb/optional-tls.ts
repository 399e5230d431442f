import type { Pool, PoolConnection, PoolOptions } from 'mysql2'

const NO_TLS: ReadonlySet<unknown> = new Set(['HANDSHAKE_NO_SSL_SUPPORT', 'HANDSHAKE_SSL_ERROR'])

/** The settings with which a pool opens its next connection, after the driver has resolved the URL and any profile. */
export function settingsOf(pool: Pick<Pool, 'config'>): PoolOptions {
  return (pool.config as { connectionConfig: PoolOptions }).connectionConfig
}

/** Retries without TLS if the server offers none. The driver has no such mode: it either insists on TLS or does not offer it. */
export function fallBackToClearText(pool: Pool, onFirstFallback?: () => void): void {
  const settings = settingsOf(pool)
  const connect = pool.getConnection.bind(pool)
  const ssl = settings.ssl!
  let connecting = 0
  let hasFallenBack = false
  pool.getConnection = (lent) => {
    connecting += 1
    const end = (error: NodeJS.ErrnoException | null, connection: PoolConnection) => {
      // TLS is restored only after all handshakes. One in clear text would take the setting for a secure link, and send
      // the password.
      if (--connecting === 0) settings.ssl = ssl
      lent(error, connection)
    }
    connect((error, connection) => {
      if (!NO_TLS.has(error?.code)) return end(error, connection)
      if (!hasFallenBack) onFirstFallback?.()
      hasFallenBack = true
      delete settings.ssl
      connect(end)
    })
  }
}
