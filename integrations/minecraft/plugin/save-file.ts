import { open, readFile, rename, writeFile } from 'node:fs/promises'
import { dirname } from 'node:path'
import type { SaveOptions } from 'silo-mesh'

/** Keeps a save in a JSON file, which is replaced atomically and is on disk before `write` resolves. */
export function saveFile<State>(path: string): Pick<SaveOptions<State>, 'read' | 'write'> {
  return {
    async read() {
      try {
        return JSON.parse(await readFile(path, 'utf8'))
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined
        // A damaged save must stop the login. Treating it as a first login would hand out a new starter kit.
        throw new Error(`${path} cannot be read; restore it from a backup`, { cause: error })
      }
    },
    async write(save) {
      const temporary = `${path}.${process.pid}`
      await writeFile(temporary, JSON.stringify(save), { flush: true })
      await rename(temporary, path)
      // The rename is durable only once its directory is. Windows cannot open a directory, and does not need to.
      if (process.platform === 'win32') return
      await using directory = await open(dirname(path))
      await directory.sync()
    },
  }
}
