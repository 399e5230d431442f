import { isIP } from 'node:net'
import type { ClusterOptions, RedisOptions } from 'ioredis'
import { requireNoIgnoredPlace } from '../../base/model/database-url/ignored-parts.js'
import { decoded, hostOf, readDatabaseUrl } from '../../base/model/database-url/read-url.js'
import { ConfigError } from '../../base/model/errors.js'
import { checkParameters, protectionOf } from '../url-parameters.js'

/** Options of ioredis: those of `Redis`, and some that only a cluster needs. */
export type RedisClientOptions = Omit<RedisOptions, 'replyMapping'> &
  Pick<ClusterOptions, 'dnsLookup' | 'natMap' | 'slotsRefreshTimeout'>

export interface RedisAddress {
  readonly host: string
  readonly port: number
}

/** Where a Redis is, and how to log in. */
export interface RedisPlace {
  /** Each address has the options of its URL and those that were given, except for the database. */
  readonly servers: readonly (RedisClientOptions & RedisAddress)[]
  readonly database: number
  /** Version 0.1 did not understand how the URL names the database, and used database 0. */
  readonly wasDatabaseIgnored: boolean
  /** The parts of the URLs that have no effect. */
  readonly warnings: readonly string[]
}

const WHAT = 'RedisBackend'
const DEFAULT_PORT = 6379

/** @throws ConfigError */
export function redisPlace(texts: readonly string[], given: RedisClientOptions): RedisPlace {
  const isPlacedElsewhere = Boolean(given.host || given.path || given.sentinels)
  const urls = (texts.length > 0 ? texts : ['']).map((text) => {
    const url = readDatabaseUrl(text, { what: WHAT, schemes: ['redis:', 'rediss:'], isPlacedElsewhere })
    requireNoIgnoredPlace(text, url, WHAT, ['db'])
    return url
  })
  if (new Set(urls.map(({ protocol }) => protocol)).size > 1)
    throw new ConfigError(`${WHAT}: some URLs ask for TLS and others do not: begin all with rediss://`)
  const { db, ...options } = given
  const servers = urls.map((url) => withTls(url, Object.assign(optionsIn(url), options)))
  const warnings = urls.flatMap((url) => {
    const known = familyIn(url) === undefined ? ['db'] : ['db', 'family']
    return checkParameters(url, WHAT, known, protectionOf(servers[0]!.tls))
  })
  const named = urls.flatMap(databasesIn)
  const database = Number(db ?? named.find((each) => /^\d{1,9}$/.test(each)) ?? 0)
  if (db === undefined && named.some((each) => Number(each) !== database))
    throw new ConfigError(
      `${WHAT}: the URL must name one database by its number, as in redis://host:6379/3. If a server has already run with this URL, its data is in database ${database}`,
    )
  return {
    servers,
    database,
    warnings,
    wasDatabaseIgnored: db === undefined && !/^\/\d+$/.test(urls[0]!.pathname),
  }
}

function databasesIn({ pathname, searchParams }: URL): string[] {
  const inPath = pathname.replace(/^\/|\/$/g, '')
  return [...(inPath === '' ? [] : [inPath]), ...searchParams.getAll('db')]
}

function familyIn({ searchParams }: URL): number | undefined {
  const family = searchParams.get('family') ?? ''
  return /^[046]$/.test(family) ? Number(family) : undefined
}

function optionsIn(url: URL): RedisClientOptions & RedisAddress {
  const { password, port, username } = url
  const family = familyIn(url)
  return {
    host: hostOf(url),
    port: port === '' ? DEFAULT_PORT : Number(port),
    ...(username !== '' && { username: decoded(username) }),
    ...(password !== '' && { password: decoded(password) }),
    ...(family !== undefined && { family }),
  }
}

/** With sentinels, ioredis ignores `tls` unless two more options ask for it. */
function withTls<Options extends RedisClientOptions>({ protocol }: URL, options: Options): Options {
  if (protocol !== 'rediss:' && !options.tls) return options
  const tls = { ...options.tls }
  if (!options.sentinels || options.enableTLSForSentinelMode !== undefined) return { ...options, tls }
  return { sentinelTLS: tls, ...options, tls, enableTLSForSentinelMode: true }
}

/** Sends the host's name in the TLS handshake (SNI), by which hosted services route. Node does not do so by itself. */
export function withServerName<Options extends RedisClientOptions & RedisAddress>(options: Options): Options {
  const { host, sentinels, tls } = options
  if (!tls || tls.servername || sentinels || isIP(host)) return options
  return { ...options, tls: { ...tls, servername: host } }
}
