/** Keeps a folder's *tokens*, the random values that distinguish it from its copies, as empty files. */

import { join } from 'node:path'
import { FileNotFoundError } from '../../base/model/errors.js'
import { expiredBefore } from '../../base/model/store-token.js'
import type { Disk } from '../../base/ports/environment.js'
import { removeIfThere, writeTextFile } from '../../base/util/text-file.js'
import type { StoreTokens } from '../../saves/core/store-uses.js'
import { TOKENS_FOLDER } from './place.js'

export function folderTokens(disk: Disk, root: string): StoreTokens {
  const directory = join(root, TOKENS_FOLDER)
  const list = () =>
    disk.list(directory).catch((error: unknown): string[] => {
      if (error instanceof FileNotFoundError) return []
      throw error
    })
  return {
    async write(token) {
      await disk.makeDirectory(directory)
      await writeTextFile(disk, { directory, name: token }, '')
      return true
    },
    has: async (token) => (await list()).includes(token),
    async remove(probe) {
      for (const name of await list())
        if (name === probe || name < expiredBefore(probe)) await removeIfThere(disk, join(directory, name))
    },
  }
}
