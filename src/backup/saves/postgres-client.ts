import { urlForLibpq } from '../../base/model/database-url/postgres-url.js'
import { RefusedError } from '../../base/model/program-errors.js'
import { hasLibpqAuthorities, systemAuthorities } from '../../platform/authorities.js'
import { outputOf, PipedProgram, type PipedProgramOptions } from '../../platform/piped-program.js'

const END_OF_ANSWER = 'silo-mesh: end of answer'
const PSQL_FLAGS = ['--no-psqlrc', '--quiet', '--tuples-only', '--no-align', '--set=ON_ERROR_STOP=1']
/** Other clients of a busy pool may hide its sharing in one round, but hardly in all. */
const SHARING_ROUNDS = 8

/** No timeout ends the session, names are printed in full, and a value has the same text on every server. */
const SETTINGS = `SET search_path = ''; SET row_security = off; SET DateStyle = 'ISO, YMD'; SET IntervalStyle = postgres;
  SET TimeZone = 'UTC'; SET extra_float_digits = 3; SET bytea_output = hex; SET lc_monetary = 'C';
  SELECT set_config(name, '0', false) FROM pg_settings WHERE name IN
    ('statement_timeout', 'lock_timeout', 'transaction_timeout', 'idle_in_transaction_session_timeout', 'idle_session_timeout');`

/** The programs of these versions began to set a parameter that older servers reject. */
const VERSIONS_WITH_NEW_SETTINGS = [12, 17]

/** Whether a server takes what `pg_dump` and `pg_restore` of that version send. */
export function loadsInto(programVersion: number, serverVersion: number): boolean {
  return !VERSIONS_WITH_NEW_SETTINGS.some((version) => programVersion >= version && serverVersion < version)
}

/** Runs the programs of PostgreSQL on one database. */
export class PostgresClient {
  private readonly url: string

  constructor(
    url: string,
    private readonly variables: PipedProgramOptions['variables'],
    private readonly signal: AbortSignal,
  ) {
    this.url = urlForLibpq(url, {
      ofSystem: systemAuthorities(variables),
      areConfigured: hasLibpqAuthorities(variables),
    })
  }

  run(
    program: string,
    words: readonly string[],
    options: Partial<Pick<PipedProgramOptions, 'onOutput' | 'outputFile' | 'variables'>> = {},
  ): PipedProgram {
    const { signal, url } = this
    const variables = { ...this.variables, ...options.variables }
    const connection = ['--no-password', `--dbname=${url}`]
    return new PipedProgram({ program, words: [...connection, ...words], ...options, variables, signal })
  }

  /** The major version of an installed program. */
  async versionOf(program: string): Promise<number> {
    const { signal, variables } = this
    const text = await outputOf({ program, words: ['--version'], variables, signal })
    return Number(/\d+/.exec(text)?.[0])
  }

  /**
   * Must come before any other program. `pg_dump` and `pg_restore` empty the `search_path` of their session, and a pooler
   * of transactions would pass that session on to the game. Such a pooler shows itself by giving two clients the same
   * server process, or one client several. The check sets nothing.
   * @throws RefusedError
   */
  async openUnsharedSession(): Promise<PsqlSession> {
    const [session, other] = [new PsqlSession(this), new PsqlSession(this)]
    const processes = new Map([session, other].map((each) => [each, new Set<string>()]))
    for (let round = 0; round < SHARING_ROUNDS; round++)
      // Each asks twice in a row, or else a pool that rotates two connections would look like two sessions.
      for (const each of [session, session, other, other])
        processes.get(each)!.add((await each.ask('SELECT pg_catalog.pg_backend_pid();')).join())
    await other.close()
    const [own, others] = [...processes.values()] as [Set<string>, Set<string>]
    if (own.size > 1 || others.size > 1 || [...own][0] === [...others][0])
      throw new RefusedError(
        "--saves leads to a pooler that shares its connections among clients, as PgBouncer does in transaction mode. PostgreSQL's programs would leave settings on them that break the game's queries. Name the database's own port, or a pool in session mode",
      )
    session.searchPath = await session.ask('SELECT pg_catalog.unnest(pg_catalog.current_schemas(false));')
    await session.ask(SETTINGS)
    return session
  }
}

/** An open `psql`, which answers one request at a time. */
export class PsqlSession {
  /** The schemas that the connection searched before our settings emptied its path. */
  searchPath: string[] = []
  private readonly program: PipedProgram
  private pieces: Buffer[] = []

  constructor(client: PostgresClient) {
    this.program = client.run('psql', PSQL_FLAGS, {
      variables: { PGCLIENTENCODING: 'UTF8' },
      onOutput: (piece) => this.pieces.push(piece),
    })
  }

  /** Returns the lines that the statements print. @throws RefusedError */
  async ask(statements: string): Promise<string[]> {
    this.pieces = []
    this.program.write(`${statements}\n\\echo ${END_OF_ANSWER}\n`)
    if ((await this.program.printed(new RegExp(`${END_OF_ANSWER}\r?\n`))) === undefined)
      throw new RefusedError('psql has ended without an answer')
    return Buffer.concat(this.pieces).toString().split(/\r?\n/).slice(0, -2)
  }

  async serverVersion(): Promise<number> {
    return Number(await this.ask("SELECT current_setting('server_version_num')::int / 10000;"))
  }

  close(): Promise<void> {
    this.program.endInput()
    return this.program.ended
  }
}
