/**
 * Reads what a URL of PostgreSQL asks of TLS, and writes that for `pg` and for libpq, through which a backup connects. A mode
 * keeps the meaning that each gives it, so `sslmode=require` verifies the certificate in `pg` and not in libpq.
 */
import { type Parameter, parametersOf, withoutParameters, withParameter } from './parameters.js'
import { isOn, strictestOf, type TlsMode, tlsModeOf } from './tls-modes.js'

export const POSTGRES_SCHEMES = ['postgres:', 'postgresql:']

const SWITCHES = ['sslmode', 'ssl', 'usessl', 'requiressl', 'tls', 'sslaccept']
const SSLMODES: Readonly<Record<TlsMode, string>> = {
  off: 'disable',
  preferred: 'prefer',
  unverified: 'no-verify',
  required: 'require',
  'verify-ca': 'verify-ca',
  'verify-full': 'verify-full',
}
const FILES = { sslrootcert: 'ca', sslcert: 'cert', sslkey: 'key' } as const
/** Parameters of `pg`, JDBC, Prisma and hosts, on which libpq would fail. None of them chooses the game's database or tables. */
const UNKNOWN_TO_LIBPQ = [
  'uselibpqcompat',
  'statementtimeout',
  'locktimeout',
  'idleintransactionsessiontimeout',
  'querytimeout',
  'schema',
  'currentschema',
  'pgbouncer',
  'connectionlimit',
  'pooltimeout',
  'sockettimeout',
  'supa',
]

export interface PostgresTls {
  /** The strictest that any parameter asks for or implies. */
  readonly mode: TlsMode | undefined
  /** Whether `uselibpqcompat` gives `sslmode` the weaker meanings of libpq. */
  readonly hasLibpqMeanings: boolean
  readonly files: { readonly ca?: string; readonly cert?: string; readonly key?: string }
  /** Whether the login is tied to the certificate, if the server offers that. */
  readonly bindsChannel: boolean
}

const isSwitch = ({ key }: Parameter) => SWITCHES.includes(key)
const isSystemRoot = ({ name, value }: Parameter) => name === 'sslrootcert' && value === 'system'
export const isPostgresTlsFile = ({ name }: Parameter) => Object.hasOwn(FILES, name)

/** Whether `postgresTlsOf` reads the parameter. */
export function isAboutPostgresTls(parameter: Parameter): boolean {
  return (
    isSwitch(parameter) ||
    isPostgresTlsFile(parameter) ||
    ['uselibpqcompat', 'channelbinding'].includes(parameter.key)
  )
}

export function postgresTlsOf(url: string): PostgresTls {
  const parameters = parametersOf(url)
  const lastOf = (key: string) => parameters.findLast((each) => each.key === key)?.value
  const paths = parameters.filter(
    (each) => isPostgresTlsFile(each) && each.value !== '' && !isSystemRoot(each),
  )
  const binding = lastOf('channelbinding') ?? 'disable'
  const hasMode = lastOf('sslmode') !== undefined
  const isImplied =
    binding === 'require' || (!hasMode && (paths.length > 0 || lastOf('sslnegotiation') === 'direct'))
  const named = namedModeOf(parameters)
  // Only `sslmode` waives the check against an authority that the URL names.
  const isWaiverVoid = named === 'unverified' && !hasMode && paths.some(({ name }) => name === 'sslrootcert')
  return {
    mode: isWaiverVoid || (isImplied && (named ?? 'off') === 'off') ? 'required' : named,
    hasLibpqMeanings: hasMode && lastOf('uselibpqcompat') === 'true',
    files: Object.fromEntries(paths.map(({ name, value }) => [FILES[name as keyof typeof FILES], value])),
    bindsChannel: binding !== 'disable',
  }
}

/** What `pg` is to verify once TLS is on. That is the certificate and its name, unless the URL waives either. */
export function checkOf(
  { hasLibpqMeanings, mode }: PostgresTls,
  hasAuthority: boolean,
): 'nothing' | 'authority' | 'name' {
  if (mode === 'unverified') return 'nothing'
  if (mode === 'verify-full' || !hasLibpqMeanings) return 'name'
  if (hasAuthority) return 'authority'
  // Anybody can get a certificate from a public authority, so only the name proves anything there.
  return mode === 'verify-ca' ? 'name' : 'nothing'
}

/** A URL that leaves `pg` nothing to interpret. The files stay in it, so that each connection reads a renewed certificate. */
export function urlForPg(url: string): string {
  const tls = postgresTlsOf(url)
  // Node trusts the public authorities by default, and `pg` would look for a file named `system`.
  const rest = withoutParameters(
    url,
    (each) => isSystemRoot(each) || (isAboutPostgresTls(each) && !isPostgresTlsFile(each)),
  )
  if (tls.mode === undefined) return rest
  if (tls.mode === 'off') return withMode(rest, 'off')
  const check = checkOf(tls, tls.files.ca !== undefined)
  if (check === 'authority') return withParameter(withMode(rest, 'verify-ca'), 'uselibpqcompat', 'true')
  return withMode(rest, check === 'name' ? 'verify-full' : 'unverified')
}

/** Where libpq can find authorities. */
export interface Authorities {
  /** The file of the public ones, which libpq finds by itself only since version 16, and only on request. */
  readonly ofSystem: string | undefined
  /** Whether its variables or its own files may name others. */
  readonly areConfigured: boolean
}

export function urlForLibpq(url: string, { areConfigured, ofSystem }: Authorities): string {
  const parameters = parametersOf(url)
  const withScheme = url.replace(/^\w+/, (scheme) => scheme.toLowerCase())
  const rest = withoutParameters(withScheme, (each) => isSwitch(each) || UNKNOWN_TO_LIBPQ.includes(each.key))
  const namesSystem = parameters.some(isSystemRoot)
  // Without a switch, `PGSSLMODE` or a service may ask for more than the URL does.
  const mode = namedModeOf(parameters)
  if (mode === undefined) return rest
  const translated = withMode(rest, mode === 'unverified' ? 'required' : mode)
  const hasOwn = areConfigured || parameters.some(({ name }) => name === 'sslrootcert' || name === 'service')
  const needsSystem = namesSystem || (mode === 'verify-full' && !hasOwn)
  return needsSystem && ofSystem ? withParameter(translated, 'sslrootcert', ofSystem) : translated
}

function namedModeOf(parameters: readonly Parameter[]): TlsMode | undefined {
  if (parameters.some(isSystemRoot)) return 'verify-full'
  const switches = parameters.filter(isSwitch)
  const strictest = strictestOf(switches.map(modeOf))
  const ofSslmode = strictestOf(switches.filter(({ key }) => key === 'sslmode').map(modeOf))
  // `ssl=true` beside `sslmode=no-verify` asks for encryption, and does not take the waiver back.
  return strictest === 'required' && ofSslmode === 'unverified' ? ofSslmode : strictest
}

/** A mode that nobody knows is taken for the strictest, as `pg` does. So is an empty one, which an unset variable leaves. */
function modeOf({ key, value }: Parameter): TlsMode | undefined {
  if (isOn(value)) return 'required'
  const mode = tlsModeOf(value) ?? 'verify-full'
  // Not to require TLS is not to turn it off.
  return key === 'requiressl' && mode === 'off' ? undefined : mode
}

function withMode(url: string, mode: TlsMode): string {
  return withParameter(url, 'sslmode', SSLMODES[mode])
}
