/**
 * npm enforces the range of an optional peer even if that is never loaded, so `package.json` accepts every version of a
 * driver. The version is looked at here, once the driver is used.
 */
import { isOlderVersion } from '../base/util/older-version.js'
import { installedPackage } from './installed-package.js'

/** `test/package/drivers.test.ts` installs and tests these, except `better-sqlite3`, which takes minutes to compile. */
export const TESTED_DRIVERS = {
  '@nats-io/jetstream': { oldest: '3.0.0', newest: '3.4.0' },
  '@nats-io/transport-node': { oldest: '3.0.0', newest: '3.5.0' },
  'better-sqlite3': { oldest: '12.11.1', newest: '12.11.1' },
  ioredis: { oldest: '5.9.3', newest: '6.2.0' },
  kysely: { oldest: '0.27.0', newest: '0.29.10' },
  mysql2: { oldest: '3.9.8', newest: '3.27.0' },
  pg: { oldest: '8.11.3', newest: '8.23.1' },
} as const

export type DriverName = keyof typeof TESTED_DRIVERS

const checked = new Set<DriverName>()

/** Warns once for each driver. Later patches of the newest tested version count as tested. */
export function warnIfUntested(name: DriverName): void {
  if (checked.has(name)) return
  checked.add(name)
  const version = installedPackage(name, import.meta.url)?.version
  if (version === undefined) return
  const { newest, oldest } = TESTED_DRIVERS[name]
  const withoutPatch = version.split('.', 2).join('.')
  if (isOlderVersion(version, oldest) || isOlderVersion(newest, withoutPatch))
    process.emitWarning(
      `silo-mesh is tested with ${name} ${oldest === newest ? newest : `${oldest} to ${newest}`}, and this program has ${version}. If the driver fails, try: npm install ${name}@${newest}`,
      'SiloMeshWarning',
    )
}
