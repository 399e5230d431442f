/**
 * Clients differ in the parameters with which a URL can name its server, its database and its user. A driver that ignores one
 * would use another database in silence. To obey it instead would hide the data that is there already, so the URL is refused.
 */
import { ConfigError } from '../errors.js'
import { parametersOf } from './parameters.js'
import { decoded, hostOf } from './read-url.js'

interface Meaning {
  /** The keys of the parameters, in the spellings of libpq, MySQL, JDBC, Prisma and others. */
  readonly keys: readonly string[]
  /** What the rest of the URL says. A parameter that only repeats this does no harm. */
  readonly inUrl: (url: URL) => string | undefined
  readonly remedy: string
}

const DEFAULT_PORTS: readonly (readonly [scheme: RegExp, port: string])[] = [
  [/^(mariadb|mysql)/, '3306'],
  [/^postgres/, '5432'],
  [/^redis/, '6379'],
  [/^(nats|tls):/, '4222'],
]
/** Older versions of mysql2, such as 3.9.8, let these parameters replace the rest of the URL. */
const OBEYED_BY_OLDER_MYSQL2 = ['database', 'host', 'port', 'user', 'password']

const isOfMariadb = (url: URL) => /^(mariadb|mysql)/.test(url.protocol)
const portOf = (url: URL) => url.port || DEFAULT_PORTS.find(([scheme]) => scheme.test(url.protocol))?.[1]
const databaseOf = (url: URL) => decoded(url.pathname.slice(1))

const MEANINGS: readonly Meaning[] = [
  {
    keys: ['dbname', 'database', 'databasename', 'db'],
    inUrl: databaseOf,
    remedy: 'name the database after the host, as in //db.internal/name',
  },
  {
    keys: ['schema', 'currentschema', 'searchpath'],
    inUrl: (url) => (isOfMariadb(url) ? databaseOf(url) : 'public'),
    remedy:
      "name the schema in a backend's currentSchema or a game's store, as in store: 'schema.player_saves'",
  },
  {
    keys: ['host', 'hostaddr', 'service'],
    inUrl: (url) => decoded(hostOf(url)),
    remedy: 'name the host before the ?, as in //db.internal',
  },
  {
    keys: ['port'],
    inUrl: portOf,
    remedy: 'name the port after the host, as in //db.internal:1234',
  },
  {
    keys: ['socket', 'socketpath', 'unixsocket', 'localsocket'],
    inUrl: () => undefined,
    remedy: "name the socket in host for PostgreSQL, in socketPath for MariaDB, or in the driver's options",
  },
  {
    keys: ['user', 'username', 'uid'],
    inUrl: (url) => decoded(url.username),
    remedy: 'name the user before the host, as in //user@db.internal',
  },
  {
    keys: ['password', 'pwd'],
    inUrl: (url) => decoded(url.password),
    remedy: 'give the password before the host, as in //user:password@db.internal',
  },
]

/**
 * Refuses a parameter that says where or as whom to connect, and would be ignored. No message repeats a value.
 * @param url the result of `readDatabaseUrl` for that text
 * @param obeyed the names of the parameters that are acted on
 * @throws ConfigError
 */
export function requireNoIgnoredPlace(text: string, url: URL, what: string, obeyed: readonly string[]): void {
  for (const { key, name, value } of parametersOf(text)) {
    const meaning = MEANINGS.find(({ keys }) => keys.includes(key))
    if (!meaning || value === '' || value === meaning.inUrl(url)) continue
    if (obeyed.includes(name) && url.searchParams.has(name)) continue
    const remedy = obeyed.includes(name) ? 'put an & before it' : meaning.remedy
    if (isOfMariadb(url) && OBEYED_BY_OLDER_MYSQL2.includes(name) && !obeyed.includes(name))
      throw new ConfigError(
        `${what}: the URL parameter ${name} would be ignored by newer versions of mysql2 and obeyed by older ones, so ${remedy}. If a server has already run with this URL, check first which database has its table of saves, and let the URL lead there`,
      )
    throw new ConfigError(
      `${what}: the URL parameter ${name} would be ignored, so ${remedy}. If a server has already run with this URL, its data may be where the URL leads without that parameter; then only remove it`,
    )
  }
}

/** Refuses a # in the name of a database, of which the drivers would use only the part before it. @throws ConfigError */
export function requireWholeName({ hash, search }: URL, what: string): void {
  if (hash !== '' && search === '')
    throw new ConfigError(
      `${what}: what follows the # in the URL would be ignored. Write a # in the name of a database as %23. If a server has already run with this URL, its data is where the URL leads without that part; then only remove it`,
    )
}
