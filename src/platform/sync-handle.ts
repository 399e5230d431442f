import fs from 'node:fs'
import { promisify } from 'node:util'

/** Does what `handle.sync()` does. Yarn's Plug'n'Play replaces the handles of Node.js with its own, in which that method throws. */
export function syncHandle(handle: fs.promises.FileHandle): Promise<void> {
  return promisify(fs.fsync)(handle.fd)
}
