/** Reads the URL of a database for backends, saves and backups alike. No message repeats the URL, which may hold a password. */
import { ConfigError } from '../errors.js'
import { isAboutMariadbTls, isMariadbTlsFile, mariadbTlsOf } from './mariadb-url.js'
import { type Parameter, parametersOf, withoutParameters } from './parameters.js'
import { isAboutPostgresTls, isPostgresTlsFile, postgresTlsOf } from './postgres-url.js'

/** The parameters with which the clients take a host or a socket, in place of one before the path. */
const PLACES = { postgres: ['host'], mariadb: ['host', 'socketPath'] }
const TLS_READERS = [
  {
    schemes: /^(mariadb|mysql):/,
    isAboutTls: isAboutMariadbTls,
    isFile: isMariadbTlsFile,
    tlsOf: mariadbTlsOf,
  },
  {
    schemes: /^(postgres|postgresql|pg|socket):/,
    isAboutTls: isAboutPostgresTls,
    isFile: isPostgresTlsFile,
    tlsOf: postgresTlsOf,
  },
]
/** A user without a host, as in `postgres://game@/game?host=/run`. The clients take that, and `URL` does not. */
const USER_WITHOUT_HOST = /^([^/]*\/\/[^/?#]*@)(?=\/)/
/** The beginning, the user, the password with its colon, the host and the path. The password ends at the last `@`. */
const PARTS = /^([^/]*\/\/)(?:([^:/?#]*)(:[^/?#]*)?@)?([^/?#]*)([^?#]*)/

export interface UrlRules {
  /** Names the setting in messages. */
  readonly what: string
  readonly schemes: readonly string[]
  /** Whether options beside the URL name the host or the socket. */
  readonly isPlacedElsewhere?: boolean
  /** Whether options beside the URL decide about TLS. */
  readonly hasTlsElsewhere?: boolean
  /** The parameters that can name the host or the socket, if the client knows others than a backend's driver. */
  readonly places?: readonly string[]
}

/** Parses a URL, and normalises the encoding of its user name and password. @throws ConfigError */
export function readDatabaseUrl(text: string, rules: UrlRules): URL {
  const { hasTlsElsewhere, isPlacedElsewhere, places, schemes, what } = rules
  const scheme = schemes.find((each) => text.toLowerCase().startsWith(each))
  if (scheme === undefined) {
    const beginnings = schemes.map((each) => `${each}//`).join(' or ')
    const advice = text.startsWith('jdbc:') ? ': leave out jdbc:' : ''
    throw new ConfigError(`${what}: a URL that begins with ${beginnings} expected${advice}`)
  }
  const url = parseUrl(text)
  // One of these characters in a password ends the host early, so that a part of the password would be dialled.
  if (!url || /#.*@/.test(text) || (url.username === '' && /^[^=]*@/.test(url.pathname + url.search)))
    throw new ConfigError(
      `${what}: the URL cannot be read. Check its host and port, and write # / ? in a password as %23 %2F %3F, or give the password separately`,
    )
  if (url.hostname.includes(','))
    throw new ConfigError(`${what}: a URL names one host. For a Redis or NATS cluster, give a list of URLs`)
  // Each driver would choose this machine, so that every server had a database of its own.
  if (
    !isPlacedElsewhere &&
    (url.hostname === '' || USER_WITHOUT_HOST.test(text)) &&
    !namesPlaceOtherwise(url, places)
  )
    throw new ConfigError(
      `${what}: the URL names no host or socket. Write the host after two slashes, as in ${scheme}//localhost`,
    )
  const empty = hasTlsElsewhere ? undefined : emptyTlsParameterOf(text, scheme)
  if (empty)
    throw new ConfigError(
      `${what}: the parameter ${empty.name} is empty, as if a variable were unset. Give it a value, or remove it`,
    )
  return url
}

/** Parses a URL without judging it. Its user name, password and path can then be decoded, and give what the text has meant. */
export function parseUrl(text: string): URL | undefined {
  const standard = withBarePercentsEncoded(text).replace(USER_WITHOUT_HOST, '$1localhost')
  if (!URL.canParse(standard)) return undefined
  const url = new URL(standard)
  url.username = encodeURIComponent(decoded(url.username))
  url.password = encodeURIComponent(decoded(url.password))
  return url
}

/** `URL` encodes characters such as ^ and leaves each % alone, after which nobody could tell its escapes from the user's own text. */
function withBarePercentsEncoded(text: string): string {
  const encoded = (part: string) => (decoded(part) === part ? part.replaceAll('%', '%25') : part)
  return text.replace(PARTS, (_, start: string, user: string | undefined, password = '', host, path) => {
    const login = user === undefined ? '' : `${encoded(user)}${encoded(password)}@`
    return `${start}${login}${host}${encoded(path)}`
  })
}

/** An unset variable must not weaken TLS. Templates leave the names of files empty, which is harmless if TLS is off or verified in full. */
function emptyTlsParameterOf(text: string, scheme: string): Parameter | undefined {
  const reader = TLS_READERS.find(({ schemes }) => schemes.test(scheme))
  if (!reader) return undefined
  const isEmpty = (parameter: Parameter) => parameter.value === '' && reader.isAboutTls(parameter)
  const { mode } = reader.tlsOf(withoutParameters(text, isEmpty))
  const needsNoFile = mode === 'off' || mode === 'verify-full'
  return parametersOf(text).find((each) => isEmpty(each) && !(needsNoFile && reader.isFile(each)))
}

function namesPlaceOtherwise({ pathname, protocol, searchParams }: URL, places: UrlRules['places']): boolean {
  if (protocol === 'socket:') return pathname.startsWith('/')
  const hasOneOf = (names: readonly string[]) => names.some((name) => searchParams.get(name))
  if (/^(mariadb|mysql)/.test(protocol)) return hasOneOf(places ?? PLACES.mariadb)
  return /^(postgres|pg)/.test(protocol) && hasOneOf(places ?? PLACES.postgres)
}

/** Decodes a part of a URL. A text with a bare % was never encoded, and is taken as it stands. */
export function decoded(part: string): string {
  try {
    return decodeURIComponent(part)
  } catch {
    return part
  }
}

/** The host as a socket takes it, without the brackets of an IPv6 address. */
export function hostOf({ hostname }: URL): string {
  return hostname.replace(/^\[|\]$/g, '')
}
