import { join, resolve } from 'node:path'
import { InvalidArgumentError } from '../../base/model/errors.js'
import { contentHash } from '../../base/util/content-hash.js'
import { createRealEnvironment } from '../../platform/real-environment.js'
import { saveFile } from '../save-file.js'
import { FileSlot } from './file-slot.js'
import { type SaveStores, saveStores } from './save-stores.js'

const MAX_FILE_NAME_BYTES = 255

/**
 * Keeps saves in a folder that the servers of one machine share, and creates it if necessary. It must be on a local
 * file system, and not on NFS or SMB. A file `<id>.json` that `saveFile` has left in that folder is carried over.
 * @throws InvalidArgumentError
 */
export function folderSaves(path: string): SaveStores {
  if (typeof path !== 'string' || path === '') throw new InvalidArgumentError('folderSaves: a path expected')
  const environment = createRealEnvironment()
  const folder = resolve(path)
  return saveStores(
    (id) => new FileSlot(environment, join(folder, directoryNameOf(id))),
    (id) => formerFileNamesOf(id).map((name) => saveFile(join(folder, name))),
  )
}

/** The first part is for people. The hash keeps ids apart on file systems that fold case or normalise accents. */
function directoryNameOf(id: string): string {
  return `${id.replace(/[^\w-]/g, '_').slice(0, 40)}-${contentHash(id).slice(0, 32)}`
}

/** The plain id is left out if it could lead out of the folder, or be the encoded form of another id. */
function formerFileNamesOf(id: string): string[] {
  const stems = new Set([encodeURIComponent(id)])
  if (!/[/\\%]/.test(id)) stems.add(id)
  return [...stems]
    .map((stem) => `${stem}.json`)
    .filter((name) => Buffer.byteLength(name) <= MAX_FILE_NAME_BYTES)
}
