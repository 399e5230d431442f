import { existsSync, readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'

export interface InstalledPackage {
  /** The path of its `package.json`. */
  readonly manifest: string
  readonly version: string
  readonly dependencies: readonly string[]
}

/**
 * Finds the copy of a package that a module gets, without loading it. Undefined if there is none, as when the game has
 * bundled it.
 * @param importer the path or URL of that module
 */
export function installedPackage(name: string, importer: string): InstalledPackage | undefined {
  // Many packages do not export their manifest, so the search begins at the main file.
  let path = mainFileOf(name, importer)
  while (path !== undefined && dirname(path) !== path) {
    path = dirname(path)
    const manifest = join(path, 'package.json')
    const found = existsSync(manifest) ? JSON.parse(readFileSync(manifest, 'utf8')) : {}
    if (found.name === name)
      return { manifest, version: found.version, dependencies: Object.keys(found.dependencies ?? {}) }
  }
  return undefined
}

function mainFileOf(name: string, importer: string): string | undefined {
  try {
    return createRequire(importer).resolve(name)
  } catch {
    // Whoever loads the package reports that it is missing.
    return undefined
  }
}
