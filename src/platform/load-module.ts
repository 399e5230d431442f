import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'

/** What a module of the user's exports; the path is relative to the working directory. @throws what the module throws */
export async function loadModule(path: string): Promise<Readonly<Record<string, unknown>>> {
  return import(pathToFileURL(resolve(path)).href)
}

/** Loads a module of the silo-mesh package in `directory`. Earlier releases have no bundle. @throws what the module throws */
export function loadBuiltModule(directory: string, file: string): Promise<Readonly<Record<string, unknown>>> {
  const bundle = join(directory, 'dist/bundle')
  return loadModule(join(existsSync(bundle) ? bundle : join(directory, 'dist/src'), file))
}
