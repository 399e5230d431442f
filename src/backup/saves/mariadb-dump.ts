import { RefusedError } from '../../base/model/program-errors.js'
import type { PipedProgram } from '../../platform/piped-program.js'
import { MariadbClient } from './mariadb-client.js'
import { isInOtherDatabase } from './other-places.js'
import { type DumpPlace, MARIADB_FILE, MARK_COLUMN, type SaveDump } from './save-dump.js'
import { SqlDumpContents } from './sql-dump-contents.js'
import { SqlDumpLines } from './sql-dump-lines.js'
import { SqlDumpNames } from './sql-dump-names.js'

/** The dump reads all tables in one transaction, so its snapshot is fixed by the time that it prints the first. */
const FIRST_TABLE = /CREATE TABLE/
/** Since MariaDB 12, `read_only` is a word rather than a number. */
const SURVEY = `SELECT CONCAT(@@read_only), @@max_allowed_packet,
  (SELECT COALESCE(MIN(table_name), '') FROM information_schema.tables JOIN information_schema.engines USING (engine)
    WHERE table_schema = DATABASE() AND transactions <> 'YES'),
  (SELECT COALESCE(MIN(table_name), '') FROM information_schema.columns
    WHERE table_schema = DATABASE() AND extra REGEXP '(STORED|VIRTUAL) GENERATED')`
/** The server hides the tables on which an account has no right. Only one that may read them all learns that a table is missing. */
const READ_MISSING_TABLE = 'SELECT 1 FROM `silo-mesh: no such table`'
const TABLE_ACCESS_DENIED = 'ERROR 1142'
const TABLE_DEFINITION_CHANGED = /\b1412\b/

export const FIND_TABLES_OF_SAVES = `SELECT DISTINCT table_name FROM information_schema.columns
  WHERE table_schema = DATABASE() AND LOWER(column_name) REGEXP '${MARK_COLUMN}' AND table_name IN
    (SELECT table_name FROM information_schema.tables WHERE table_schema = DATABASE() AND table_type <> 'VIEW')`

/** Runs `mariadb-dump` or `mysqldump` in one transaction. These servers cannot export a snapshot, so the program starts during the hold. */
export function mariadbDump(text: string, { context, directory, signal }: DumpPlace): SaveDump {
  const client = new MariadbClient(text, context.variables, signal)
  const written = new SqlDumpContents()
  const names = new SqlDumpNames(client.database, client.database)
  const definitions = new SqlDumpLines((line, isInProgram) => names.rewrite(line, isInProgram))
  const onOutput = (piece: Buffer) => {
    written.push(piece)
    definitions.push(piece)
  }
  // With locks, a table whose default is a sequence could not be loaded by hand.
  const flags = ['--routines', '--skip-add-locks']
  const faults: string[] = []
  const unchecked: string[] = []
  let tablesOfSaves: string[] = []
  let maxPacketBytes = 0
  let dump: PipedProgram

  const survey = async () => {
    const [readOnly, maxPacket, withoutTransactions, withGenerated] = (await client.ask(SURVEY))[0]!
    if (readOnly !== '0' && readOnly !== 'OFF')
      throw new RefusedError(
        '--saves names a read-only server, which may lack the latest saves. Name the primary',
      )
    maxPacketBytes = Number(maxPacket)
    if (withoutTransactions)
      context.stderr.write(
        `Tables without transactions, such as ${withoutTransactions}, are dumped at a later moment than the saves. Convert them to InnoDB.\n`,
      )
    if (withGenerated && client.dialect === 'mysql' && client.dumperDialect === 'mariadb')
      faults.push(
        `a dump by MariaDB's program, which MySQL will not load because ${withGenerated} has a generated column. Put MySQL's own mysql and mysqldump first on the PATH`,
      )
    await client.ask(READ_MISSING_TABLE).catch(({ message }: Error) => {
      if (message.includes(TABLE_ACCESS_DENIED))
        unchecked.push(
          `tables of ${text} that this account cannot see. Grant it SELECT on the whole database`,
        )
    })
    tablesOfSaves = (await client.ask(FIND_TABLES_OF_SAVES)).flat()
  }

  /** A dump without rows meets every table that cannot be read, and its error names that table. */
  const rehearse = async () => {
    const trial = (more: readonly string[]) => client.startDump([...flags, '--where=FALSE', ...more]).ended
    try {
      await trial(['--events'])
      flags.push('--events')
    } catch (error) {
      await trial([])
      unchecked.push(
        `the events of ${text}, which are left out. Grant this account EVENT (${(error as Error).message})`,
      )
    }
  }

  return {
    kind: 'mariadb',
    from: text,
    async prepare() {
      await client.connect()
      await survey()
      await rehearse()
    },
    async fix() {
      dump = client.startDump(flags, { outputFile: `${directory}/${MARIADB_FILE}`, onOutput })
      await dump.printed(FIRST_TABLE).catch(explainChangedTable)
    },
    finish: () => dump.ended.catch(explainChangedTable),
    async report() {
      for (const table of tablesOfSaves.filter((name) => !written.has(name)))
        faults.push(
          `a dump that lacks the table ${table}. Remove the option that leaves it out from ~/.my.cnf`,
        )
      if (written.longestLine > maxPacketBytes)
        faults.push(
          `a dump that has a row of ${written.longestLine} bytes, which its own server will not load. Raise max_allowed_packet above that`,
        )
      if (names.bound.length > 0)
        unchecked.push(
          `whether these work in a database that is not named ${client.database}: ${names.bound.join(', ')}. Take that name out of them, or else a rehearsal needs another server`,
        )
      return {
        contents: written.contents,
        tokens: written.tokens,
        dialect: client.dialect,
        faults,
        unchecked,
        isElsewhere: (place) => isInOtherDatabase(place, client.database),
      }
    },
  }
}

/** No lock can prevent this, because the dump would queue behind the statement that waits for that lock. */
function explainChangedTable(error: Error): never {
  if (!TABLE_DEFINITION_CHANGED.test(error.message)) throw error
  throw new RefusedError(
    `a table was truncated or altered while it was being dumped. Repeat the backup, and let a job that runs after each hold use DELETE instead of TRUNCATE (${error.message})`,
  )
}
