import type { ConnectionOptions } from 'node:tls'
import type { PoolConfig } from 'pg'
import { requireNoIgnoredPlace, requireWholeName } from '../../../base/model/database-url/ignored-parts.js'
import { parametersOf } from '../../../base/model/database-url/parameters.js'
import {
  checkOf,
  isAboutPostgresTls,
  POSTGRES_SCHEMES,
  type PostgresTls,
  postgresTlsOf,
} from '../../../base/model/database-url/postgres-url.js'
import { readDatabaseUrl } from '../../../base/model/database-url/read-url.js'
import { READ_BY_PG, textForPg } from '../../../base/model/database-url/text-for-pg.js'
import { ConfigError } from '../../../base/model/errors.js'
import { checkParameters, protectionOf } from '../../url-parameters.js'
import type { SqlPlace } from '../settings.js'
import { readTlsFiles } from '../tls-files.js'

const WHAT = 'PostgresBackend'
/** Parameters that are read here, beside those about TLS. `pg` ignores some of these, and for the others it discards `options.ssl`. */
const OWN = ['sslnegotiation', 'connect_timeout', 'currentSchema', 'schema']

export interface PostgresSettings {
  readonly config: PoolConfig & { readonly connectionString: string }
  /** The schema that the URL names for the tables. */
  readonly schema: string | undefined
  readonly warnings: readonly string[]
}

/** Combines the URL, the password and the driver's options. @throws ConfigError */
export function postgresSettings({ driver, password, url: text }: SqlPlace): PostgresSettings {
  const schemes = [...POSTGRES_SCHEMES, 'pg:', 'socket:']
  const url = readDatabaseUrl(text, { what: WHAT, schemes, hasTlsElsewhere: Boolean(driver.ssl) })
  const aboutTls = parametersOf(text).filter(isAboutPostgresTls)
  const own = [...OWN, ...aboutTls.map(({ name }) => name)]
  const known = [...READ_BY_PG, ...own, ...(url.protocol === 'socket:' ? ['db', 'encoding'] : [])]
  requireNoIgnoredPlace(text, url, WHAT, known)
  requireWholeName(url, WHAT)
  const given = new URLSearchParams(url.searchParams)
  const tls = postgresTlsOf(text)
  const ssl = tlsOptionsOf(tls, driver.ssl)
  const warnings = checkParameters(url, WHAT, known, protectionOf(ssl ?? driver.ssl))
  for (const name of own) url.searchParams.delete(name)
  // A URL without a host has no other place for it.
  if (password !== undefined) url.searchParams.set('password', password)
  const negotiation = given.get('sslnegotiation')
  if (given.get('channel_binding') === 'require')
    warnings.push(
      'channel_binding=require: the driver uses channel binding if the server offers it, but cannot insist',
    )
  const seconds = Number(given.get('connect_timeout') ?? 0)
  if (!(seconds >= 0)) warnings.push('connect_timeout has no effect: give a number of seconds')
  const config = {
    ...driver,
    ...(ssl !== undefined && { ssl }),
    ...(negotiation !== null && { sslnegotiation: negotiation as 'direct' }),
    ...(tls.bindsChannel && { enableChannelBinding: true }),
    ...(seconds > 0 && { connectionTimeoutMillis: seconds * 1_000 }),
    connectionString: textForPg(url, WHAT),
  }
  return { config, schema: given.get('currentSchema') ?? given.get('schema') ?? undefined, warnings }
}

/** The TLS options if the URL says anything about TLS. @throws ConfigError */
function tlsOptionsOf(tls: PostgresTls, ofOptions: unknown): ConnectionOptions | false | undefined {
  if (tls.mode === undefined) return undefined
  if (tls.mode === 'off') {
    if (!ofOptions) return false
    throw new ConfigError(`${WHAT}: the URL turns TLS off, and options.ssl turns it on: remove one of them`)
  }
  // `pg` hides the key of options that it has used, by making it non-enumerable.
  const key = (ofOptions as ConnectionOptions | undefined)?.key
  const options: ConnectionOptions = {
    ...(typeof ofOptions === 'object' && ofOptions),
    ...(key !== undefined && { key }),
    ...readTlsFiles(tls.files, WHAT),
  }
  if (tls.mode === 'unverified') return { ...options, rejectUnauthorized: false }
  if (tls.mode === 'verify-full') return { ...options, rejectUnauthorized: true }
  const check = checkOf(tls, Boolean(options.ca))
  if (check === 'authority') return { ...options, checkServerIdentity: () => undefined }
  return check === 'name' ? options : { rejectUnauthorized: false, ...options }
}
