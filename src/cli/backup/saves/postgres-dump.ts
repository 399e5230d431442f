import { PipedProgram } from '../../../platform/piped-program.js'
import { RefusedError } from '../../errors.js'
import { readDatabaseUrl } from './database-url.js'
import { type DumpPlace, MARK_COLUMN, POSTGRES_FILE, type SaveDump } from './save-dump.js'

/** Prints a line for each table of saves that has a row, and then its last word. */
const FIND_SAVES = `SELECT format('SELECT ''found'' FROM %s LIMIT 1', attrelid::regclass) FROM pg_attribute
  JOIN pg_class ON pg_class.oid = attrelid WHERE relkind = 'r' AND relpersistence <> 't' AND attname ~* '${MARK_COLUMN}' \\gexec
  SELECT 'searched';`

/** Exports a snapshot in an open `psql`, which takes one round trip, and lets `pg_dump` read that snapshot after the hold. */
export function postgresDump(text: string, { context, directory, signal }: DumpPlace): SaveDump {
  readDatabaseUrl(text, '~/.pgpass or PGPASSWORD')
  const run = (program: string, words: readonly string[], outputFile?: string) =>
    new PipedProgram({
      program,
      words: ['--no-password', `--dbname=${text}`, ...words],
      variables: context.variables,
      signal,
      ...(outputFile !== undefined && { outputFile }),
    })
  let session: PipedProgram
  let snapshot: string | undefined
  const ask = (statements: string, answer: RegExp) => {
    session.write(`${statements}\n`)
    return session.printed(answer)
  }
  return {
    kind: 'postgres',
    async prepare() {
      // A trial without any table shows a missing pg_dump, or one that is older than the server.
      await run('pg_dump', ['--schema-only', '--exclude-schema=*']).ended
      session = run('psql', [
        '--no-psqlrc',
        '--quiet',
        '--tuples-only',
        '--no-align',
        '--set=ON_ERROR_STOP=1',
      ])
      const role = await ask(
        "SET idle_in_transaction_session_timeout = 0; SELECT CASE WHEN pg_is_in_recovery() THEN 'standby' ELSE 'primary' END;",
        /standby|primary/,
      )
      if (role !== 'primary')
        throw new RefusedError('--saves names a standby, which may lack the latest saves. Name the primary')
      return { isEmpty: !(await ask(FIND_SAVES, /(found\s+)?searched/))?.startsWith('found') }
    },
    async fix() {
      const statements = 'BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SELECT pg_export_snapshot();'
      snapshot = (await ask(statements, /[0-9A-F]+-[0-9A-F-]+\r?\n/))?.trim()
      if (snapshot === undefined) throw new RefusedError('psql has ended without exporting a snapshot')
    },
    async finish() {
      await run('pg_dump', ['--format=custom', `--snapshot=${snapshot}`], `${directory}/${POSTGRES_FILE}`)
        .ended
      session.endInput()
      await session.ended
    },
  }
}
