import { readFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { installedPackage } from './installed-package.js'

/**
 * The text of a file by its URL, or by its path in an installed package, such as `uplot/dist/uPlot.min.css`. This does without
 * `import.meta.resolve`, which is missing where a tool has compiled this package to CommonJS.
 * @throws when it is not installed
 */
export async function readPackageFile(specifier: string): Promise<string> {
  if (specifier.startsWith('file:')) return readFile(new URL(specifier), 'utf8')
  const [name = '', ...path] = specifier.split('/')
  const found = installedPackage(name, import.meta.url)
  if (!found) throw new Error(`the package ${name} is not installed. Install it with: npm install ${name}`)
  return readFile(join(dirname(found.manifest), ...path), 'utf8')
}
