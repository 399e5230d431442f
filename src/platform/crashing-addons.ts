/**
 * Some versions of the native addons end Node.js 20 with a segmentation fault when they are loaded. The pins in `package.json`
 * do not bind the other packages that use them, which get a later copy from Yarn, or from npm if the game has an addon itself.
 */
import { ConfigError } from '../base/model/errors.js'
import { isOlderVersion } from '../base/util/older-version.js'
import { installedPackage } from './installed-package.js'

const ON_NODE_20 = new Map([
  ['sodium-native', { works: '5.2.0', crashesFrom: '5.3.0' }],
  ['udx-native', { works: '1.22.0', crashesFrom: '1.22.3' }],
])

interface CrashingCopy {
  readonly addon: string
  readonly version: string
  /** The package that would load it. */
  readonly user: string
  readonly works: string
}

/** Refuses packages whose loading would crash this process. @throws ConfigError */
export function requireLoadableAddons(packages: readonly string[], importer = import.meta.url): void {
  const { bun, deno, node } = process.versions
  if (bun || deno || !node.startsWith('20.')) return
  const copies = crashingCopies(packages, importer)
  if (copies.length === 0) return
  const causes = copies.map(({ addon, user, version }) => `${user} would load ${addon} ${version}`)
  const overrides: Record<string, Record<string, string>> = {}
  for (const { addon, user, works } of copies) overrides[user] = { ...overrides[user], [addon]: works }
  const resolutions = Object.fromEntries(copies.map(({ addon, user, works }) => [`${user}/${addon}`, works]))
  throw new ConfigError(
    `${causes.join(', and ')}, which crashes Node.js 20. Use Node.js 22.12 or newer. Or add "overrides": ${JSON.stringify(overrides)} to your package.json (for Yarn, "resolutions": ${JSON.stringify(resolutions)}), delete node_modules and the lock file, and install again`,
  )
}

function crashingCopies(packages: readonly string[], importer: string): CrashingCopy[] {
  const copies: CrashingCopy[] = []
  // The loop also visits the packages that it adds, each of them once.
  const users = new Map([[importer, { user: 'silo-mesh', dependencies: packages }]])
  for (const [path, { dependencies, user }] of users)
    for (const name of dependencies) {
      const found = installedPackage(name, path)
      if (!found) continue
      const versions = ON_NODE_20.get(name)
      if (!versions) users.set(found.manifest, { user: name, dependencies: found.dependencies })
      else if (!isOlderVersion(found.version, versions.crashesFrom))
        copies.push({ addon: name, version: found.version, user, works: versions.works })
    }
  return copies
}
