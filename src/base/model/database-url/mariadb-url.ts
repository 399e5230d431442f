/** Reads what a URL of MariaDB or MySQL asks of TLS. `mysql2` itself knows only the parameter `ssl`, and ignores all others. */
import { type Parameter, parametersOf } from './parameters.js'
import { isOn, strictestOf, type TlsMode, tlsModeOf, verifies } from './tls-modes.js'

export const MARIADB_SCHEMES = ['mariadb:', 'mysql:']

export interface MariadbTls {
  /** The strictest that any parameter asks for. */
  readonly mode: TlsMode | undefined
  /** The parameter `ssl` in the notation of `mysql2`: options of TLS, or the name of a profile. */
  readonly ofDriver: Readonly<Record<string, unknown>> | string | undefined
  readonly files: { readonly ca?: string; readonly cert?: string; readonly key?: string }
  /**
   * What is left to verify for a backend, which verifies the certificate and its name unless the URL waives that. Saves and
   * backups verify only what `mode` demands. With 'if-offered', a server without TLS is accepted too.
   */
  readonly ofBackend: 'if-offered' | 'nothing' | 'authority' | 'name'
}

/** What each parameter means by `true`. It may also name a mode. */
const SWITCHES = new Map<string, TlsMode>([
  ['ssl', 'verify-full'],
  ['tls', 'verify-full'],
  ['sslmode', 'required'],
  ['sslaccept', 'required'],
  ['usessl', 'required'],
  ['requiressl', 'required'],
  ['sslverifycert', 'verify-ca'],
  ['sslverifyidentity', 'verify-full'],
  ['sslverifyservercert', 'verify-full'],
])
/** In JDBC these qualify TLS without turning it on. Each asks for a check of the certificate by this value. */
const CHECKS = new Map([
  ['verifyservercertificate', 'true'],
  ['trustservercertificate', 'false'],
])
const NAME_WAIVER = 'disablesslhostnameverification'
const FILES = new Map<string, keyof MariadbTls['files']>([
  ['sslca', 'ca'],
  ['sslrootcert', 'ca'],
  ['serversslcert', 'ca'],
  ['sslcert', 'cert'],
  ['sslkey', 'key'],
])

export function isAboutMariadbTls({ key }: Parameter): boolean {
  return SWITCHES.has(key) || CHECKS.has(key) || FILES.has(key) || key === NAME_WAIVER
}

export function isMariadbTlsFile({ key }: Parameter): boolean {
  return FILES.has(key)
}

export function mariadbTlsOf(url: string): MariadbTls {
  const parameters = parametersOf(url).filter(({ value }) => value !== '')
  const files = filesOf(parameters)
  const ofDriver = parameters.map(driverNotationOf).findLast((each) => each !== undefined)
  const waivesCheck = parameters.some(({ key }) => key.startsWith('sslverify'))
  const implied = files.ca || files.key ? 'required' : waivesCheck ? 'preferred' : undefined
  const named = strictestOf(parameters.map(modeOf)) ?? implied
  const waivesAuthority = parameters.some(
    ({ key, value }) => /^sslverify(server)?cert$/.test(key) && !isOn(value),
  )
  const asksForCheck =
    (files.ca && !waivesAuthority) ||
    parameters.some(({ key, value }) => CHECKS.get(key) === value.toLowerCase())
  const mode = named === 'required' && asksForCheck ? 'verify-ca' : named
  return { mode, ofDriver, files, ofBackend: checkOfBackend(parameters, mode) }
}

function checkOfBackend(
  parameters: readonly Parameter[],
  mode: TlsMode | undefined,
): MariadbTls['ofBackend'] {
  // A backend takes MySQL's PREFERRED for a wish for TLS like any other.
  const wantsTls = (each: Parameter) =>
    /^preferred$/i.test(each.value) || FILES.has(each.key) || (CHECKS.has(each.key) && !isWaiver(each))
  if (mode === 'preferred' && !parameters.some(wantsTls)) return 'if-offered'
  // A check that the URL demands by name outweighs a waiver. `ssl=true` demands none by name.
  const byName = parameters.filter(
    (each) => each.key.startsWith('sslverify') || !(isOn(each.value) || driverNotationOf(each)),
  )
  const hasSwitch = parameters.some(modeOf)
  const demanded = hasSwitch ? strictestOf(byName.map(modeOf)) : mode
  if (verifies(demanded)) return demanded === 'verify-full' ? 'name' : 'authority'
  const rejectsUnauthorized = parameters
    .map(driverNotationOf)
    .some((options) => typeof options === 'object' && options.rejectUnauthorized === true)
  if (parameters.some(isWaiver) && !rejectsUnauthorized) return 'nothing'
  return parameters.some(({ key, value }) => key === NAME_WAIVER && isOn(value)) ? 'authority' : 'name'
}

function isWaiver(parameter: Parameter): boolean {
  const { key, value } = parameter
  if (CHECKS.has(key)) return value.toLowerCase() === (CHECKS.get(key) === 'true' ? 'false' : 'true')
  return modeOf(parameter) === 'unverified'
}

/** The value of the parameter `ssl`, if it is in the notation of `mysql2`. */
function driverNotationOf({ name, value }: Parameter): MariadbTls['ofDriver'] {
  if (name !== 'ssl') return undefined
  if (/^"?Amazon RDS"?$/.test(value)) return 'Amazon RDS'
  try {
    const options = JSON.parse(value)
    return typeof options === 'object' && options !== null ? options : undefined
  } catch {
    return undefined
  }
}

/** A mode that nobody knows is taken for the strictest. */
function modeOf(parameter: Parameter): TlsMode | undefined {
  const { key, value } = parameter
  const ofDriver = driverNotationOf(parameter)
  if (typeof ofDriver === 'string') return 'verify-ca'
  if (ofDriver?.rejectUnauthorized === false) return 'unverified'
  if (ofDriver) return ofDriver.verifyIdentity ? 'verify-full' : 'verify-ca'
  if (!SWITCHES.has(key) || value === 'null') return undefined
  const mode = isOn(value) ? SWITCHES.get(key) : (tlsModeOf(value) ?? 'verify-full')
  // To waive a check is not to turn TLS off.
  return mode === 'off' && key.startsWith('sslverify') ? undefined : mode
}

function filesOf(parameters: readonly Parameter[]): MariadbTls['files'] {
  const files: MariadbTls['files'] = Object.fromEntries(
    parameters.flatMap(({ key, value }) => (FILES.has(key) ? [[FILES.get(key), value]] : [])),
  )
  // A client's certificate needs its key. Without one, `sslcert` is Prisma's name for the authority.
  return files.cert && !files.key ? { ca: files.ca ?? files.cert } : files
}
