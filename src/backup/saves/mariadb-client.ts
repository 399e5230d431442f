import { mariadbTlsOf } from '../../base/model/database-url/mariadb-url.js'
import { decoded, hostOf } from '../../base/model/database-url/read-url.js'
import { RefusedError } from '../../base/model/program-errors.js'
import { systemAuthorities } from '../../platform/authorities.js'
import { outputOf, PipedProgram, type PipedProgramOptions } from '../../platform/piped-program.js'
import { readSavesUrl } from './database-url.js'
import { tlsFlagsOf } from './mariadb-tls-flags.js'

export type Dialect = 'mariadb' | 'mysql'
type Role = 'client' | 'dumper'
type Output = Pick<PipedProgramOptions, 'onOutput' | 'outputFile'>

interface Installed {
  readonly program: string
  readonly dialect: Dialect
}

/** MariaDB installs its programs under the names of MySQL's too. */
const NAMES: Readonly<Record<Role, readonly string[]>> = {
  client: ['mariadb', 'mysql'],
  dumper: ['mariadb-dump', 'mysqldump'],
}
const COMMON_FLAGS = ['--default-character-set=utf8mb4', '--max-allowed-packet=1G', '--skip-force']
const DUMP_FLAGS = ['--single-transaction', '--hex-blob', '--quote-names', '--no-tablespaces']
/** With its defaults, MySQL's program needs global privileges, and writes a dump that its own server refuses. */
const MYSQL_DUMP_FLAGS = ['--set-gtid-purged=OFF', '--column-statistics=0']

/** Runs the programs of MariaDB or MySQL on one database. It prefers those of the server's own make. */
export class MariadbClient {
  /** That of the server once `connect` has resolved, and until then that of the URL. */
  dialect: Dialect
  readonly database: string
  private readonly connection: readonly string[]
  private readonly tlsFlags: Readonly<Record<Dialect, readonly string[]>>
  private client!: Installed
  private dumper!: Installed

  /** @throws UsageError */
  constructor(
    text: string,
    private readonly variables: PipedProgramOptions['variables'],
    private readonly signal: AbortSignal,
  ) {
    const { database, url } = readSavesUrl(text, '~/.my.cnf or MYSQL_PWD')
    this.tlsFlags = tlsFlagsOf(mariadbTlsOf(text), systemAuthorities(variables))
    const socket = url.searchParams.get('socketPath')
    const address = [
      ...(url.hostname ? [`--host=${hostOf(url)}`] : []),
      ...(url.port ? [`--port=${url.port}`] : []),
    ]
    this.dialect = url.protocol === 'mysql:' ? 'mysql' : 'mariadb'
    this.database = database
    this.connection = [
      ...(socket ? ['--host=localhost', `--socket=${socket}`] : address),
      ...(url.username ? [`--user=${decoded(url.username)}`] : []),
      ...COMMON_FLAGS,
    ]
  }

  get dumperDialect(): Dialect {
    return this.dumper.dialect
  }

  /** Asks the server what it is, and chooses the programs. @throws RefusedError */
  async connect(): Promise<void> {
    const clients = await this.installed('client')
    const failures: unknown[] = []
    // The client of one make may lack the other's way of logging in, and the URL's scheme is only a hint.
    for (const client of this.byPreference(clients, 'client')) {
      this.client = client
      const version = await this.ask('SELECT VERSION()').catch((error: unknown) => void failures.push(error))
      if (version === undefined) continue
      this.dialect = dialectOf(version.join())
      this.client = this.byPreference(clients, 'client')[0]!
      this.dumper = this.byPreference(await this.installed('dumper'), 'dumper')[0]!
      return this.requireDemandedTls()
    }
    throw failures[0]
  }

  /** Returns the rows, each as its columns. @throws RefusedError */
  async ask(sql: string): Promise<string[][]> {
    const words = ['--batch', '--raw', '--skip-column-names', `--execute=${sql}`]
    const lines = (await outputOf(this.options(this.client, words))).split(/\r?\n/).slice(0, -1)
    return lines.map((line) => line.split('\t'))
  }

  /** Starts a client that runs the statements of its input, but none of the client's own commands in them. */
  startClient(): PipedProgram {
    return new PipedProgram(this.options(this.client, ['--batch', '--binary-mode', '--comments']))
  }

  /** Without `tables`, the whole database is dumped. */
  startDump(flags: readonly string[], output: Output = {}, tables: readonly string[] = []): PipedProgram {
    const words = [...DUMP_FLAGS, ...(this.dumper.dialect === 'mysql' ? MYSQL_DUMP_FLAGS : []), ...flags]
    return new PipedProgram({ ...this.options(this.dumper, words, tables), ...output })
  }

  /** Unless they verify its certificate, MariaDB's programs go on in clear text with a server that offers no TLS. */
  private async requireDemandedTls(): Promise<void> {
    if (this.tlsFlags.mariadb.length === 0) return
    const [row] = await this.ask("SHOW SESSION STATUS LIKE 'Ssl_cipher'")
    if (this.client.dialect === 'mariadb' && !row?.[1])
      throw new RefusedError('--saves demands TLS, which this database does not offer. Turn it on there')
  }

  private options(
    { dialect, program }: Installed,
    words: readonly string[],
    tables: readonly string[] = [],
  ): PipedProgramOptions {
    const { database, signal, variables } = this
    const connection = [...this.connection, ...this.tlsFlags[dialect]]
    return { program, words: [...connection, ...words, '--', database, ...tables], variables, signal }
  }

  private async installed(role: Role): Promise<Installed[]> {
    const { signal, variables } = this
    const found: Installed[] = []
    for (const program of NAMES[role]) {
      const version = await outputOf({ program, words: ['--version'], variables, signal }).catch(
        () => undefined,
      )
      if (version === undefined || found.some(({ dialect }) => dialect === dialectOf(version))) continue
      found.push({ program, dialect: dialectOf(version) })
    }
    return found
  }

  /** @throws RefusedError if there is none */
  private byPreference(programs: readonly Installed[], role: Role): Installed[] {
    const [ofMariadb, ofMysql] = NAMES[role]
    if (programs.length === 0)
      throw new RefusedError(
        `neither ${ofMariadb} nor ${ofMysql} can be started. Install the client programs of your own server, MariaDB's or MySQL's, or put them on the PATH`,
      )
    const isOwn = ({ dialect }: Installed) => dialect === this.dialect
    return [...programs.filter(isOwn), ...programs.filter((each) => !isOwn(each))]
  }
}

function dialectOf(version: string): Dialect {
  return /MariaDB/i.test(version) ? 'mariadb' : 'mysql'
}
