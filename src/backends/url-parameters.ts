/** Judges the parameters of a backend's URL that nothing acts on. */
import { tlsModeOf } from '../base/model/database-url/tls-modes.js'
import { ConfigError } from '../base/model/errors.js'

/** What a connection's settings amount to. With 'unverified', it accepts any certificate or one for another name. */
export type Protection = 'none' | 'unverified' | 'verified'

/** How other clients ask for TLS, and for a check of the certificate. */
const ABOUT_TLS = /ssl|tls|secur|encrypt|cert|verif|gssenc/i
const ABOUT_VERIFICATION = /verif|check|cert|ca$|ca_?(file|path)/i
const WAIVER = /insecure|skip|disable|trust|no_?verif/i

/** Whether the value of a parameter declines what the parameter offers, or does not insist on it. */
function isOff(value: string): boolean {
  const mode = tlsModeOf(value)
  return mode === 'off' || mode === 'preferred'
}

/**
 * Returns a warning for each parameter that a backend does not act on. URLs are often shared with other clients, so such
 * a parameter is refused only if it asks for protection that the connection would lack.
 * @throws ConfigError
 */
export function checkParameters(
  { hash, searchParams }: URL,
  what: string,
  known: readonly string[],
  protection: Protection,
): string[] {
  const warnings = new Set<string>()
  const refuseIfUnsafe = (parameter: string, name: string, value: string) => {
    const asks = ABOUT_TLS.test(name) && !WAIVER.test(name) && !isOff(value)
    const asksToVerify = ABOUT_VERIFICATION.test(name) || /verify/i.test(value)
    if (asks && (protection === 'none' || (protection === 'unverified' && asksToVerify)))
      throw new ConfigError(
        `${what}: ${parameter} asks for ${protection === 'none' ? 'TLS' : 'a check of the certificate'}, but this backend does not act on it. docs/guide/backends.md says how to turn that on`,
      )
  }
  for (const [name, value] of searchParams) {
    // A second ? or a ; in place of an & makes the next parameter a part of this value.
    for (const [, inner, innerValue] of value.matchAll(/[?;](\w+)=([^?;]*)/g))
      refuseIfUnsafe('a parameter after a ? or ; that should be an &', inner!, innerValue!)
    if (known.includes(name)) continue
    // An odd name may be a part of a password.
    const parameter = /^[\w.-]{1,40}$/.test(name) ? `the URL parameter ${name}` : 'a URL parameter'
    refuseIfUnsafe(parameter, name, value)
    warnings.add(`${parameter} has no effect: remove it`)
  }
  // A # in the value of one parameter turns all that follow it into the fragment.
  for (const [, name, value] of hash.matchAll(/([^#?&=]+)=([^#&]*)/g))
    refuseIfUnsafe('a parameter after the # in the URL', name!, value!)
  if (hash !== '')
    warnings.add('what follows the # in the URL has no effect: remove it, or write the # as %23')
  return [...warnings]
}

/** The protection that options of Node's TLS give. */
export function protectionOf(tls: unknown): Protection {
  if (!tls) return 'none'
  const { rejectUnauthorized, verifyIdentity } = tls as Record<string, unknown>
  return rejectUnauthorized === false || verifyIdentity === false ? 'unverified' : 'verified'
}
