import { mayBeHost, placeOfSaves } from '../../base/model/database-url/place.js'
import { ConfigError } from '../../base/model/errors.js'
import { folderSaves } from '../../save-stores/folder-saves.js'
import { hasFolder } from './has-folder.js'
import { mariadbPlace } from './mariadb-place.js'
import { postgresPlace } from './postgres-place.js'
import { FOLDERS, type PlaceOptions, type SavePlace } from './save-place.js'

const AS_URL = 'the database as a URL, such as postgres://game@db.internal/game'

/**
 * Makes no connection yet, so that a server also starts while its database is away. No message repeats `saves`, which may hold a
 * password.
 * @throws ConfigError
 */
export async function openPlace(saves: string, options: PlaceOptions): Promise<SavePlace> {
  const place = placeOfSaves(saves)
  if (place.kind === 'postgres') return postgresPlace(saves, options)
  if (place.kind === 'mariadb') return mariadbPlace(saves, options)
  if (place.kind === 'unsupported')
    throw new ConfigError('saves: a folder, or a URL that begins with postgres:// or mariadb://, expected')
  if (/\b(password|pwd|dbname|host)\s*=/i.test(saves)) throw new ConfigError(`saves: write ${AS_URL}`)
  if (place.kind === 'mistyped') await requireFolder(saves, place.mistake, options)
  else if (mayBeHost(saves) && !(await hasFolder(options.environment.disk, saves)))
    options.logger.warn(
      {},
      `saves: the players go into a new local folder named ${saves}. If that is a host, stop this server, and write ${AS_URL}`,
    )
  return { defaultNames: FOLDERS, open: (name, more) => folderSaves(`${saves}/${name}`, more) }
}

/** Refuses what looks like a mistyped URL, unless a folder of that name exists, which may have the only saves of its players. */
async function requireFolder(
  path: string,
  mistake: string,
  { environment, logger }: PlaceOptions,
): Promise<void> {
  const problem = `saves: this names no database, because ${mistake}`
  if (!(await hasFolder(environment.disk, path)))
    throw new ConfigError(`${problem}. Write ${AS_URL}. If you do mean a folder, create it first`)
  logger.warn(
    {},
    `${problem}. The saves stay in the local folder of that name. Rename it, or carry them over to a database (docs/guide/save-stores.md)`,
  )
}
