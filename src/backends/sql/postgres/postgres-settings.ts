import { readFileSync } from 'node:fs'
import type { ConnectionOptions } from 'node:tls'
import type { PoolConfig } from 'pg'
import { ConfigError } from '../../../base/model/errors.js'
import { checkParameters, parseBackendUrl, protectionOf } from '../../backend-url.js'
import type { SqlPlace } from '../settings.js'

const WHAT = 'PostgresBackend'
/** Parameters that `pg` reads from the URL. */
const OF_DRIVER = [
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
  'sslnegotiation',
]
const TLS_FILES = { sslrootcert: 'ca', sslcert: 'cert', sslkey: 'key' } as const
/** Parameters that are read here. `pg` ignores some of them, and for the others it discards `options.ssl`. */
const OWN = [
  ...Object.keys(TLS_FILES),
  'ssl',
  'sslmode',
  'uselibpqcompat',
  'channel_binding',
  'connect_timeout',
  'currentSchema',
  'schema',
]
const TLS_OFF = ['disable', 'false', '0']
const TLS_ON = ['true', '1', 'allow', 'prefer', 'require', 'verify-ca', 'verify-full', 'no-verify']

export interface PostgresSettings {
  readonly config: PoolConfig & { readonly connectionString: string }
  /** The schema that the URL names for the tables. */
  readonly schema: string | undefined
  readonly warnings: readonly string[]
}

/** Combines the URL, the password and the driver's options. @throws ConfigError */
export function postgresSettings({ driver, password, url: text }: SqlPlace): PostgresSettings {
  const url = parseBackendUrl(text, ['postgres:', 'postgresql:', 'pg:', 'socket:'], WHAT)
  const known = [...OF_DRIVER, ...OWN, ...(url.protocol === 'socket:' ? ['db', 'encoding'] : [])]
  const given = new URLSearchParams(url.searchParams)
  const warnings: string[] = []
  const ssl = tlsOf(given, driver.ssl, warnings)
  warnings.push(...checkParameters(url, WHAT, known, protectionOf(ssl ?? driver.ssl)))
  for (const name of OWN) url.searchParams.delete(name)
  // A URL without a host has no other place for it.
  if (password !== undefined) url.searchParams.set('password', password)
  // With this parameter in the URL, `pg` would discard the TLS options again.
  const negotiation = given.get('sslnegotiation')
  url.searchParams.delete('sslnegotiation')
  const binding = given.get('channel_binding') ?? 'disable'
  if (binding === 'require')
    warnings.push(
      'channel_binding=require: the driver uses channel binding if the server offers it, but cannot insist. It does not turn TLS on, which takes sslmode',
    )
  const seconds = Number(given.get('connect_timeout') ?? 0)
  if (!(seconds >= 0)) warnings.push('connect_timeout has no effect: give a number of seconds')
  const config = {
    ...driver,
    ...(ssl !== undefined && { ssl }),
    ...(negotiation !== null && { sslnegotiation: negotiation as 'direct' }),
    ...(binding !== 'disable' && { enableChannelBinding: true }),
    ...(seconds > 0 && { connectionTimeoutMillis: seconds * 1_000 }),
    connectionString: url.href,
  }
  return { config, schema: given.get('currentSchema') ?? given.get('schema') ?? undefined, warnings }
}

/**
 * The TLS options if the URL says anything about TLS. As in `pg`, every mode verifies the certificate and its name,
 * unless it is 'no-verify' or `uselibpqcompat` asks for the weaker meanings of libpq.
 */
function tlsOf(
  given: URLSearchParams,
  ofOptions: unknown,
  warnings: string[],
): ConnectionOptions | false | undefined {
  const files = Object.entries(TLS_FILES).filter(([name]) => given.has(name))
  const isImplied = files.length > 0 || given.get('sslnegotiation') === 'direct'
  const mode = given.get('sslmode') ?? given.get('ssl') ?? (isImplied ? 'true' : undefined)
  if (mode === undefined) return undefined
  if (TLS_OFF.includes(mode)) {
    if (!ofOptions) return false
    throw new ConfigError(`${WHAT}: the URL turns TLS off, and options.ssl turns it on: remove one of them`)
  }
  if (!TLS_ON.includes(mode))
    warnings.push(
      'the TLS mode in the URL is unknown, so TLS is used: give disable, require, verify-ca, verify-full or no-verify',
    )
  const tls: ConnectionOptions = { ...(typeof ofOptions === 'object' && ofOptions) }
  // `pg` hides the key of options that it has used, by making it non-enumerable.
  const key = (ofOptions as ConnectionOptions | undefined)?.key
  if (key !== undefined) tls.key = key
  for (const [name, option] of files) {
    const path = given.get(name)!
    if (name !== 'sslrootcert' || path !== 'system') tls[option] = readFile(name, path)
  }
  if (mode === 'no-verify') return { ...tls, rejectUnauthorized: false }
  if (mode === 'verify-full' || !TLS_ON.includes(mode)) return { ...tls, rejectUnauthorized: true }
  if (given.get('uselibpqcompat') !== 'true' || !given.has('sslmode')) return tls
  if (tls.ca) return { ...tls, checkServerIdentity: () => undefined }
  return mode === 'verify-ca' ? tls : { rejectUnauthorized: false, ...tls }
}

function readFile(name: string, path: string): string {
  try {
    return readFileSync(path, 'utf8')
  } catch (error) {
    throw new ConfigError(`${WHAT}: ${name}: ${(error as Error).message}`)
  }
}
