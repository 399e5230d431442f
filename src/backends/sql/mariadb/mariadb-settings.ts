import { connect, isIP } from 'node:net'
import type { PoolOptions, SslOptions } from 'mysql2'
import { requireNoIgnoredPlace, requireWholeName } from '../../../base/model/database-url/ignored-parts.js'
import {
  isAboutMariadbTls,
  MARIADB_SCHEMES,
  type MariadbTls,
  mariadbTlsOf,
} from '../../../base/model/database-url/mariadb-url.js'
import { parametersOf } from '../../../base/model/database-url/parameters.js'
import { decoded, hostOf, readDatabaseUrl } from '../../../base/model/database-url/read-url.js'
import { checkParameters, protectionOf } from '../../url-parameters.js'
import type { SqlPlace } from '../settings.js'
import { readTlsFiles } from '../tls-files.js'

const WHAT = 'MariaBackend'
const DEFAULT_PORT = 3306
/** Options of `mysql2` that a URL may give. */
const TEXTS = ['host', 'user', 'password', 'database', 'socketPath', 'localAddress', 'flags']
const VALUES = [
  'port',
  'compress',
  'connectTimeout',
  'connectionLimit',
  'maxIdle',
  'idleTimeout',
  'enableKeepAlive',
  'keepAliveInitialDelay',
  'enableCleartextPlugin',
  'allowPublicKeyRetrieval',
]

export interface MariaSettings {
  readonly config: PoolOptions
  /** Whether a server that offers no TLS is used in clear text. */
  readonly isTlsOptional: boolean
  readonly warnings: readonly string[]
}

/** Combines the URL, the password and the driver's options, each of which overrides those before. @throws ConfigError */
export function mariaSettings({ driver, password, url: text }: SqlPlace): MariaSettings {
  const isPlacedElsewhere = Boolean(driver.host || driver.socketPath || driver.stream)
  const hasTlsElsewhere = Boolean(driver.ssl)
  const url = readDatabaseUrl(text, {
    what: WHAT,
    schemes: MARIADB_SCHEMES,
    isPlacedElsewhere,
    hasTlsElsewhere,
  })
  const aboutTls = parametersOf(text).filter(isAboutMariadbTls)
  const known = [...TEXTS, ...VALUES, ...aboutTls.map(({ name }) => name)]
  requireNoIgnoredPlace(text, url, WHAT, known)
  requireWholeName(url, WHAT)
  const given = url.searchParams
  const config: PoolOptions = {
    host: decoded(hostOf(url)) || 'localhost',
    port: Number(url.port || DEFAULT_PORT),
    user: decoded(url.username),
    password: decoded(url.password),
    database: decoded(url.pathname.slice(1)),
    ...Object.fromEntries([...given].filter(([name]) => TEXTS.includes(name))),
    ...Object.fromEntries(
      [...given].filter(([name]) => VALUES.includes(name)).map(([name, value]) => [name, parsed(value)]),
    ),
    ...(password !== undefined && { password }),
    ...Object.fromEntries(Object.entries(driver).filter(([, value]) => value !== undefined)),
  }
  const tls = mariadbTlsOf(text)
  const isTlsOptional = tls.ofBackend === 'if-offered' && !driver.ssl
  const ssl = isTlsOptional ? { rejectUnauthorized: false } : tlsOptionsOf(tls, driver.ssl)
  const warnings = [
    ...warningsAbout(tls, ssl, given),
    ...checkParameters(url, WHAT, known, protectionOf(ssl)),
  ]
  if (ssl === undefined) return { config, isTlsOptional, warnings }
  return {
    config: { ...(typeof ssl === 'object' && dialling(config)), ...config, ssl },
    isTlsOptional,
    warnings,
  }
}

/** `mysql2` checks the name in a certificate only on request. A text names one of its profiles of authorities. */
function tlsOptionsOf(
  { files, mode = 'off', ofBackend, ofDriver }: MariadbTls,
  ofOptions: unknown,
): SslOptions | string | undefined {
  if (mode === 'off' && !ofOptions) return undefined
  const profile = [ofDriver, ofOptions].findLast((each) => typeof each === 'string')
  if (profile !== undefined) return profile
  return {
    verifyIdentity: ofBackend !== 'authority',
    ...readTlsFiles(files, WHAT),
    ...(ofDriver as SslOptions | undefined),
    rejectUnauthorized: ofBackend !== 'nothing',
    ...(ofOptions as SslOptions | undefined),
  }
}

function warningsAbout({ mode }: MariadbTls, ssl: unknown, given: URLSearchParams): string[] {
  if (typeof ssl === 'string')
    return [
      `with the TLS profile ${ssl}, the name in the certificate is not checked: give options.ssl.ca instead`,
    ]
  if (ssl) return mode === 'off' ? ['the URL turns TLS off, but options.ssl turns it on, so TLS is used'] : []
  const asksForCheck =
    given.get('verifyServerCertificate') === 'true' || given.get('trustServerCertificate') === 'false'
  return asksForCheck
    ? ['the URL asks for a check of the certificate, but TLS is not turned on: add ssl=true']
    : []
}

/**
 * For a server that it dials by address, `mysql2` would have Node compare the certificate with the name 'localhost'.
 * Node prefers the name that the socket remembers, which it sets only for hosts that it looks up.
 */
export function dialling({
  host = '',
  localAddress,
  port = DEFAULT_PORT,
  socketPath,
}: PoolOptions): PoolOptions {
  if (socketPath || !isIP(host)) return {}
  const options = {
    host,
    port: Number(port),
    noDelay: true,
    keepAlive: true,
    ...(localAddress && { localAddress }),
  }
  return { stream: () => Object.assign(connect(options), { _host: host }) }
}

function parsed(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return text
  }
}
