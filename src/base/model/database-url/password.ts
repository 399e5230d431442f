import { parametersOf, withoutParameters } from './parameters.js'
import { decoded } from './read-url.js'

/** The drivers end a password at the last `@` before the path. */
const IN_AUTHORITY = /^([^/]*\/\/[^:/?#]*):([^/?#]*)@/
/** An unescaped `/`, `?` or `#` cuts a password short, and its beginning may pass for a port. */
const CUT_SHORT = /^[^/]*\/\/[^/?#]*[/?#].*@/s

/** Takes the password out of a database's URL. Returns undefined if a part of it could stay behind. */
export function splitPassword(text: string): { url: string; password?: string } | undefined {
  const ofParameter = parametersOf(text).findLast(({ name }) => name === 'password')?.value
  const rest = withoutParameters(text, ({ name }) => name === 'password')
  if (CUT_SHORT.test(rest)) return undefined
  const [, , ofAuthority = ''] = IN_AUTHORITY.exec(rest) ?? []
  const password = ofParameter || decoded(ofAuthority)
  return { url: rest.replace(IN_AUTHORITY, '$1@'), ...(password && { password }) }
}
