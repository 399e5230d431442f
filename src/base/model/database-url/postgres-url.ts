/**
 * Translates a URL of saves for `pg`, through which the game connects, and for libpq, through which its backup does. What either
 * understands by itself keeps its meaning there, so `sslmode=require` verifies the certificate in `pg` and not in libpq.
 */
import { type Parameter, parametersOf, withoutParameters, withParameter } from './parameters.js'
import { demandsTls, isOn, strictestOf, type TlsMode, tlsModeOf } from './tls-modes.js'

const SWITCHES = ['sslmode', 'ssl', 'usessl', 'requiressl', 'tls', 'sslaccept']
const SSLMODES: Readonly<Record<TlsMode, string>> = {
  off: 'disable',
  preferred: 'prefer',
  unverified: 'no-verify',
  required: 'require',
  'verify-ca': 'verify-ca',
  'verify-full': 'verify-full',
}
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

const isSwitch = ({ key }: Parameter) => SWITCHES.includes(key)
const isSystemRoot = ({ name, value }: Parameter) => name === 'sslrootcert' && value === 'system'

export function urlForPg(url: string): string {
  // Node trusts the public authorities by default, and `pg` would look for a file named `system`.
  const rest = withoutParameters(url, isSystemRoot)
  const parameters = parametersOf(url)
  const demand = parameters.some(isSystemRoot) ? 'verify-full' : demandOf(parameters)
  const read = new URLSearchParams(/\?([^#]*)/.exec(rest)?.[1])
  const hasTls = read.get('sslmode')
    ? read.getAll('sslmode').at(-1) !== 'disable'
    : ['sslcert', 'sslkey', 'sslrootcert'].some((name) => read.get(name)) ||
      /^(1|true|no-verify)$/.test(read.get('ssl') ?? '')
  if (hasTls && demand !== 'verify-full') return rest
  if (demandsTls(demand)) return withMode(rest, demand!)
  // `pg` takes `ssl=false` for options of TLS.
  return demand === 'off' && read.has('ssl') ? withMode(rest, demand) : rest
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
  const rest = withoutParameters(withScheme, ({ key }) => UNKNOWN_TO_LIBPQ.includes(key))
  const namesSystem = parameters.some(isSystemRoot)
  // Without a switch, `PGSSLMODE` or a service may ask for more than the URL does.
  const mode = namesSystem ? 'verify-full' : demandOf(parameters.filter(isSwitch))
  if (mode === undefined) return rest
  const translated = withMode(rest, mode === 'unverified' ? 'required' : mode)
  const hasOwn = areConfigured || parameters.some(({ name }) => name === 'sslrootcert' || name === 'service')
  const needsSystem = namesSystem || (mode === 'verify-full' && !hasOwn)
  return needsSystem && ofSystem ? withParameter(translated, 'sslrootcert', ofSystem) : translated
}

/** A mode that nobody knows is taken for the strictest, as `pg` does. */
function demandOf(parameters: readonly Parameter[]): TlsMode | undefined {
  const modes = parameters.map((parameter): TlsMode | undefined => {
    const { key, value } = parameter
    if (key === 'channelbinding') return value === 'require' ? 'required' : undefined
    if (!isSwitch(parameter) || value === '') return undefined
    if (key === 'requiressl' && !isOn(value)) return 'preferred'
    return isOn(value) ? 'required' : (tlsModeOf(value) ?? 'verify-full')
  })
  return strictestOf(modes)
}

function withMode(url: string, mode: TlsMode): string {
  return withParameter(withoutParameters(url, isSwitch), 'sslmode', SSLMODES[mode])
}
