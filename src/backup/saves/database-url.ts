import { parametersOf } from '../../base/model/database-url/parameters.js'
import { UsageError } from '../../base/model/program-errors.js'

const HOST = String.raw`(?:\[[^\]/]*\]|[^:,/?@]*)(?::\d*)?`
/** libpq takes a list of hosts, or a user without a host, and no standard URL has either. */
const LIBPQ_HOSTS = new RegExp(`^([^/]*//(?:[^/?]*@)?)${HOST}(?:,${HOST})*(?=[/?]|$)`)

/** Checks a URL that goes to PostgreSQL's programs. @throws UsageError */
export function checkPostgresUrl(text: string): void {
  const standard = text.replace(LIBPQ_HOSTS, '$1host')
  const database = /[?&](?:dbname|service)=([^&]+)/.exec(text)?.[1]
  readDatabaseUrl(standard, '~/.pgpass or PGPASSWORD', database)
}

/** Parses the URL of a database. `passwordPlaces` says where its programs look for a password. @throws UsageError */
export function readDatabaseUrl(
  text: string,
  passwordPlaces: string,
  defaultDatabase = '',
): { url: URL; database: string } {
  // No message repeats the text, which may hold a password.
  if (!URL.canParse(text))
    throw new UsageError('--saves: a URL such as postgres://user@host:5432/game expected')
  const url = new URL(text)
  if (url.password !== '' || parametersOf(text).some(({ key }) => /password|^pwd$/.test(key)))
    throw new UsageError(
      `--saves: other users of this machine can read a password in a flag. Put it into ${passwordPlaces}`,
    )
  const database = decodePart(url.pathname.slice(1)) || defaultDatabase
  if (database === '') throw new UsageError('--saves: the URL must end with the name of the database')
  return { url, database }
}

/** @throws UsageError */
export function decodePart(part: string): string {
  try {
    return decodeURIComponent(part)
  } catch {
    throw new UsageError('--saves: write a percent sign in the URL as %25')
  }
}
