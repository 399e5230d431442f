import { DiskError } from '../../base/model/errors.js'
import type { Disk } from '../../base/ports/environment.js'
import { foldersAbove } from '../../platform/folders-above.js'
import { namesInDirectory } from '../../platform/real-disk.js'
import { SAVE_FILE } from '../../save-stores/file-slot.js'
import { DIRECTORY_NAME } from '../../save-stores/folder-saves.js'
import { IDENTITY_FILE } from '../../save-stores/identity/place.js'

/** Returns the store of saves that an absolute path lies in, also by way of a link. The path need not exist. */
export async function enclosingStore(disk: Disk, path: string): Promise<string | undefined> {
  for (const folder of foldersAbove(path)) if (await isStore(disk, folder)) return folder
  return undefined
}

/** A store of 0.6.0 has no identity, and is known by its saves. */
async function isStore(disk: Disk, folder: string): Promise<boolean> {
  try {
    for await (const name of namesInDirectory(folder)) {
      if (name === IDENTITY_FILE) return true
      if (DIRECTORY_NAME.test(name) && (await disk.list(`${folder}/${name}`)).includes(SAVE_FILE)) return true
    }
  } catch (error) {
    // A user may pass through a folder such as /home without being allowed to list it.
    if (!(error instanceof DiskError)) throw error
  }
  return false
}
