import { ConfigError } from '../base/model/errors.js'

/**
 * Parses the URL of a backend, and normalises the encoding of its user name and password. No message repeats the URL,
 * which may contain a password.
 * @param what names the setting in messages
 * @throws ConfigError
 */
export function parseBackendUrl(text: string, schemes: readonly string[], what: string): URL {
  if (!schemes.some((scheme) => text.startsWith(scheme))) {
    const beginnings = schemes.map((scheme) => `${scheme}//`).join(' or ')
    const advice = text.startsWith('jdbc:') ? ': leave out jdbc:' : ''
    throw new ConfigError(`${what}: a URL that begins with ${beginnings} expected${advice}`)
  }
  const url = URL.canParse(text) ? new URL(text) : undefined
  // One of these characters in a password ends the host early, so that a part of the password would be dialled.
  if (!url || text.includes('#') || (url.username === '' && /^[^=]*@/.test(url.pathname + url.search)))
    throw new ConfigError(
      `${what}: the URL cannot be read. Check its host and port, and write # / ? in a password as %23 %2F %3F, or give the password separately`,
    )
  if (url.hostname.includes(','))
    throw new ConfigError(`${what}: a URL names one host. For a Redis or NATS cluster, give a list of URLs`)
  url.username = encodeURIComponent(decoded(url.username))
  url.password = encodeURIComponent(decoded(url.password))
  return url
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

/**
 * Refuses the parameters that a backend would not act on.
 * @param needless parameters of other clients that ask for nothing which matters here
 * @returns a warning for each needless one
 * @throws ConfigError
 */
export function checkParameters(
  { searchParams }: URL,
  what: string,
  known: readonly string[],
  needless: readonly string[] = [],
): string[] {
  const others = [...new Set(searchParams.keys())].filter((name) => !known.includes(name))
  const unknown = others.find((name) => !needless.includes(name))
  if (unknown === undefined) return others.map((name) => `the URL parameter ${name} has no effect: remove it`)
  const shown = /^[\w.-]{1,40}$/.test(unknown) ? ` ${unknown}` : ''
  throw new ConfigError(
    `${what}: the URL has a parameter${shown} that this backend does not support. Remove it, or use \`options\`; docs/guide/backends.md lists the parameters, and how to turn on TLS`,
  )
}
