import { ConfigError } from '../errors.js'
import { decoded } from './read-url.js'

/** The parameters that `pg` reads from a URL, apart from those about TLS. */
export const READ_BY_PG = [
  'host',
  'port',
  'user',
  'password',
  'options',
  'application_name',
  'fallback_application_name',
  'client_encoding',
  'statement_timeout',
  'lock_timeout',
  'idle_in_transaction_session_timeout',
  'query_timeout',
]

/**
 * Writes a URL so that `pg` reads each part as it is meant. One space or bare % anywhere makes that driver encode the whole
 * text again, the escapes of the password included. In the path it leaves the escapes of reserved characters undecoded.
 * @throws ConfigError
 */
export function textForPg(given: URL, what: string): string {
  const url = new URL(given)
  const path = decoded(url.pathname)
  if (/[#?]/.test(path))
    throw new ConfigError(
      `${what}: the driver cannot read a # or ? in the name of a database. Rename it, or leave it out of the URL and set PGDATABASE`,
    )
  url.pathname = encodeURI(path)
  url.search = url.searchParams.toString()
  url.hash = ''
  return url.href
}
