import { isAbsolute, posix, relative, sep } from 'node:path'
import { isStoreIdentity } from '../../base/model/store-identity.js'
import type { Disk } from '../../base/ports/environment.js'
import { readTextFile } from '../../base/util/text-file.js'
import { digestOf, type HashedFile } from '../../platform/tree-digest.js'
import { IDENTITY_FILE } from '../../save-stores/identity/place.js'
import type { SaveContents } from './save-contents.js'

const MAX_IDENTITY_BYTES = 64

/** Whether a file manager makes such a file just because somebody has looked at its folder. */
export function isLitter(path: string): boolean {
  return /^(\.DS_Store|\._.*|Thumbs\.db|desktop\.ini)$/.test(posix.basename(path))
}

/** Also true of the folder itself. */
export function isInside(path: string, folder: string): boolean {
  const way = relative(folder, path)
  return way.split(sep)[0] !== '..' && !isAbsolute(way)
}

/** `files` are all those below `folder`. What a file manager or the volume has put there is no save. */
export async function folderContents(
  disk: Disk,
  folder: string,
  files: readonly HashedFile[],
): Promise<SaveContents> {
  const saves: HashedFile[] = []
  const identities: SaveContents['identities'] = []
  for (const file of files.filter(({ path }) => !isLitter(path) && !path.split('/').includes('lost+found'))) {
    const isIdentity = posix.basename(file.path) === IDENTITY_FILE && file.bytes <= MAX_IDENTITY_BYTES
    const text = isIdentity
      ? await readTextFile(disk, `${folder}/${file.path}`, MAX_IDENTITY_BYTES)
      : undefined
    const identity = text?.trim()
    if (isStoreIdentity(identity)) identities.push({ name: posix.dirname(file.path), identity })
    else saves.push(file)
  }
  identities.sort((left, right) => (left.name < right.name ? -1 : 1))
  return { saves: [{ name: '.', count: saves.length, digest: digestOf(saves).sha256 }], identities }
}
