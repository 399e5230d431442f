import { PipedProgram } from '../../../platform/piped-program.js'
import { RefusedError, UsageError } from '../../errors.js'
import { decodePart, readDatabaseUrl } from './database-url.js'
import { type DumpPlace, MARIADB_FILE, MARK_COLUMN, type SaveDump } from './save-dump.js'

/** The dump reads all tables in one transaction, so its snapshot is fixed by the time that it prints the first. */
const FIRST_TABLE = /CREATE TABLE/
const SURVEY =
  "SELECT CONCAT('<', @@read_only + 0 > 0, ':', COALESCE(MIN(table_name), ''), '>') FROM information_schema.tables " +
  "JOIN information_schema.engines USING (engine) WHERE table_schema = DATABASE() AND transactions <> 'YES'"
/** Prints the names of the tables of saves in hexadecimal, which needs no escapes. */
const FIND_TABLES = `SELECT CONCAT('<', COALESCE(GROUP_CONCAT(DISTINCT HEX(table_name)), ''), '>') FROM information_schema.columns
  WHERE table_schema = DATABASE() AND column_name REGEXP '${MARK_COLUMN}'`

/** Runs `mariadb-dump --single-transaction`. MariaDB cannot export a snapshot, so the program starts during the hold. */
export function mariadbDump(text: string, { context, directory, signal }: DumpPlace): SaveDump {
  const { database, url } = readDatabaseUrl(text, '~/.my.cnf or MYSQL_PWD')
  if (url.search !== '') throw new UsageError('--saves: put further options of MariaDB into ~/.my.cnf')
  const place = [
    ...(url.hostname ? [`--host=${url.hostname.replace(/^\[|\]$/g, '')}`] : []),
    ...(url.port ? [`--port=${url.port}`] : []),
    ...(url.username ? [`--user=${decodePart(url.username)}`] : []),
  ]
  const run = (program: string, words: readonly string[], outputFile?: string) =>
    new PipedProgram({
      program,
      words: [...place, ...words, '--', database],
      variables: context.variables,
      signal,
      ...(outputFile !== undefined && { outputFile }),
    })
  const ask = (sql: string) =>
    run('mariadb', ['--batch', '--skip-column-names', `--execute=${sql}`]).printed(/<.*>/)
  const holdsSaves = async () => {
    for (const hex of (await ask(FIND_TABLES))?.match(/[0-9A-F]+/g) ?? []) {
      const table = Buffer.from(hex, 'hex').toString().replaceAll('`', '``')
      if (await ask(`SELECT '<found>' FROM \`${table}\` LIMIT 1`)) return true
    }
    return false
  }
  let dump: PipedProgram
  return {
    kind: 'mariadb',
    async prepare() {
      await run('mariadb-dump', ['--no-data', '--no-create-info', '--skip-lock-tables']).ended
      const survey = await ask(SURVEY)
      if (survey?.startsWith('<1'))
        throw new RefusedError(
          '--saves names a read-only server, which may lack the latest saves. Name the primary',
        )
      const table = survey?.slice('<0:'.length, -1)
      if (table)
        context.stderr.write(
          `Tables without transactions, such as ${table}, are dumped at a later moment than the saves. Convert them to InnoDB.\n`,
        )
      return { isEmpty: !(await holdsSaves()) }
    },
    async fix() {
      const words = ['--single-transaction', '--routines', '--hex-blob', '--default-character-set=utf8mb4']
      dump = run('mariadb-dump', words, `${directory}/${MARIADB_FILE}`)
      await dump.printed(FIRST_TABLE)
    },
    finish: () => dump.ended,
  }
}
