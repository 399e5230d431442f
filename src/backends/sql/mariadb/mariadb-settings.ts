import { connect, isIP } from 'node:net'
import type { PoolOptions, SslOptions } from 'mysql2'
import { driverNotationOf } from '../../../base/model/database-url/mariadb-url.js'
import { isOn, type TlsMode, tlsModeOf } from '../../../base/model/database-url/tls-modes.js'
import { ConfigError } from '../../../base/model/errors.js'
import { checkParameters, decoded, hostOf, isOff, parseBackendUrl, protectionOf } from '../../backend-url.js'
import type { SqlPlace } from '../settings.js'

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
/** How JDBC drivers and other clients ask for TLS. */
const TLS_SWITCHES = ['ssl', 'useSSL', 'useSsl', 'requireSSL']
const TLS_MODES = ['sslMode', 'sslmode', 'ssl-mode', 'ssl_mode']
const TLS_CHECKS = ['verifyServerCertificate', 'trustServerCertificate', 'disableSslHostnameVerification']
/** What each mode changes in the default, which is to verify the certificate and its name. False: no TLS. */
const MODES: Readonly<Record<TlsMode, SslOptions | false>> = {
  off: false,
  preferred: {},
  unverified: { rejectUnauthorized: false },
  required: {},
  'verify-ca': { verifyIdentity: false },
  'verify-full': {},
}

export interface MariaSettings {
  readonly config: PoolOptions
  readonly warnings: readonly string[]
}

/** Combines the URL, the password and the driver's options, each of which overrides those before. @throws ConfigError */
export function mariaSettings({ driver, password, url: text }: SqlPlace): MariaSettings {
  const url = parseBackendUrl(text, ['mariadb:', 'mysql:'], WHAT)
  const known = [...TEXTS, ...VALUES, ...TLS_SWITCHES, ...TLS_MODES, ...TLS_CHECKS]
  const warnings: string[] = []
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
  const ssl = tlsOf(given, driver.ssl, warnings)
  warnings.push(...checkParameters(url, WHAT, known, protectionOf(ssl)))
  if (ssl === undefined) return { config, warnings }
  return { config: { ...(typeof ssl === 'object' && dialling(config)), ...config, ssl }, warnings }
}

/**
 * A backend verifies the certificate and its name unless the URL waives that. Saves verify only what their URL demands, so
 * their reader, `mariadbTlsOf`, would weaken `useSSL=true` here.
 *
 * `mysql2` checks the name in a certificate only on request. A text names one of its profiles of authorities.
 */
function tlsOf(
  given: URLSearchParams,
  ofOptions: unknown,
  warnings: string[],
): SslOptions | string | undefined {
  const wishes = [...given].flatMap(([name, value]) => {
    if (TLS_SWITCHES.includes(name))
      return name === 'requireSSL' && value === 'false' ? [] : [switchOf(name, value)]
    if (!TLS_MODES.includes(name)) return []
    // Unlike MySQL's PREFERRED, these words of libpq leave TLS off.
    if (/^(allow|prefer)$/i.test(value)) return [false]
    const mode = tlsModeOf(value)
    if (mode !== undefined) return [MODES[mode]]
    throw new ConfigError(`${WHAT}: ${name}: disable, trust, verify-ca or verify-full expected`)
  })
  const wanted = [...wishes, ofOptions].filter(Boolean)
  if (wanted.length === 0) {
    if (given.get('verifyServerCertificate') === 'true' || given.get('trustServerCertificate') === 'false')
      warnings.push('the URL asks for a check of the certificate, but TLS is not turned on: add ssl=true')
    return undefined
  }
  if (wishes.includes(false))
    warnings.push('the URL turns TLS off, but another setting turns it on, so TLS is used')
  const profile = wanted.findLast((each) => typeof each === 'string')
  if (profile !== undefined) {
    warnings.push(
      `with the TLS profile ${profile}, the name in the certificate is not checked: give options.ssl.ca instead`,
    )
    return profile
  }
  const isTrusting =
    given.get('verifyServerCertificate') === 'false' || given.get('trustServerCertificate') === 'true'
  return Object.assign(
    {
      verifyIdentity: given.get('disableSslHostnameVerification') !== 'true',
      rejectUnauthorized: !isTrusting,
    },
    ...wanted,
  )
}

function switchOf(name: string, text: string): unknown {
  if (isOff(text) || text === 'null') return false
  const wish = isOn(text) || driverNotationOf({ name, value: text })
  if (wish) return wish
  throw new ConfigError(`${WHAT}: ${name}: true or false expected`)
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
