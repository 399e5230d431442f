import { ConfigError } from '../base/model/errors.js'
import { type DriverName, TESTED_DRIVERS, warnIfUntested } from '../platform/driver-versions.js'

/** The codes of `import`, and of `require` where a tool has compiled this package to CommonJS. */
const NOT_FOUND: ReadonlySet<unknown> = new Set(['ERR_MODULE_NOT_FOUND', 'MODULE_NOT_FOUND'])
/** How Node refuses a named import that an ES module or a CommonJS module lacks. */
const MISSING_EXPORT =
  /module '(?<from>.+?)' does not provide an export named '(?<name>\w+)'|Named export '(?<named>\w+)' not found. The requested module '(?<of>.+?)'/

/**
 * Loads a module that needs drivers, which only some applications install, and in versions of their own choice.
 * @param missing the error's message if one of them is not installed
 * @throws ConfigError
 */
export async function withDrivers<Module>(
  drivers: readonly DriverName[],
  load: () => Promise<Module>,
  missing = `this backend needs other packages: npm install ${drivers.join(' ')}`,
): Promise<Module> {
  for (const name of drivers) warnIfUntested(name)
  try {
    return await load()
  } catch (error) {
    if (NOT_FOUND.has((error as { code?: unknown }).code)) throw new ConfigError(missing, { cause: error })
    const { from, name, named, of } = MISSING_EXPORT.exec(String(error))?.groups ?? {}
    const driver = drivers.find((each) => each === (from ?? of))
    throw driver ? lacking(driver, name ?? named!) : error
  }
}

/** A dynamic import, unlike a named one, does not fail for a missing export. @throws ConfigError */
export function requireExports<Module>(
  driver: DriverName,
  module: Module,
  names: readonly (keyof Module & string)[],
): void {
  const absent = names.find((name) => module[name] === undefined)
  if (absent) throw lacking(driver, absent)
}

export function lacking(driver: DriverName, what: string): ConfigError {
  const { newest, oldest } = TESTED_DRIVERS[driver]
  return new ConfigError(
    `the installed version of ${driver} lacks ${what}, which this backend needs: install one from ${oldest} to ${newest}`,
  )
}
