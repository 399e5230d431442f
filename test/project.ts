import { existsSync, readdirSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

/** The folder of package.json. The tests run as JavaScript from dist/test/. */
export const ROOT = folderAbove(import.meta.dirname)

function folderAbove(folder: string): string {
  return existsSync(join(folder, 'package.json')) ? folder : folderAbove(dirname(folder))
}

/** The file of a program in the folder of a test, without its extension in `name`. */
export function programIn(testUrl: string, name: string): string {
  return fileURLToPath(new URL(`${name}.js`, testUrl))
}

/** The files of the product and of its simulator, relative to the root. */
export function sourceFiles(): string[] {
  return ['src', 'simulation'].flatMap((folder) =>
    readdirSync(join(ROOT, folder), { recursive: true, encoding: 'utf8' })
      .filter((name) => name.endsWith('.ts') && !name.endsWith('.d.ts'))
      .map((name) => `${folder}/${name.replaceAll('\\', '/')}`)
      .sort(),
  )
}

/** The path that begins with the file's layer. The simulator counts as the highest one. */
export function layerPathOf(file: string): string {
  return file.replace(/^src\//, '')
}
