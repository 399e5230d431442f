import { join } from 'node:path'
import { areCopies } from '../../platform/file-copies.js'
import { IDENTITY_FILE } from '../../save-stores/identity/place.js'

/** MariaDB may ignore the case of a name. A database of the same name on another host is not noticed. */
export function isInOtherDatabase(place: string, database: string): boolean {
  const [, named = database] = / of the database (.*)$/s.exec(place) ?? []
  return named.toLowerCase() !== database.toLowerCase()
}

/** A path alone proves nothing, since a server may see the same folder through a link or in a container. */
export function isInOtherFolder(place: string, folder: string): boolean {
  const [, named = folder] = /^the folder (.*)$/s.exec(place) ?? []
  return areCopies(join(named, IDENTITY_FILE), join(folder, IDENTITY_FILE))
}
