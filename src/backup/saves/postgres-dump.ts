import { RefusedError } from '../../base/model/program-errors.js'
import { pause } from '../../base/util/deadline.js'
import type { PipedProgram } from '../../platform/piped-program.js'
import { checkPostgresUrl } from './database-url.js'
import { isInOtherDatabase } from './other-places.js'
import { loadsInto, PostgresClient, type PsqlSession } from './postgres-client.js'
import { postgresContents, postgresTokensIn, RELATIONS, TABLES_OF_SAVES } from './postgres-contents.js'
import { surveySearchPath } from './postgres-search-path.js'
import type { SaveContents } from './save-contents.js'
import { type DumpPlace, POSTGRES_FILE, type SaveDump } from './save-dump.js'

const LOOK_MS = 5

const FIND_UNREADABLE = `SELECT name FROM ${RELATIONS} WHERE relkind IN ('r', 'p', 'S') AND
  (NOT has_schema_privilege(relnamespace, 'USAGE') OR NOT has_table_privilege(oid, 'SELECT') OR row_security_active(oid))
  ORDER BY name::text;`

const countUnlocked = (application: string) => `SELECT pg_stat_clear_snapshot();
  SELECT count(*) FROM (SELECT oid FROM ${RELATIONS} WHERE relkind IN ('r', 'p') EXCEPT
    SELECT relation FROM pg_locks JOIN pg_stat_activity USING (pid) WHERE granted AND application_name = '${application}') AS unlocked;`

/** The session reads these tables too, and may do so after `pg_dump` has ended. */
const LOCK_SAVES = `SELECT format('LOCK TABLE ONLY %s IN ACCESS SHARE MODE', name) FROM ${TABLES_OF_SAVES} \\gexec`

/** The column is as of the snapshot, and the function tells the present. */
const FIND_REWRITTEN = `SELECT name FROM ${RELATIONS} WHERE relkind = 'r' AND relfilenode <> pg_relation_filenode(oid);`

/** Exports a snapshot in an open `psql`. `pg_dump` dumps that snapshot, and the `psql` counts the saves in it, after the hold. */
export function postgresDump(text: string, { context, directory, signal }: DumpPlace): SaveDump {
  checkPostgresUrl(text)
  const client = new PostgresClient(text, context.variables, signal)
  const faults: string[] = []
  let session: PsqlSession
  let dump: PipedProgram
  let contents: SaveContents
  let tokens: string[]
  /** A pooler may know it by another name. */
  let database: string
  let search: { path: string[]; unchecked: string[] }

  /**
   * A table that is truncated or rewritten looks empty to an older snapshot, so it must be locked before the game's jobs go
   * on. Only the locks of `pg_dump` itself will do. Behind ours a TRUNCATE would wait, and `pg_dump` behind that for ever.
   */
  const startDump = async (snapshot: string) => {
    const application = `silo-mesh-backup ${snapshot}`
    // A URL may set another application name, but pg_dump also has its locks when it begins to print.
    let isPast = false
    const pass = () => {
      isPast = true
    }
    dump = client.run('pg_dump', ['--format=custom', `--snapshot=${snapshot}`], {
      outputFile: `${directory}/${POSTGRES_FILE}`,
      onOutput: pass,
      variables: { PGAPPNAME: application },
    })
    dump.ended.then(pass, pass)
    while (!isPast && (await session.ask(countUnlocked(application))).at(-1) !== '0')
      await pause(context.environment.scheduler, LOOK_MS)
  }

  return {
    kind: 'postgres',
    from: text,
    async prepare() {
      session = await client.openUnsharedSession()
      // A trial without any table shows a missing pg_dump, or one that is older than the server.
      await client.run('pg_dump', ['--schema-only', '--exclude-schema=*']).ended
      if ((await session.ask('SELECT pg_is_in_recovery();'))[0] !== 'f')
        throw new RefusedError('--saves names a standby, which may lack the latest saves. Name the primary')
      database = (await session.ask('SELECT current_database();')).join('\n')
      const unreadable = await session.ask(FIND_UNREADABLE)
      if (unreadable.length > 0)
        throw new RefusedError(
          `the whole database is dumped, but this role cannot read all of ${unreadable.join(', ')}. Grant it SELECT on them or the role pg_read_all_data, and BYPASSRLS if they have row security`,
        )
      const [program, server] = [await client.versionOf('pg_dump'), await session.serverVersion()]
      if (!loadsInto(program, server))
        faults.push(
          `a dump by pg_dump ${program}, which does not load into its own server, PostgreSQL ${server}. Put the programs of version ${server} first on the PATH`,
        )
    },
    async fix() {
      const [snapshot] = await session.ask(
        'BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SELECT pg_export_snapshot();',
      )
      await startDump(snapshot!)
      for (const table of await session.ask(`${LOCK_SAVES}\n${FIND_REWRITTEN}`))
        faults.push(
          `a dump that may lack the rows of ${table}, which was truncated or rewritten during the hold. Repeat the backup while that job does not run`,
        )
    },
    async finish() {
      contents = (await Promise.all([dump.ended, postgresContents(session)]))[1]
      tokens = await postgresTokensIn(session, contents)
      search = await surveySearchPath(session)
      await session.close()
    },
    report: async () => ({
      contents,
      tokens,
      faults,
      isElsewhere: (place) => isInOtherDatabase(place, database),
      searchPath: search.path,
      unchecked: search.unchecked,
    }),
  }
}
