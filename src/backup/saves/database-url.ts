import { requireNoIgnoredPlace, requireWholeName } from '../../base/model/database-url/ignored-parts.js'
import { MARIADB_SCHEMES } from '../../base/model/database-url/mariadb-url.js'
import { parametersOf } from '../../base/model/database-url/parameters.js'
import { POSTGRES_SCHEMES } from '../../base/model/database-url/postgres-url.js'
import { decoded, readDatabaseUrl } from '../../base/model/database-url/read-url.js'
import { ConfigError } from '../../base/model/errors.js'
import { UsageError } from '../../base/model/program-errors.js'

const HOST = String.raw`(?:\[[^\]/]*\]|[^:,/?@]*)(?::\d*)?`
/** libpq takes a list of hosts, which no standard URL has. */
const FURTHER_HOSTS = new RegExp(`^([^/]*//(?:[^/?]*@)?${HOST})(?:,${HOST})+(?=[/?]|$)`)

const PLACES_OF_LIBPQ = ['host', 'hostaddr', 'service']

/** Checks a URL that goes to PostgreSQL's programs. @throws UsageError */
export function checkPostgresUrl(text: string): void {
  const database = /[?&](?:dbname|service)=([^&]+)/.exec(text)?.[1]
  readSavesUrl(text.replace(FURTHER_HOSTS, '$1'), '~/.pgpass or PGPASSWORD', database)
}

/** Reads the URL in `--saves`. `passwordPlaces` says where the database's programs look for a password. @throws UsageError */
export function readSavesUrl(
  text: string,
  passwordPlaces: string,
  defaultDatabase = '',
): { url: URL; database: string } {
  const url = parsed(text)
  if (url.password !== '' || parametersOf(text).some(({ key }) => /password|^pwd$/.test(key)))
    throw new UsageError(
      `--saves: other users of this machine can read a password in a flag. Put it into ${passwordPlaces}`,
    )
  const database = decoded(url.pathname.slice(1)) || defaultDatabase
  if (database === '') throw new UsageError('--saves: the URL must end with the name of the database')
  return { url, database }
}

/** The database in a URL that a backup has recorded. An earlier release may have accepted one without a host, or with an empty parameter. */
export function recordedDatabase(text: string): string {
  const rules = {
    what: 'backup.json',
    schemes: MARIADB_SCHEMES,
    isPlacedElsewhere: true,
    hasTlsElsewhere: true,
  }
  return decoded(readDatabaseUrl(text, rules).pathname.slice(1))
}

/** A wrong flag has another exit code than a wrong setting. */
function parsed(text: string): URL {
  try {
    const what = '--saves'
    const isForLibpq = /^postgres/i.test(text)
    const places = isForLibpq ? PLACES_OF_LIBPQ : ['socketPath']
    const url = readDatabaseUrl(text, { what, places, schemes: [...POSTGRES_SCHEMES, ...MARIADB_SCHEMES] })
    // libpq obeys its own parameters, and refuses all others. A password has a refusal of its own.
    if (isForLibpq) return url
    requireNoIgnoredPlace(text, url, what, [...places, 'password', 'pwd'])
    requireWholeName(url, what)
    return url
  } catch (error) {
    throw error instanceof ConfigError ? new UsageError(error.message) : error
  }
}
